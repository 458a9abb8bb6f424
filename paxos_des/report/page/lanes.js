// The lanes of the diagram, each with the state of its node.

const READABLE_LANE = 16; // rem, or about 30 characters
const NARROW_LANE = 5.5; // rem; a narrower one has no room for a whole name, or for a state of Paxos

let lanes = [];
let laneWidth = 0;
let lanesWidth = 0;
let diagramWidth = 0; // the lanes may be wider
let centres = new Map(); // of the lanes, by node
let isStacked = false; // there is no room beside the arrows, so the words are below them
let isListed = false; // the lanes are too narrow for the states, so each node gets a row instead
const isClient = (node) => nodeName(node).startsWith("client-") || nodeName(node) === "nemesis"; // little state
const isSlim = (node) => isStacked && isClient(node);
const widthOf = (node) => (isSlim(node) ? 1.6 * rem : isClient(node) ? Math.min(laneWidth, 5.5 * rem) : laneWidth);

/** Find the lanes: of nodes that take part in what is shown. */
function findLanes(events) {
  const found = new Set();
  for (const row of events) found.add(run.node[row]).add(run.peer[row]);
  lanes = sorted(found).filter((node) => node >= 0);
  const listsAttributes = page.attributes || view.slot === null; // which need wide lanes
  const room = (diagramWidth = byId("diagram").clientWidth);
  const clients = lanes.filter(isClient).length;
  const others = Math.max(1, lanes.length - clients);
  const beside = room - (listsAttributes ? 26 : 20) * rem; // without the time and the words
  isStacked = beside < (clients * 5 + others * (listsAttributes ? 13 : NARROW_LANE)) * rem;
  const width = isStacked ? (room - 1 - clients * 1.6 * rem) / others
    : Math.max(beside / lanes.length, (beside - clients * 5.5 * rem) / others);
  laneWidth = Math.max(2.2 * rem, Math.min((isStacked ? 20 : 13) * rem, width));
  lanesWidth = 0;
  centres = new Map(lanes.map((node) => [node, (lanesWidth += widthOf(node)) - widthOf(node) / 2]));
  byId("diagram").style.setProperty("--lanes", `${lanesWidth}px`);
  isListed = isStacked && laneWidth < (page.attributes ? READABLE_LANE : NARROW_LANE) * rem;
  byId("diagram").classList.toggle("stacked", isStacked);
  byId("diagram").classList.toggle("listed", isListed);
}

/** Return what a node knows now, about the slot and apart from it: lines, and whether each is new. */
function stateOf(node) {
  const states = run.states[node] || {};
  return (view.slot === null ? [""] : ["", view.slot]).flatMap((slot) => {
    const [rows, texts] = states[slot] || [[], []];
    const place = lastUpTo(rows, view.event);
    const before = place > 0 ? linesOf(texts[place - 1]).map(String) : [];
    const lines = place < 0 ? [] : linesOf(texts[place]);
    const isChange = view.event > 0 && rows[place] === view.event;
    return lines.map((line) => [line, isChange && !before.includes(String(line))]);
  });
}

/** Return the note on what a node has written, and would lose in a crash now; or nothing. */
function pendingWrites(node) {
  const [rows, texts] = run.pending[node] ?? [[], []];
  const text = texts[lastUpTo(rows, view.event)];
  return page.texts[text]?.length ? [element("span", "pending", ...words(text))] : [];
}

const laneTitle = (node) => element("b", "", isSlim(node) || isStacked && laneWidth < NARROW_LANE * rem ? shortName(node) : laneName(node));

function drawLanes() {
  const ofSlot = page.attributes || view.slot === null ? "" : ` for slot ${view.slot}`;
  byId("state-title").textContent =
    view.event === START ? "Node state begins with the first event" : `Node state${ofSlot} after this event`;
  const panel = byId("lanes");
  panel.replaceChildren(...lanes.map((node) => {
    const lane = element("div", isSlim(node) ? "slim" : "", isListed ? element("b", "", laneName(node)) : laneTitle(node));
    lane.classList.toggle("acting", node === run.node[view.event]);
    lane.title = nodeName(node);
    if (!isListed) lane.style.width = `${widthOf(node)}px`;
    lane.append(...pendingWrites(node));
    for (const [line, isNew] of stateOf(node)) {
      lane.append(element("span", isNew ? "line new" : "line", ...line.map(shown)));
    }
    return lane;
  }));
  if (isListed) {
    const titles = lanes.map(laneTitle);
    titles.forEach((title, place) => { title.style.width = `${widthOf(lanes[place])}px`; });
    panel.append(element("p", "", ...titles));
  }
  const acting = panel.querySelector(".acting");
  if (acting) scrollToLane(acting);
}

/** Bring the state of a node into view; if it is too long, its first change. */
function scrollToLane(lane) {
  const [panel, diagram, change] = [byId("lanes"), byId("diagram"), lane.querySelector(".new")];
  const { top, bottom } = panel.getBoundingClientRect();
  const end = bottom - (isListed ? panel.lastChild.offsetHeight : 0);
  panel.scrollTop = isListed ? lane.offsetTop : 0;
  const covered = lane.firstChild.offsetHeight + (lane.querySelector(".pending")?.offsetHeight ?? 0);
  if (change) panel.scrollTop += Math.max(0, distanceTo(change, top + covered, end));
  diagram.scrollLeft = centres.get(run.node[view.event]) - diagram.clientWidth / 2;
}
