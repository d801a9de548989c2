"""The code blocks of the pages in docs/guides, and the results that they print."""

import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from stack import SOURCE, Program, program

GUIDES = Path(__file__).resolve().parents[2] / "docs" / "guides"


def snippets(page: str, language: str) -> list[str]:
    """Returns the page's blocks in this language. There must be at least one."""
    text = (GUIDES / f"{page}.md").read_text(encoding="utf-8")
    blocks = re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    assert blocks, f"{page}.md has no block of {language}"
    return blocks


def statement(page: str, beginning: str) -> str:
    """Returns the page's only block of SQL that begins with this text."""
    (found,) = (block for block in snippets(page, "sql") if block.startswith(beginning))
    return found


def results(page: str) -> list[list[str]]:
    """Returns the rows of the page's first table, which has the results of its example, without code marks."""
    lines = re.search(r"^\|---.*\n((?:\|.*\n)+)", (GUIDES / f"{page}.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert lines, f"{page}.md has no table"
    return [row.replace("`", "").strip("| ").split(" | ") for row in lines[1].splitlines()]


def run(script: str, folder: Path | None = None, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs commands of a guide in a shell that finds `concordat`."""
    environment = os.environ | {"PATH": f"{program('concordat').parent}:{os.environ['PATH']}"} | variables
    command = ["bash", "-ec", script]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=120, check=False
    )


def order_lamps_twice(page: str, node: str, lamps: Callable[[], int]) -> None:
    """Runs the page's first command for each row of its results."""
    for _, outcome, left in results(page):
        done = run(snippets(page, "sh")[0], CONCORDAT_SERVER=node)
        assert all(word in done.stdout for word in outcome.split(": ")), done
        assert lamps() == int(left)


def transfer(url: str, to: str, amount: str) -> str:
    """Sends the request of joining.md with these values, and returns the answer's status."""
    command = snippets("joining", "sh")[0].replace('"to": "ada", "amount": 30', f'"to": "{to}", "amount": {amount}')
    return run(command.rstrip() + " -o /dev/null -w '%{http_code}'", NORTH_URL=url).stdout


def python_example(name: str, log: Path, **variables: str) -> Program:
    """Returns an example of the Python library, not yet started."""
    library = SOURCE / "participant-sdk/python"
    settings = map("=".join, (variables | {"PYTHONPATH": str(library / "src")}).items())
    return Program(name, ["env", *settings, sys.executable, library / f"examples/{name}.py"], log)
