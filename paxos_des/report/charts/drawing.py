"""An SVG picture that is drawn from top to bottom. It needs no script and no style sheet."""

from itertools import product
from math import atan, degrees
from textwrap import wrap
from xml.etree.ElementTree import Element, SubElement, tostring

from paxos_des.errors import printable

WIDTH = 760
LINE, MARGIN = 16, 6
LETTER = 6.8
"""The mean width of a letter in a wide font. All lengths are pixels."""
_LABEL_GAP = 13
"""The least distance between letters of different labels, which is just over the font size."""

COLOURS = {
    "page": "#fff", "text": "#1a1a1a", "quiet": "#5c6166", "line": "#d5d9dd", "bad": "#b3141e",
    "good": "#0a58a8", "cut": "#8a2f83", "slow": "#8a5a00",
}  # fmt: skip
"""Each shape also has the name of its colour as its class, so that a dark page can replace it."""


class Drawing:
    """A picture of a fixed width. `y` is where its next part begins."""

    def __init__(self, width: int = WIDTH) -> None:
        self.width = width
        self.y: float = MARGIN
        self.root = Element("svg", xmlns="http://www.w3.org/2000/svg", role="img")
        self._sentences: list[str] = []
        self._label_letters: list[complex] = []
        self._add("rect", "page", width="100%", height="100%")

    def paragraph(self, text: str, colour: str = "text") -> None:
        """Add a text below all else, in as many lines as it needs."""
        self._sentences.append(printable(text))
        letters = int((self.width - 2 * MARGIN) / LETTER)
        for line in wrap(printable(text), letters, break_on_hyphens=False):
            self.text(MARGIN, self.y, line, colour)
            self.y += LINE

    def text(
        self, x: float, top: float, text: str, colour: str = "text", anchor: str = "start"
    ) -> None:
        element = self._add("text", colour, x=x, y=top + LINE - 4)
        element.text = printable(text)
        if anchor != "start":
            element.set("text-anchor", anchor)

    def box(
        self, left: float, right: float, top: float, height: float, colour: str, title: str = ""
    ) -> None:
        """Add a rectangle. `title` appears when the pointer rests on it."""
        element = self._add("rect", colour, x=left, y=top, width=right - left, height=height)
        if title:
            SubElement(element, "title").text = printable(title)

    def marks(self, places: set[tuple[int, int, int]], height: int, colour: str) -> None:
        """Add many small rectangles as one shape. Each place is left, top and width."""
        if places:
            path = "".join(f"M{x} {y}h{size}v{height}h-{size}z" for x, y, size in sorted(places))
            self._add("path", colour, d=path)

    def arrow(self, start: complex, end: complex, *labels: str) -> None:
        """Add an arrow that stops just before its end. A point is x + iy. The arrow gets the
        first of the `labels` that fits without covering an earlier arrow's label.
        """
        unit = (end - start) / abs(end - start)
        tip = end - MARGIN * unit
        side = [tip + (-8 + 3.5j) * unit, tip + (-8 + 0.6j) * unit, start + 0.6j * unit]
        other = [tip + ((one - tip) / unit).conjugate() * unit for one in reversed(side)]
        points = " ".join(f"{one.real:.1f},{one.imag:.1f}" for one in (tip, *side, *other))
        self._add("polygon", "quiet", points=points)
        for label in labels:
            if self._try_label(start, end, label):
                break

    def _try_label(self, start: complex, end: complex, label: str) -> bool:
        """Put a label above or else below an arrow, as close to its tip as there is room."""
        length, width = abs(end - start), len(label) * LETTER
        unit = (end - start) / length
        rightwards = unit if unit.real > 0 else -unit
        nearest = min(length / 2, width / 2 + LINE)
        slack = max(0, int(length - nearest - width / 2))
        for top, shift in product((-LINE, 0), range(0, slack + 1, LINE)):
            middle = end - unit * (nearest + shift)
            first = middle + complex((LETTER - width) / 2, top + LINE / 2) * rightwards
            letters = [first + index * LETTER * rightwards for index in range(len(label))]
            nearby = [old for old in self._label_letters if abs(old - middle) < width + 2 * LINE]
            if all(abs(new - old) >= _LABEL_GAP for new, old in product(letters, nearby)):
                self._label_letters += letters
                self.text(middle.real, middle.imag + top, label, anchor="middle")
                angle = degrees(atan(unit.imag / unit.real))
                turn = f"rotate({angle:.0f} {middle.real:.0f} {middle.imag:.0f})"
                self.root[-1].set("transform", turn)
                return True
        return False

    def svg(self) -> str:
        height = round(self.y + MARGIN)
        self.root.attrib |= {
            "width": str(self.width),
            "height": str(height),
            "viewBox": f"0 0 {self.width} {height}",
            "font-family": "system-ui, sans-serif",
            "font-size": "12",
            "aria-label": " ".join(self._sentences),
        }
        return tostring(self.root, encoding="unicode")

    def _add(self, name: str, colour: str, **more: float | str) -> Element:
        texts = {
            key: one if isinstance(one, str) else f"{round(one, 1):g}" for key, one in more.items()
        }
        return SubElement(self.root, name, {"class": colour, "fill": COLOURS[colour], **texts})
