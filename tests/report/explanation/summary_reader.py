"""Reads a printed summary, and checks its statements against the trace and the source files.

It shares no code with the writer, and sees only the text.
"""

import ast
import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field

from paxos_des import with_deliveries

_UNITS_US = {"µs": 1, "ms": 1_000, "s": 1_000_000}
_TIME = r"([\d.]+) (µs|ms|s)"
_HEADING = re.compile(rf"#(\d+) +{_TIME}  (\S+) (?:← (\S+)  (?:the )?(\w*)|timer (.*?) fires)?")
_TAKEN = r"(?:takes|, and) (\w+)\(ballot=(\(.*?\)).*? received in (#\d+(?:(?:,| and) #\d+)*)"
_PLACE = r"  \(\w+\.py:(\d+)"


@dataclass
class Step:
    number: int
    at_us: int
    node: str
    sender: str | None
    kind: str | None
    is_timer: bool
    heading: str
    effects: list[str] = field(default_factory=list)


def microseconds(number, unit):
    return round(float(number) * _UNITS_US[unit])


def _kind_of(entry):
    """Return the type of a message that is sent, or the name of a timer."""
    if entry["event"] == "send":
        return entry["message"]["type"]
    return re.sub(r"\d+", "#", str(entry["timer"].get("name", entry["timer"])))


def steps_in(text):
    steps, step = [], None
    for line in text.splitlines():
        if found := _HEADING.match(line):
            number, time, unit, node, sender, kind, timer = found.groups()
            kind = "Request" if sender and sender.startswith("client") else kind
            sender = node if sender == "itself" else sender
            step = Step(int(number), microseconds(time, unit), node, sender, kind, timer, line)
            steps.append(step)
        elif not line or re.match(rf" +{_TIME}  (fault|override):", line):
            step = None
        elif step:
            step.effects.append(line.strip())
    return steps


