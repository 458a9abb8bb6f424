"""The order of a failure's steps, which finds its bug again after the code's timing has changed.

A schedule says when things happen, and leaves their order to the code's timers, so it misses its
aim once a timeout changes. An order lists what each node handled, and leaves the times open.

- `saved_steps`: the data, and its form in a failure file.
- `setting`: the scenario and faults within which an order is recorded and followed.
- `recording`: turns a run into an order.
- `pending`: holds messages, timers and fsyncs, and turns their times into a schedule.
- `following`: decides what happens next, so that a run takes the steps of an order.
- `attempts`: follows an order in several ways, and says where the code departs from it.
"""
