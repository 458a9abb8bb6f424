// The open step: its code with its values. The data is described in `opened_steps.py`.

const KINDS = { h: "heading", t: "text", c: "code", u: "unused" };

let mainLine; // of the listing: the one that the summary quotes, or else the step's main effect

/** Return a part of a text as a node: a number stands for a step. */
function linked(part) {
  if (typeof part !== "number") return element("bdi", "", ...unbroken(part));
  const link = element("a", "", `#${part}`);
  link.href = `#step-${part}`;
  link.onclick = (event) => { // in the frame of a notebook, the link would load the notebook
    event.preventDefault();
    pick({ step: part, event: undefined });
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

function drawStep() {
  if (!isOutdated("code", view.step, view.list === "wider")) return;
  const hadFocus = byId("debugger").contains(document.activeElement);
  byId("debugger").hidden = view.step === null;
  document.body.classList.toggle("debugging", view.step !== null);
  const links = summaryItems().map(numberOf).filter(Boolean).map(linked);
  for (const link of links) link.ariaCurrent = link.textContent === `#${view.step}` ? "step" : null;
  byId("summary-steps").replaceChildren(...(links.length ? ["Summary:", ...links] : []));
  let line = 0;
  const [heading, ...code] = page.steps.opened[view.step]?.map((by) => page.steps.lines[line += by]) ?? [];
  byId("cause-of-step").replaceChildren(...(heading ? heading[3].map(linked) : withoutCode(view.step)));
  byId("listing").replaceChildren(...code.map(drawLine));
  const quoted = (page.steps.quoted[view.step] ?? []).map((at) => byId("listing").children[at - 1]);
  for (const row of quoted) Object.assign(row, { title: "The summary quotes this line." }).classList.add("quoted");
  mainLine = quoted[0] ?? byId("listing").children[page.steps.effects[view.step] - 1];
  byId("listing").scrollTop = 0;
  if (hadFocus) byId(code.length ? "listing" : "diagram").focus({ preventScroll: true });
}

/** Centre the step's main line in the listing, once the other panels have taken their room. */
function revealMainLine() {
  const listing = byId("listing");
  if (isOutdated("main line", view.step, view.list === "wider", listing.clientWidth, listing.clientHeight) && mainLine) {
    listing.scrollTop = mainLine.offsetTop - Math.max(0, listing.clientHeight - mainLine.offsetHeight) / 2;
  }
}

/** Say why a step has no code here, and how to see it. */
function withoutCode(step) {
  const last = page.steps.rows.length;
  if (!step) return ["This event is not part of a step, so it has no code."];
  if (step > last) return [`This run has no step #${step}. Its last one is `, linked(last), "."];
  const [where, how] = page.inspect ? ["", `${page.inspect} --step ${step}`] : [" in Python", `print(run.explain(step=${step}))`];
  return [linked(step), ` has no code in this report. To see it${where}:`, element("code", "", how)];
}
