// The buttons, dropdowns and keys, and the start of the page.

const PLAY_MS = 700;
const LOW_WINDOW = 680; // pixels; a lower window has no room for the timeline
const HIGH_WINDOW = 1350; // this one has room for it below a counterexample

let playTimer = null;

function stopPlaying() {
  clearTimeout(playTimer);
  playTimer = null;
  byId("play").textContent = "Play";
}

function drawControls() {
  for (const [id, choices, chosen] of [["mode", filtersFor(view.slot), view.show], ["choose-steps", listsFor(view.slot), view.list]]) {
    if (isOutdated(id, ...choices)) byId(id).replaceChildren(...[...choices].map(([value, text]) => new Option(text, value)));
    byId(id).value = chosen;
  }
  byId("choose-steps").hidden = byId("choose-steps").length < 2;
}

/** Go to the next event that the diagram shows, or to the one before. The current event stays in
 * the diagram even if the filter excludes it, so that the opposite step returns to it. */
function stepBy(by) {
  const event = events[lastUpTo(events, view.event) + by] ?? view.event;
  const isExtra = events !== filtered && event !== view.event;
  go({ event, unfolded: isExtra ? [...view.unfolded, [view.event, view.event]] : view.unfolded }, "replaceState");
}

/** Take a step and schedule the next one, which any change of the view cancels. */
function play() {
  const isAtEnd = () => view.event === events.at(-1);
  if (isAtEnd()) go({ event: 0 });
  else stepBy(1);
  playTimer = setTimeout(isAtEnd() ? stopPlaying : play, PLAY_MS);
  byId("play").textContent = "Stop";
}

const playOrStop = () => (playTimer === null ? play() : stopPlaying());

const KEYS = {
  ArrowRight: () => stepBy(1), ArrowDown: () => stepBy(1), ArrowLeft: () => stepBy(-1), ArrowUp: () => stepBy(-1),
  Home: () => go({ event: 0 }), End: () => go({ event: run.size - 1 }),
  Enter: () => go({ step: view.step ?? 0 }), Escape: () => go({ step: null }), " ": playOrStop,
};

/** Return whether an arrow key scrolls a focused panel. The diagram follows the event instead. */
function scrollsWith(panel, key) {
  if (!panel.matches("[tabindex]:not(#diagram, button)")) return false;
  if (/^Arrow(Up|Down)$/.test(key)) return panel.scrollHeight > panel.clientHeight;
  return /^Arrow/.test(key) && panel.scrollWidth > panel.clientWidth;
}

/** Return whether an element needs a key for itself. */
function usesKey(target, key) {
  if (key === "Enter") return target.matches("a, button, input, select, summary");
  if (scrollsWith(target, key)) return true;
  if (target.matches("select") || byId("debugger").contains(target)) return !/^(Escape|ArrowLeft|ArrowRight)$/.test(key);
  return target.matches(key === " " ? "input, button, summary" : "input");
}

function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || !KEYS[event.key] || usesKey(event.target, event.key)) return;
  event.preventDefault();
  KEYS[event.key]();
}

/** Let a dropdown change the view. After a choice with the mouse, all keys step again. */
function connectDropdown(select, change) {
  let isClicked = false;
  select.onpointerdown = () => { isClicked = true; };
  select.onblur = () => { isClicked = false; };
  select.onchange = () => {
    go(change(select.value));
    if (isClicked) byId("diagram").focus({ preventScroll: true });
  };
}

/** Ignore the second half of a double click if the first half has put something else under the pointer. */
function ignoreStrayClicks() {
  let first = null;
  const ignoreIfStray = (event) => {
    if (event.detail < 2) first = event.target;
    if (event.target === first) return;
    event.preventDefault();
    event.stopPropagation();
  };
  for (const type of ["mousedown", "click"]) addEventListener(type, ignoreIfStray, { capture: true });
}

function connectControls() {
  ignoreStrayClicks();
  byId("first").onclick = KEYS.Home;
  byId("back").onclick = KEYS.ArrowLeft;
  byId("next").onclick = KEYS.ArrowRight;
  byId("close").onclick = KEYS.Escape;
  byId("play").onclick = playOrStop;
  byId("first-broken").onclick = () => go({ event: run.first[0], slot: run.focus });
  byId("original").onclick = () => go(departure.view);
  document.onclick = ({ detail: clicks }) => { // or the space bar would press the button again
    if (clicks && document.activeElement.matches("button:not(#original, [id^=without])")) byId("diagram").focus({ preventScroll: true });
  };
  connectDropdown(byId("mode"), (show) => ({ show, unfolded: [] }));
  connectDropdown(byId("choose-steps"), (list) => ({ list, item: undefined }));
  byId("slot").onchange = () => goToSlot(byId("slot").value);
  byId("diagram").onscroll = () => layOut();
  byId("cells").onscroll = hideClippedNames;
  byId("steps").onkeydown = moveFocusInList;
  byId("more-causes").onclick = () => {
    go({ list: "wider", item: undefined });
    byId("steps").querySelector(".step[tabindex='0']").focus();
  };
  document.onkeydown = onKey;
  addEventListener("popstate", () => go(readUrl(), "replaceState"));
  addEventListener("resize", draw);
  byId("whole").ontoggle = () => {
    const timeline = byId("whole").open ? "open" : "closed";
    if (timeline !== view.timeline) setView({ timeline }, "replaceState");
  };
  addEventListener("beforeprint", () => layOut(events.length <= MANY_ROWS));
  addEventListener("afterprint", () => layOut());
}

function start(data) {
  load(data);
  connectControls();
  history.scrollRestoration = "manual"; // `go` scrolls to the event
  // Without a counterexample, the timeline is the best place to start.
  const startsWithTimeline = !page.runs[0].summary;
  if (startsWithTimeline) document.querySelector("main").before(byId("whole"));
  const isFitted = getComputedStyle(document.body).display === "grid"; // or else the window scrolls
  view.timeline = !isFitted || innerHeight >= (startsWithTimeline ? LOW_WINDOW : HIGH_WINDOW) ? "open" : "closed";
  byId("no-what-if").textContent = page.note;
  const hasCode = page.steps.rows.length > 0; // a recorded run has no steps
  byId("sharing").hidden = byId("hint").hidden = !hasCode;
  byId("signs").textContent =
    Object.entries(page.signs).filter(([sign]) => isLetter(sign)).map((one) => one.join(" ")).join(" · ");
  document.body.classList.toggle("without-slots", page.runs[0].focus === null);
  document.body.classList.toggle("attributes", page.attributes);
  document.body.classList.toggle("many-voters", tableOf(page.runs[0].focus, page.runs[0]).columns.length > MANY_VOTERS);
  if (location.hash) {
    go(readUrl(), "replaceState");
  } else {
    setView({ run: 0 }, "replaceState");
    if (run.summary) byId("summary").scrollTop = 0; // it is read from its start
  }
  document.body.dataset.ready = "yes";
}
