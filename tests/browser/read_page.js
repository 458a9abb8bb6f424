// Returns what a run page shows, as JSON.
() => {
  const all = (selector, element = document) => [...element.querySelectorAll(selector)];
  const inFull = (element) => {
    const copy = element.cloneNode(true);
    for (const value of all(".value", copy)) value.replaceWith(value.title || value.textContent);
    return copy.textContent.replaceAll("\u00a0", " ");
  };
  const inCell = (cell) => {
    const content = cell.firstElementChild;
    if (!content) return "";
    const said = (content.title || content.textContent).replace(/^(vote|learned|lost): /, "");
    return (content.classList.contains("lost") ? "lost: " : "") + said;
  };
  const top = Math.max(0, document.querySelector("#lanes").getBoundingClientRect().bottom);
  const bottom = document.querySelector("#diagram").getBoundingClientRect().bottom;
  return JSON.stringify({
    event: view.event,
    last: run.size - 1,
    slot: view.slot === null ? null : Number(view.slot),
    lanes: all("#lanes > div").map((lane) => ({
      node: lane.title,
      lines: all(".line", lane).map(inFull),
      changed: all(".line.new", lane).map(inFull),
    })),
    columns: all("#table thead th").slice(1).map((one) => one.title || one.textContent),
    table: all("#table tbody tr").map((row) => [
      row.cells[0].textContent, ...[...row.cells].slice(1).map(inCell)]),
    steps: all("#steps li").map((step) => step.className.split(" ")),
    here: all("#rows .here").map((row) => row.textContent).join(),
    rows: all("#rows .event").flatMap((row) => { // in view: where to click, and the text there
      const { x, y, height } = row.getBoundingClientRect();
      return y < top || y + height > bottom ? [] : [[x + 100, y + height / 2, row.textContent]];
    }),
  });
}
