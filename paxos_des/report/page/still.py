"""What stands for a run page where scripts do not run: its picture, and the steps of a failure."""

from html import escape

from paxos_des.errors import printable
from paxos_des.report.picture import picture_of
from paxos_des.report.story.story import Story

STEPS_MAX = 20


def still_of(story: Story) -> str:
    """Return HTML with the picture of a run, and the last steps up to its violation."""
    image = picture_of(story.run, story.overview).image
    steps = [one for one in story.steps if one.slot in (None, story.focus)]
    end = next((place for place, one in enumerate(steps, 1) if one.kind == "broken"), None)
    if end is None:
        return image
    start = max(0, end - STEPS_MAX)
    texts = (
        "".join("<br>" if part == "\n" else escape(printable(part)) for part in one.text)
        for one in steps[start:end]
    )
    return f'{image}<ol start="{start + 1}">{"".join(f"<li>{text}</li>" for text in texts)}</ol>'
