"""Tests how scripts/package fails. The `outside` scripts and Java's PackageTest use the packages that it builds."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from language import SOURCE

BASIC_TOOLS = ("bash", "cp", "dirname", "ls", "mkdir", "mktemp", "mv", "rm", "sed", "tr")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A tree with the script. Its folder `bin` is the whole PATH, and has no tool of any language."""
    for name in ("scripts/package", "CMakeLists.txt", "participant-sdk/go/go.mod"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(SOURCE / name, tmp_path / name)
    (tmp_path / "bin").mkdir()
    for tool in BASIC_TOOLS:
        (tmp_path / "bin" / tool).symlink_to(shutil.which(tool) or tool)
    return tmp_path


def add_tool(root: Path, name: str, script: str) -> None:
    (root / "bin" / name).write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
    (root / "bin" / name).chmod(0o755)


def package(root: Path, *languages: str) -> subprocess.CompletedProcess[str]:
    command = [root / "scripts/package", *languages]
    return subprocess.run(command, env={"PATH": str(root / "bin")}, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("languages", "needs"),
    [
        (["python"], ["python3"]),
        (["go"], ["python3"]),
        (["java"], ["java", "java"]),
        (["typescript"], ["node"]),
        ([], ["python3", "java", "java", "python3", "node"]),
    ],
)
def test_missing_tools_are_named_before_anything_is_written(root: Path, languages: list[str], needs: list[str]) -> None:
    done = package(root, *languages)
    assert done.returncode == 1
    assert re.findall(r"scripts/setup (\S+)", done.stderr) == needs
    assert not (root / "build").exists()


def test_an_unknown_language_is_rejected_before_anything_is_written(root: Path) -> None:
    add_tool(root, "python3", "")
    assert package(root, "go", "cobol").returncode == 2
    assert not (root / "build").exists()


def test_a_failure_leaves_the_previous_package(root: Path) -> None:
    add_tool(root, "python3", '[ "$3" = -c ] || { echo "the disk is full" >&2; exit 1; }')
    previous = root / "build/packages/go/previous"
    previous.parent.mkdir(parents=True)
    previous.touch()
    done = package(root, "go")
    assert (done.returncode, done.stderr) == (1, "the disk is full\n")
    assert sorted((root / "build").rglob("*")) == [root / "build/packages", previous.parent, previous]
