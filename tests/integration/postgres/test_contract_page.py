"""The participant at the top of the contract passes `concordat participant check`, with the commands of that page."""

import json
import os
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import manual
import pytest
from stack import Program, free_ports, program, wait_until

PAGE = "docs/reference/contract.md"


def listens(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def participant(database, tmp_path, monkeypatch):
    [source], [port] = manual.blocks(PAGE, "python"), free_ports(1)
    (tmp_path / "orders.py").write_text(source, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PORT", str(port))
    monkeypatch.setenv("DATABASE_URL", database.url)
    for executable in (sys.executable, program("concordat")):
        monkeypatch.setenv("PATH", str(Path(executable).parent), prepend=os.pathsep)
    *setup, start = manual.block(PAGE, "python3 orders.py").splitlines()
    subprocess.run(["bash", "-ec", "\n".join(setup)], check=True, timeout=100)
    service = Program("orders", start.split(), tmp_path / "orders.log")
    service.start()
    try:
        wait_until(lambda: listens(port), "the participant listens")
        yield
    finally:
        service.kill()


@pytest.mark.usefixtures("participant")
@pytest.mark.parametrize(("option", "least"), [("", 41), ("--steps", 14)], ids=["two_phases", "steps"])
def test_the_whole_participant_passes_the_check(option, least):
    count = shlex.quote("""psql -XAt "$DATABASE_URL" -c "SELECT count(*) FROM orders WHERE id = '$1'" """)
    command = f"{manual.block(PAGE, 'participant check').strip()} {option} --count {count} -o json"
    done = subprocess.run(["bash", "-c", command], capture_output=True, text=True, timeout=200, check=False)
    assert done.stdout, done.stderr
    findings = json.loads(done.stdout)
    assert (done.returncode, [finding for finding in findings if finding["verdict"] == "wrong"]) == (0, [])
    skipped = [finding["check"] for finding in findings if finding["verdict"] == "skipped"]
    assert len(findings) - len(skipped) >= least, f"These checks were skipped: {skipped}"
