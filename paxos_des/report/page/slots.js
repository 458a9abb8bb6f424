// The map of all slots, and the table of the one that is shown.

const TABLE_ROWS = 12;
const MANY_VOTERS = 7; // with more, the table needs half of the window
const CHARACTER = 0.5; // rem, in the table
const OUTCOME_WIDTH = 4.6; // rem
const WORD_WIDTH = 4.4; // rem; a narrower column has no room for "promise"

function goToSlot(slot) {
  go(run.slots.has(slot) ? { slot, event: undefined, step: view.step && 0 } : {});
  if (slot && !run.slots.has(slot)) byId("no-slot").textContent = `This run has no slot ${slot}. Its last one is ${byId("slot").max}.`;
}

/** Draw a square for each slot: filled once a value is chosen. */
function drawSlots() {
  byId("slot").value = /^\d+$/.test(view.slot) ? view.slot : "";
  byId("no-slot").textContent = "";
  const map = byId("map");
  if (isOutdated("map", view.run)) {
    // Slots with names, such as "2 of log 'x'", are neither in the map nor in its input.
    const slots = [...run.slots.keys()].filter((slot) => /^\d+$/.test(slot));
    byId("choose-slot").hidden = slots.length < 2;
    byId("slot").max = slots.at(-1);
    map.style.fontSize = `${slots.length > 2000 ? 4 : slots.length > 100 ? 7 : 11}px`;
    map.replaceChildren();
    for (const slot of slots) {
      const values = new Set(tableOf(slot).chosen.map((one) => one[2])).size;
      map.append(Object.assign(element("i", values > 1 ? "split" : values ? "chosen" : ""), { title: `slot ${slot}`, onclick: () => goToSlot(slot) }));
    }
  }
  for (const square of map.children) square.classList.toggle("shown", square.title === `slot ${view.slot}`);
  const current = map.querySelector(".shown");
  if (current) reveal(current, map);
}

/** Return the width of the table's first column, in rem. */
const headingWidth = (rounds) => 1 + CHARACTER * rounds.reduce((most, round) => Math.max(most, round.length), "ballot".length);

/** Return whether the cells of a table are too narrow for its values, even in two lines. */
function needsLetters({ rounds, columns, cells }) {
  const room = byId("cells").offsetWidth / rem - headingWidth(rounds) - (view.slot === null ? 0 : OUTCOME_WIDTH);
  const longest = valuesOf(cells).reduce((most, value) => Math.max(most, page.values[value].length), 0);
  return room / columns.length < Math.max(WORD_WIDTH, 1 + (CHARACTER * longest) / 2);
}

function drawTable() {
  const table = tableOf(view.slot);
  const isOfSlot = view.slot !== null;
  byId("votes").hidden = !table.rounds.length && byId("choose-slot").hidden;
  byId("table").hidden = !table.rounds.length;
  byId("table-title").textContent = isOfSlot ? `Slot ${view.slot}, up to now` : "What the nodes have learned up to now";
  const isCompact = needsLetters(table);
  byId("table").classList.toggle("compact", isCompact);
  byId("table").tHead.replaceChildren(tableHead(table, isCompact));
  const rows = tableRows(table, isCompact);
  byId("table").tBodies[0].replaceChildren(...rows);
  byId("table-help").replaceChildren(...tableHelp(table, isCompact));
  scrollToCell(byId("table").querySelector(".new")?.closest("td") ?? rows.findLast((row) => row.querySelector(".value"))?.cells[0]);
  hideClippedNames();
}

/** Hide the name of a column that is partly scrolled away, or else "a11" would read as "a1". */
function hideClippedNames() {
  const [corner, ...names] = byId("table").tHead.querySelectorAll("th:not(.outcome)");
  const start = corner.getBoundingClientRect().right;
  const end = byId("table").querySelector("th.outcome")?.getBoundingClientRect().left ?? byId("cells").getBoundingClientRect().right;
  const boxes = names.map((name) => name.getBoundingClientRect());
  names.forEach((name, at) => name.classList.toggle("clipped", boxes[at].left < start - 2 || boxes[at].right > end + 2));
}

