"""Tests scripts/formatting.py in small repositories, with the real formatters."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import formatting
import pytest

SCRIPT_AND_SETTINGS = ("scripts/formatting.py", "scripts/git_files.py", "ruff.toml", ".prettierrc.json")
# suffix: the badly formatted text, and the same text after formatting
SAMPLES = {
    "py": ("a  =  1\n", "a = 1\n"),
    "java": ("class A {int a;}\n", "class A {\n    int a;\n}\n"),
    "ts": ("const a  =  1\n", "const a = 1;\n"),
    "go": ("package a\nvar  A  =  1\n", "package a\n\nvar A = 1\n"),
}
BAD_PYTHON = SAMPLES["py"][0]
LIBRARY_FILES = (
    "participant-sdk/python/src/a.py",
    "participant-sdk/java/examples/A.java",
    "participant-sdk/typescript/examples/a.ts",
    "participant-sdk/go/a.go",
)


class Repository:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.git("init", "--quiet")
        self.write({name: (formatting.SOURCE / name).read_text(encoding="utf-8") for name in SCRIPT_AND_SETTINGS})
        self.commit()

    def git(self, *arguments: str) -> None:
        settings = ("user.name=test", "user.email=test@localhost", "commit.gpgsign=false", "tag.gpgsign=false")
        options = [word for setting in settings for word in ("-c", setting)]
        subprocess.run(["git", *options, *arguments], cwd=self.root, check=True)

    def write(self, files: Mapping[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text, encoding="utf-8")

    def read(self, name: str) -> str:
        return (self.root / name).read_text(encoding="utf-8")

    def commit(self) -> None:
        self.git("add", ".")
        self.git("commit", "--quiet", "--message=a change")

    def release(self) -> None:
        """Commits all files, and gives the commit the name of the release."""
        self.commit()
        self.git("tag", formatting.RELEASED)

    def run(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-B", self.root / "scripts/formatting.py", *arguments]
        return subprocess.run(command, env=os.environ | environment, capture_output=True, text=True, check=False)

    def unformatted(self) -> set[str]:
        """Returns the files that a failing check names."""
        done = self.run("--check")
        assert done.returncode == 1, done.stdout + done.stderr
        ending = ": not formatted. Run scripts/format."
        return {line.removesuffix(ending) for line in done.stdout.splitlines() if line.endswith(ending)}


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    root = tmp_path / "a clone"
    root.mkdir()
    return Repository(root)


@pytest.mark.parametrize("name", LIBRARY_FILES)
def test_the_check_fails_until_the_file_is_formatted(repository: Repository, name: str) -> None:
    bad, good = SAMPLES[name.rpartition(".")[2]]
    repository.write({name: bad})
    repository.release()
    assert repository.unformatted() == {name}
    assert repository.read(name) == bad
    assert repository.run().returncode == 0
    assert repository.read(name) == good
    assert repository.run("--check").returncode == 0


@pytest.mark.parametrize(("columns", "code"), [(120, 0), (121, 1), (158, 1)])
@pytest.mark.parametrize("arguments", [(), ("--check",)])
def test_python_lines_have_at_most_120_columns(
    repository: Repository, arguments: tuple[str, ...], columns: int, code: int
) -> None:
    repository.write({LIBRARY_FILES[0]: ("#" + " word" * 40)[: columns - 1] + ".\n"})
    done = repository.run(*arguments)
    assert done.returncode == code, done.stdout + done.stderr
    assert (f"{LIBRARY_FILES[0]}:1: Line too long ({columns} > 120)" in done.stdout) == bool(code)


def test_new_files_are_covered_and_old_files_are_not(repository: Repository) -> None:
    always = {"participant-sdk/typescript/src/a.mjs": SAMPLES["ts"][0], "tests/languages/go/a.go": SAMPLES["go"][0]}
    old = {"tools/changed.py": BAD_PYTHON, "tools/old.py": "old  =  1\n", ".gitignore": "/build/\n"}
    repository.write(always | old)
    repository.release()
    committed = {f"tools/new.{suffix}": bad for suffix, (bad, _) in SAMPLES.items()}
    repository.write(committed | {"tools/changed.py": BAD_PYTHON * 2, "build/ignored.py": BAD_PYTHON})
    repository.git("mv", "tools/old.py", "tools/moved.py")
    repository.commit()
    repository.git("mv", "tools/new.py", "tools/new and moved.py")
    repository.write({"tools/größe.py": "untracked  =  1\n"})
    new = {"tools/new.java", "tools/new.ts", "tools/new.go", "tools/new and moved.py", "tools/größe.py"}
    assert repository.unformatted() == new | set(always)


def test_a_clone_without_the_release_covers_only_the_libraries(repository: Repository) -> None:
    repository.write({LIBRARY_FILES[0]: BAD_PYTHON, "tools/a.py": BAD_PYTHON})
    assert repository.unformatted() == {LIBRARY_FILES[0]}
    assert "git fetch --unshallow" in repository.run("--check").stdout


@pytest.mark.parametrize("arguments", [(), ("--check",)])
def test_a_syntax_error_fails_in_each_language(repository: Repository, arguments: tuple[str, ...]) -> None:
    repository.write(dict.fromkeys(LIBRARY_FILES, "class ( {\n"))
    done = repository.run(*arguments)
    assert done.returncode == 1
    for language in formatting.LANGUAGES:
        assert f"{language.name} cannot be formatted" in done.stdout


def test_a_download_has_three_attempts_and_leaves_nothing_to_reuse(repository: Repository, tmp_path: Path) -> None:
    npm = tmp_path / "bin/npm"
    npm.parent.mkdir()
    npm.write_text(f"#!/bin/sh\necho call >>'{tmp_path}/calls'\nexit 1\n", encoding="utf-8")
    npm.chmod(0o755)
    (npm.parent / "git").symlink_to(shutil.which("git") or "git")
    repository.write({"participant-sdk/typescript/a.ts": SAMPLES["ts"][1], LIBRARY_FILES[3]: SAMPLES["go"][1]})
    for calls in (3, 6):
        done = repository.run("--check", PATH=str(npm.parent), XDG_CACHE_HOME=str(tmp_path / "cache"))
        assert done.returncode == 1
        assert "npm cannot download prettier" in done.stdout
        assert "gofmt is not on the PATH" in done.stdout
        assert (tmp_path / "calls").read_text(encoding="utf-8").count("call") == calls
