"use strict";
// Unpacks the page: its data, and with that its style and its script, which are smaller that way.

(async () => {
  const bytes = Uint8Array.from(atob(document.getElementById("data").textContent), (c) => c.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const text = await new Response(stream).text();
  // These characters would reorder the text after a value, so the page shows their codes.
  const directions = /[\u202a-\u202e\u2066-\u2069]/g;
  const data = JSON.parse(text.replace(directions, (c) => `\\\\u${c.charCodeAt(0).toString(16)}`));
  const add = (name) => document.head.appendChild(Object.assign(document.createElement(name), { textContent: data[name] }));
  add("style");
  add("script").remove(); // it has run
  start(data);
})();
