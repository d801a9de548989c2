"""Formats Python, Java, TypeScript and Go. Run it with scripts/format, which installs what it needs.

It covers the libraries for these languages, and all files in these languages that were added after the release
e141d34. Other files keep their layout. In a clone without that release, it covers only the libraries.
"""

from __future__ import annotations

import argparse
import fcntl
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import git_files
from git_files import SOURCE

RELEASED = "e141d34"
PRETTIER = "3.10.3"
GOOGLE_JAVA_FORMAT = "2.0.0"
MAVEN_COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache").absolute() / "concordat"
ATTEMPTS = 3
ATTEMPT_SECONDS = 300
RUFF = (sys.executable, "-m", "ruff")
RUFF_OPTIONS = ("--config=ruff.toml", "--no-cache", "--output-format=json")


class Failure(Exception):
    """A formatter is missing, or cannot read a file."""


def installed(program: str) -> str:
    if shutil.which(program) is None:
        raise Failure(f"{program} is not on the PATH. scripts/format installs it.")
    return program


def output_of(*command: str | Path, code_for_findings: int = 0) -> str:
    """Returns what the command prints. It must exit with 0, or print findings and exit with the given code."""
    done = subprocess.run(command, cwd=SOURCE, capture_output=True, text=True, check=False)
    if done.returncode != 0 and (done.returncode != code_for_findings or not done.stdout or done.stderr):
        raise Failure((done.stderr + done.stdout).strip() or f"{command[0]} exited with {done.returncode}")
    return done.stdout


def downloaded(name: str, program: str, *arguments: str) -> Path:
    """Returns a folder in the user's cache. On first use, the command fills it."""
    folder, partial = CACHE / name, CACHE / f"{name}.partial"
    if folder.exists():
        return folder
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # all clones share the cache
        if folder.exists():
            return folder
        command = [installed(program), *arguments]
        for attempt in range(1, ATTEMPTS + 1):
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            try:
                subprocess.run(command, cwd=partial, stdout=sys.stderr, timeout=ATTEMPT_SECONDS, check=True)
                return partial.rename(folder)
            except subprocess.SubprocessError:
                print(f"the download of {name} failed (attempt {attempt} of {ATTEMPTS})", file=sys.stderr)
    raise Failure(f"{program} cannot download {name}")


def ruff_findings(*arguments: str) -> list[tuple[str, int, str]]:
    """Returns the file, line and message of each finding."""
    findings = json.loads(output_of(*RUFF, *arguments, *RUFF_OPTIONS, code_for_findings=1))
    return [(os.path.relpath(one["filename"], SOURCE), one["location"]["row"], one["message"]) for one in findings]


def ruff(files: Sequence[str], rewrite: bool) -> list[str]:
    different = [file for file, _, _ in ruff_findings("format", "--check", *files)]
    if rewrite and different:
        output_of(*RUFF, "format", *RUFF_OPTIONS, *different)
    return different


def list_and_rewrite(
    command: Sequence[str | Path], list_options: Sequence[str], write_option: str, files: Sequence[str], rewrite: bool
) -> list[str]:
    """Runs a formatter that prints the names of the files that differ."""
    different = output_of(*command, *list_options, *files, code_for_findings=1).splitlines()
    if rewrite and different:
        output_of(*command, write_option, *different)
    return different


def prettier(files: Sequence[str], rewrite: bool) -> list[str]:
    options = ("--prefix=.", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error")
    folder = downloaded(f"prettier-{PRETTIER}", "npm", "install", *options, f"prettier@{PRETTIER}")
    program = folder / "node_modules/prettier/bin/prettier.cjs"
    command = (installed("node"), program, "--config=.prettierrc.json", "--no-editorconfig")
    return list_and_rewrite(command, ["--list-different"], "--write", files, rewrite)


def google_java_format(files: Sequence[str], rewrite: bool) -> list[str]:
    name = f"google-java-format-{GOOGLE_JAVA_FORMAT}"
    artifact = f"com.google.googlejavaformat:google-java-format:{GOOGLE_JAVA_FORMAT}:jar:all-deps"
    # Without -U, Maven remembers a failed download and does not try again.
    folder = downloaded(name, "mvn", "-q", "-B", "-U", MAVEN_COPY, f"-Dartifact={artifact}", "-DoutputDirectory=.")
    quick_start = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
    style = ("--aosp", "--skip-reflowing-long-strings")  # with reflowed strings, a second run changes the file again
    command = (installed("java"), *quick_start, "-jar", folder / f"{name}-all-deps.jar", *style)
    return list_and_rewrite(command, ["--dry-run"], "--replace", files, rewrite)


def gofmt(files: Sequence[str], rewrite: bool) -> list[str]:
    return list_and_rewrite([installed("gofmt")], ["-l"], "-w", files, rewrite)


@dataclass(frozen=True)
class Language:
    name: str
    formatter: Callable[[Sequence[str], bool], list[str]]  # returns the files that were not formatted
    suffixes: tuple[str, ...]
    folders: tuple[str, ...]  # files in these folders are covered whatever their age
    suffixes_in_folders: tuple[str, ...] = ()  # covered only in these folders

    def covered(self, files: Sequence[Path], new: set[Path]) -> list[str]:
        names = {file: file.relative_to(SOURCE).as_posix() for file in files}
        return [
            name
            for file, name in names.items()
            if (file in new and name.endswith(self.suffixes))
            or (name.startswith(self.folders) and name.endswith(self.suffixes + self.suffixes_in_folders))
        ]


PYTHON = Language("Python", ruff, (".py", ".pyi"), ("participant-sdk/python/",))
LANGUAGES = (
    PYTHON,
    Language("Java", google_java_format, (".java",), ("participant-sdk/java/",)),
    Language(
        "TypeScript", prettier, (".ts", ".mts", ".cts"), ("participant-sdk/typescript/",), (".js", ".mjs", ".cjs")
    ),
    Language("Go", gofmt, (".go",), ("participant-sdk/go/", "tests/languages/go/")),
)


def problems_in(language: Language, files: Sequence[str], rewrite: bool) -> list[str]:
    """Runs the formatter, and returns what the developer still has to do."""
    if not files:
        return []
    problems = []
    try:
        for file in sorted(set(language.formatter(files, rewrite))):
            if rewrite:
                sys.stdout.write(f"{file}: formatted\n")
            else:
                problems.append(f"{file}: not formatted. Run scripts/format.")
        if language is PYTHON:
            problems += [
                f"{file}:{line}: {message}. scripts/format wraps code, but not comments and strings."
                for file, line, message in ruff_findings("check", "--select=E501", *files)
            ]
    except Failure as failure:
        problems.append(f"{language.name} cannot be formatted:\n{failure}")
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/format", description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing; name the files that differ and exit 1")
    rewrite = not parser.parse_args().check
    if not (SOURCE / ".git").exists():
        sys.exit("scripts/format needs a git clone to choose the files.")
    new: set[Path] = set()
    if git_files.reaches(RELEASED):
        new.update(git_files.new_files(RELEASED))
    else:
        print(f"The history does not reach {RELEASED}, so only the libraries are covered. Run git fetch --unshallow.")
    files = git_files.all_files()
    covered = {language: language.covered(files, new) for language in LANGUAGES}
    with ThreadPoolExecutor() as pool:
        results = pool.map(lambda language: problems_in(language, covered[language], rewrite), LANGUAGES)
        problems = [problem for result in results for problem in result]
    print("\n".join(problems) or f"{sum(map(len, covered.values()))} files are formatted")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
