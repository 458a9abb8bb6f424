"""The steps of a run: what each call of a handler reads, decides, changes and sends.

Per-line values require a snapshot after every line that changes the node, so they are recorded only
for the step being displayed; an HTML report replays the run once more to collect them.

While `show` traces a step, debuggers and coverage.py are paused.
"""
