"""The console's scripts by themselves: what they say, their types, and what the usual linter finds."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
from conftest import SCRIPTS

TYPES = ["--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "es2022", "--lib", "es2023,dom,dom.iterable", "--module", "esnext", "--skipLibCheck"]


def test_no_tables_of_languages_are_read() -> None:
    """The browser needs longer for them than for the page."""
    assert [script.name for script in SCRIPTS.glob("*.js") if re.search(r"\btoLocale|\blocaleCompare\b|\bIntl\b", script.read_text(encoding="utf-8"))] == []


@pytest.mark.parametrize("command", [
    ["node", "--test"],
    ["npx", "tsc", *TYPES, "console/main.js"],
    ["npx", "eslint", "--max-warnings=0", "console", "sentence.test.mjs", "findings.test.mjs", "pictures.test.mjs"],
], ids=["sentences", "types", "linter"])
def test_scripts_are_right(packages: Path, command: list[str]) -> None:
    done = subprocess.run(command, cwd=packages, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
