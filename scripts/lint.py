"""Runs the linters on what is newer than the released version: clang-tidy and ruff on all of it, mypy on new Python
that is no test, ShellCheck on scripts that are newer than 0.5.0. Older files stay as they are.

    build/venv/bin/python scripts/lint.py              what scripts/test runs
    build/venv/bin/python scripts/lint.py --thorough   clang's static analyser as well: ten times longer

clang-tidy needs seconds for a file, most of them for headers of libraries, so files of one folder are read together,
as they are compiled. Those that passed are passed over until one of them or a header that they read has changed.
"""

from __future__ import annotations

import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import git_files
import needs

SOURCE = Path(__file__).resolve().parent.parent
RELEASED = "aa1b374"
RELEASED_SCRIPTS = "8b047cc"
COMMANDS = SOURCE / "build/dev"  # there every source has a compile command of its own
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat/clang-tidy"
TIDY = Path(sys.executable).with_name("clang-tidy")
ANALYSER = "--checks=-clang-analyzer-*"  # takes the analyser out
GROUP = 8
WITHOUT_FORMAT_CHECKS = "-DFMT_CONSTEVAL="  # fmt 10 has some that newer compilers take for errors


def output_of(*command: str | Path) -> str:
    """What it prints; fails with what it says."""
    return subprocess.run(list(map(str, command)), cwd=SOURCE, text=True, check=True, stdout=subprocess.PIPE).stdout


def succeeds(*command: str | Path) -> bool:
    return subprocess.run(list(map(str, command)), cwd=SOURCE, check=False).returncode == 0


def lint_python(files: Sequence[Path]) -> bool:
    if not files:
        return True
    linted = succeeds(sys.executable, "-m", "ruff", "check", "--config=ruff.toml", *files)
    typed = [file for file in files if "tests" not in file.relative_to(SOURCE).parts]
    return (not typed or succeeds(sys.executable, "-m", "mypy", "--strict", f"--cache-dir={CACHE.parent / 'mypy'}", *typed)) and linted


def is_shell_script(file: Path) -> bool:
    with file.open("rb") as text:
        return file.suffix == ".sh" or re.match(rb"#!.*\b(ba|da)?sh\b", text.readline(200)) is not None


def lint_scripts(files: Sequence[Path]) -> bool:
    scripts = [file for file in files if is_shell_script(file)]
    return not scripts or succeeds("shellcheck", "--norc", "--external-sources", *scripts)


def compile_flags() -> dict[Path, str]:
    """The compiler's options for each source."""
    output_of(SOURCE / "scripts/configure", "dev")
    output_of("ninja", "-C", COMMANDS, "generated/coordinator/log/encoding/command.pb.h")
    entries = json.loads((COMMANDS / "compile_commands.json").read_text(encoding="utf-8"))
    return {Path(entry["file"]): re.sub(r"^\S+ | -o \S+ -c \S+$", "", entry["command"]) for entry in entries}


def flags_for(file: Path, known: Mapping[Path, str]) -> str:
    """A header is read as the sources nearest to it are."""
    return known.get(file) or known[max(known, key=lambda source: len(os.path.commonpath((source, file))))]


def flags_of_group(files: Sequence[Path], known: Mapping[Path, str]) -> str:
    """Those of the first file. Another may belong to a target with further libraries."""
    first = flags_for(files[0], known)
    folders = {found for file in files for found in re.findall(r" -isystem \S+", known.get(file, ""))}
    return first + "".join(sorted(folder for folder in folders if folder not in first))


def together(files: Sequence[Path]) -> list[list[Path]]:
    """Those of one folder, a few at a time. clang's analyser looks at nothing that is included."""
    folders: dict[Path, list[Path]] = {}
    for file in files:
        is_program = "\nint main(" in file.read_text(encoding="utf-8")  # two of them cannot be read as one
        folders.setdefault(file if is_program else file.parent, []).append(file)
    return [folder[first:first + GROUP] for folder in folders.values() for first in range(0, len(folder), GROUP)]


def digest(text: str | bytes) -> str:
    return hashlib.sha256(text.encode() if isinstance(text, str) else text).hexdigest()


@functools.cache
def linter() -> str:
    return output_of(TIDY, "--version") + (SOURCE / ".clang-tidy").read_text(encoding="utf-8")


