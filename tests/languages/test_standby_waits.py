"""A service promises nothing that the synchronous standby lacks.

If its wait for the standby is cancelled, PostgreSQL reports a commit as a success, and only adds a warning. A failover
would lose that commit. tests/scenes/test_standby.py covers the other database adapters.
"""

import itertools
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from language import LANGUAGES, Language
from postgres import UNSYNCED, PostgresCluster
from secret_files import file_for, header_for
from stack import call, free_ports, program, wait_until
from standby_waits import Canceller

pytestmark = pytest.mark.timeout(func_only=True)

START_SECONDS = 180
BALLOT = {"round": 1, "proposer": 1}
# Each row has an xid, a path, further members of the call, and members of the answer once the standby is not needed.
PROMISES = (
    ("voted", "prepare", {}, {"vote": "yes"}),
    ("voted", "prepare", {}, {"vote": "yes"}),
    ("step", "commit-one-phase", {}, {"outcome": "committed"}),
    ("step", "commit-one-phase", {}, {"outcome": "committed"}),
    ("sealed", "seal", {}, {"outcome": "aborted"}),
    ("committed", "commit", {}, {"outcome": "committed"}),
    ("committed", "commit", {}, {"outcome": "committed"}),
    ("aborted", "abort", {}, {"outcome": "aborted"}),
    ("pre-committed", "pre-commit", {}, {}),
    ("ballot", "ballots/promise", {"ballot": BALLOT}, {}),
    ("ballot", "ballots/accept", {"ballot": BALLOT, "value": "aborted"}, {"granted": True}),
)


@pytest.fixture(params=LANGUAGES)
def language(request):
    language = Language(request.param)
    language.install()
    return language


@pytest.fixture
def postgres():
    """Only commits that ask for it wait for the standby, which never comes. Sessions ask for no warnings."""
    with PostgresCluster(
        settings=UNSYNCED | {"synchronous_commit": "local", "client_min_messages": "error"}
    ) as cluster:
        subprocess.run([program("concordat"), "schema", "apply", "--database", cluster.url()], check=True, timeout=60)
        cluster.reload(synchronous_standby_names="absent")
        cluster.stop()  # a reload alone takes effect at an unknown time
        cluster.start()
        yield cluster


@pytest.fixture
def service(language, postgres, tmp_path):
    [port] = free_ports(1)
    service = language.service("service", port, postgres.url(), tmp_path / "orders.log", secret_file=file_for("orders"))
    service.url = f"http://127.0.0.1:{port}"
    service.start()
    wait_until(lambda: call("GET", f"{service.url}/readyz").status, "it answers", START_SECONDS, service.log_tail)
    yield service
    service.kill()


def send(service, xid, path, members=None, seconds=200):
    body = {"operation": path.removeprefix("ballots/"), "epoch": 1, "protocol": "3pc", "capability": "4f2a"}
    body |= {"participant": "orders", "payload": {"order": xid, "quantity": 1}}
    return call(
        "POST", f"{service.url}/v1/branches/{xid}/0/{path}", body | (members or {}), seconds, header_for("orders")
    )


def until_answered(service, *request):
    def answer():
        return (reply := send(service, *request)).status not in (500, 503) and reply

    return wait_until(answer, f"the service answers {request}", explain=service.log_tail)


def test_a_vote_waits_for_the_standby(service, postgres):
    """After a cancelled PREPARE TRANSACTION, a second write waits for the standby."""

    def waiting(statement):
        sessions = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        return postgres.execute("postgres", f"{sessions} AND strpos(query, '{statement}') > 0")

    with ThreadPoolExecutor(1) as pool:
        vote = pool.submit(until_answered, service, "a", "prepare")
        try:
            [(pid,)] = wait_until(lambda: waiting("PREPARE TRANSACTION"), "the branch waits", explain=service.log_tail)
            postgres.execute("postgres", f"SELECT pg_cancel_backend({pid})")
            wait_until(lambda: vote.done() or waiting("concordat_answer"), "it waits again", explain=service.log_tail)
            assert not vote.done(), vote.result()
        finally:
            postgres.reload(synchronous_standby_names="")
        assert vote.result().member("vote") == "yes"


@pytest.mark.sampled("language")
def test_calls_that_are_given_up_do_not_fill_the_server(service, postgres):
    """A session that waits for the standby outlasts its connection. A service has eight connections for decisions, and
    eight further calls may get one before it notices. The callers go on for three times its limit of a statement."""
    waiting = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    end, numbers = time.monotonic() + 35, itertools.count()

    def call_until_the_end(_):
        def is_over():
            assert send(service, f"x-{next(numbers)}", "seal", seconds=12).status in (0, 500, 503)
            return time.monotonic() > end

        wait_until(is_over, "the callers end")

    with ThreadPoolExecutor(12) as pool:
        list(pool.map(call_until_the_end, range(12)))
    wait_until(lambda: len(postgres.execute("postgres", waiting)) <= 16, "only the first sessions wait")
    postgres.reload(synchronous_standby_names="")
    assert until_answered(service, "i", "prepare").member("vote") == "yes"


def test_cancelled_waits_give_no_promise(service, postgres):
    def first_step():
        answer = send(service, "first", "commit-one-phase")
        is_stored = postgres.execute("postgres", "SELECT FROM orders WHERE id = 'first'")
        assert answer.status != 503 or not is_stored, "503 says that nothing was done"
        return answer

    with Canceller(postgres, "postgres") as canceller:
        canceller.withholds(first_step, "a step")
        for xid in ("committed", "aborted", "pre-committed", "ballot"):
            canceller.withholds(lambda xid=xid: send(service, xid, "prepare"), f"prepare of {xid}")
        assert len(postgres.prepared_transactions("postgres")) == 4
        for xid, path, members, _ in PROMISES:
            canceller.withholds(lambda request=(xid, path, members): send(service, *request), f"{path} of {xid}")
    postgres.reload(synchronous_standby_names="")
    for xid, path, members, expected in PROMISES:
        answer = until_answered(service, xid, path, members)
        assert (answer.status, {name: answer.member(name) for name in expected}) == (200, expected), answer.text
    assert postgres.execute("postgres", "SELECT id FROM orders ORDER BY id") == [("committed",), ("first",), ("step",)]
