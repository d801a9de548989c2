"""scripts/demo, as the README starts it: it plays its whole story and leaves nothing behind."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from needs import SOURCE

CHAPTERS = (
    "Starting",
    "An order commits",
    "Orders abort",
    "A service is killed",
    "The leader is killed",
    "three-phase commit",
    "saga",
    "Kafka",
    "Orders and stock",
)


@pytest.fixture
def folder():
    """The demo's TMPDIR. PostgreSQL runs as another user, which cannot enter pytest's own folders."""
    with tempfile.TemporaryDirectory(prefix="demo-") as name:
        os.chmod(name, 0o755)
        yield Path(name)


def demo(folder, *arguments, **variables):
    return subprocess.run(
        [SOURCE / "scripts/demo", *arguments],
        env=os.environ | {"TMPDIR": str(folder), **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )


def processes_with(folder):
    """Every process of the demo inherits its TMPDIR, or names a file in it."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            command = (process / "cmdline").read_bytes()
            if bytes(folder) in command or bytes(folder) in (process / "environ").read_bytes():
                found.append(command)
        except OSError:
            continue  # it has ended, or belongs to another user
    return found


def test_the_whole_story_is_played_and_nothing_is_left(folder, foreign_variables):
    played = demo(folder, **foreign_variables)
    assert played.returncode == 0, played.stdout
    titles = re.findall(r"^\d+\. (.*)", played.stdout, re.MULTILINE)
    assert len(titles) == len(CHAPTERS), played.stdout
    assert [part for part, title in zip(CHAPTERS, titles) if part not in title] == []
    assert "each order that exists has one event and one shipment" in played.stdout
    assert "in the consistent snapshot, every article adds up" in played.stdout
    assert processes_with(folder) == []
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize(
    "arguments",
    [["--kep"], ["--inventory"], ["--inventory", "cobol"], ["--keep", "now"], ["--programs"], ["--programs=/"]],
)
def test_a_wrong_argument_shows_the_usage_before_anything_is_installed(folder, arguments):
    refused = demo(folder, *arguments)
    assert refused.returncode == 2
    assert refused.stdout.startswith("demo: ") and "scripts/demo --keep" in refused.stdout
