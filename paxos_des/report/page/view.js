// The one state of the page. Controls change it with `go`, the URL holds it, and `draw` shows it.
//
//   run       0 for the original run, or the number of a run without one of its overrides
//   event     the last event that has happened
//   slot      the slot of the table and of the nodes' states, or null
//   show      the filter of the diagram
//   unfolded  the first and the last event of each range that the diagram shows despite its filter
//   list      which steps are listed
//   item      the place in that list that tells of the event, or -1
//   step      the step whose code is open: 0 if the event has none, and null if the code is closed
//   timeline  "open" or "closed"

const URL_RETRY_MS = 1000;

let view = {};
let run; // the data of `view.run`
let departure = { view: { run: 0 }, top: 0, windowTop: 0 }; // where the reader has left the original run

/** Change parts of the view, and let the others follow. A part that is undefined gets its default.
 * Stepping passes "replaceState", so that the browser's Back button skips it. */
function setView(change, method = "pushState") {
  stopPlaying();
  const kept = "run" in change ? {} : { ...view };
  if (kept.step > page.steps.rows.length) kept.step = 0;
  view = completed({ ...kept, ...change, timeline: change.timeline ?? view.timeline });
  writeUrl(method);
  draw();
}

/** Change the view, and show the reader the event; or, back from a "what if not?", its link. */
function go(change, method) {
  const before = view;
  if (view.run === 0 && change.run) departure = { view, top: byId("summary").scrollTop, windowTop: scrollY };
  setView(change, method);
  const link = before.run && !view.run && byId(`without-${before.run}`);
  if (link) {
    byId("summary").scrollTop = departure.top;
    scrollTo(0, departure.windowTop);
    reveal(link, byId("summary"));
    revealInWindow(link);
    link.focus({ preventScroll: true });
  } else if (!("list" in change) || "run" in change) {
    for (const panel of [byId("debugger"), byId("run")].filter((one) => !one.hidden)) revealInWindow(panel);
  }
}

/** Go to an event that the reader has picked. If it explains the violated slot, that slot is shown,
 * unless the reader is going through the list of another one. */
function pick(change) {
  const isOfFocus = view.list !== "slot" && run.ofFocus.has(change.event ?? firstRowOf(change.step));
  go(isOfFocus ? { ...change, slot: run.focus } : change);
}

/** Return a view whose parts exist and agree with each other, and load its `run`. */
function completed(wanted) {
  const number = page.runs[wanted.run] ? wanted.run : 0;
  run = page.runs[number];
  const event = eventFor(wanted);
  const slot = slotFor(event, run.slots.has(wanted.slot) ? wanted.slot : run.focus);
  const oneOf = (choices, choice) => (choices.has(choice) ? choice : [...choices.keys()][0]);
  const show = oneOf(filtersFor(slot), wanted.show ?? (slot === run.focus || (run.summary && event === run.start) ? null : "all"));
  const list = oneOf(listsFor(slot), wanted.list);
  const step = number || !page.steps.rows.length ? null : stepFor(event, wanted.step ?? null);
  const item = itemFor(event, step, itemsOf(list, slot), wanted.item);
  return { run: number, event, slot, show, unfolded: wanted.unfolded ?? [], list, item, step, timeline: wanted.timeline };
}

function eventFor({ event, step, slot }) {
  const isOtherSlot = run.slots.has(slot) && (slot !== run.focus || slotFor(run.start, slot) !== slot);
  const ofStep = run === page.runs[0] ? firstRowOf(step) : undefined;
  return Math.min(run.size - 1, event ?? ofStep ?? (isOtherSlot ? run.slots.get(slot).at(-1) : run.start));
}

/** Return the slot to show at an event: the `slot` that is shown already, if it fits the event. */
function slotFor(event, slot) {
  if (slot === null) return null;
  // A "what if not?" opens on the slot that its answer names, whichever slot differs first.
  if (event === run.start && (run.broken.has(event) || run.without)) return run.focus;
  const rows = eventsOfSlot(slot);
  if (rows.includes(event)) return slot;
  // A step of the summary may finish another slot before it turns to the violated one.
  if (run.slotOf.has(event)) return run.ofFocus.has(event) ? run.focus : run.slotOf.get(event);
  if (page.runs[0].violated || (rows[0] < event && event < rows.at(-1))) return slot;
  const ofSlots = sorted(run.slotOf.keys()); // a passing run moves on to the slot of that time
  return run.slotOf.get(ofSlots[Math.max(0, lastUpTo(ofSlots, event))]) ?? slot;
}

