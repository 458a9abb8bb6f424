"""A sweep names the timer that has made requests late."""

from shell import in_process


def test_it_recommends_a_shorter_retransmit_timeout_if_lost_accepts_make_requests_late():
    keys = "--vary failed_acceptors=2 --set drop=0.05 --set request_timeout=50ms"

    code, printed, warned = in_process("sweep", *keys.split(), "--replications=8", "--jobs=1")

    assert code == 0
    assert "set retransmit_timeout=50ms" in " ".join((printed + warned).split())
