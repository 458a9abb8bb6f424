"""The colours, letters and words of a page mean one thing each."""

import re
from functools import cache

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_raft, of_starter
from playwright.sync_api import expect
from report.scripted_votes import scripted_run
from report.shrunk_runs import buggy_keys, shrunk_run

from paxos_des import Node, Scenario, VoteCast, simulate
from paxos_des.sim.describe import format_duration

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("fixed bug")]

IN_EACH_SLOT = """() => page.runs.flatMap((one, number) =>
  [...one.slots.keys(), null].slice(0, 20).flatMap((slot) => {
    go({ run: number, slot, event: slot === null ? one.size - 1 : undefined }, "replaceState");
    return READ;
  }))"""
COLOURS = IN_EACH_SLOT.replace(
    "READ",
    """[...document.querySelectorAll(".value:not(.later *)")].map((label) => [
      label.title.replace(/^\\w+: /, "") || label.textContent,
      getComputedStyle(label).backgroundColor,
      label.title ? label.textContent : label.dataset.letter])""",
)
CAPTIONS = IN_EACH_SLOT.replace(
    "READ", """[[byId("table").innerText, byId("table-help").innerText]]"""
)
NO_COLOUR = "rgba(0, 0, 0, 0)"
RUNS = {
    "the starter": lambda: shrunk_run("starter-lowest-vote"),
    "a built-in bug": lambda: of_mutant("paxos-2009"),
    "a stale read": lambda: of_mutant("stale-local-read"),
    "more values than colours": cache(lambda: of_preset("lossy", requests=12, acceptors=7)),
    "no votes": of_raft,
}


@pytest.mark.parametrize("name", RUNS)
def test_a_value_has_one_colour_and_one_letter_that_no_other_value_has(name, open_page):
    page = open_page(cached_page_of(RUNS[name]()))
    in_headline = page.locator("#head .value").all_text_contents()

    labels = page.evaluate(COLOURS)

    colours = {(text, colour) for text, colour, _ in labels}
    letters = {(text, letter) for text, _, letter in labels if letter}
    coloured = {(text, colour) for text, colour in colours if colour != NO_COLOUR}
    assert len(dict(colours)) == len(colours) > 1
    assert len(dict(letters)) == len(letters) == len(set(dict(letters).values()))
    assert len(set(dict(coloured).values())) == len(coloured)
    assert set(in_headline) <= dict(coloured).keys()
    assert name != "more values than colours" or len(coloured) < len(colours)


def test_a_narrow_table_uses_the_letters_of_the_summary(open_page):
    html = cached_page_of(shrunk_run("starter-lowest-vote"))
    page = open_page(html, viewport={"width": 700, "height": 800})
    cells = page.locator("#table .value").all()

    assert cells
    for cell in cells:
        value = cell.get_attribute("title").removeprefix("vote: ")
        expect(page.locator("#diagnosis")).to_contain_text(f"{cell.inner_text()} = {value}")
        expect(page.locator("#table-help")).to_contain_text(value)


def test_long_values_that_read_the_same_differ_in_more_than_colour(open_page):
    first, second = (f"{'long ' * 30}{end}" for end in "xy")
    script = [((0, 1), VoteCast(0, 1, first)), ((1, 2), VoteCast(0, 2, second))]
    page = open_page(cached_page_of(scripted_run(script)))

    letters = page.locator("#steps .value, #votes .value:not([title])").evaluate_all(
        "labels => labels.map((label) => label.dataset.letter)"
    )

    assert set(letters) == {"A", "B"}


def test_the_steps_of_a_summary_keep_the_violated_slot_and_open_at_its_lines(open_page):
    page = open_page(cached_page_of(shrunk_run("starter-lowest-vote")))
    title, slot = page.inner_text("#table-title"), page.input_value("#slot")

    for step in page.locator("#steps .step").all():
        page.evaluate("(slot) => goToSlot(String(1 - slot))", slot)
        step.click()
        expect(page.locator("#table-title")).to_have_text(title)
        if "min(candidates" in step.text_content():
            expect(page.locator("#listing .quoted").first).to_be_attached()
            line = page.locator("#listing code", has_text=re.compile(r"\bcandidates\b"))
            assert any(map(is_in_listing, line.all()))


def is_in_listing(line):
    box, panel = line.bounding_box(), line.page.locator("#listing").bounding_box()
    return panel["y"] <= box["y"] + box["height"] and box["y"] < panel["y"] + panel["height"]


def test_the_text_below_a_table_does_not_deny_its_promises(open_page):
    page = open_page(cached_page_of(shrunk_run("starter-lowest-vote")))

    found = {("promise" in table, "omitted" in text) for table, text in page.evaluate(CAPTIONS)}

    assert {(True, False), (False, True)} <= found
    assert (True, True) not in found


PENDING = """(node) => [...run.node.keys()].map((event) => {
  go({ event, show: "all" }, "replaceState");
  const note = document.querySelector(`#lanes [title="${node}"] .pending`);
  return [run.time[event], note?.textContent];
})"""


class Writer(Node):
    def on_start(self):
        self.set_timer("write", 0.010)
        for number in range(30):
            self.set_timer(f"look {number}", 0.001 * number + 0.0005)

    def on_timer(self, name):
        if name == "write":
            self.storage["term"] = 1


