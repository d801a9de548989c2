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
from stack import Program, call, free_ports, program, wait_until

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


@pytest.mark.usefixtures("participant")
def test_an_undo_can_remove_only_its_own_order():
    Path("orders-secret").write_text("renewed\n", encoding="ascii")
    order = {"id": 17, "quantity": 1}

    def step(xid, branch, payload):
        url = f"http://127.0.0.1:{os.environ['PORT']}/v1/branches/{xid}/{branch}/commit-one-phase"
        body = {"operation": "commit-one-phase", "epoch": 1, "payload": payload}
        return call("POST", url, body, headers={"Authorization": "Bearer renewed"}).member("outcome")

    assert step("first", 0, order) == "committed"
    assert step("second", 0, order) == "aborted"
    assert step("first", 32768, {"branch": 0, "payload": order}) == "committed"
    assert step("third", 0, order) == "committed"
