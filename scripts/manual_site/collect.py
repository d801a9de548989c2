"""collect.py PAGES SITE: gathers the manual and the files that it links to, for scripts/manual.

Markdown and pictures go into PAGES, which Sphinx reads. Other files and folders become plain pages in SITE.
"""

from __future__ import annotations

import html
import os
import re
import subprocess
import sys
from pathlib import Path

import versions
from git_files import SOURCE, all_files

DOCS = SOURCE / "docs"
CONTENTS = DOCS / "README.md"
SETTINGS = DOCS / "reference/concordatd.yaml"
HEADERS = SOURCE / "participant-sdk/include/concordat"  # The site has their reference in place of this folder.
TOOLS = SOURCE / "build/tools"
PICTURES = (".png", ".svg")
# The first alternative skips code, in which a C++ lambda looks like a link.
LINK = re.compile(r"(`+).*?\1|\]\((?P<path>[^)#\s:]+)(?=[)#])", re.DOTALL)


def target(page: Path, link: str) -> Path:
    path = (page.parent / link).resolve()
    return path / "README.md" if (path / "README.md").exists() else path


def address(file: Path) -> Path:
    """Returns the path in the site. No name begins with a dot, because hosts hide such files."""
    if file == CONTENTS:
        return Path("index.html")
    if file == HEADERS:
        return Path("cpp/index.html")
    path = file.relative_to(DOCS) if file.is_relative_to(DOCS) else "repository" / file.relative_to(SOURCE)
    name = str(path).replace("/.", "/").removesuffix(".md")
    return Path(name if file.suffix in PICTURES else f"{name}.html")


def navigation() -> str:
    """Makes a group of each heading of the contents. A page belongs to the first group that links to it."""
    groups, seen = "", {CONTENTS}
    for section in re.split(r"^##+ ", CONTENTS.read_text("utf-8"), flags=re.MULTILINE)[1:]:
        linked = dict.fromkeys(target(CONTENTS, link) for _, link in LINK.findall(section) if link)
        pages = [page for page in linked if page.suffix == ".md" and page not in seen]
        seen.update(pages)
        names = "\n".join(str(address(page).with_suffix("")) for page in pages)
        groups += f'\n```{{toctree}}\n:hidden:\n:caption: "{section.splitlines()[0]}"\n\n{names}\n```\n'
    return groups


def with_site_links(page: Path) -> str:
    def replace(link: re.Match[str]) -> str:
        if not link["path"]:
            return link[0]
        return "](" + os.path.relpath(address(target(page, link["path"])), address(page).parent)

    footer = f"{navigation()}\n[Licences of this site](licences.html)\n" if page == CONTENTS else ""
    return LINK.sub(replace, page.read_text("utf-8")) + footer


def settings_page() -> str:
    """Gives each setting of the sample file a heading with its full name, by which the search finds it."""
    page = "# Settings of concordatd\n\n`concordatd --sample-config` prints these settings as a file.\n"
    for section, lines in re.findall(r"^(\w+):\n((?:  .*\n)+)", SETTINGS.read_text("utf-8"), re.MULTILINE):
        for meaning, name, default in re.findall(r"  # (.*)\n  (\w+): (.*)", lines):
            text = re.sub(r"[^\w\s]", lambda sign: f"&#{ord(sign[0])};", meaning)  # It is not Markdown.
            page += f"\n## {section}.{name}\n\n{text}\n\nDefault: `{default}`\n"
    return page


def plain_page(title: str, text: str) -> bytes:
    head = '<!doctype html><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
    return f"{head}<title>{title}</title><h3>{title}</h3><pre>{html.escape(text)}</pre>".encode()


def licences() -> str:
    patterns = [f"sphinx/{name}-*.dist-info/licenses/*" for name in ("sphinx", "furo", "*pygments")]
    patterns += ["sphinx/furo/**/*.LICENSE.txt", "mermaid/*/[Ll][Ii][Cc][Ee]*", "mermaid/@*/*/LICENSE*"]
    patterns += ["mermaid/@mermaid-js/tiny/THIRD_PARTY_NOTICES"]
    files = [file for pattern in patterns for file in sorted(TOOLS.glob(pattern)) if file.is_file()]
    texts = (f"==== {file.relative_to(TOOLS)}\n\n{file.read_text('utf-8')}" for file in files)
    doxygen = "The scripts in cpp/ come from Doxygen, and each begins with its licence."
    return "\n\n".join([(SOURCE / "cmake/package/copyright").read_text("utf-8"), doxygen, *texts])


def write(file: Path, content: bytes) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)


def write_reference(folder: Path) -> None:
    folder.mkdir(parents=True)
    settings = {"VERSION": versions.current(), "OUTPUT": str(folder)}
    subprocess.run(["doxygen", "Doxyfile"], cwd=SOURCE / "participant-sdk", env=os.environ | settings, check=True)


def collect(pages: Path, site: Path) -> None:
    names = [str(file.relative_to(SOURCE)) for file in all_files()]
    files = sorted(DOCS.rglob("*.md"))
    for file in files:  # grows by the files that the pages link to
        name = str(file.relative_to(SOURCE))
        if file.suffix == ".md":
            linked = {target(file, link) for _, link in LINK.findall(file.read_text("utf-8")) if link}
            if missing := [str(path) for path in linked if not path.exists()]:
                sys.exit(f"manual: {name} links to missing files: {', '.join(missing)}")
            files.extend(linked.difference(files))
            write(pages / address(file).with_suffix(".md"), with_site_links(file).encode())
        elif file == SETTINGS:
            write(pages / address(file).with_suffix(".md"), settings_page().encode())
        elif file == HEADERS:
            write_reference(site / address(file).parent)
        elif file.suffix in PICTURES:
            write(pages / address(file), file.read_bytes())
        else:
            listing = "\n".join(each for each in names if each.startswith(f"{name}/"))
            write(site / address(file), plain_page(name, listing if file.is_dir() else file.read_text("utf-8")))
    write(site / "licences.html", plain_page("Licences", licences()))


if __name__ == "__main__":
    collect(*map(Path, sys.argv[1:]))
