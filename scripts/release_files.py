"""The steps of scripts/release that read and write files.

release_files.py version                  prints the version, or fails if the files disagree about it
release_files.py choice FIELD             prints `License` or `Source` of cmake/package/copyright, if it is chosen
release_files.py copy FOLDER              copies the sources, and writes these choices into the packages' metadata
release_files.py list FOLDER LIBRARIES... writes the bill of materials and SHA256SUMS
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import sys
from collections.abc import Iterable
from pathlib import Path
from xml.sax.saxutils import escape

import git_files
import versions
from versions import SOURCE

CHOICES = "cmake/package/copyright"


def checked_version(source: Path) -> str:
    if differing := versions.differing(lambda path: (source / path).read_text("utf-8")):
        sys.exit(f"release: these files name another version than CMakeLists.txt: {', '.join(differing)}")
    return versions.current()


def choice(source: Path, field: str) -> str:
    """Returns an empty text if the owner has not chosen."""
    found = re.search(rf"^{field}: (.+)", (source / CHOICES).read_text("utf-8"), re.MULTILINE)
    return "" if found is None or found[1] == "none" else found[1]


def copy_sources(folder: Path) -> None:
    """Leaves out what git ignores, so that no result of an earlier build gets into a package."""
    for file in git_files.all_files():
        copy = folder / file.relative_to(SOURCE)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, copy)
    shutil.copytree(folder / "helm/concordat", folder / "helm/shop/charts/concordat", dirs_exist_ok=True)


def insert_before(file: Path, mark: str, text: str) -> None:
    before, _, after = file.read_text("utf-8").partition(mark)
    if not after:
        sys.exit(f"release: {file.name} has no line that begins with {mark.strip()}")
    file.write_text(before + text + mark + after, "utf-8")


def apply_choices(copy: Path) -> None:
    """The Go modules stay as they are, because their checksums must equal those of the tagged sources."""
    library = copy / "participant-sdk"
    python, java, npm = library / "python/pyproject.toml", library / "java/pom.xml", copy / "package.json"
    charts = [chart.parent for chart in (copy / "helm").rglob("Chart.yaml")]
    if licence := choice(copy, "License"):
        insert_before(python, "\ndescription =", f"\nlicense = {json.dumps(licence)}")
        element = f"<licenses><license><name>{escape(licence)}</name></license></licenses>"
        insert_before(java, "\n  <description>", f"\n  {element}")
        for chart in charts:
            insert_before(chart / "Chart.yaml", "\ntype:", f"\nannotations: {json.dumps({'licenses': licence})}")
    insert_before(npm, '\n  "description"', f'\n  "license": {json.dumps(licence or "UNLICENSED")},')
    if url := choice(copy, "Source"):
        insert_before(python, "\ndescription =", f"\nurls.Source = {json.dumps(url)}")
        insert_before(java, "\n  <description>", f"\n  <url>{escape(url)}</url>")
        insert_before(npm, '\n  "description"', f'\n  "homepage": {json.dumps(url)},')
        for chart in charts:
            insert_before(chart / "Chart.yaml", "\ntype:", f"\nhome: {json.dumps(url)}")
    for folder in (copy, library / "python/src/concordat_sdk", library / "java/src/main/resources/META-INF", *charts):
        shutil.copy(copy / CHOICES, folder / "LICENSE")


def digests(folder: Path) -> dict[str, str]:
    files = sorted(file for file in folder.rglob("*") if file.is_file())
    return {file.relative_to(folder).as_posix(): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def write_lists(folder: Path, bills: Iterable[Path]) -> None:
    """`bills` are the CycloneDX documents of package_programs.py. They name the bundled libraries."""
    documents = [json.loads(bill.read_bytes()) for bill in bills]
    libraries = {library["purl"]: library for document in documents for library in document["components"]}
    files = [
        {"type": "file", "name": name, "hashes": [{"alg": "SHA-256", "content": digest}]}
        for name, digest in digests(folder).items()
    ]
    document = documents[0] | {"components": [*files, *(libraries[purl] for purl in sorted(libraries))]}
    product = document["metadata"]["component"]
    if licence := choice(SOURCE, "License"):
        product["licenses"] = [{"expression": licence}]
    if url := choice(SOURCE, "Source"):
        product["externalReferences"] = [{"type": "vcs", "url": url}]
    (folder / f"concordat-{product['version']}.cdx.json").write_text(json.dumps(document, indent=2) + "\n", "utf-8")
    sums = "".join(f"{digest}  {name}\n" for name, digest in digests(folder).items())
    (folder / "SHA256SUMS").write_text(sums, "utf-8")


def main() -> None:
    match sys.argv[1:]:
        case ["version"]:
            print(checked_version(SOURCE))
        case ["choice", field]:
            print(choice(SOURCE, field))
        case ["copy", folder]:
            copy_sources(Path(folder))
            apply_choices(Path(folder))
        case ["list", folder, *bills] if bills:
            write_lists(Path(folder), map(Path, bills))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
