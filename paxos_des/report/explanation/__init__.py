"""The few steps of a failure that a person should read first. Begin with `explanation_of`.

In a conflict between two ballots, a summary shows each acceptor's vote. A custom protocol that
reports its votes gets lines such as `has voted for A in slot 0`. Otherwise, the summary shows what
each acceptor has stored, provided that messages have fields for the slot and the value, and the
same ballot field in both phases.
"""