class Reader:
    """`checked` counts the statements of each kind. The protocol reports all its promises and
    votes, if it has any.
    """

    def __init__(self, run, source):
        self.trace, self.source = list(run.trace), source.splitlines()
        self.tree = ast.parse(source)
        self.end_us = run.first_violation.time_us
        self.disk_us = 0 if run.scenario.to_dict()["fsync"] == "0us" else 20_000
        self.checked = Counter()
        self.deliveries = [
            (entry, self.trace[entry["message_id"]])
            for entry in with_deliveries(self.trace)
            if entry["event"] == "deliver"
        ]

    def read(self, text):
        steps = steps_in(text)
        assert steps
        for step in steps:
            self.check_heading(step)
            for effect in step.effects:
                self.check_effect(step, effect, steps)
        assert not re.search("Hint: if the learner", text)
        self.check_last_fault(text)
        self.check_repeating_nodes(text)
        self.check_waits(text)
        self.check_requests(text)

    def check_last_fault(self, text):
        if found := re.search(rf"after the last fault, at {_TIME}", text):
            for time in re.findall(rf"{_TIME}  fault:", text):
                assert microseconds(*time) <= microseconds(*found.groups()), time
            self.checked["last fault"] += 1

    def check_repeating_nodes(self, text):
        """Each node that is said to repeat something is still doing so at the end of the period."""
        found = re.search(rf"In a sample from {_TIME} to {_TIME}, these .*", text)
        if found is None:
            return
        from_us, to_us = microseconds(*found.group(1, 2)), microseconds(*found.group(3, 4))
        period = [one for one in self.trace if from_us <= one["time_us"] <= to_us]
        for kind, nodes in re.findall(r"[:,] ([^:,]+?) \([\d,]+ times \w+ (.*?)\)", found[0]):
            times_us = defaultdict(list)
            for one in period:
                if one["event"] in ("send", "timer") and _kind_of(one) == kind:
                    times_us[one["node"]].append(one["time_us"])
            active = [node for node, at in times_us.items() if to_us - at[-1] <= at[-1] - at[0]]
            assert set(re.findall(r"\w+-\d+", nodes)) <= set(active), (kind, nodes)
            assert sum(map(int, re.findall(r"(\d+) (?:node|client)", nodes))) <= len(active), kind
            self.checked["repeating nodes"] += 1

    def check_waits(self, text):
        """A process that is said to lack a timeout is not woken again and again."""
        rows = re.findall(r"(?m)^(\w+-\d+)\b.*\d [µm]?s +none +(\w+(?: or \w+)*)$", text)
        for node, kinds in rows:
            arrivals = [it for kind in kinds.split(" or ") for it in self.arrivals(node, kind)]
            assert sum(self.end_us / 2 < at <= self.end_us for at, _ in arrivals) < 3, node
            self.checked["wait"] += 1

    def check_requests(self, text):
        for count in re.findall(r"clients?, (\d+) requests?;", text):
            assert int(count) == sum(one["event"] == "invoke" for one in self.trace)
            self.checked["requests"] += 1

    def first_learnings(self):
        """Return when each node has first learned each value."""
        learned = {}
        for one in self.trace:
            if one["event"] == "learn" and one["time_us"] <= self.end_us:
                learned.setdefault((one["node"], repr(one["value"])), one["time_us"])
        return learned

    def own(self, step, event, wait_us=None):
        """Return the entries that a step may have caused, at once or after a write."""
        wait_us = self.disk_us if wait_us is None else wait_us
        entries = (one for one in self.trace if 0 <= one["time_us"] - step.at_us <= wait_us)
        return [one for one in entries if one["event"] == event and one["node"] == step.node]

    def arrivals(self, node, kind, sender=None):
        """Return when a node has received such messages, each with its send entry."""
        return [
            (entry["time_us"], sent)
            for entry, sent in self.deliveries
            if entry["node"] == node and sent["message"]["type"] == kind
            if sender in (None, sent["node"])
        ]

    def check_heading(self, step):
        times_us = [
            one["time_us"]
            for one in self.trace
            if one["event"] == "timer" and one["node"] == step.node
        ]
        if step.sender:
            arrivals = self.arrivals(step.node, step.kind, step.sender)
            times_us = [at_us for at_us, _ in arrivals]
        if step.sender or step.is_timer:
            assert step.at_us in times_us, step
            self.checked["cause"] += 1
        if found := re.search(rf"sent {_TIME} earlier", step.heading):
            sent_us = step.at_us - microseconds(*found.groups())
            assert any(it["time_us"] <= sent_us for at_us, it in arrivals if at_us == step.at_us)
            assert any(
                one["event"] == "send" and (one["node"], one["time_us"]) == (step.sender, sent_us)
                for one in self.trace
            ), step
        if found := re.search(rf"restarts after a crash at {_TIME}", step.heading):
            crashes = (
                it for it in self.trace if it["event"] == "crash" and it["node"] == step.node
            )
            last_us = max(it["time_us"] for it in crashes if it["time_us"] <= step.at_us)
            assert last_us == microseconds(*found.groups()), step
            self.checked["crash"] += 1
        if "also received in" in step.heading:
            assert min(at for at, _ in self.arrivals(step.node, step.kind)) <= step.at_us, step
            assert len(self.arrivals(step.node, step.kind)) > 1, step
        if "without progress" in step.heading:
            self.check_repetition(step, set(times_us))
        if "last progress" in step.heading:
            firsts = [at for (node, _), at in self.first_learnings().items() if node == step.node]
            replies = [one for one in self.own(step, "send") if _kind_of(one) == "Reply"]
            assert replies or any(0 <= at - step.at_us <= self.disk_us for at in firsts), step
            self.checked["progress"] += 1

    def check_repetition(self, step, times_us):
        """The cause has come at least three times, each time with the messages that are shown."""
        for kind in re.findall(r"(?m)^sends (\w+)", "\n".join(step.effects)):
            sent_us = {
                one["time_us"]
                for one in self.trace
                if one["event"] == "send" and one["node"] == step.node
                if one["message"]["type"] == kind
            }
            times_us = {
                at for at in times_us if any(0 <= it - at <= self.disk_us for it in sent_us)
            }
        since_us = max(self.first_learnings().values(), default=0)
        assert sum(since_us <= at_us <= self.end_us for at_us in times_us) >= 3, step
        self.checked["repeats"] += 1

    def check_effect(self, step, effect, steps):
        if found := re.match(r"sends (\w+)", effect):
            assert found[1] in [one["message"]["type"] for one in self.own(step, "send")], step
            self.checked["sends"] += 1
            if found[1] == "Promise" and any(it.startswith("has ") for it in step.effects):
                self.check_promise(step, steps)
        if effect.endswith("sends nothing") and self.own(step, "send", 0):
            others = [it for it, _ in self.deliveries if it["time_us"] == step.at_us]
            assert len(others + self.own(step, "timer")) > 1, step  # another step has sent it
        if found := re.match(r"learns .*? in slot (\d+)", effect):
            assert int(found[1]) in [one["slot"] for one in self.own(step, "learn")], step
        if found := re.match(r"votes for .* in slot (\d+)", effect):
            assert int(found[1]) in [one["what"].get("slot") for one in self.own(step, "emit")]
        if effect.startswith("takes "):
            self.check_taken(step, effect, steps)
        if re.search(r"was the message|: the message →", effect):
            assert "also received in" in step.heading, step
        self.check_quote(step, effect, steps)

    def check_quote(self, step, effect, steps):
        if found := re.match(rf"`([^`…]*)`(?! is ).*{_PLACE}", effect):
            assert found[1].split()[0] in self.source[int(found[2]) - 1], step
            self.checked["statement"] += 1
        if found := re.match(rf"`(.*)` is (true|false): (.*){_PLACE}", effect):
            self.check_operands(step, steps, found[1], found[3])
            if not found[1].startswith("case "):
                self.check_condition(step, steps, *found.groups())

    def check_taken(self, step, effect, steps):
        """The messages have arrived, twice if duplicated, after the step that asked for them."""
        listed, _, remark = effect.partition("  (in response to #")
        asking = [it for it in steps if str(it.number) == re.match(r"\d*", remark)[0]]
        for kind, ballot, numbers in re.findall(_TAKEN, listed):
            earlier = [
                sent
                for at_us, sent in self.arrivals(step.node, kind)
                if at_us <= step.at_us
                if list(sent["message"]["ballot"]) == list(ast.literal_eval(ballot))
            ]
            for request in asking:
                assert request.node == step.node, step
                assert self.own(request, "send"), step
                earlier = [sent for sent in earlier if sent["time_us"] >= request.at_us]
                self.checked["response"] += 1
            if "duplicated" in remark:
                originals = Counter(sent.get("message_id", sent["index"]) for sent in earlier)
                earlier = [index for index, count in originals.items() for _ in range(count - 1)]
                self.checked["duplicated"] += 1
            assert len(earlier) >= numbers.count("#"), step
            self.checked["takes"] += 1

    def check_operands(self, step, steps, test, values):
        """Each is in the test or in the node. A list of its changes skips no step that is shown."""
        for name in re.findall(r"(?:^|; )(?:len\()?(\w+)\S* = ", values):
            assert name == "self" or re.search(rf"\b{name}\b", test), (name, step)
        for name, changes in re.findall(r"self\.(\w+) = [^;]* \(changed (in #[^;]*)\)", values):
            named = list(map(int, re.findall(r"#(\d+)", changes)))
            for other in steps:
                is_between = other.node == step.node and named[0] < other.number < step.number
                if is_between and re.search(rf"(?m)(^|; ){name}[\[:]", "\n".join(other.effects)):
                    assert other.number in named, step
            self.checked["changes"] += 1

    def check_promise(self, step, steps):
        """A promise that is shown with its vote reaches the leader before that proposes."""
        proposal = [
            it for it in steps if any(one.startswith("sends Accept(") for one in it.effects)
        ]
        sent = {one["index"] for one in self.own(step, "send")}
        arrivals = self.arrivals(proposal[-1].node, "Promise", step.node)
        in_time = [it for at_us, it in arrivals if at_us <= proposal[-1].at_us]
        assert any(it.get("message_id", it["index"]) in sent for it in in_time), step
        self.checked["promise"] += 1

    def check_condition(self, step, steps, test, outcome, values, line):
        """The condition is on its line. With the printed values, it has the printed outcome."""
        (node,) = (
            one
            for one in ast.walk(self.tree)
            if isinstance(one, ast.If | ast.While) and one.lineno == int(line)
        )
        assert ast.dump(ast.parse(f"({test})", mode="eval").body) == ast.dump(node.test), step
        self.checked["condition"] += 1
        for number in map(int, re.findall(r"changed (?:in|before) #(\d+)", values)):
            assert number <= step.number, step
            assert all(it.node == step.node for it in steps if it.number == number), step
        for operand in sorted(values.split("; "), key=lambda one: -one.find(" = ")):
            name, _, value = re.sub(r" \((from |last ch|changed).*", "", operand).partition(" = ")
            test = re.sub(rf"(?<![\w.]){re.escape(name)}(?![\w.])", lambda _, it=value: it, test)
        try:
            result = eval(test, {"__builtins__": {"len": len}})  # noqa: S307 - our own protocol
        except NameError, SyntaxError:  # a value is a message, or is abbreviated
            return
        assert bool(result) == (outcome == "true"), step
        self.checked["outcome"] += 1
