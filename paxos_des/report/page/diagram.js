// The diagram: one row for each event, of which only those in view are drawn.

const PARTS_IN_ROW = 12; // of a text; the line above the diagram has all of it
const MANY_ROWS = 400; // a longer diagram is printed only where it is scrolled to
const ROW = 1.75 * rem; // the least height of a row
const HALF_LETTER = 3.3; // pixels, in a label
const isLetter = (mark) => /[A-Z!?]/.test(mark);

let filtered = []; // the events that pass the filter, or are unfolded
let events = []; // those, and the current one
let items = []; // the rows: those events, and [first, last] of each range that is left out
const drawn = new Map(); // by place: the rows that are drawn
let heights = []; // of the rows; one that was never drawn counts as a single line
let tops = [];

function drawDiagram() {
  const filter = [view.run, view.show, view.show === "slot" && view.slot, view.unfolded];
  if (isOutdated("filter", filter)) {
    const unfolded = [START, ...run.node.keys()].filter((row) => view.unfolded.some(([first, last]) => first <= row && row <= last));
    filtered = sorted([...eventsOf(view.show, view.slot), ...unfolded]);
  }
  const passes = filtered[lastUpTo(filtered, view.event)] === view.event;
  const hasNewRows = isOutdated("rows", filter, passes || view.event, byId("diagram").clientWidth);
  if (hasNewRows) {
    events = passes ? filtered : sorted([...filtered, view.event]);
    findItems();
    findLanes(events);
  }
  if (isOutdated("words", view.slot, view.list === "wider") || hasNewRows) {
    drawn.clear();
    byId("rows").replaceChildren();
  }
  drawLanes();
  scrollToRow(items.indexOf(view.event));
}

function findItems() {
  items = [];
  let next = 0;
  for (const row of [...events, run.size]) {
    if (row > next) items.push([next, row - 1]);
    if (row < run.size) items.push(row);
    next = row + 1;
  }
  heights = new Float64Array(items.length).fill(ROW);
  tops = new Float64Array(items.length + 1);
  addUpHeights();
}

function scrollToRow(place) {
  const diagram = byId("diagram");
  const room = diagram.clientHeight - byId("lanes").offsetHeight;
  for (let pass = 0; pass < 3; pass++) { // the first ones find out how high the rows there are
    if (tops[place] < diagram.scrollTop || tops[place + 1] + ROW > diagram.scrollTop + room) {
      diagram.scrollTop = tops[place] - Math.max(0, room - heights[place]) / 2;
    }
    layOut();
  }
}

/** Place the rows by their real heights; the row at `anchor` stays where it is on the screen. */
function measure(anchor) {
  const changed = [...drawn].filter(([place, row]) => Math.abs(row.offsetHeight - heights[place]) >= 1);
  const diagram = byId("diagram");
  const offset = diagram.scrollTop - tops[anchor];
  for (const [place, row] of changed) heights[place] = row.offsetHeight;
  if (!changed.length) return;
  addUpHeights();
  for (const [place, row] of drawn) row.style.top = `${tops[place]}px`;
  diagram.scrollTop = tops[anchor] + offset;
}

function addUpHeights() {
  heights.forEach((height, place) => { tops[place + 1] = tops[place] + height; });
  byId("rows").style.height = `${tops[items.length] + ROW}px`;
}

/** Draw what is in view, or all of it. */
function layOut(all = false) {
  const diagram = byId("diagram");
  byId("lanes").style.setProperty("--scrolled", `${diagram.scrollLeft}px`); // it scrolls by itself, so `sticky` fails
  const anchor = Math.max(0, lastUpTo(tops, diagram.scrollTop));
  const first = all ? 0 : Math.max(0, anchor - 8);
  const last = all ? items.length : Math.min(items.length, first + Math.ceil(diagram.clientHeight / ROW) + 15);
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
    row.classList.toggle("here", items[place] === view.event);
    row.classList.toggle("later", items[place] > view.event);
  }
  if (!all) measure(anchor);
}

function drawItem(place) {
  const row = items[place];
  if (typeof row !== "number") return drawFold(row);
  const above = items.slice(Math.max(0, place - 2), place).findLast((one) => typeof one === "number");
  const time = above !== undefined && timeOf(above) === timeOf(row) ? "" : duration(timeOf(row));
  const [svg, text] = row === START ? [drawing(), ["The nodes start."]] : [drawEvent(row), wordsBeside(row)];
  const made = element("div", "row event", element("span", "time", time), svg, element("span", "words", ...text));
  made.classList.toggle("broken", run.broken.has(row) && (run.deadline === null || row === run.first?.[0]));
  made.ariaHidden = "true"; // the steps say the same
  made.onclick = () => go({ event: row, step: stepOf(row) || view.step });
  return made;
}

function wordsBeside(row) {
  const [parts, slot] = [page.texts[run.text[row]], run.slot[row]];
  const number = run.summary && summaryItems().filter(([at]) => at === row).map(numberOf).find(Boolean);
  return [
    number ? element("b", "", `#${number} `) : "",
    slot < 0 || String(slot) === view.slot ? "" : `slot ${slot}: `,
    run.peer[row] === run.node[row] ? "to itself: " : "",
    ...parts.slice(0, PARTS_IN_ROW).map(shown), parts.length > PARTS_IN_ROW ? "…" : ""];
}

/** Return the mark of events that are left out. A click shows them, and goes to the first one. */
function drawFold([first, last]) {
  const svg = drawing();
  svg.append(shape("rect", { class: "fold", x: 0, y: ROW / 3, width: lanesWidth, height: ROW / 3 }));
  const more = element("button", "link", `… ${(last - first + 1).toLocaleString("en")} more`);
  const made = element("div", "row fold", element("span", "time"), svg, element("span", "words", more));
  made.onclick = () => {
    // The filter of a slot would follow the event to another slot.
    const wider = view.show === "slot" ? { show: "all" } : { unfolded: [...view.unfolded, [first, last]] };
    go({ event: first, ...wider });
    byId("diagram").focus({ preventScroll: true });
  };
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
    // If the lanes scroll, the current event's node is centred, so its label must stay near it.
    const room = Math.min(lanesWidth, diagramWidth);
    const left = Math.max(0, Math.min(lanesWidth - room, here - room / 2));
    svg.append(shape("text", { class: "label", x: Math.max(left + half, Math.min(left + room - half, middle)), y: base }, text));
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
