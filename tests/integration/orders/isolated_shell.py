"""Runs a tutorial's commands in a network of their own, where the page's fixed ports are free."""

import os
import subprocess
import sys
from pathlib import Path

from stack import SOURCE, program

SDK = SOURCE / "participant-sdk/python"


def output_of(script: Path, seconds: int = 240) -> str:
    """Runs the script in namespaces of its own, so that its processes end with it."""
    bare = {name: value for name, value in os.environ.items() if not name.startswith(("CONCORDAT_", "OTEL_"))}
    bare |= {
        "TMPDIR": str(script.parent),
        "PYTHONPATH": str(SDK / "src"),
        "PATH": f"{program('concordat').parent}:{Path(sys.executable).parent}:{bare['PATH']}",
    }
    isolated = [
        "unshare",
        "--map-root-user",
        "--net",
        "--pid",
        "--kill-child",
        "sh",
        "-c",
        f"ip link set lo up && unshare --map-user=postgres timeout {seconds} bash {script}",
    ]
    said = script.with_name("said")
    with said.open("w") as file:
        done = subprocess.run(
            isolated, cwd=SOURCE, env=bare, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT, check=False
        )
    assert done.returncode == 0, said.read_text()
    return said.read_text()
