"""Compares a saved trace with the fault model in its header.

It is the reference for `possible_runs`, so it imports nothing from the package.
"""

import json
import re
from collections import defaultdict
from fnmatch import fnmatchcase
from itertools import pairwise
from math import inf

UNITS_US = {"us": 1, "ms": 1_000, "s": 1_000_000, "m": 60_000_000, "h": 3_600_000_000}
STOPS = {"crash": "restart", "pause": "resume", "fail": "heal"}
SLOWING_FAULTS = ("latency", "hold", "bandwidth")


def range_us(text):
    """Return the shortest and the longest time of a distribution."""
    found = re.findall(r"([\d.]+)(us|ms|s|m|h)\b", text)
    times = [round(float(number) * UNITS_US[unit]) for number, unit in found]
    return (0, inf) if text.startswith(("exponential", "lognormal")) else (min(times), max(times))


def link_of(keys, source, target):
    if source == target:
        return {"delay": "1us", "drop": 0, "duplicate": 0}
    link = {name: keys[name] for name in ("delay", "drop", "duplicate")}
    if keys["client_retries"] == "off" and source.startswith("client"):
        link["duplicate"] = 0
    for rule in keys["links"]:
        if fnmatchcase(source, rule["from"]) and fnmatchcase(target, rule["to"]):
            link |= rule
    return link


def breaches(file, *, timers=None, most_down=inf, has_any_timing=False):
    """Return what a trace has that its scenario forbids.

    `timers` has the range in µs of some timers, by name. Each must be set when its node starts,
    and again whenever it fires. `most_down` is the number of servers that may be stopped at once.
    """
    header, *events = map(json.loads, file.read_text(encoding="utf-8").splitlines())
    keys = header["scenario"]
    return [
        *_of_messages(keys, events, has_any_timing),
        *_of_order(keys, events),
        *_of_timers(timers or {}, events),
        *_of_faults(most_down, events),
    ]


def _of_messages(keys, events, has_any_timing):
    sent, faults = {}, defaultdict(set)  # the faults that each link has had
    is_ordered = keys["transport"] == "ordered"
    for event in events:
        kind, node = event["event"], event["node"]
        if kind == "nemesis":
            faults[node, event["peer"]].add(event["action"])
        if kind == "drop":
            source, reason = sent[event["message_id"]]["node"], event["reason"]
            is_lossy = link_of(keys, source, node)["drop"] or "lose" in faults[source, node]
            is_own = source == node and reason in ("partition", "stopped")
            if is_own or (reason == "loss" and (is_ordered or not is_lossy)):
                yield f"a lost message: {event}"
        if kind not in ("send", "duplicate"):
            continue
        sent[event["index"]] = event
        for target, delay_us in zip(event["to"], event["delays_us"], strict=True):
            link = link_of(keys, node, target)
            if kind == "duplicate" and (is_ordered or not link["duplicate"]):
                yield f"a duplicate: {event}"
            if delay_us is None or (has_any_timing and node != target):
                continue
            low_us, high_us = range_us(link["delay"])
            may_wait = faults[node, target].intersection(SLOWING_FAULTS)
            may_wait = may_wait or (is_ordered and (link["drop"] or faults[node, target]))
            if delay_us < low_us or (delay_us > high_us and not may_wait):
                yield f"a delay out of range: {event}"


def _of_order(keys, events):
    """Find messages that overtake others on an ordered link, or on a node's link to itself."""
    places = {}  # by message and receiver: its sender, and when it is handled
    end_us = events[-1]["time_us"]
    for event in events:
        if event["event"] == "send":
            for target, delay_us in zip(event["to"], event["delays_us"], strict=True):
                due_us = inf if delay_us is None else event["time_us"] + delay_us
                places[event["index"], target] = [event["node"], (due_us, -1)]
        elif (key := (event.get("message_id"), event["node"])) in places:
            if event["event"] == "deliver":
                places[key][1] = event["time_us"], event["index"]
            elif event["event"] == "drop":
                del places[key]
    latest = {}
    for (index, target), (source, handled) in places.items():
        if handled[0] < end_us and (source == target or keys["transport"] == "ordered"):
            if handled < latest.get((source, target), handled):
                yield f"a reordered message: event {index} to {target}"
            latest[source, target] = handled


def _of_timers(ranges_us, events):
    since_us, woke_us = defaultdict(int), {}
    failed, starting = set(), set()  # a node that restarts while it is failed starts when it heals
    for event in events:
        node, now_us = event["node"], event["time_us"]
        if event["event"] in ("fail", "heal"):
            failed ^= {node}
        if event["event"] == "restart":
            starting.add(node)
        if node in starting - failed:
            starting.remove(node)
            since_us.update({(node, name): now_us for name in ranges_us})
        if event["event"] in ("resume", "heal"):
            woke_us[node] = now_us
        elif event["event"] == "timer" and (name := event["timer"]["name"]) in ranges_us:
            (low_us, high_us), waited_us = ranges_us[name], now_us - since_us[node, name]
            if waited_us < low_us or (waited_us > high_us and woke_us.get(node) != now_us):
                yield f"a timer out of range: {event}"
            since_us[node, name] = now_us


def _of_faults(most_down, events):
    # A pause of all nodes, which includes the clients, only loses time.
    pauses = (event for event in events if event["event"] == "pause")
    frozen_us = {event["time_us"] for event in pauses if event["node"].startswith("client")}
    stopped = set()  # each node with the event that would end its fault
    is_frozen = False
    for event, following in pairwise(events):
        kind, node = event["event"], event["node"]
        if kind == "crash":
            stopped.discard((node, "resume"))
        if kind in ("pause", "resume") and node.startswith("client"):
            is_frozen = kind == "pause"  # another such pause may then stop only a restarted node
        if kind in STOPS and not (kind == "pause" and (is_frozen or event["time_us"] in frozen_us)):
            stopped.add((node, STOPS[kind]))
        stopped.discard((node, kind))
        # A node's own pause may end during a pause of all nodes, without any event.
        known = {name for name, end in stopped if not (is_frozen and end == "resume")}
        down = {name for name in known if not name.startswith("client")}
        if len(down) > most_down and following["time_us"] > event["time_us"]:
            yield f"too many nodes down: {sorted(down)} after event {event['index']}"
            return