function tableHead({ rounds, columns }, isCompact) {
  const corner = element("th", "", view.slot === null ? "index" : page.round[0]);
  corner.style.width = `${headingWidth(rounds)}rem`;
  const head = element("tr", "", corner);
  const isShort = isCompact || byId("cells").offsetWidth / (columns.length + 2) < 5.5 * rem;
  for (const node of columns) {
    const name = element("th", "", isShort ? shortName(node) : laneName(node));
    name.title = nodeName(node);
    name.style.width = `${70 / columns.length}%`; // equal, whatever they hold so far
    head.append(name);
  }
  if (view.slot !== null) head.append(element("th", "outcome", "outcome"));
  return head;
}

function tableCell([at, , , kind, value], isCompact) {
  let content = value === null ? element("span", "", isCompact ? "P" : kind) : valueLabel(value);
  if (isCompact) {
    if (value !== null) content = element("span", content.className, page.letters[value]);
    content.title = value === null ? kind : `${kind}: ${page.values[value]}`;
    content.role = "img";
    content.ariaLabel = content.title;
  }
  if (value !== null) content.dataset.value = value;
  if (kind === "lost" || kind === "unsynced") content.classList.add(kind);
  if (at === view.event) content.classList.add("new");
  return content;
}

/** Return the rows up to the current event: the latest ones, and those in which nodes disagree. */
function tableRows({ rounds, columns, cells, chosen }, isCompact) {
  const isOfSlot = view.slot !== null;
  const rows = rounds.map((round) => {
    const row = element("tr", "", element("th", "", round), ...columns.map(() => element("td")));
    row.firstChild.scope = "row";
    if (isOfSlot) row.append(element("td", "outcome"));
    return row;
  });
  let last = 0;
  const learned = rounds.map(() => new Set()); // by index, the values of one's own protocol
  for (const cell of cells) {
    const [at, round, node, , value] = cell;
    if (at > view.event) break;
    last = Math.max(last, round);
    if (!isOfSlot && learned[round].add(value).size > 1) rows[round].firstChild.className = "split";
    rows[round].cells[columns.indexOf(node) + 1].replaceChildren(tableCell(cell, isCompact));
  }
  for (const [at, round, value] of chosen) {
    if (at > view.event) break;
    const cell = rows[round].lastChild;
    cell.classList.add("chosen");
    cell.replaceChildren(element("span", at === view.event ? "new" : "", "chosen"));
    cell.title = page.values[value];
  }
  const size = isOfSlot ? TABLE_ROWS : TABLE_ROWS / 2;
  const start = rounds.length > size ? Math.max(0, last - size + 1) : 0;
  const end = isOfSlot ? start + size : last + 1;
  return rows.filter((_, row) => (row >= start && row < end) || learned[row].size > 1).slice(-TABLE_ROWS);
}

const hasCell = (table, kind) => table.cells.some((cell) => cell[3] === kind);

/** Return the text below the table: what its letters stand for, and what it leaves out. */
function tableHelp(table, isCompact) {
  const shownValues = [...byId("table").querySelectorAll("[data-value]")].map((cell) => Number(cell.dataset.value));
  const key = isCompact ? sorted(shownValues).flatMap((value) => [valueLabel(value, true), " "]) : [];
  if (view.slot === null || !table.rounds.length) return key;
  const help = [];
  if (hasCell(table, "promise")) {
    if (isCompact) help.push("P = promised.");
    if (page.disks && !page.attributes) help.push("Only durable promises are shown.");
  } else if (hasCell(tableOf(run.focus), "promise") || Object.keys(run.elections).length) {
    help.push("Promises that cover several slots are omitted.");
  }
  if (hasCell(table, "unsynced")) help.push("Dashed: a vote that was sent, but has no durable record.");
  const text = [...help, page.round[1]].filter(Boolean).join(" ");
  return text ? [...key, text] : key;
}

/** Scroll the table to a cell, clear of the headings and the outcomes. */
function scrollToCell(cell) {
  if (!cell) return;
  const panel = byId("cells");
  reveal(cell, panel, byId("table").tHead.offsetHeight);
  if (!cell.matches("td:not(.outcome)")) return;
  const { left, right } = cell.getBoundingClientRect();
  const start = cell.parentElement.firstChild.getBoundingClientRect().right;
  const end = cell.parentElement.querySelector(".outcome")?.getBoundingClientRect().left ?? panel.getBoundingClientRect().right;
  panel.scrollLeft += Math.min(left - start, Math.max(0, right - end));
}
