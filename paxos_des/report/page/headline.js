// The header, and the line that says what the current event is.

function drawHeader() {
  if (!isOutdated("header", view.run)) return;
  document.querySelector("header").scrollTop = 0;
  byId("title").replaceChildren(element("bdi", "", view.run ? `Without: ${run.without}` : page.title));
  byId("head").replaceChildren(...words(run.head));
  byId("head").classList.toggle("violated", run.violated);
  byId("cause").hidden = run.first === null;
  if (run.first !== null) byId("first-broken").replaceChildren(...words(run.first[1]));
  byId("alternative").hidden = !view.run;
  byId("hint").textContent = view.run ? "Only the original run shows code." : "Click one to see its code.";
  for (const id of ["repeat", "diagnosis", "waits", "no-what-if"]) byId(id)?.toggleAttribute("hidden", view.run > 0);
}

function drawNow() {
  const now = byId("now");
  const start = run.size ? `${duration(0)} · The nodes start.` : "Nothing happened in this run.";
  now.replaceChildren(...(view.event === START ? [start] : describeEvent(view.event)));
  now.scrollTop = 0;
}

function describeEvent(row) {
  const [peer, slot, happened] = [run.peer[row], run.slot[row], words(run.text[row])];
  const message = `${plain(run.label[row])}${slot < 0 ? "" : `, slot ${slot},`}`;
  return [
    `${duration(run.time[row])} · ${nodeName(run.node[row])}: `,
    peer < 0 ? "" : `${message} ${run.lost.has(row) ? "to" : "from"} ${nodeName(peer)}`,
    run.took[row] ? `, sent ${duration(run.took[row])} earlier` : "",
    peer >= 0 && happened.length ? "; " : "", ...happened];
}
