// The map of all slots, and the table of the one that is shown.

const TABLE_ROWS = 12;
const NARROW_TABLE = 3; // columns; with more, their names are short

function goToSlot(slot) {
  go(run.slots.has(slot) ? { slot, event: undefined, step: view.step && 0 } : {});
}

function drawSlots() {
  byId("slot").value = /^\d+$/.test(view.slot) ? view.slot : "";
  if (!isOutdated("map", view.run, view.slot, innerWidth, view.step === null)) return;
  // Slots with names, such as "2 of log 'x'", are neither in the map nor in its input.
  const slots = [...run.slots.keys()].filter((slot) => /^\d{1,6}$/.test(slot)).map(Number);
  byId("choose-slot").hidden = slots.length < 2;
  byId("slot").max = slots.at(-1);
  if (slots.length > 1) drawMap(slots);
}

/** Draw a square for each slot: filled once a value is chosen. */
function drawMap(slots) {
  const canvas = byId("map");
  const size = slots.length > 2000 ? 5 : slots.length > 100 ? 8 : 12;
  const columns = Math.max(1, Math.floor((canvas.clientWidth || 300) / size));
  canvas.width = columns * size;
  canvas.height = Math.ceil((slots.at(-1) + 1) / columns) * size;
  canvas.style.aspectRatio = `${canvas.width} / ${canvas.height}`;
  const context = canvas.getContext("2d");
  const style = getComputedStyle(document.documentElement);
  for (const slot of slots) {
    const values = new Set(tableOf(slot).chosen.map((one) => one[2]));
    const colour = values.size > 1 ? "--bad" : values.size ? "--v0" : "--line";
    context.fillStyle = style.getPropertyValue(colour);
    const [x, y] = [(slot % columns) * size, Math.floor(slot / columns) * size];
    context.fillRect(x, y, size - 1, size - 1);
    if (String(slot) !== view.slot) continue;
    context.strokeStyle = style.getPropertyValue("--text");
    context.lineWidth = 2;
    context.strokeRect(x + 1, y + 1, size - 3, size - 3);
  }
  canvas.onclick = (event) => {
    const scale = canvas.width / canvas.clientWidth;
    const slot = Math.floor((event.offsetY * scale) / size) * columns + Math.floor((event.offsetX * scale) / size);
    goToSlot(String(slot));
  };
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
      content.className = `value v${learned[round].indexOf(value) % VALUE_COLOURS}`;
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
