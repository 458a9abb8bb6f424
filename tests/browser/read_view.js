// Returns what each panel of a run page says about the current event. Except for `slotsOfSummary`,
// it reads only the document.
() => {
  const one = (selector) => document.querySelector(selector);
  const all = (selector) => [...document.querySelectorAll(selector)];
  const text = (selector) => (one(selector)?.checkVisibility() ? one(selector).textContent : null);
  const isInSight = (element) => { // neither scrolled away nor covered
    if (!element) return false;
    const { left, top, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(left + Math.min(width / 2, 20), top + Math.min(height / 2, 12)));
  };
  const row = one("#rows .here");
  const titles = all(one("#lanes p") ? "#lanes p b" : "#lanes div b");
  const { left, right } = row?.querySelector("circle")?.getBoundingClientRect() ?? {};
  const lane = titles.findIndex((title) => title.getBoundingClientRect().right > (left + right) / 2);
  const rowsUpToHere = all("#rows .event:not(.later) .time").map((time) => time.textContent);
  return {
    url: location.hash,
    title: text("h1"),
    now: text("#now"),
    rowTime: rowsUpToHere.findLast(Boolean) ?? null,
    rowNode: all("#lanes > div")[lane]?.title ?? null,
    rowWords: text("#rows .here .words"),
    stateTitle: text("#state-title"),
    acting: one("#lanes .acting")?.title ?? null,
    states: all("#lanes > div").map((state) => state.textContent),
    table: text("#table") && text("#table-title") + text("#table"),
    slot: one("#slot").value,
    slotsOfSummary: run.ofFocus.has(view.event) ? [run.focus] : [],
    filter: one("#mode").value,
    list: one("#choose-steps").value,
    item: text("#steps .here"),
    code: text("#cause-of-step"),
    listing: text("#listing"),
    outOfSight: ["#now", "#rows .here", "#lanes .acting b", "#close"]
      .filter((selector) => one(selector)?.checkVisibility() && !isInSight(one(selector))),
  };
}
