"""Runs `concordat check`, and stands in for a service that reports facts."""

import copy
import json
import subprocess

from openapi import Specification
from stack import program, wait_until
from stub import Stub

SPECIFICATION = Specification()
DATABASE = "4f2a0d91347dbb98"
SOUND_FACTS = {
    "status": 200,
    "service": {"library": "go", "strict": True, "has_secret": True, "groups": 1},
    "database": {
        "server": "postgresql",
        "version": "15.8",
        "name": "shop",
        "ids": [DATABASE],
        "system": "7423120000000000001",
        "timeline": 1,
        "problem": None,
        "settings": {
            "fsync": "on",
            "full_page_writes": "on",
            "synchronous_standby_names": "standby",
            "archive_mode": "on",
            "max_prepared_transactions": "200",
        },
        "missing_tables": [],
        "unsafe_tables": [],
        "standbys": 1,
        "archiver": {"has_command": True, "is_failing": False, "failed_wal": None},
        "prepared": {"count": 0, "old": []},
        "alarms": {"count": 0, "kinds": []},
        "outbox": {"oldest_seconds": None, "parked": 0, "dead": 0, "relays": 0},
    },
}


def concordat(servers, *arguments):
    command = [program("concordat"), "--server", ",".join(servers), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


class Check:
    """One run. `findings` has those that are not accepted, by their condition."""

    def __init__(self, servers, *options):
        done = concordat(servers, "--output", "json", "check", *options)
        self.code, self.text = done.returncode, done.stdout + done.stderr
        self.guarantees = json.loads(done.stdout)["guarantees"] if done.stdout else []
        if done.stdout:
            SPECIFICATION.check_answer("GET", "/v1/check", 200, done.stdout)
        self.advice = {one["condition"]: one for one in json.loads(done.stdout or "{}").get("advice", [])}
        self.verdicts = {one["name"]: one["verdict"] for one in self.guarantees}
        everything = [finding for one in self.guarantees for finding in one["findings"]]
        self.findings = {one["condition"]: one for one in everything if one["verdict"] != "accepted"}


def check_until(servers, conditions, *options):
    """Waits until the check names exactly these conditions, and its exit code agrees."""
    runs = []

    def agrees():
        runs.append(check := Check(servers, *options))
        return check.guarantees and set(check.findings) == set(conditions)

    wait_until(agrees, f"the check names {sorted(conditions)}", explain=lambda: runs[-1].text)
    verdicts = {finding["verdict"] for finding in runs[-1].findings.values()}
    assert runs[-1].code == (1 if "fails" in verdicts else 6 if verdicts else 0)
    return runs[-1]


class ReportingService(Stub):
    """Votes yes, and answers the question for facts with `status` and `facts`."""

    def __init__(self, **options):
        self.status, self.facts, self.commits, self.questions = 200, copy.deepcopy(SOUND_FACTS), True, []
        super().__init__(self._respond, **options)

    def _respond(self, method, path, headers, _body):
        if (method, path) == ("GET", "/v1/branches/facts"):
            self.questions.append(headers)
            return self.status, self.facts
        if path.endswith("/commit") and not self.commits:
            return 500, {}
        return 200, {"status": 200, "vote": "yes", "outcome": "committed"}
