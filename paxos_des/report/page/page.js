"use strict";
// Shows a run. Python has decided what happened and why; this script only looks things up.
//
// The data is described in `page.py`. All times and lists of rows are stored as differences. The
// cursor is the number of the last event that has happened. Text is only ever set as text.

const byId = (id) => document.getElementById(id);
const VALUE_COLOURS = 6;
const PLAY_MS = 700;
const TABLE_ROWS = 12;
const MANY_STEPS = 30; // from here on, the list can be shortened
const STEPS_SHOWN = 600;
const PARTS_IN_ROW = 12; // of a text; the line above the diagram has all of it
const NARROW_TABLE = 3; // columns; with more, their names are short
const READABLE_LANE = 16; // rem, or about 30 characters
const MANY_ROWS = 400; // a longer diagram is printed only where it is scrolled to

let page; // the data
let run; // the run that is shown: the first one, or one without one of its overrides
let cursor = 0;
let focus = null; // the slot that is shown
let items = []; // what the diagram shows: numbers of events, and [first, last] of those left out
let unfolded = new Set();
let chosenList = null; // which steps the reader has asked for
let timer = null;

// Data.

function load(data) {
  page = data;
  for (const one of page.runs) {
    const lists = [...Object.values(one.slots), ...Object.values(one.elections)];
    for (const states of Object.values(one.states)) {
      for (const [rows] of Object.values(states)) lists.push(rows);
    }
    for (const list of [one.time, one.led, ...lists]) {
      for (let i = 1; i < list.length; i++) list[i] += list[i - 1];
    }
    one.lost = new Set(one.lost);
    one.size = one.node.length;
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

const key = (slot) => (slot === null ? "" : String(slot));
const listsAttributes = () => page.attributes || focus === null; // which need wide lanes
// Slots with names, such as "2 of log 'x'", are neither in the map nor in its input.
const numberedSlots = () => Object.keys(run.slots).filter((slot) => /^\d{1,6}$/.test(slot)).map(Number);
const table = () => run.tables[key(focus)] || { rounds: [], columns: [], cells: [], chosen: [] };

/** Return the events that the diagram can show, by its mode. */
function eventsOf(mode) {
  if (mode === "led") return run.led;
  if (mode === "violated") return run.ofViolatedSlot;
  if (mode === "all") return Array.from({ length: run.size }, (_, i) => i);
  const found = new Set(run.slots[key(focus)] || []);
  for (const round of table().rounds) {
    for (const row of run.elections[round] || []) found.add(row);
  }
  for (const [row, , , slot] of stepsOfSlot()) if (slot === focus) found.add(row);
  return [...found].sort((a, b) => a - b);
}

const isMain = ([, kind]) => !["change", "event", "chosen"].includes(kind);

const numberOf = (step) => step[5]; // only steps of the summary have one

function stepsShown() {
  const choice = byId("choose-steps").value;
  if (choice === "summary") return run.summary;
  return choice === "main" ? run.steps.filter(isMain) : stepsOfSlot();
}

/** Return the steps about the slot, and those about all slots. */
function stepsOfSlot() {
  if (page.attributes || !run.slots[key(focus)] || Object.keys(run.slots).length < 2) return run.steps;
  return run.steps.filter(([, , , slot]) => slot === focus || slot === null);
}

// Text.

function element(name, className, ...children) {
  const made = document.createElement(name);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

/** Return the colour of a value: values are told apart within the slot that is shown. */
function colourOf(value) {
  const place = colours.indexOf(value);
  return place >= 0 && place < VALUE_COLOURS ? `v${place}` : "";
}
let colours = [];

const valueLabel = (value) => element("span", `value ${colourOf(value)}`, element("bdi", "", page.values[value]));

/** Return a part of a text as a node: a number stands for a value. */
const shown = (part) => (typeof part === "number" ? valueLabel(part) : element("bdi", "", onOneLine(part)));
const onOneLine = (text) => text.replace(/\((\d+), (\d+)\)/g, "($1,\u00a0$2)"); // rounds
const words = (text) => page.texts[text].map(shown);

function duration(us) {
  const [size, unit] = us >= 1e6 ? [1e6, "s"] : us >= 1e3 ? [1e3, "ms"] : [1, "µs"];
  return `${digits.format(us / size)} ${unit}`;
}
const digits = new Intl.NumberFormat("en", { maximumFractionDigits: 6 });

const plain = (text) => page.texts[text].map((part) =>
  (typeof part === "number" ? page.values[part] : part)).join("");
const nodeName = (node) => page.nodes[node][0];
const laneName = (node) => page.nodes[node][1];
const shortName = (node) => laneName(node).replace(/^(.).* /, "$1").replace(/^nemesis$/, "!");

// The parts of the page.

function showTable() {
  const { rounds, columns, cells, chosen } = table();
  const isOfSlot = focus !== null;
  byId("table").hidden = !rounds.length;
  byId("table").caption.textContent =
    isOfSlot ? `Slot ${focus}, ${page.round[0]} by ${page.round[0]}, up to now` : "What the nodes have learned up to now";
  const isNarrow = isOfSlot && columns.length > NARROW_TABLE;
  if (isOfSlot) {
    const help = [page.round[1]];
    if (isNarrow) help.push("P: promised. V: voted.");
    if (cells.some((cell) => cell[3] === "unsynced")) help.push("Dashed: a vote that was sent, but has no durable record.");
    if (page.disks && !page.attributes) help.push("Only durable promises are shown.");
    byId("table").caption.append(element("small", "", help.join(" ")));
  }
  const head = element("tr", "", element("th", "", isOfSlot ? page.round[0] : "index"));
  const longest = rounds.reduce((most, round) => Math.max(most, round.length), 0);
  if (isOfSlot) head.firstChild.style.width = `${Math.min(9, Math.max(4, longest / 2))}rem`;
  const isShort = isNarrow || byId("table").clientWidth / (columns.length + 2) < 4.6 * rem;
  for (const node of columns) {
    const name = element("th", "", isShort ? shortName(node) : laneName(node));
    name.title = nodeName(node);
    head.append(name);
  }
  if (isOfSlot) head.append(element("th", "", "outcome"));
  byId("table").tHead.replaceChildren(head);
  const rows = rounds.map((round) => {
    const row = element("tr", "", element("th", "", round), ...columns.map(() => element("td")));
    row.firstChild.scope = "row";
    if (isOfSlot) row.append(element("td"));
    return row;
  });
  let last = 0;
  const learned = rounds.map(() => []); // by index, the values of one's own protocol
  for (const [at, round, node, kind, value] of cells) {
    if (at > cursor) break;
    last = Math.max(last, round);
    const content = value === null ? element("span", "", isNarrow ? "P" : kind) : valueLabel(value);
    if (isNarrow) {
      content.title = value === null ? kind : `${kind}: ${page.values[value]}`;
      if (value !== null) content.textContent = "V";
      content.setAttribute("role", "img");
      content.setAttribute("aria-label", content.title);
    }
    if (!isOfSlot) {
      if (!learned[round].includes(value)) learned[round].push(value);
      content.className = `value v${learned[round].indexOf(value) % VALUE_COLOURS}`;
    }
    if (kind === "lost" || kind === "unsynced") content.classList.add(kind);
    if (at === cursor) content.classList.add("new");
    rows[round].cells[columns.indexOf(node) + 1].replaceChildren(content);
  }
  for (const [at, round, value] of chosen) {
    if (at > cursor) break;
    const cell = rows[round].lastChild;
    cell.className = "chosen";
    cell.replaceChildren(element("span", at === cursor ? "new" : "", "chosen"));
    cell.title = page.values[value];
  }
  const size = isOfSlot ? TABLE_ROWS : TABLE_ROWS / 2;
  const start = rounds.length > size ? Math.max(0, last - size + 1) : 0;
  const end = isOfSlot ? start + size : last + 1;
  const isShown = (row) => (row >= start && row < end) || learned[row].length > 1; // a disagreement
  byId("table").tBodies[0].replaceChildren(...rows.filter((_, row) => isShown(row)).slice(-TABLE_ROWS));
}

/** Return a step of the summary, with the lines that the terminal prints. */
function summaryItem([row, kind, , , , number, lines]) {
  const highlighted = (line) => element("span", "", ...line.map(([text, style]) => element("bdi", style, text)), "\n");
  const button = element("button", "step", ...lines.map(highlighted));
  button.onclick = () => {
    reveal(row);
    goToStep(number);
  };
  return element("li", `summary ${kind}`, button);
}

function eventItem([row, kind, text]) {
  const [first = [], ...more] = linesOf(text);
  const button = element("button", "step", element("span", "when", `at ${duration(run.time[row] || 0)}`), " ",
    element("span", "words", ...first.map(shown)), ...more.map((line) => element("span", "detail", ...line.map(shown))));
  button.onclick = () => openRow(row);
  const number = run === page.runs[0] && !["fault", "override"].includes(kind) && page.steps.ofRow[row];
  return element("li", kind, element("span", "number", number ? `#${number}` : ""), button);
}

/** List the steps of the slot; of very many, those around the cursor. */
function showSteps() {
  const all = stepsShown();
  const here = lastUpTo(all.map(([row]) => row), cursor);
  const start = Math.max(0, Math.min(here - STEPS_SHOWN / 2, all.length - STEPS_SHOWN));
  steps = all.slice(start, start + STEPS_SHOWN);
  listed = [start ? steps[0][0] : -1, start + STEPS_SHOWN < all.length ? steps.at(-1)[0] : Infinity];
  byId("step-by-step").textContent = "Steps" +
    (steps.length < all.length ? `: ${start + 1} to ${start + steps.length} of ${all.length}` : "");
  byId("steps").replaceChildren(...steps.map((step) => {
    const [, , text, , alternative] = step;
    const item = text === null ? summaryItem(step) : eventItem(step);
    if (alternative !== null) {
      const other = element("button", "link", "what if not?");
      other.id = `without-${alternative}`;
      other.onclick = () => { showRun(alternative); byId("original").focus(); };
      item.append(other);
    }
    return item;
  }));
}
let steps = [];
let listed = []; // the steps between these two events are in the list

/** Mark the step that tells of the last event (of several, the broken rule), and the later ones. */
function markSteps() {
  if (cursor <= listed[0] || cursor >= listed[1]) showSteps();
  const isBroken = ([row, kind]) => row === cursor && kind.endsWith("broken");
  const isCall = (step) => step[0] === cursor && numberOf(step);
  const last = steps.findLastIndex(([row]) => row <= cursor);
  const here = [isBroken, isCall].map((test) => steps.findLastIndex(test)).find((place) => place >= 0) ?? last;
  const items = [...byId("steps").children];
  items.forEach((item, place) => {
    item.classList.toggle("later", place > last);
    item.classList.remove("here");
    item.querySelector(".step").removeAttribute("aria-current");
  });
  if (!items.length) return;
  const [item, list] = [items[Math.max(0, here)], byId("steps")];
  if (here >= 0 && steps[here][0] === cursor) {
    item.classList.add("here");
    item.querySelector(".step").setAttribute("aria-current", "step");
  }
  const [top, bottom] = [item.offsetTop, item.offsetTop + item.offsetHeight];
  if (top < list.scrollTop || bottom > list.scrollTop + list.clientHeight) {
    list.scrollTop = top - list.clientHeight / 3;
  }
}

/** Return what a node knows now, about the slot and apart from it: lines, and whether each is new. */
function stateOf(node) {
  const states = run.states[node] || {};
  return (focus === null ? [""] : ["", key(focus)]).flatMap((slot) => {
    const [rows, texts] = states[slot] || [[], []];
    const place = lastUpTo(rows, cursor);
    const before = place > 0 ? linesOf(texts[place - 1]).map(String) : [];
    const lines = place < 0 ? [] : linesOf(texts[place]);
    const isChange = cursor > 0 && rows[place] === cursor;
    return lines.map((line) => [line, isChange && !before.includes(String(line))]);
  });
}

/** Return the lines of a text: lists of its parts. */
function linesOf(text) {
  const lines = [[]];
  for (const part of page.texts[text]) {
    if (part === "\n") lines.push([]);
    else lines[lines.length - 1].push(part);
  }
  return lines.filter((line) => line.length);
}

const laneTitle = (node) => element("b", "", isSlim(node) ? shortName(node) : laneName(node));

function showLanes() {
  const panel = byId("lanes");
  panel.replaceChildren(...lanes.map((node) => {
    const lane = element("div", isSlim(node) ? "slim" : "", laneTitle(node));
    lane.title = nodeName(node);
    if (!isListed) lane.style.width = `${widthOf(node)}px`;
    for (const [line, isNew] of stateOf(node)) {
      const text = element("span", isNew ? "line new" : "line", ...line.map(shown));
      lane.append(text);
    }
    return lane;
  }));
  if (isListed) {
    const titles = lanes.map(laneTitle);
    titles.forEach((title, place) => { title.style.width = `${widthOf(lanes[place])}px`; });
    panel.append(element("p", "", ...titles));
  }
  panel.tabIndex = panel.scrollHeight > panel.clientHeight ? 0 : -1;
  const change = panel.querySelector(".new");
  if (change) panel.scrollTop = isListed ? change.parentNode.offsetTop : change.offsetTop - panel.clientHeight / 2;
}

let lanes = [];
let laneWidth = 0;
let lanesWidth = 0;
let centres = new Map(); // of the lanes, by node
let isStacked = false; // there is no room beside the arrows, so the words are below them
let isListed = false; // the lanes are too narrow for attributes, so each node gets a row instead
const isClient = (node) => nodeName(node).startsWith("client-") || nodeName(node) === "nemesis"; // little state
const isSlim = (node) => isStacked && isClient(node);
const widthOf = (node) => (isSlim(node) ? 1.6 * rem : isClient(node) ? Math.min(laneWidth, 5.5 * rem) : laneWidth);

/** Find the lanes: of nodes that take part in what is shown. */
function findLanes() {
  const found = new Set();
  for (const item of items) {
    if (typeof item !== "number") continue;
    found.add(run.node[item]);
    if (run.peer[item] >= 0) found.add(run.peer[item]);
  }
  lanes = [...found].sort((a, b) => a - b);
  const room = byId("diagram").clientWidth;
  const clients = lanes.filter(isClient).length;
  const others = Math.max(1, lanes.length - clients);
  const beside = room - (listsAttributes() ? 26 : 20) * rem; // without the time and the words
  isStacked = beside < (clients * 5 + others * (listsAttributes() ? 13 : 5)) * rem;
  const width = isStacked ? (room - 1 - clients * 1.6 * rem) / others
    : Math.max(beside / lanes.length, (beside - clients * 5.5 * rem) / others);
  laneWidth = Math.max(2.2 * rem, Math.min((isStacked ? 20 : 13) * rem, width));
  lanesWidth = 0;
  centres = new Map(lanes.map((node) => [node, (lanesWidth += widthOf(node)) - widthOf(node) / 2]));
  byId("diagram").style.setProperty("--lanes", `${lanesWidth}px`);
  isListed = page.attributes && isStacked && laneWidth < READABLE_LANE * rem;
  byId("diagram").classList.toggle("stacked", isStacked);
  byId("diagram").classList.toggle("listed", isListed);
  byId("diagram").classList.toggle("tight", laneWidth < 5.5 * rem);
}

// The diagram: one line for each event, of which only those in view are drawn.

const SVG = "http://www.w3.org/2000/svg";
const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
const ROW = 1.75 * rem; // the least height of a row
const HALF_LETTER = 3.3; // pixels, in a label
const isLetter = (mark) => /[A-Z!?]/.test(mark);

function shape(name, attributes, text) {
  const made = document.createElementNS(SVG, name);
  for (const [attribute, value] of Object.entries(attributes)) made.setAttribute(attribute, value);
  if (text !== undefined) made.textContent = text;
  return made;
}

function drawing() {
  const svg = shape("svg", { width: lanesWidth, height: ROW });
  for (const x of centres.values()) svg.append(shape("line", { class: "lane", x1: x, x2: x, y1: 0, y2: "100%" }));
  return svg;
}

function drawEvent(row) {
  const svg = drawing();
  const y = ROW / 2 + 2;
  const at = (node) => centres.get(node);
  const here = at(run.node[row]);
  const isLost = run.lost.has(row);
  const colour = colourOf(run.value[row]);
  const label = (middle, text, base = y - 4) => {
    const half = text.length * HALF_LETTER;
    svg.append(shape("text", { class: "label", x: Math.max(half, Math.min(lanesWidth - half, middle)), y: base }, text));
  };
  if (run.peer[row] >= 0 && run.peer[row] !== run.node[row]) {
    const other = at(run.peer[row]);
    const [from, to] = isLost ? [here, other] : [other, here];
    const side = Math.sign(to - from);
    const end = to - side * (isLost ? widthOf(run.peer[row]) / 3 : 11);
    svg.append(shape("path", {
      class: `arrow ${colour} ${isLost ? "lost" : ""}`,
      d: `M${from} ${y}H${end}` + (isLost
        ? `m-4 -4l8 8m0 -8l-8 8` : `m${-5 * side} -4l${5 * side} 4l${-5 * side} 4`),
    }));
    label((from + end) / 2, plain(run.label[row]));
  } else if (run.peer[row] >= 0) {
    const text = `${plain(run.label[row])} ↺`;
    const shift = 12 + text.length * HALF_LETTER;
    label(here + (here > 2 * shift ? -shift : shift), text, y + 4);
  }
  if (!isLost) {
    const mark = run.mark[row];
    const isBig = isLetter(mark);
    svg.append(shape("circle", {
      class: `mark ${colour} ${isBig ? "big" : ""} ${"!E".includes(mark) ? "fault" : ""}`,
      cx: here, cy: y, r: isBig ? 9 : 4,
    }));
    if (isBig) svg.append(shape("text", { class: "letter", x: here, y: y + 4 }, mark));
  }
  return svg;
}

/** Return which slot an event is about, unless it is `known`. */
function aboutSlot(row, known) {
  const slot = run.slot[row];
  return slot < 0 || slot === known ? "" : `slot ${slot}: `;
}

function drawItem(place) {
  const item = items[place];
  if (typeof item !== "number") {
    const [first, last] = item;
    const svg = drawing();
    svg.append(shape("rect", { class: "fold", x: 0, y: ROW / 3, width: lanesWidth, height: ROW / 3 }));
    const more = element("button", "link", `… ${(last - first + 1).toLocaleString("en")} more`);
    const row = element("div", "row fold", element("span", "time"), svg, element("span", "words", more));
    row.onclick = () => unfold(first);
    return row;
  }
  const above = items.slice(Math.max(0, place - 2), place).filter((one) => typeof one === "number").pop();
  const before = above === undefined ? -1 : run.time[above];
  const time = run.time[item] === before ? "" : duration(run.time[item]);
  const parts = page.texts[run.text[item]];
  const number = run.summary?.filter(([at]) => at === item).map(numberOf).find(Boolean);
  const row = element("div", "row event", element("span", "time", time), drawEvent(item),
    element("span", "words", number ? element("b", "", `#${number} `) : "", aboutSlot(item, focus), run.peer[item] === run.node[item] ? "to itself: " : "",
      ...parts.slice(0, PARTS_IN_ROW).map(shown),
      parts.length > PARTS_IN_ROW ? "…" : ""));
  row.classList.toggle("broken", broken.has(item));
  row.ariaHidden = "true"; // the steps say the same
  row.onclick = () => openRow(item);
  return row;
}

/** Show the events that were left out from here on, and move to the first of them. */
function unfold(first) {
  unfolded.add(first);
  cursor = first;
  showItems();
  byId("diagram").focus({ preventScroll: true });
}

let broken = new Set();
let drawn = new Map(); // by place: the rows that are drawn
let drawnWidth = 0; // of the window

let heights = []; // of the rows; one that was never drawn counts as a single line
let tops = [];

/** Place the rows by their real heights; the row at `anchor` stays where it is on the screen. */
function measure(anchor) {
  const changed = [...drawn].filter(([place, row]) => Math.abs(row.offsetHeight - heights[place]) >= 1);
  const view = byId("diagram");
  const offset = view.scrollTop - tops[anchor];
  for (const [place, row] of changed) heights[place] = row.offsetHeight;
  if (!changed.length) return;
  addUpHeights();
  for (const [place, row] of drawn) row.style.top = `${tops[place]}px`;
  view.scrollTop = tops[anchor] + offset;
}

function addUpHeights() {
  heights.forEach((height, place) => { tops[place + 1] = tops[place] + height; });
  byId("rows").style.height = `${tops[items.length] + ROW}px`;
}

/** Draw what is in view, or all of it. */
function layOut(all = false) {
  const view = byId("diagram");
  const anchor = Math.max(0, lastUpTo(tops, view.scrollTop));
  const first = all ? 0 : Math.max(0, anchor - 8);
  const last = all ? items.length : Math.min(items.length, first + Math.ceil(view.clientHeight / ROW) + 15);
  for (const [place, row] of drawn) {
    if (place >= first && place < last) continue;
    row.remove();
    drawn.delete(place);
  }
  for (let place = first; place < last; place++) {
    if (!drawn.has(place)) {
      drawn.set(place, drawItem(place));
      drawn.get(place).style.top = `${tops[place]}px`;
      byId("rows").insertBefore(drawn.get(place), byId("rows").children[place - first]);
    }
    const row = drawn.get(place);
    row.classList.toggle("here", items[place] === cursor);
    row.classList.toggle("later", items[place] > cursor);
  }
  if (!all) measure(anchor);
}

/** Decide which events the diagram shows, and which it leaves out. */
function showItems() {
  const events = eventsOf(byId("mode").value);
  items = [];
  let next = 0;
  for (const row of [...events, run.size]) {
    if (row > next && !["slot", "violated"].includes(byId("mode").value)) { // between those of a slot are other slots'
      if (unfolded.has(next)) for (let i = next; i < row; i++) items.push(i);
      else items.push([next, row - 1]);
    }
    if (row < run.size) items.push(row);
    next = row + 1;
  }
  redraw();
}

/** Draw all anew: other events, or another width. */
function redraw() {
  drawnWidth = innerWidth;
  drawn.clear();
  byId("rows").replaceChildren();
  heights = new Float64Array(items.length).fill(ROW);
  tops = new Float64Array(items.length + 1);
  addUpHeights();
  showCharts();
  findLanes();
  showNow();
}

// The cursor.

function showNow() {
  if (!run.size) {
    byId("now").textContent = "Nothing happened in this run.";
    return;
  }
  const peer = run.peer[cursor];
  const ends = run.lost.has(cursor) ? "to" : "from";
  const label = plain(run.label[cursor]);
  const slot = run.slot[cursor];
  const happened = words(run.text[cursor]);
  byId("now").replaceChildren(
    `${duration(run.time[cursor])} · ${nodeName(run.node[cursor])}: `,
    peer < 0 ? "" : `${label}${slot < 0 ? "" : `, slot ${slot},`} ${ends} ${nodeName(peer)}`,
    run.took[cursor] ? `, sent ${duration(run.took[cursor])} earlier` : "",
    peer >= 0 && happened.length ? "; " : "", ...happened);
  byId("now").tabIndex = byId("now").scrollHeight > byId("now").clientHeight ? 0 : -1;
  showTable();
  showLanes();
  markSteps();
  const place = items.findIndex((item) => (typeof item === "number" ? item : item[1]) >= cursor);
  const view = byId("diagram");
  const height = view.clientHeight - byId("lanes").offsetHeight;
  for (let pass = 0; pass < 2; pass++) { // the first one finds out how high the rows there are
    if (tops[place] < view.scrollTop || tops[place + 1] + ROW > view.scrollTop + height) {
      view.scrollTop = tops[place] - Math.max(0, height - heights[place]) / 2;
    }
    layOut();
  }
  markMoment();
}

/** Move to an event. If the diagram leaves it out, show all events. */
function reveal(row) {
  if (items.includes(row)) return moveTo(row);
  cursor = row;
  byId("mode").value = "all";
  showItems();
}

function moveTo(row) {
  cursor = Math.max(0, Math.min(run.size - 1, row));
  showNow();
}

/** Move to the next event that the diagram shows, or to the one before. Return whether there is one. */
function step(by) {
  const shown = items.filter((item) => typeof item === "number");
  const place = lastUpTo(shown, cursor);
  const isBetween = place < 0 || shown[place] !== cursor;
  const next = by > 0 || !isBetween ? place + by : place;
  const isThere = next >= 0 && next < shown.length;
  if (isThere) moveTo(shown[next]);
  followCursor();
  return isThere;
}

function play() {
  if (timer === null && !step(1)) moveTo(0);
  const isOn = timer === null;
  clearInterval(timer);
  timer = isOn ? setInterval(() => step(1) || play(), PLAY_MS) : null;
  byId("play").textContent = isOn ? "Stop" : "Play";
}

// Runs and slots.

function showRun(number) {
  run = page.runs[number];
  if (number) closeStep();
  byId("title").replaceChildren(element("bdi", "", number ? `Without: ${run.without}` : page.title));
  byId("alternative").hidden = !number;
  for (const id of ["repeat", "diagnosis"]) byId(id)?.toggleAttribute("hidden", Boolean(number));
  broken = new Set(run.steps.filter(([, kind]) => kind.endsWith("broken")).map(([row]) => row));
  const lists = run.summary ? [["summary", "counterexample"]] : [];
  lists.push(["all", "whole run"]);
  if (run.steps.length >= MANY_STEPS) lists.push(["main", "faults, leaders, violations"]);
  byId("choose-steps").replaceChildren(...lists.map(([value, text]) => new Option(text, value, false, value === chosenList)));
  byId("choose-steps").hidden = lists.length < 2;
  cursor = run.start || endOf(run.focus);
  const slots = numberedSlots();
  byId("choose-slot").hidden = slots.length < 2;
  byId("slot").max = slots[slots.length - 1];
  showSlot(run.focus);
}

/** Return the last event of a slot. */
function endOf(slot) {
  const rows = run.slots[key(slot)] || [0];
  return rows[rows.length - 1];
}

function chooseSlot(slot) {
  if (!run.slots[slot]) return;
  if (!run.led.length) cursor = endOf(slot);
  showSlot(slot);
}

/** Return the values that get colours: those of the slot; for one's own protocol, those of an index
 * about which the nodes disagree. */
function coloured() {
  const { rounds, cells } = table();
  const valuesOf = (some) => [...new Set(some.map((cell) => cell[4]))].filter((value) => value !== null);
  if (focus !== null) return valuesOf(cells);
  const byIndex = rounds.map(() => []);
  for (const cell of cells) byIndex[cell[1]].push(cell);
  return byIndex.map(valuesOf).find((values) => values.length > 1) || [];
}

function showSlot(slot) {
  focus = slot;
  unfolded = new Set();
  byId("slot").value = typeof slot === "number" ? slot : "";
  colours = coloured();
  byId("head").replaceChildren(...words(run.head));
  byId("cause").hidden = run.first === null;
  if (run.first !== null) {
    byId("first-broken").replaceChildren(...words(run.first[1]));
    byId("first-broken").onclick = () => moveTo(run.first[0]);
  }
  byId("head").classList.toggle("violated", run.violated);
  const size = run.size.toLocaleString("en");
  const modes = [["all", `all ${size} events`]];
  if (run.slots[key(slot)] && !page.attributes) modes.unshift(["slot", `slot ${slot}`]);
  if (run.led.length) modes.unshift(["led", `what led to it: ${run.led.length} of ${size} events`]);
  if (run.violatedSlot && slot === run.focus) {
    modes.unshift(["violated", `${run.violatedSlot}: ${run.ofViolatedSlot.length} of ${size} events`]);
  }
  byId("mode").replaceChildren(...modes.map(([value, text]) => new Option(text, value)));
  drawMap();
  showSteps();
  showItems();
}

/** Draw a square for each slot: filled once a value is chosen. */
function drawMap() {
  const slots = numberedSlots();
  if (slots.length < 2) return;
  const canvas = byId("map");
  const size = slots.length > 2000 ? 5 : slots.length > 100 ? 8 : 12;
  const columns = Math.max(1, Math.floor((canvas.clientWidth || 300) / size));
  canvas.width = columns * size;
  canvas.height = Math.ceil((slots[slots.length - 1] + 1) / columns) * size;
  canvas.style.aspectRatio = `${canvas.width} / ${canvas.height}`;
  const context = canvas.getContext("2d");
  const style = getComputedStyle(document.documentElement);
  for (const slot of slots) {
    const chosen = (run.tables[slot] || { chosen: [] }).chosen;
    const values = new Set(chosen.map((one) => one[2]));
    const colour = values.size > 1 ? "--bad" : values.size ? "--v0" : "--line";
    context.fillStyle = style.getPropertyValue(colour);
    const [x, y] = [(slot % columns) * size, Math.floor(slot / columns) * size];
    context.fillRect(x, y, size - 1, size - 1);
    if (slot !== focus) continue;
    context.strokeStyle = style.getPropertyValue("--text");
    context.lineWidth = 2;
    context.strokeRect(x + 1, y + 1, size - 3, size - 3);
  }
  canvas.onclick = (event) => {
    const scale = canvas.width / canvas.clientWidth;
    const slot = Math.floor((event.offsetY * scale) / size) * columns + Math.floor((event.offsetX * scale) / size);
    chooseSlot(slot);
  };
}

// Start.

function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const target = event.target;
  if (target.matches("input, select")) return;
  if (byId("debugger").contains(target) && !/^(Escape|ArrowLeft|ArrowRight)$/.test(event.key)) return;
  if (event.key === "Enter" && target === byId("diagram")) openRow(cursor);
  const actions = {
    ArrowRight: () => step(1), ArrowDown: () => step(1), ArrowLeft: () => step(-1),
    ArrowUp: () => step(-1), Home: () => moveTo(0), End: () => moveTo(run.size - 1), " ": play,
    Escape: closeStep,
  };
  if (event.key === " " && target.matches("button, summary")) return;
  if (actions[event.key]) {
    event.preventDefault();
    actions[event.key]();
    if (target === document.body) byId("diagram").scrollIntoView({ block: "nearest" });
  }
}

function start(data) {
  load(data);
  byId("first").onclick = () => moveTo(0);
  byId("back").onclick = () => step(-1);
  byId("next").onclick = () => step(1);
  byId("play").onclick = play;
  byId("original").onclick = () => {
    const number = page.runs.indexOf(run);
    showRun(0);
    byId(`without-${number}`)?.focus();
  };
  byId("close").onclick = closeStep;
  addEventListener("hashchange", showAddress);
  byId("choose-steps").onchange = (event) => {
    chosenList = event.target.value;
    showSteps();
    markSteps();
  };
  // Without a counterexample, the timeline is the best place to start.
  if (!page.runs[0].summary) document.querySelector("main").before(byId("whole"));
  const hasCode = page.steps.ofRow.some(Boolean); // a recorded run has no steps
  byId("sharing").hidden = document.querySelector("#top-of-steps small").hidden = !hasCode;
  byId("whole").ontoggle = () => layOut();
  byId("legend").textContent =
    Object.entries(page.signs).filter(([sign]) => isLetter(sign)).map((one) => one.join(" ")).join(" · ");
  document.body.classList.toggle("without-slots", page.runs[0].focus === null);
  document.body.classList.toggle("attributes", page.attributes);
  byId("mode").onchange = showItems;
  byId("slot").onchange = () => chooseSlot(Number(byId("slot").value));
  byId("diagram").onscroll = () => layOut();
  document.onkeydown = onKey;
  addEventListener("resize", () => (innerWidth === drawnWidth ? layOut() : redraw()));
  addEventListener("beforeprint", () => layOut(items.length <= MANY_ROWS));
  addEventListener("afterprint", () => layOut());
  showRun(0);
  if (run.summary) byId("steps").scrollTop = 0;
  if (/^#\d/.test(location.hash)) moveTo(Number(location.hash.slice(1)) || 0);
  showAddress();
  document.body.dataset.ready = "yes";
}
