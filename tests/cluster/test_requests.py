"""`Run.requests` has one row for each request."""

import pandas as pd

from paxos_des import Node, Scenario, simulate


class AnswersOneRetry(Node):
    def on_request(self, request):
        if request.number == 0 and self.now > 0.05:
            self.reply(request, "done")


def test_a_retried_and_an_unanswered_request_get_one_row_each():
    keys = {"nodes": 1, "requests": 2, "delay": "1ms", "request_timeout": "100ms", "horizon": "1s"}
    run = simulate(Scenario(protocol=AnswersOneRetry, **keys), schedule=())
    retried, unanswered = run.requests()
    table = pd.DataFrame(run.requests())

    assert (retried["start_us"], retried["end_us"], retried["result"]) == (0, 202_000, "done")
    assert (unanswered["sequence"], unanswered["end_us"], unanswered["result"]) == (1, None, None)
    assert list(table) == ["client", "sequence", "operation", "start_us", "end_us", "result"]
    assert list((table.end_us - table.start_us).dropna()) == list(run.stats.reply_us)
