"""Drives branch_service processes over the participant contract, and plays the coordinator they inquire at."""

import http.client
import itertools
import json
import signal
import subprocess
import threading
from contextlib import contextmanager

from openapi import Specification
from ports import free_ports
from process_watch import Watch
from secret_files import TESTER, file_for, header_for
from stack import DEADLINE_SECONDS, program, wait_until
from stub import Stub

CONTRACT = Specification()
NUMBERS = itertools.count(1)


@contextmanager
def closed_gate(database):
    """Gives a statement that a branch's work waits in until the block ends."""
    database.execute("CREATE TABLE gate (opened boolean)")
    try:
        yield "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.01); END LOOP; END $$"
    finally:
        database.execute("INSERT INTO gate VALUES (true)")


def at_gate(database):
    """How many branches' work waits at the gate."""
    return database.execute(f"SELECT count(*) FROM pg_stat_activity WHERE datname = '{database.name}' "
                            "AND state = 'active' AND query LIKE 'DO %gate%' AND pid <> pg_backend_pid()")[0][0]


class Answer:
    def __init__(self, status, text):
        self.status = status
        self.text = text
        self.body = json.loads(text) if text else {}

    @property
    def vote(self):
        return self.body.get("vote")

    @property
    def outcome(self):
        return self.body.get("outcome")

    @property
    def reason(self):
        return self.body.get("reason", "")

    def __repr__(self):
        return f"{self.status} {self.text}"


def exchange(port, method, target, body=None, headers=None, timeout=30):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
    try:
        payload = json.dumps(body) if body is not None else None
        sent = {"Content-Type": "application/json"} if payload else {}
        connection.request(method, target, payload, sent | header_for(TESTER) | (headers or {}))
        response = connection.getresponse()
        text = response.read().decode()
        if target.startswith("/v1/branches"):
            CONTRACT.check_answer(method, target, response.status, text)
        return Answer(response.status, text)
    finally:
        connection.close()


class BranchService:
    """One process: a replica of a participant, or another participant with a database of its own.

    It admits exchange(), and nodes with `secret_files.node_settings()` that know it as `participant`.
    """

    def __init__(self, url, executable=None, participant=TESTER, **options):
        self.url = url
        self.executable = executable or program("branch_service")
        self.options = {"secret_file": file_for(TESTER, participant)} | options
        self.port, = free_ports(1)  # where it listens again after a restart
        self.lines = []
        self.watch = Watch(f"branch_service on port {self.port}", self._last_output)
        self.start()

    def start(self):
        command = [str(self.executable), "--database", self.url, "--port", str(self.port)]
        for name, value in self.options.items():
            for one in value if isinstance(value, list) else [value]:
                command += [f"--{name.replace('_', '-')}", str(one)]
        self.process = self.watch.popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                        errors="replace")
        first = self.process.stdout.readline()
        assert first.startswith("listening"), self.process.stderr.read()
        self.reader = threading.Thread(target=lambda: self.lines.extend(self.process.stdout), daemon=True)
        self.reader.start()

    def _last_output(self):
        """Call it only after the process has ended: it reads the pipe to its end."""
        errors = [] if self.process.stderr.closed else self.process.stderr.readlines()
        return "".join(self.lines[-15:] + errors[-15:])

    @property
    def base_url(self):
        return f"http://127.0.0.1:{self.port}"

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.close_pipes()

    def restart_eager(self):
        """The same participant with recovery that looks at once and often."""
        self.stop()
        self.options.update(interval_ms=100, grace_ms=100)
        self.start()

    def stop(self):
        if self.process.poll() is None:
            self.process.terminate()
        status = self.process.wait(DEADLINE_SECONDS)
        self.close_pipes()
        assert status in (0, -signal.SIGKILL), f"ended with {status}"

    def close_pipes(self):
        self.process.wait(DEADLINE_SECONDS)
        self.reader.join(DEADLINE_SECONDS)
        self.process.stdout.close()
        self.process.stderr.close()

    def operation(self, name, xid, branch=0, epoch=1, attempt=1, headers=None, **members):
        body = {"operation": name, "epoch": epoch, "attempt": attempt, **members}
        return exchange(self.port, "POST", f"/v1/branches/{xid}/{branch}/{name}", body, headers)

    def prepare(self, xid, *steps, branch=0, vote="yes", epoch=1, context=None, **payload):
        return self.operation(
            "prepare", xid, branch, epoch, payload={"steps": list(steps), "vote": vote, **payload},
            **(context or {}),
        )

    def commit(self, xid, branch=0):
        return self.operation("commit", xid, branch)

    def abort(self, xid, branch=0):
        return self.operation("abort", xid, branch)

    def ballot(self, step, xid, branch, ballot, capability, value=None):
        body = {"ballot": {"round": ballot[0], "proposer": ballot[1]}, "capability": capability}
        if value:
            body["value"] = value
        return exchange(self.port, "POST", f"/v1/branches/{xid}/{branch}/ballots/{step}", body)

    def state(self, xid, branch=0, capability=""):
        answer = exchange(
            self.port, "GET", f"/v1/branches/{xid}/{branch}", headers={"Concordat-Capability": capability}
        )
        return answer.body.get("state") if answer.status == 200 else answer.status

    def why_not_ready(self):
        answer = exchange(self.port, "GET", "/readyz")
        return "" if answer.status == 200 else answer.text

    def until_done(self, call):
        """Repeats a delivery as the coordinator does: as long as the answer is "later" or unknown."""
        return wait_until(lambda: (lambda a: a if a.status not in (500, 503) else None)(call()), "an answer")


class Database:
    """A database with one table, and the processes that a test starts on it."""

    def __init__(self, cluster, template="template1"):
        self.cluster = cluster
        self.name = f"branches_{next(NUMBERS)}"
        self.services = []
        self.pooler = None  # a PgBouncer, through which the work of services goes unless they name a URL
        cluster.create_database(self.name, template)
        self.execute("CREATE TABLE item (name text, value bigint)")

    @property
    def url(self):
        return self.cluster.url(self.name)

    def service(self, **options):
        if self.pooler and "url" not in options:
            options |= {"url": self.pooler.url(self.name), "decision_database": self.url}
        service = BranchService(options.pop("url", self.url), **options)
        self.services.append(service)
        return service

    def execute(self, sql):
        return self.cluster.execute(self.name, sql)

    def count(self, name="a"):
        return self.execute(f"SELECT count(*) FROM item WHERE name = '{name}'")[0][0]

    def prepared(self):
        return self.cluster.prepared_transactions(self.name)

    def alarms(self):
        return self.execute("SELECT xid, kind FROM concordat_alarm ORDER BY xid, kind")

    def close(self):
        for service in self.services:
            if service.process.poll() is None:
                service.stop()
        if not self.cluster.is_running():
            self.cluster.start()
        self.cluster.drop_database(self.name)


class FakeCoordinator(Stub):
    """Answers inquiries from a table; an xid that is not in it is undecided."""

    def __init__(self):
        self.outcomes = {}
        self.inquiries = []
        super().__init__(self._respond, keep_alive=True)
        self.start()

    def _respond(self, method, path, _headers, _body):
        if method != "GET":
            return 501, "only inquiries are served"
        xid = path.rsplit("/", 1)[1]
        self.inquiries.append(xid)
        outcome = self.outcomes.get(xid, "undecided")
        return 202 if outcome == "undecided" else 200, {"xid": xid, "outcome": outcome}