@functools.cache
def system_headers() -> tuple[str, str]:
    """Otherwise clang-tidy would read Debian's older standard library, and might read g++'s intrinsics."""
    gcc = Path(output_of("g++", "-print-libgcc-file-name").strip()).parent
    (own,) = TIDY.parents[1].glob("lib/python*/site-packages/clang_tidy/data/lib/clang/*/include")
    return f"--gcc-install-dir={gcc}", f"-isystem{own}"


@functools.cache
def digest_of(name: str) -> str:
    file = SOURCE / name
    return digest(file.read_bytes()) if file.is_file() else ""


def files_read(file: Path, compiled: Sequence[str]) -> str:
    """The source and all headers, one a line; those of the project as they are named in every clone."""
    rule = subprocess.run(["c++", *compiled, "-w", "-M", file], cwd=COMMANDS, text=True, check=True,
                          stdout=subprocess.PIPE).stdout
    names = rule.replace("\\\n", " ").split()[1:]
    return "\n".join(sorted({os.path.relpath(path, SOURCE) if path.is_relative_to(SOURCE) else str(path)
                             for path in ((COMMANDS / name).resolve() for name in names)}))


def stamp_of(settings: Sequence[str], read: str) -> Path:
    """The file that says: with these settings and contents nothing was found."""
    return CACHE / digest(repr((settings, read, [digest_of(name) for name in read.splitlines()])))


def lint_group(files: Sequence[Path], flags: str, options: Sequence[str], looked_at: str) -> bool:
    file = files[0]
    if len(files) > 1:
        includes = "".join(f'#include "{one.relative_to(SOURCE)}"\n' for one in files)
        file = COMMANDS / "lint" / f"{hashlib.sha256(includes.encode()).hexdigest()[:16]}.cpp"
        file.parent.mkdir(exist_ok=True)
        file.write_text(includes, encoding="utf-8")
    compiled = [*shlex.split(flags), "-x", "c++"]
    settings = (linter(), *options, flags.replace(str(SOURCE), ""), *(str(one.relative_to(SOURCE)) for one in files))
    # What was read the last time is asked first: to find it out anew takes a second of a processor.
    last_read = CACHE / f"{digest(repr(settings))}.files"
    if last_read.exists() and stamp_of(settings, last_read.read_text(encoding="utf-8")).exists():
        return True
    read = files_read(file, compiled)
    stamp = stamp_of(settings, read)
    CACHE.mkdir(parents=True, exist_ok=True)
    last_read.write_text(read, encoding="utf-8")
    if stamp.exists():
        return True
    # The limits.h of g++ would keep clang's from reaching that of the C library.
    compiled = [flag for flag in compiled if not re.fullmatch(r"-idirafter.*/gcc/.*/include(-fixed)?", flag)]
    found = subprocess.run(
        [TIDY, "--quiet", "--warnings-as-errors=*", "--header-filter=.*", f"--line-filter={looked_at}", *options, file, "--",
         *compiled, *system_headers(), "-Wno-pragma-once-outside-header", WITHOUT_FORMAT_CHECKS],
        cwd=COMMANDS, check=False, text=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    if found.returncode == 0:
        stamp.touch()
    else:
        names = ", ".join(str(one.relative_to(SOURCE)) for one in files)
        print(found.stdout or f"{names}: {TIDY} ended with {found.returncode}", flush=True)
    return found.returncode == 0


def lint_sources(files: Sequence[Path], options: Sequence[str]) -> bool:
    """Headers are looked at with the source of their name, or on their own when there is none."""
    chosen = [file for file in files if file.suffix == ".cpp" or file.with_suffix(".cpp") not in files]
    if not chosen:
        return True
    looked_at = json.dumps([{"name": str(file.relative_to(SOURCE))} for file in files])
    known = compile_flags()
    groups = together(chosen) if ANALYSER in options else [[file] for file in chosen]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return all(list(pool.map(lambda group: lint_group(group, flags_of_group(group, known), options, looked_at), groups)))


def main() -> int:
    options = [] if "--thorough" in sys.argv[1:] else [ANALYSER]
    needs.history(RELEASED)
    files = git_files.new_files(RELEASED)
    python = lint_python([file for file in files if file.suffix == ".py"])
    if not (lint_scripts(git_files.new_files(RELEASED_SCRIPTS)) and python):
        print("clang-tidy has not run: fix the findings above first")
        return 1
    sources = lint_sources([file for file in files if file.suffix in (".cpp", ".hpp")], options)
    print(f"{len(files)} files are newer than {RELEASED}: {'clean' if sources else 'see above'}")
    return 0 if sources else 1


if __name__ == "__main__":
    sys.exit(main())
