"""Points, mail and a nightly job: built by FetchContent with sanitizers, tormented, killed, and audited."""

import itertools
import json
import os
import re
import subprocess
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kafka import KafkaBroker
from run_seed import generator, generator_for
from stack import SOURCE, Program, call, free_ports, program, wait_until

KILLS = int(os.environ.get("CONCORDAT_KILLS", "50"))
COMPILERS = {"address": ("gcc", "g++"), "thread": ("clang-19", "clang++-19")}
ACCOUNTS = [f"member{number}" for number in range(20)]
START = 1_000_000
REPORT = re.compile(r"Sanitizer|runtime error")
PATIENCE = 300


@pytest.fixture(scope="module", params=COMPILERS)
def built(request) -> Path:
    """The folder with the programs. It is kept, so that a second run compiles only what has changed."""
    folder = SOURCE / "build" / f"services-{request.param}"
    c, cxx = COMPILERS[request.param]
    subprocess.run(["cmake", "-S", Path(__file__).parent, "-B", folder, "-G", "Ninja", f"-DCMAKE_C_COMPILER={c}",
                    f"-DCMAKE_CXX_COMPILER={cxx}", f"-DCMAKE_CXX_FLAGS=-g1 -fsanitize={request.param}"], check=True)
    done = subprocess.run(["cmake", "--build", folder], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 0 and "warning:" not in done.stdout, done.stdout
    return folder


def test_the_points_service_passes_its_own_tests(built, postgres):
    postgres.create_database("points_test")
    done = subprocess.run([built / "points_test"], env={**os.environ, "SERVICE_DATABASE": postgres.url("points_test")},
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "[  PASSED  ] 2 tests" in done.stdout


class Installation:
    """The three programs and the relay between them."""

    def __init__(self, built, postgres, cluster, broker, folder):
        self.built, self.postgres, self.folder, self.node = built, postgres, folder, cluster.urls[0]
        self.spool = folder / "spool"
        self.spool.mkdir()
        self.nights = 0
        self.outcomes = {}
        points_port, relay_port = free_ports(2)
        self.points = Program("points", [
            built / "points", "--database", postgres.url("points"), "--coordinator", self.node,
            "--listen", f"127.0.0.1:{points_port}"], folder / "points.log")
        self.mail = Program("mail", [
            built / "mail", "--database", postgres.url("mail"), "--kafka", broker.bootstrap, "--spool", self.spool],
            folder / "mail.log")
        self.relay = Program("relay", [
            program("concordat-relay"), f"--database.conninfo={postgres.url('points')}",
            f"--kafka.bootstrap_servers={broker.bootstrap}", f"--http.port={relay_port}"], folder / "relay.log")
        self.programs = [self.points, self.mail, self.relay]

    def start(self):
        for database in ("points", "mail"):
            self.postgres.create_database(database)
        self.points.start()
        self.until(lambda: call("GET", f"{self.node}/v1/participants/points").status == 200, "points is registered")
        for account in ACCOUNTS:
            self.postgres.execute("points", "INSERT INTO account VALUES (%s, %s)", (account, START))
        self.relay.start()
        self.mail.start()

    def until(self, condition, what):
        return wait_until(condition, what, PATIENCE, lambda: "\n".join(one.log_tail() for one in self.programs[:3] + self.programs[3:][-2:]))

    def spendings(self):
        return Counter(self.postgres.execute("points", "SELECT xid, account, points FROM spending"))

    def count(self, pattern="%"):
        return self.postgres.execute("points", "SELECT count(*) FROM spending WHERE xid LIKE %s", (pattern,))[0][0]

    def mails(self):
        return list(self.spool.glob("*.mail"))

    def buy(self, customer, ended):
        """Two accounts pay together. In every fourth purchase the second cannot, so the first one's points are released."""
        choice = generator_for(customer)
        for number in itertools.count():
            if ended.wait(0.05):
                return
            xid = f"buy-{customer}-{number}"
            shares = list(zip(choice.sample(ACCOUNTS, 2), (choice.randint(2, 9), 2 * START if number % 4 == 3 else 2), strict=True))
            body = {"branches": [{"participant": "points", "payload": {"account": name, "points": points}} for name, points in shares]}
            outcome = self.until(lambda xid=xid, body=body: call("PUT", f"{self.node}/v1/transactions/{xid}", body).member("outcome"), xid)
            self.outcomes[xid] = (outcome, shares)

    def kill_points(self):
        self.restart(self.points, self.count, "points confirms something")

    def kill_mail(self):
        self.restart(self.mail, lambda: len(self.mails()), "a mail is sent")

    def restart(self, one, count, what):
        """Kills the program while it works, and returns when it works again. `count` counts its effects."""
        before = count()
        self.until(lambda: count() > before, what)
        one.kill()
        at_the_kill = count()
        one.start()
        self.until(lambda: count() > at_the_kill, f"{what} again")

    def kill_job(self):
        """A night: the job is killed after its first fee, then two machines start it. False if it ended before the kill."""
        self.nights += 1
        first, *others = jobs = [Program("nightly", [
            self.built / "nightly", "--coordinator", self.node, "--night", f"n{self.nights}", "--accounts", ",".join(ACCOUNTS)],
            self.folder / f"nightly-{self.nights}-{machine}.log") for machine in range(3)]
        self.programs += jobs
        for job in jobs:
            job.watch.allow_exits()  # has_succeeded() reads the exit codes.
        first.start()
        self.until(lambda: self.count(f"fee-n{self.nights}-%") or not first.is_running(), "the job takes a fee")
        first.kill()
        for job in others:
            job.start()

        def has_succeeded(job):
            if job.wait_for_exit(PATIENCE) != 0:  # it may lose its lock on a slow machine
                job.start()
            return job.process.returncode == 0

        self.until(lambda: all(has_succeeded(job) for job in others), "both jobs succeed")
        return first.process.returncode < 0


def audit(it):
    bought = Counter((xid, *share) for xid, (outcome, shares) in it.outcomes.items() if outcome == "committed" for share in shares)
    expected = bought.total() + it.nights * len(ACCOUNTS)
    it.until(lambda: it.count() >= expected and not it.postgres.execute("points", "SELECT 1 FROM account WHERE reserved <> 0"),
             "all is confirmed or released")
    it.until(lambda: len(it.mails()) >= expected and not it.postgres.execute("points", "SELECT 1 FROM concordat_outbox")
             and not it.postgres.execute("mail", "SELECT 1 FROM mail WHERE NOT is_sent"), "all mails are sent")
    assert (it.points.terminate(), it.mail.terminate()) == (0, 0), it.points.log_tail(60) + it.mail.log_tail(60)

    spent = it.spendings()
    assert Counter(row for row in spent.elements() if row[0].startswith("buy-")) == bought
    assert Counter((xid.split("-")[1], account) for xid, account, _ in spent.elements() if xid.startswith("fee-")) == Counter(
        (f"n{night + 1}", account) for night in range(it.nights) for account in ACCOUNTS)
    assert dict(it.postgres.execute("points", "SELECT name, available FROM account")) == {
        name: START - sum(points for _, account, points in spent.elements() if account == name) for name in ACCOUNTS}
    mails = [json.loads(file.read_text(encoding="utf-8")) for file in it.mails()]
    assert Counter((mail["xid"], mail["account"], mail["points"]) for mail in mails) == spent
    assert [one.log for one in it.programs if REPORT.search(one.log_text())] == []
    outcomes = Counter(outcome for outcome, _ in it.outcomes.values())
    assert outcomes.keys() == {"committed", "aborted"}
    print(f"purchases {dict(outcomes)}, {it.nights} nights, {spent.total()} spendings, {len(mails)} mails")


def test_kills_leave_equal_books(built, postgres, cluster, tmp_path, request):
    choice = generator(request.node.name)
    with KafkaBroker(properties={"group.min.session.timeout.ms": "500"}) as broker, ThreadPoolExecutor() as pool:
        subprocess.run([program("kafka_probe"), "create", broker.bootstrap, "outbox.event.points:4"], check=True)
        it = Installation(built, postgres, cluster, broker, tmp_path)
        ended = threading.Event()
        try:
            it.start()
            customers = [pool.submit(it.buy, customer, ended) for customer in range(3)]
            kills = Counter()
            while kills.total() < KILLS:
                for kill in choice.sample([it.kill_points, it.kill_mail, it.kill_job], 3):
                    kills[kill.__name__] += kills.total() < KILLS and kill() is not False
            ended.set()
            for customer in customers:
                customer.result()
            print(dict(kills))
            audit(it)
        finally:
            ended.set()
            for one in it.programs:
                one.kill()
