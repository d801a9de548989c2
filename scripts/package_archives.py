"""Writes the archives of the Python and Go libraries for scripts/package.

    package_archives.py wheel LIBRARY FOLDER
    package_archives.py go LIBRARY ARCHIVE MODULE@VERSION

It uses only the standard library, so packaging needs no download.
"""

from __future__ import annotations

import base64
import hashlib
import sys
import tomllib
import zipfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path


def files_below(folder: Path) -> Iterator[Path]:
    """Yields the source files. It skips hidden files, Python's caches and nested Go modules, such as the examples."""
    for path in sorted(folder.iterdir()):
        if path.name.startswith(".") or path.name == "__pycache__":
            continue
        if path.is_file():
            yield path
        elif path.is_dir() and not (path / "go.mod").exists():
            yield from files_below(path)


def contents_of(folder: Path, prefix: str) -> dict[str, bytes]:
    return {f"{prefix}/{file.relative_to(folder).as_posix()}": file.read_bytes() for file in files_below(folder)}


def write_zip(archive: Path, contents: Mapping[str, bytes], executables: Collection[str] = ()) -> None:
    with zipfile.ZipFile(archive, "w") as packed:
        for name, data in contents.items():
            entry = zipfile.ZipInfo(name)  # has a fixed date, so the same sources give the same archive
            entry.external_attr = (0o100755 if name in executables else 0o100644) << 16
            packed.writestr(entry, data, zipfile.ZIP_DEFLATED)


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def write_wheel_file(
    folder: Path,
    release: str,
    metadata: str,
    files: Mapping[str, bytes],
    platforms: Sequence[str] = ("any",),
    executables: Collection[str] = (),
) -> None:
    """Adds the records that every wheel has. `release` is NAME-VERSION."""
    is_pure = "true" if "any" in platforms else "false"
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    wheel = f"Wheel-Version: 1.0\nGenerator: concordat\nRoot-Is-Purelib: {is_pure}\n{tags}"
    contents = dict(files)
    contents[f"{release}.dist-info/METADATA"] = metadata.encode()
    contents[f"{release}.dist-info/WHEEL"] = wheel.encode()
    record = f"{release}.dist-info/RECORD"
    contents[record] = ("".join(record_line(name, data) for name, data in contents.items()) + f"{record},,\n").encode()
    write_zip(folder / f"{release}-py3-none-{'.'.join(platforms)}.whl", contents, executables)


def write_wheel(library: Path, folder: Path) -> None:
    """tests/languages/python/outside compares this wheel with the one that pip builds from pyproject.toml."""
    settings = tomllib.loads((library / "pyproject.toml").read_text(encoding="utf-8"))
    project, module = settings["project"], settings["tool"]["flit"]["module"]["name"]
    release = f"{project['name'].replace('-', '_')}-{project['version']}"
    metadata = (
        "Metadata-Version: 2.5\n"
        f"Name: {project['name']}\n"
        f"Version: {project['version']}\n"
        f"Summary: {project['description']}\n"
        f"Requires-Python: {project['requires-python']}\n"
        f"Import-Name: {module}\n"
    )
    if "license" in project:
        metadata += f"License-Expression: {project['license']}\n"
    metadata += "".join(f"Project-URL: {label}, {url}\n" for label, url in project.get("urls", {}).items())
    for extra, requirements in project["optional-dependencies"].items():
        metadata += f"Provides-Extra: {extra}\n"
        metadata += "".join(f'Requires-Dist: {one} ; extra == "{extra}"\n' for one in requirements)
    write_wheel_file(folder, release, metadata, contents_of(library / "src" / module, module))


def main() -> None:
    match sys.argv[1:]:
        case ["wheel", library, folder]:
            write_wheel(Path(library), Path(folder))
        case ["go", library, archive, prefix]:
            write_zip(Path(archive), contents_of(Path(library), prefix))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
