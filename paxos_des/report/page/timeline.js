// The timeline, and the chart of operations. Python has drawn them in several widths, with all text escaped.

let axis = null; // of the overview: its line for the current event, and where a time is

function drawTimeline() {
  byId("whole").open = view.timeline === "open";
  if (isOutdated("charts", view.run, document.body.clientWidth)) drawCharts();
  axis.line.setAttribute("transform", `translate(${axis.at(timeOf(view.event))})`);
}

function drawCharts() {
  const box = byId("charts");
  const count = run.charts[0].length - 1;
  const whole = document.body.clientWidth - 2.5 * rem; // without its padding and a scroll bar
  const room = count > 1 && whole > 80 * rem ? whole / count : whole;
  const [width, ...texts] = run.charts.findLast(([size]) => size <= room * 1.15) || run.charts[0];
  const charts = texts.map((text) => new DOMParser().parseFromString(text, "image/svg+xml").documentElement);
  byId("charts-title").textContent = count > 1 ? "Timeline and operations" : "Timeline";
  for (const chart of charts) chart.style.width = `${Math.floor(Math.min(room, width))}px`;
  const [overview] = charts;
  const [left, right, top, bottom, end] = overview.dataset.axis.split(" ").map(Number);
  box.replaceChildren(element("div", "", overview, detachAxis(overview, bottom)), ...charts.slice(1));
  const line = shape("path", { id: "moment", d: `M-4 ${top - 6}h8l-3.5 5V${bottom}h-1V${top - 1}z` });
  overview.append(line);
  axis = { line, at: (us) => left + ((right - left) * us) / end };
  overview.onclick = (event) => {
    const { x, y } = new DOMPoint(event.clientX, event.clientY).matrixTransform(overview.getScreenCTM().inverse());
    if (y < top - 6 || x < left - 6 || !run.size) return;
    const perPixel = end / (right - left);
    const isFault = event.target.matches(".cut, .slow"); // the event of a link's fault may be at its other end
    goToTime((x - left) * perPixel, 4 * perPixel, isFault ? [] : nodesAt(overview, event.clientY));
  };
}

/** Move the time axis and the legend, which begin at `top`, into a picture that can stay in view. */
function detachAxis(overview, top) {
  const { width, height } = overview.viewBox.baseVal;
  const [scale, parts] = [overview.cloneNode(), [...overview.children]];
  scale.append(...parts.slice(parts.findIndex((part) => part.matches(`rect.quiet[y="${top}"]`))));
  for (const [picture, from, to] of [[scale, top, height], [overview, 0, top]]) {
    picture.setAttribute("viewBox", `0 ${from} ${width} ${to - from}`);
    picture.setAttribute("height", to - from);
  }
  scale.removeAttribute("data-axis");
  return Object.assign(scale, { id: "scale", ariaLabel: "The time axis and the legend", onclick: (event) => overview.onclick(event) });
}

/** Return the nodes whose bar is at a height of the window. Its label is a name, or like "3 × acceptor". */
function nodesAt(overview, y) {
  const labels = [...overview.querySelectorAll('[text-anchor="end"]')].map((one) => [one.getBoundingClientRect(), one.textContent]);
  const [, label] = labels.findLast(([{ top }]) => top <= y) ?? [];
  const isNamed = (name) => name === label || name.replace(/-\d+$/, "") === label?.split(" × ")[1];
  return [...page.nodes.keys()].filter((node) => isNamed(nodeName(node)));
}

/** Go to the event nearest to a time, of one of these nodes if they have any. A fault, a new leader
 * or a violation within `reach` wins. */
function goToTime(us, reach, nodes) {
  const distance = (row) => Math.abs(timeOf(row) - us);
  const isOfNodes = (row) => !nodes.length || nodes.includes(run.node[row]);
  const main = run.steps.filter(isMain).map(([row]) => row).filter((row) => row !== START && distance(row) <= reach);
  const all = eventsOf("all");
  const rows = [main.filter(isOfNodes), all.filter(isOfNodes), all].find((some) => some.length);
  const event = rows.reduce((best, row) => (distance(row) < distance(best) ? row : best));
  const isShown = eventsOf(view.show, slotFor(event, view.slot)).includes(event);
  go({ event, show: isShown ? view.show : "all" });
}
