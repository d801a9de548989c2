"""`concordat participant check` finds nothing at either style, with effects counted and a kill -9 in between."""

import json
import subprocess

import pytest
from mysql_branches import EVERY_STYLE, work
from secret_files import TESTER, file_for
from stack import program, wait_until

pytestmark = pytest.mark.parametrize("style", EVERY_STYLE)


def findings(database, service, pool, yes, *options):
    count = database.count_command()
    command = [program("concordat"), "-o", "json", "participant", "check", service.url, "--yes", json.dumps(yes), "--no", '{"vote": "no"}',
               "--count", count, "--secret-file", file_for(TESTER), "--restart", f"kill -9 {service.pid}", *options]
    service.watch.expect_exit()  # The check kills it.
    check = pool.submit(subprocess.run, list(map(str, command)), capture_output=True, text=True, timeout=400, check=False)
    wait_until(lambda: check.done() or not service.is_running(), "the check kills the service", 400)
    if not service.is_running():
        service.start()
    done = check.result()
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


def test_two_and_three_phases(database, pool):
    service = database.service(interval_ms=100, grace_ms=300)
    yes = work("$id") if database.style == "xa" else {"confirm": work("$id")["steps"]}
    found = findings(database, service, pool, yes)
    assert len(found) > 50 and {finding["verdict"] for finding in found} == {"right"}


def test_steps_of_sagas(database, pool):
    undo = {"steps": work("$id")["release"]}
    found = findings(database, database.service(), pool, work("$id", result="7"), "--steps", "--undo", json.dumps(undo))
    assert {finding["verdict"] for finding in found} == {"right"}
