"""The settings of Sphinx for scripts/manual. They make it read Markdown as GitHub does."""

import html
from typing import Any

import versions
from docutils import nodes  # type: ignore[import-untyped]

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


def adapt_page(_app: Any, page: Any) -> None:
    for section in page.findall(nodes.section):
        section["ids"] = [section["slug"]]  # GitHub's anchor
    for block in list(page.findall(nodes.literal_block)):
        if block.get("language") == "mermaid":
            block.replace_self(
                nodes.raw("", f'<pre class="mermaid">{html.escape(block.astext())}</pre>', format="html")
            )


def add_scripts(app: Any, name: str, _template: str, context: dict[str, Any], _page: Any) -> None:
    if 'class="mermaid"' in context.get("body", ""):
        app.add_js_file("mermaid.tiny.js")
    if name == "search":
        app.add_js_file("search.js")


def setup(app: Any) -> None:
    app.connect("doctree-read", adapt_page, priority=100)  # before Sphinx collects the anchors
    app.connect("html-page-context", add_scripts)
