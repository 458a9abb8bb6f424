"use strict";
// Looks things up in the data, which `page.py` describes. Python has decided what happened and why.
//
// Times and lists of events are stored as differences. An event is also called a row, and a slot is
// a string here.

const START = -1; // stands for an event while the nodes start, before the first real one

let page; // the data

function load(data) {
  page = data;
  const byText = Map.groupBy(page.values.keys(), (value) => page.values[value]);
  page.lookAlikes = new Set([...byText.values()].filter((values) => values.length > 1).flat());
  const lists = [page.steps.rows];
  for (const one of page.runs) {
    lists.push(one.time, one.led);
    for (const byName of [one.slots, one.elections]) Object.values(byName).forEach((rows) => lists.push(rows));
    for (const states of Object.values(one.states)) {
      for (const [rows] of Object.values(states)) lists.push(rows);
    }
    for (const [rows] of Object.values(one.pending)) lists.push(rows);
  }
  for (const list of lists) {
    for (let i = 1; i < list.length; i++) list[i] += list[i - 1];
  }
  for (const one of page.runs) {
    one.lost = new Set(one.lost);
    one.ofFocus = new Set(one.ofFocus);
    one.size = one.node.length;
    one.slots = new Map(Object.entries(one.slots));
    one.slotOf = new Map();
    for (const [slot, rows] of one.slots) rows.forEach((row) => one.slotOf.set(row, slot));
    one.broken = new Set(one.steps.filter(([, kind]) => kind.endsWith("broken")).map(([row]) => row));
  }
}

/** Return the place of the last number that is not above `limit` in a sorted list, or -1. */
function lastUpTo(numbers, limit) {
  let low = 0;
  let high = numbers.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (numbers[middle] <= limit) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

const sorted = (rows) => [...new Set(rows)].sort((a, b) => a - b);
const timeOf = (row) => run.time[row] ?? 0;
const tableOf = (slot, one = run) => one.tables[slot ?? ""] ?? { rounds: [], columns: [], cells: [], chosen: [] };

/** Return the events of a slot, with the elections of its rounds. */
function eventsOfSlot(slot) {
  const elections = tableOf(slot).rounds.flatMap((round) => run.elections[round] ?? []);
  return sorted([...run.slots.get(slot) ?? [], ...elections]);
}

/** Return the filters of the diagram with their labels, the default one first. */
function filtersFor(slot) {
  const size = run.size.toLocaleString("en");
  const filters = new Map();
  if (run.violatedSlot) filters.set("violated", `${run.violatedSlot}: ${run.ofViolatedSlot.length} of ${size} events`);
  if (run.led.length) filters.set("led", `what led to it: ${run.led.length} of ${size} events`);
  if (run.slots.has(slot) && !page.attributes) filters.set("slot", `slot ${slot}`);
  return filters.set("all", `all ${size} events`);
}

function eventsOf(filter, slot) {
  if (filter === "violated") return run.ofViolatedSlot;
  if (filter === "led") return run.led;
  return filter === "slot" ? eventsOfSlot(slot) : [...run.node.keys()];
}

const MANY_STEPS = 30; // from here on, the list can be shortened
const isMain = ([, kind]) => !["change", "event", "chosen"].includes(kind);
const numberOf = (item) => item[5]; // of its step, if it describes a whole one

/** Return the lists of steps with their labels, the default one first. */
function listsFor(slot) {
  const lists = new Map();
  if (run.summary) lists.set("summary", "counterexample");
  if (run.wider) lists.set("wider", "more causes");
  if (run.slots.has(slot) && run.slots.size > 1 && !page.attributes) lists.set("slot", `slot ${slot}`);
  lists.set("all", "whole run");
  if (run.steps.length >= MANY_STEPS) lists.set("main", "faults, leaders, violations");
  return lists;
}

function itemsOf(list, slot) {
  if (list === "summary") return run.summary;
  if (list === "wider") return run.wider;
  if (list === "main") return run.steps.filter(isMain);
  return list === "slot" ? run.steps.filter(([, , , about]) => about === slot || about === null) : run.steps;
}

/** Return the items of the original run's summary, with more causes if the reader lists those. */
const summaryItems = () => (view.list === "wider" ? run.wider : page.runs[0].summary) ?? [];

/** Return the number of the step that an event is a part of, or 0. Only the original run has steps. */
const stepOf = (row) => (run === page.runs[0] && page.steps.ofRow[row]) || 0;
const firstRowOf = (step) => page.steps.rows[step - 1];
