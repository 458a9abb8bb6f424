// Opens a step: its code with its values. The data is described in `opened_steps.py`.
//
// The address says which step is open, so that the browser's back button returns to the one before.

const KINDS = { h: "heading", t: "text", c: "code", u: "unused" };
let openNumber = 0;

function goToStep(number) {
  if (number) location.hash = `step-${number}`;
}

/** Move to an event, and open the step that it is a part of. */
function openRow(row) {
  reveal(row);
  if (run === page.runs[0]) goToStep(page.steps.ofRow[row]);
}

/** Let an open step follow the cursor. That adds nothing to the browser's history. */
function followCursor() {
  const number = run === page.runs[0] && page.steps.ofRow[cursor];
  if (!openNumber || !number || number === openNumber) return;
  drawStep(number);
  history.replaceState(null, "", `${location.href.split("#")[0]}#step-${number}`);
}

function showAddress() {
  const number = Number(/^#step-(\d+)$/.exec(location.hash)?.[1] ?? 0);
  if (number === openNumber) return;
  if (number && run !== page.runs[0]) showRun(0);
  const row = page.steps.opened[number]?.[0] ?? page.steps.ofRow.indexOf(number);
  if (number && run.size && row >= 0 && page.steps.ofRow[cursor] !== number) reveal(row);
  const hadFocus = byId("debugger").contains(document.activeElement);
  drawStep(number);
  if (number) byId("rows").querySelector(".here")?.scrollIntoView({ block: "nearest" });
  if (hadFocus) byId(number ? "listing" : "diagram").focus({ preventScroll: true });
}

/** Return a part of a text as a node: a number stands for a step. */
function linked(part) {
  if (typeof part !== "number") return element("bdi", "", part);
  const link = element("a", "", `#${part}`);
  link.href = `#step-${part}`;
  link.onclick = (event) => { // in the frame of a notebook, the link would load the notebook
    event.preventDefault();
    goToStep(part);
  };
  return link;
}

function drawLine([kind, depth, number, text, ...notes]) {
  const content = element("span", "content", element(number ? "code" : "span", "", ...text.map(linked)),
    element("span", "notes", ...notes.map((note) => element("span", "", ...note.map(linked)))));
  const line = element("div", `${KINDS[kind]}${depth ? " inner" : ""}`, element("span", "number", number || ""),
    ...Array.from({ length: depth }, () => element("span", "bar")), content);
  if (kind === "u") line.title = "This line does not run in this step.";
  return line;
}

function drawStep(number) {
  openNumber = number;
  byId("debugger").hidden = !number;
  document.body.classList.toggle("debugging", Boolean(number));
  if (!number) return;
  const links = (page.runs[0].summary ?? []).map(numberOf).filter(Boolean).map(linked);
  for (const link of links) link.ariaCurrent = link.textContent === `#${number}` ? "step" : null;
  byId("summary-steps").replaceChildren(links.length ? "Steps of the summary:" : "", ...links);
  const missing = `Step #${number} is not in this report. To see it, use show --step ${number}, or explain(step=${number}).`;
  let line = 0;
  const lines = page.steps.opened[number]?.[1].map((by) => page.steps.lines[line += by]) ?? [["h", 0, 0, [missing]]];
  byId("cause-of-step").replaceChildren(...lines[0][3].map(linked));
  byId("listing").replaceChildren(...lines.slice(1).map(drawLine));
  byId("listing").scrollTop = 0;
}

function closeStep() {
  if (openNumber) location.hash = "closed";
}
