// Turns the texts and values of a run into elements. Text is only ever set as text.

const VALUE_COLOURS = 7; // more would be hard to tell apart
const SVG = "http://www.w3.org/2000/svg";

const byId = (id) => document.getElementById(id);
const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);

function element(name, className, ...children) {
  const made = document.createElement(name);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

function shape(name, attributes, text) {
  const made = document.createElementNS(SVG, name);
  for (const [attribute, value] of Object.entries(attributes)) made.setAttribute(attribute, value);
  if (text !== undefined) made.textContent = text;
  return made;
}

const valuesOf = (cells) => [...new Set(cells.map((cell) => cell[4]))].filter((value) => value !== null);

/** Return the class of a value's colour. Values are numbered by importance, and the later ones have none. */
const colourOf = (value) => (value >= 0 && value < VALUE_COLOURS ? `v${value}` : "plain");

/** Return a value in its colour. It also gets its letter if another value reads the same. */
function valueLabel(value, hasLetter = page.lookAlikes.has(value)) {
  const label = element("span", `value ${colourOf(value)}`, element("bdi", "", ...unbroken(page.values[value])));
  if (hasLetter) label.dataset.letter = page.letters[value];
  return label;
}

/** Return a part of a text as a node: a number stands for a value. */
const shown = (part) => (typeof part === "number" ? valueLabel(part) : element("bdi", "", ...unbroken(onOneLine(part))));
const onOneLine = (text) => text.replace(/\((\d+), (\d+)\)/g, "($1,\u00a0$2)"); // rounds
const unbroken = (text) => text.split(/(\b\w{1,16}-\d{1,3}\b)/).map((part, at) => (at % 2 ? element("span", "name", part) : part));
const words = (text) => page.texts[text].map(shown);

function duration(us) {
  const [size, unit] = us >= 1e6 ? [1e6, "s"] : us >= 1e3 ? [1e3, "ms"] : [1, "µs"];
  return `${digits.format(us / size)} ${unit}`;
}
const digits = new Intl.NumberFormat("en", { maximumFractionDigits: 6 });

const plain = (text) => page.texts[text].map((part) =>
  (typeof part === "number" ? page.values[part] : part)).join("");
const nodeName = (node) => page.nodes[node][0];
const laneName = (node) => page.nodes[node][1];
const shortName = (node) => laneName(node).replace(/^(.).* /, "$1").replace(/^nemesis$/, "!");

/** Return the lines of a text: lists of its parts. */
function linesOf(text) {
  const lines = [[]];
  for (const part of page.texts[text]) {
    if (part === "\n") lines.push([]);
    else lines[lines.length - 1].push(part);
  }
  return lines.filter((line) => line.length);
}
