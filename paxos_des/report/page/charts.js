// The charts above the run. Python has drawn them in several widths, with all text escaped.

let axis = null; // of the overview: its line for the cursor, and where a time is

function showCharts() {
  const box = byId("charts");
  const count = run.charts[0].length - 1;
  const whole = byId("whole").clientWidth - 1.5 * rem;
  const room = count > 1 && whole > 80 * rem ? whole / count : whole;
  const [width, ...texts] = run.charts.findLast(([size]) => size <= room * 1.15) || run.charts[0];
  const charts = texts.map((text) => new DOMParser().parseFromString(text, "image/svg+xml").documentElement);
  box.replaceChildren(...charts);
  for (const chart of charts) chart.style.width = `${Math.floor(Math.min(room, width * 1.15))}px`;
  const [overview] = charts;
  const [left, right, top, bottom, end] = overview.dataset.axis.split(" ").map(Number);
  const line = shape("path", { id: "moment", d: `M-4 ${top - 6}h8l-3.5 5V${bottom}h-1V${top - 1}z` });
  overview.append(line);
  axis = { line, at: (us) => left + ((right - left) * us) / end };
  overview.onclick = (event) => {
    const { x, y } = new DOMPoint(event.clientX, event.clientY).matrixTransform(overview.getScreenCTM().inverse());
    const perPixel = end / (right - left);
    if (y >= top - 6 && x >= left - 6 && run.size) goToTime((x - left) * perPixel, 4 * perPixel);
  };
}

/** Go to the event nearest to a time; a fault, a new leader or a violation within `reach` wins. */
function goToTime(us, reach) {
  const distance = (row) => Math.abs(run.time[row] - us);
  const near = run.steps.filter((one) => isMain(one) && distance(one[0]) <= reach).map(([row]) => row);
  const before = Math.max(0, lastUpTo(run.time, us));
  const rows = near.length ? near : [before, Math.min(run.size - 1, before + 1)];
  cursor = rows.reduce((best, row) => (distance(row) < distance(best) ? row : best));
  const slot = run.slot.findLast((one, row) => row <= cursor && run.slots[one]);
  if (!run.violated && slot !== undefined) showSlot(slot);
  reveal(cursor);
  byId("now").scrollIntoView({ block: "nearest" });
}

function markMoment() {
  axis.line.setAttribute("transform", `translate(${axis.at(run.time[cursor])})`);
}
