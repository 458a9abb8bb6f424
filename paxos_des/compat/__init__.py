"""Files, commands and programs of earlier releases, as tables and adapters onto today's code.

Other folders reach it only through `support.first_release`.

An ordinary run imports nothing from here, although subclassing a leader, proposer or lease loads
their former private names.

A run can need several old rules at once, so `with_rule` combines their subclasses into one class.
If an old file does not record `rules`, `compat/inferred_rules.py` finds them by trial runs.

Old behaviour is selected in these places:

- `builder_of` in `cluster/builder.py` selects the `Builder` that creates the network, roster,
  machines, nodes, disks and fault injector (`old_rules.py`, `old_timers.py`, `old_values.py`).
- `Paxos.make_suite` selects the checks (`old_suites.py`).
- `make_check_context` selects the model (`old_values.py`).
- `replay_failure` selects the rules under which a fix is tested (`old_replays.py`).

Leaders and clients get their old behaviour from `old_progress.py`.
"""