@pytest.mark.parametrize(
    ("faults", "end_us"), [([], 15_000), ([{"at": "13ms", "crash": "node-0"}], 13_000)]
)
def test_a_write_is_marked_until_it_is_durable_or_the_node_crashes(faults, end_us, open_page):
    keys = {"nodes": 2, "requests": 0, "horizon": "30ms", "stop_when": "horizon", "fsync": "5ms"}
    run = simulate(Scenario(protocol=Writer, nemesis="none", faults=faults, **keys))
    page = open_page(cached_page_of(run))

    notes = dict(page.evaluate(PENDING, "node-0"))  # after the last event of each time

    marked = [time_us for time_us, note in notes.items() if note]
    assert marked == [time_us for time_us in notes if 10_000 <= time_us < end_us] != []
    assert all("term" in notes[time_us] for time_us in marked)


def test_the_starter_has_no_pending_write_once_all_is_stored(open_page):
    run = simulate(of_starter(3).scenario.replace(fsync="1ms"), schedule=())
    page = open_page(cached_page_of(run))

    notes = [note for _, note in page.evaluate(PENDING, "acceptor-0")]

    assert any("votes[0]" in note for note in filter(None, notes))
    assert notes[-1] is None


def test_a_stall_after_permanent_faults_needs_no_internal_terms(open_page):
    faults = [{"at": "1s", "leave": "acceptor-0", "state": "crash"}]
    keys = buggy_keys("no-resend") | {"nemesis": "none", "requests": 1, "faults": faults}
    run = simulate(Scenario.named("lasting").replace(**keys, liveness_deadline="1s"), seed=0)
    page = open_page(cached_page_of(run))
    everything = page.evaluate(
        "[page.title, ...page.texts.flat(), byId('charts').textContent] + ''"
    )

    assert "for good" in page.locator("#charts").text_content()
    assert not re.findall(r"lasting|outside.core|waits for leader-\d", everything)


class MuteAfterRestart(Node):
    def on_start(self):
        self.storage["lives"] = self.storage.get("lives", 0) + 1

    def on_request(self, request):
        if self.storage["lives"] == 1:
            self.reply(request, None)


def test_a_what_if_with_more_requests_says_how_many_the_original_run_has(open_page):
    scenario = Scenario(
        protocol=MuteAfterRestart, nodes=1, clients=1, requests=3, nemesis="none",
        faults=[{"at": "3ms", "crash": "node-0", "duration": "1ms"}], liveness_deadline="1s",
        delay="5ms", fsync="1ms", max_in_flight=1,
    )  # fmt: skip
    page = open_page(cached_page_of(simulate(scenario, schedule=())))
    expect(page.locator("#head")).to_contain_text("liveness is violated")

    page.locator("#steps .link").click()

    assert re.findall(r"\d+", page.inner_text("#head")) == ["3", "3", "1"]


class IgnoresRequests(Node):
    nodes_needed = 1

    def on_start(self):
        self.set_timer("beat", 0.07)

    def on_timer(self, _):
        self.set_timer("beat", 0.07)

    def on_request(self, _):
        self.has_request = True


@pytest.mark.parametrize("deadline_ms", [250, 350])  # the last attempt goes to either node
def test_a_stall_has_the_time_of_its_deadline_and_opens_the_last_attempt(deadline_ms, open_page):
    scenario = Scenario(
        protocol=IgnoresRequests, nodes=2, clients=1, requests=1, delay="1ms",
        request_timeout="100ms", liveness_deadline=f"{deadline_ms}ms", horizon="1s",
        faults=[{"at": "0ms", "leave": "node-1", "state": "crash"}],
    )  # fmt: skip
    run = simulate(scenario, schedule=())
    end_us = run.first_violation.time_us
    sends = [it for it in run.trace if it["event"] == "send" and it["time_us"] <= end_us]
    page = open_page(cached_page_of(run))

    violation = page.locator("#steps li.broken")
    expect(violation.locator(".when")).to_have_text(f"at {format_duration(end_us)}")
    expect(violation.locator(".number")).to_be_empty()
    page.locator("#steps .waiting .step", has_text="last asked").click()
    assert 0 <= page.evaluate("run.time[view.event]") - sends[-1]["time_us"] <= 1_000


def test_a_fault_of_links_belongs_to_the_node_that_it_isolates_or_to_none(open_page):
    faults = [
        {"at": "1ms", "cut": ["node-2", "node-*"], "duration": "1ms"},
        {"at": "5ms", "cut": ["node-0", "node-1"], "duration": "1ms"},
    ]
    scenario = Scenario(protocol=IgnoresRequests, nodes=3, requests=0, faults=faults)
    page = open_page(cached_page_of(simulate(scenario.replace(stop_when="horizon", horizon="9ms"))))

    owners = page.evaluate("run.node.filter((_, row) => run.mark[row] === '!').map(nodeName)")

    assert owners == ["node-2", "node-2", "nemesis", "nemesis"]


@pytest.mark.parametrize("name", ["starter-lowest-vote", "starter-lowest-vote-in-second-slot"])
def test_a_what_if_opens_on_the_slot_that_its_answer_names(name, open_page):
    page = open_page(cached_page_of(shrunk_run(name)))

    named, shown = [], []
    for link in page.locator("#steps .link").all():
        link.click()
        if slot := re.search(r"slot (\d+)", page.inner_text("#head")):
            named.append(slot[1])
            shown.append(page.evaluate("view.slot"))
        page.locator("#original").click()

    assert shown == named != []
