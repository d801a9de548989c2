"""The settings of Sphinx for scripts/manual. They make it read Markdown as GitHub does."""

import html
import re
import tomllib
from collections import Counter, defaultdict
from pathlib import Path
from typing import Any

import versions
from docutils import nodes  # type: ignore[import-untyped]
from sphinx import addnodes  # type: ignore[import-not-found]
from sphinx.search.en import SearchEnglish  # type: ignore[import-not-found]

project = "Concordat"
html_title = f"Concordat {versions.current()}"
html_theme = "furo"
_mermaid = versions.SOURCE / "build/tools/mermaid/@mermaid-js/tiny/dist/mermaid.tiny.js"
html_static_path = ["site.css", "search.js", str(_mermaid)]
html_css_files = ["site.css"]
html_copy_source = html_show_copyright = html_use_index = False
extensions = ["myst_parser"]
myst_all_links_external = True  # collect.py has resolved them
myst_heading_anchors = 6
smartquotes = False  # they would turn --flag into a dash
highlight_language = "none"
suppress_warnings = ["toc.not_included", "misc.highlighting_failure", "myst.header"]

# For each setting, flag and function: how often each page and section names it.
_mentions: defaultdict[str, Counter[tuple[str, str]]] = defaultdict(Counter)
_KEYWORDS: dict[str, list[str]] = tomllib.loads(Path(__file__).with_name("keywords.toml").read_text("utf-8"))
_NOT_FOR_USERS = ("internals/", "repository/", "zh/")


class EnglishWithNumbers(SearchEnglish):  # type: ignore[misc]
    """Sphinx leaves numbers out of its index, but users search for statuses, ports and exit codes."""

    def word_filter(self, word: str) -> bool:
        return word.isdigit() or bool(super().word_filter(word))


def adapt_page(_app: Any, page: Any) -> None:
    for section in page.findall(nodes.section):
        section["ids"] = [section["slug"]]  # GitHub's anchor
    for block in list(page.findall(nodes.literal_block)):
        if block.get("language") == "mermaid":
            block.replace_self(
                nodes.raw("", f'<pre class="mermaid">{html.escape(block.astext())}</pre>', format="html")
            )


def count_names(app: Any, page: Any) -> None:
    if app.env.docname.startswith(_NOT_FOR_USERS):
        return
    for section in page.findall(nodes.section):
        text = " ".join(
            code.astext()
            for part in section.children
            if not isinstance(part, nodes.section)
            for code in part.findall(lambda node: isinstance(node, nodes.literal | nodes.literal_block))
        )
        for name in re.findall(r"--[\w-]+|[\w.]+_\w+", text):
            _mentions[name][app.env.docname, section["slug"]] += 1


def index_names(_app: Any, page: Any, page_name: str) -> None:
    """Sphinx does not count matches. An index entry makes it rank first the section that repeats a name most often."""
    for name, places in _mentions.items():
        on_page = Counter(home for home, _ in places.elements())  # decides between equal sections
        count, _, home, anchor = max((count, on_page[place[0]], *place) for place, count in places.items())
        if home == page_name and count > 1:
            page += addnodes.index(entries=[("single", name, anchor, "main", None)])


def index_keywords(_app: Any, page: Any, page_name: str) -> None:
    """Ranks first the section that keywords.toml names, or whose table has a row for an error's code or message."""
    if page_name.startswith(_NOT_FOR_USERS):
        return
    entries = [
        (words, section["slug"])
        for section in page.findall(nodes.section)
        for words in _KEYWORDS.get(f"{page_name}#{section['slug']}", ())
    ]
    if page_name.startswith(("operating/", "reference/errors")):
        for row in page.findall(nodes.row):
            section = row.parent
            while not isinstance(section, nodes.section):
                section = section.parent
            names = (code.astext() for code in row[0].findall(nodes.literal))
            entries += [(name, section["slug"]) for name in names if re.fullmatch(r"[a-z]+([ -][a-z]+)+", name)]
    page += addnodes.index(entries=[("single", words, anchor, "main", None) for words, anchor in entries])


def add_scripts(app: Any, name: str, _template: str, context: dict[str, Any], _page: Any) -> None:
    if 'class="mermaid"' in context.get("body", ""):
        app.add_js_file("mermaid.tiny.js")
    if name == "search":
        app.add_js_file("search.js")


def setup(app: Any) -> None:
    app.connect("doctree-read", adapt_page, priority=100)  # before Sphinx collects the anchors
    app.connect("doctree-read", count_names)
    app.connect("doctree-resolved", index_names)
    app.connect("doctree-resolved", index_keywords)
    app.add_search_language(EnglishWithNumbers)
    app.connect("html-page-context", add_scripts)
