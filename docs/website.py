"""A hook of MkDocs that adds the notebooks, the experiments and the changelog to the website.

Links are written for the repository. One whose target is not on the site becomes text.
"""

import json
import posixpath
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).parents[1]
COPIED = ("CHANGELOG.md", "CONTRIBUTING.md", "notebooks/*.md", "experiments/**/*.md")
PICTURES = "experiments/*/results/*.png"
STARTER = "paxos_des/cli/starter/multi.py.template"
CONVERTED = ("notebooks/*.ipynb", "experiments/**/[a-z]*.py", "experiments/**/*.toml", STARTER)
"""Each becomes a page whose name is that of the file, with `.md` added."""
_CODE_OR_LINK = re.compile(r"(?ms)^```.*?^```$|\[([^][]+)\]\(([\w./-]+)(#[\w-]+)?\)")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the files from outside `docs/`, at their paths in the repository."""
    for name, path in _files(*COPIED, PICTURES):
        files.append(File.generated(config, name, abs_src_path=str(path)))
    for name, path in _files(*CONVERTED):
        text = path.read_text(encoding="utf-8")
        parts = _notebook(text) if path.suffix == ".ipynb" else (f"# {name}", _code(text))
        files.append(File.generated(config, f"{name}.md", content="\n\n".join(parts)))
    return files


def on_page_markdown(markdown: str, page: Page, files: Files, **_: object) -> str:
    """Return a page with its links as the site needs them."""
    folder = posixpath.dirname(page.file.src_uri)
    origin = folder if page.file.generated_by else f"docs/{folder}"

    def relinked(found: re.Match[str]) -> str:
        text, path, anchor = found.groups("")
        if not path:
            return found[0]
        target = posixpath.normpath(posixpath.join(origin, path)).removeprefix("docs/")
        for name in (target, f"{target}.md"):
            if name in files.src_uris:
                return f"[{text}]({posixpath.relpath(name, folder or '.')}{anchor})"
        return f"{text} (`{target}`)"

    return _CODE_OR_LINK.sub(relinked, markdown)


def _files(*patterns: str) -> Iterator[tuple[str, Path]]:
    for pattern in patterns:
        for path in sorted(ROOT.glob(pattern)):
            yield path.relative_to(ROOT).as_posix(), path


def _notebook(text: str) -> Iterator[str]:
    """Yield the cells and their saved outputs as Markdown."""
    for cell in json.loads(text)["cells"]:
        source = "".join(cell["source"])
        yield source if cell["cell_type"] == "markdown" else _code(source, "python")
        yield from map(_output, cell.get("outputs", ()))


def _output(output: dict[str, Any]) -> str:
    data = {kind: "".join(lines) for kind, lines in output.get("data", {}).items()}
    if picture := data.get("image/png"):
        return f'<img alt="The figure of the code above" src="data:image/png;base64,{picture}">'
    return data.get("text/html") or _code(data.get("text/plain") or "".join(output["text"]), "text")


def _code(text: str, language: str = "") -> str:
    return f"```{language}\n{text.rstrip()}\n```"