/** Return the step to open at an event. One that does not exist stays, so that the page can say so. */
function stepFor(event, step) {
  const isKept = step === null || step > page.steps.rows.length || firstRowOf(step) === event;
  return isKept ? step : stepOf(event);
}

/** Return the place of the item that tells of an event: the wanted one, a violation or a step. */
function itemFor(event, step, items, wanted) {
  const fits = (item) => item[0] === event && !(step && numberOf(item) && numberOf(item) !== step);
  if (items[wanted] && fits(items[wanted])) return wanted;
  const tests = [([, kind]) => kind.endsWith("broken"), numberOf, () => true];
  const places = tests.map((test) => items.findLastIndex((item) => fits(item) && test(item)));
  return places.find((place) => place >= 0) ?? -1;
}

// The URL ends like `#event-40&slot-0&show-led&list-summary&item-7&step-41&timeline-open`. Any part
// may be missing.

let urlRetry;

function writeUrl(method) {
  const parts = {
    ...view,
    run: view.run || null,
    event: view.event === START ? "start" : view.event,
    unfolded: view.unfolded.map((range) => range.join("-")).join(".") || null,
    item: view.item < 0 ? null : view.item,
  };
  const given = Object.entries(parts).filter(([, value]) => value !== null);
  const url = new URL(location.href);
  url.hash = given.map(([name, value]) => `${name}-${encodeURIComponent(value)}`).join("&");
  clearTimeout(urlRetry);
  if (url.href === location.href) return;
  try {
    history[method](null, "", url);
  } catch { /* Browsers refuse or ignore many changes in a row, as when a key is held down. */ }
  if (url.href !== location.href) urlRetry = setTimeout(writeUrl, URL_RETRY_MS, method);
}

/** Return the view that the URL asks for. A bare number is an event. */
function readUrl() {
  const parts = new URLSearchParams(location.hash.slice(1).replace(/^\d/, "event-$&").replace(/(^|&)(\w+)-/g, "$1$2="));
  const number = (name) => (/^\d+$/.test(parts.get(name)) ? Number(parts.get(name)) : undefined);
  const ranges = parts.get("unfolded")?.matchAll(/(-1|\d+)-(-1|\d+)/g) ?? [];
  return {
    run: number("run"),
    event: parts.get("event") === "start" ? START : number("event"),
    slot: parts.get("slot"),
    show: parts.get("show"),
    unfolded: [...ranges].map((range) => range.slice(1).map(Number)),
    list: parts.get("list"),
    item: number("item"),
    step: number("step"),
    timeline: ["open", "closed"].find((state) => state === parts.get("timeline")),
  };
}

// Drawing.

function draw() {
  // Each part comes before those that get the room which it leaves.
  drawHeader();
  drawTimeline();
  drawStep();
  drawSlots();
  drawTable();
  drawSteps();
  drawControls();
  drawNow();
  drawDiagram();
  revealMainLine();
  // A panel that scrolls must be within reach of the keyboard.
  for (const panel of document.querySelectorAll("header, #charts, #cells, #table-help, #cause-of-step, #now, #lanes")) {
    if (panel.scrollHeight > panel.clientHeight || panel.scrollWidth > panel.clientWidth) panel.tabIndex = 0;
    else panel.removeAttribute("tabindex");
  }
}

const drawnFor = new Map();

/** Return whether a costly part was last drawn for other `inputs`, and note the new ones. */
function isOutdated(part, ...inputs) {
  const before = drawnFor.get(part);
  drawnFor.set(part, JSON.stringify(inputs));
  return before !== drawnFor.get(part);
}

/** Return how far to scroll down for an element to lie between two heights, or at least its top. */
function distanceTo(target, top, bottom) {
  const box = target.getBoundingClientRect();
  return Math.min(box.top - top, Math.max(0, box.bottom - bottom));
}

/** Scroll a panel until it shows an element, below a heading that `covers` some pixels. */
function reveal(target, panel, covers = 0) {
  const { top } = panel.getBoundingClientRect();
  panel.scrollTop += distanceTo(target, top + covers, top + panel.clientHeight);
}

/** Scroll a window that is too small for the page. `scrollIntoView` would also move a notebook around it. */
function revealInWindow(target) {
  scrollBy(0, distanceTo(target, parseFloat(getComputedStyle(target).scrollMarginTop), innerHeight));
}
