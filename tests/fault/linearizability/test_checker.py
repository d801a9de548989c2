"""The checker rejects the histories that break a guarantee."""

import subprocess
from pathlib import Path

import pytest


@pytest.mark.parametrize("command", [("vet",), ("test", "-count=1")], ids=["vet", "test"])
def test_the_checker_passes(command):
    assert subprocess.run(["go", *command, "."], cwd=Path(__file__).parent / "checker", check=False).returncode == 0
