// The map of all slots, and the table of the one that is shown.

const TABLE_ROWS = 12;
const NARROW_TABLE = 3; // columns; with more, their names are short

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
}

function drawTable() {
  const { rounds, columns, cells, chosen } = tableOf(view.slot);
  const isOfSlot = view.slot !== null;
  byId("table").hidden = !rounds.length;
  byId("table").caption.textContent =
    isOfSlot ? `Slot ${view.slot}, ${page.round[0]} by ${page.round[0]}, up to now` : "What the nodes have learned up to now";
  const isNarrow = isOfSlot && columns.length > NARROW_TABLE;
  if (isOfSlot) {
    const help = [page.round[1]];
    if (isNarrow) help.push("P: promised. V: voted.");
    if (cells.some((cell) => cell[3] === "unsynced")) help.push("Dashed: a vote that was sent, but has no durable record.");
    if (page.disks && !page.attributes) help.push("Only durable promises are shown.");
    const hasElections = page.attributes || Object.keys(run.elections).length > 0;
    if (hasElections && view.slot !== run.focus) help.push("Promises for all slots are omitted.");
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
  const original = tableOf(null, page.runs[0]);
  const originals = new Map(original.rounds.map((index) => [index, []])); // they keep their colours
  for (const cell of isOfSlot ? [] : original.cells) originals.get(original.rounds[cell[1]]).push(cell[4]);
  for (const [at, round, node, kind, value] of cells) {
    if (at > view.event) break;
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
      const known = new Set([...originals.get(rounds[round]) ?? [], ...learned[round]]);
      content.className = `value v${[...known].indexOf(value) % VALUE_COLOURS}`;
    }
    if (kind === "lost" || kind === "unsynced") content.classList.add(kind);
    if (at === view.event) content.classList.add("new");
    rows[round].cells[columns.indexOf(node) + 1].replaceChildren(content);
  }
  for (const [at, round, value] of chosen) {
    if (at > view.event) break;
    const cell = rows[round].lastChild;
    cell.className = "chosen";
    cell.replaceChildren(element("span", at === view.event ? "new" : "", "chosen"));
    cell.title = page.values[value];
  }
  const size = isOfSlot ? TABLE_ROWS : TABLE_ROWS / 2;
  const start = rounds.length > size ? Math.max(0, last - size + 1) : 0;
  const end = isOfSlot ? start + size : last + 1;
  const isShown = (row) => (row >= start && row < end) || learned[row].length > 1; // a disagreement
  byId("table").tBodies[0].replaceChildren(...rows.filter((_, row) => isShown(row)).slice(-TABLE_ROWS));
}
