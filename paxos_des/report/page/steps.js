// The list of steps.

const STEPS_SHOWN = 600;
const STEPS_SHIFT = 200; // a longer list moves with the event, by this many at a time

/** Return a step of the summary, with the lines that the terminal prints. */
function summaryItem([, kind, , , , , lines]) {
  const highlighted = (line) => element("span", "", ...line.map(([text, style]) => element("bdi", style, ...unbroken(text))), "\n");
  return element("li", `summary ${kind}`, element("button", "step", ...lines.map(highlighted)));
}

function eventItem([row, kind, text], number) {
  const time = kind === "broken" ? run.deadline ?? timeOf(row) : timeOf(row);
  const [first = [], ...more] = kind === "change" ? plain(text).split("\n").map((line) => [line]) : linesOf(text);
  const when = /^at \d/i.test(first[0]) ? "" : element("span", "when", `at ${duration(time)} `); // unless it has its own time
  const button = element("button", "step", when, element("span", "words", ...first.map(shown)),
    ...more.map((line) => element("span", "detail", ...line.map(shown))));
  return element("li", kind, element("span", "number", number ? `#${number}` : ""), button);
}

function listItem(item, place) {
  const [row, kind, text, , alternative] = item;
  const lastStep = run.lastSteps?.[text]; // a wait has no event of its own
  const isDeadline = kind === "broken" && run.deadline !== null; // no step causes it
  const number = isDeadline || ["fault", "override"].includes(kind) ? 0 : lastStep ?? numberOf(item) ?? stepOf(row);
  const made = text === null ? summaryItem(item) : eventItem(item, number);
  const target = lastStep ? { event: undefined } : { event: row, item: place };
  made.querySelector(".step").onclick = () => pick({ ...target, step: isDeadline ? null : number || view.step });
  if (alternative !== null) {
    const link = element("button", "link", "what if not?");
    link.id = `without-${alternative}`;
    link.onclick = () => {
      go({ run: alternative });
      byId("original").focus({ preventScroll: true });
    };
    made.append(link);
  }
  return made;
}

/** Return a link to a part of a long list that is not drawn. */
function moreItems(all, place, count, words) {
  const link = element("button", "link", `… ${count.toLocaleString("en")} ${words}`);
  link.onclick = () => go({ event: all[place][0], item: place });
  return count ? [element("li", "more", link)] : [];
}

/** Offer the causes that the summary omits, and beyond those in the page, the command for more. */
function drawMoreCauses() {
  byId("more-causes").hidden = !(view.list === "summary" && run.wider);
  const count = view.list === "wider" && run.moreCauses;
  const how = page.inspect ? `${page.inspect} --causes ${count}` : `print(run.explain(causes=${count}))`;
  byId("more-command").replaceChildren(...(count ? ["For even more causes: ", element("code", "", how)] : []));
}

/** The list is one stop for the Tab key, because it may have hundreds of steps. Arrows move within it. */
function moveFocusInList(event) {
  const by = { ArrowUp: -1, ArrowDown: 1 }[event.key];
  const buttons = [...byId("steps").querySelectorAll(".step")];
  if (!by || !buttons.includes(event.target)) return;
  event.preventDefault();
  event.stopPropagation();
  buttons[buttons.indexOf(event.target) + by]?.focus();
}

function drawSteps() {
  const list = byId("steps");
  const all = itemsOf(view.list, view.slot);
  const nearest = view.item >= 0 ? view.item : Math.max(0, all.findLastIndex(([row]) => row <= view.event));
  const start = Math.max(0, Math.min(nearest - (nearest % STEPS_SHIFT) - STEPS_SHIFT, all.length - STEPS_SHOWN));
  const items = all.slice(start, start + STEPS_SHOWN);
  const hadFocus = list.contains(document.activeElement);
  if (isOutdated("steps", view.run, view.list, view.slot, start)) {
    byId("step-by-step").textContent = "Steps" +
      (items.length < all.length ? `: ${start + 1} to ${start + items.length} of ${all.length}` : "");
    const end = start + items.length;
    list.replaceChildren(...moreItems(all, start - 1, start, "earlier"),
      ...items.map((item, place) => listItem(item, start + place)), ...moreItems(all, end, all.length - end, "later"));
  }
  const drawnItems = list.querySelectorAll("li:not(.more)");
  drawnItems.forEach((made, place) => {
    const isHere = start + place === view.item;
    made.classList.toggle("later", items[place][0] > view.event);
    made.classList.toggle("here", isHere);
    made.querySelector(".step").ariaCurrent = isHere ? "step" : null;
    made.querySelector(".step").tabIndex = start + place === nearest ? 0 : -1; // see `moveFocusInList`
  });
  drawMoreCauses();
  const current = drawnItems[nearest - start];
  if (!current) return;
  if (hadFocus && !list.contains(document.activeElement)) current.querySelector(".step").focus({ preventScroll: true });
  if (isOutdated("current step", view.run, view.list, view.event, view.item, view.step)) reveal(current, byId("summary"));
}
