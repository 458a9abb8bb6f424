"""The view that Multi-Paxos names in its definition."""

from pathlib import Path

from paxos_des.paxos.view.ballot_reader import BallotReader
from paxos_des.paxos.view.paxos_wording import PaxosWording
from paxos_des.paxos.view.slots import SlotRecorder
from paxos_des.paxos.view.tla import write_specification
from paxos_des.report.view import View

PAXOS_VIEW = View(
    wording=PaxosWording(),
    reader=BallotReader,
    recorder=SlotRecorder,
    roles=tuple(map(str, Path(__file__).parents[1].glob("*.py"))),
    folders_with_bugs=(str(Path(__file__).parents[1] / "mutants"),),
    round_help="A ballot is (round, leader): the higher round wins.",
    write_specification=write_specification,
)
