"""What every library must do, in whatever language: the same tests for all."""

from __future__ import annotations

import json
import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import manual
import pytest
from language import FOLDER, SOURCE, Language
from pgbouncer import PgBouncer
from postgres import UNSYNCED, PostgresCluster
from secret_files import file_for, header_for
from stack import Answer, Cluster, Program, call, free_ports, program, wait_until
from stub import Stub
from suites import run_suite

# The first test of a language also downloads and compiles. That has its own limit, and does not count for the test's.
pytestmark = pytest.mark.timeout(func_only=True)

YES, NO = '{"order": "$id", "quantity": 1}', '{"order": "$id", "quantity": 0}'
SECRET = "0123456789abcdef"
WITHOUT_NAMED_STATEMENTS = {"go": "?default_query_exec_mode=exec", "java": "?prepareThreshold=0"}
START_SECONDS = 180  # several JVMs start at once on a busy machine


def start(language: Language, database: str, folder: Path, **options: object) -> tuple[Program, str]:
    """The service `orders`, and its URL."""
    [port] = free_ports(1)
    service = language.service("service", port, database, folder / "orders.log", **options)
    service.start()
    wait_until(lambda: not service.is_running() or call("GET", f"http://127.0.0.1:{port}/readyz").status in (200, 503), "an answer", START_SECONDS,
               service.log_tail)
    return service, f"http://127.0.0.1:{port}"


def readiness(url: str, problem: str) -> Answer:
    """Waits until the service names the problem. On a busy machine it may first find no connection in time."""

    def names_it() -> Answer | None:
        told = call("GET", f"{url}/readyz")
        assert told.status != 200
        return told if problem in told.text else None

    return wait_until(names_it, f"readiness says: {problem}", explain=lambda: call("GET", f"{url}/readyz").text)


def order(url: str, xid: str, operation: str, secret: str = "") -> Answer:
    """A coordinator's call for one lamp. It is repeated while the service puts it off."""
    body = {"operation": operation.removesuffix("%0A"), "epoch": 1, "participant": "orders", "payload": {"order": xid, "quantity": 1}}
    request = "POST", f"{url}/v1/branches/{xid}/0/{operation}", body, 200, {"Authorization": f"Bearer {secret}"}
    return wait_until(lambda: (answer := call(*request)).status != 503 and answer, f"the service takes the {operation}")


def test_it_keeps_to_the_contract(language: Language, postgres: PostgresCluster, new_database: Callable[..., str], tmp_path: Path) -> None:
    """With its effects counted, its secret, and a kill -9 in between: branches of both commit protocols, and steps of sagas with their undos."""
    secret = tmp_path / "secret"
    secret.write_text(f"{SECRET}\n", encoding="utf-8")
    database = postgres.url(new_database())
    service, url = start(language, database, tmp_path, secret_file=secret)
    command = [program("concordat"), "-o", "json", "participant", "check", url, "--participant", "orders", "--yes", YES, "--no", NO, "--secret-file", secret,
               "--count", f"""psql -At '{database}' -c "SELECT count(*) FROM orders WHERE id = '$1'" """]

    def start_again() -> None:
        service.process.wait(400)
        service.start()

    steps = subprocess.run([*command, "--steps"], capture_output=True, text=True, timeout=200, check=False)
    service.watch.expect_exit()
    with ThreadPoolExecutor(1) as pool:
        killed = pool.submit(start_again)
        # The checker waits for 20 s behind this command, which is short for a JVM on a busy machine. The dying process may reset a connection.
        restart = f"kill -9 {service.pid}; curl --silent --output /dev/null --retry {START_SECONDS} --retry-delay 1 --retry-all-errors {url}/readyz"
        branches = subprocess.run([*command, "--restart", restart], capture_output=True, text=True, timeout=400, check=False)
        killed.result(100)
    service.kill()
    for done, most_skipped in ((branches, 0), (steps, 3)):
        assert done.stdout, done.stderr
        findings = json.loads(done.stdout)
        assert [finding for finding in findings if finding["verdict"] == "wrong"] == [], service.log_tail()
        assert (done.returncode, len([one for one in findings if one["verdict"] == "skipped"]) <= most_skipped) == (0, True), done.stderr


class Gateway(Stub):
    """Stands before a coordinator. It has no route until `node` is set, and answers renewals as after a removal."""

    def __init__(self) -> None:
        super().__init__(self._respond)
        self.node = ""

    def _respond(self, method: str, path: str, _headers: object, body: dict) -> tuple[int, dict]:
        if method != "PUT":
            return 501, {}
        if path.endswith("?renew=true"):
            return 404, {"code": "participant-not-found"}
        if not self.node:
            return 404, {}
        answer = call(method, self.node + path, body)
        return answer.status, answer.json


@pytest.fixture
def gateway() -> Iterator[Gateway]:
    with Gateway() as gateway:
        yield gateway


def test_a_transaction_commits_in_both_services_or_in_none(language: Language, postgres: PostgresCluster, new_database: Callable[..., str],
                                                           coordinator: Cluster, stock: str, gateway: Gateway, tmp_path: Path) -> None:
    """With a real coordinator and the inventory in C++. Whoever submits hears an abort as an error.

    The service is not ready while its registration is refused. It renews the registration while the transactions run.
    """
    name = new_database()
    service, url = start(language, postgres.url(name), tmp_path, coordinators=[gateway.url])
    wait_until(lambda: "answers 404" in call("GET", f"{url}/readyz").text, "it says why it is not ready", explain=service.log_tail)
    gateway.node = coordinator.urls[0]
    service.wait_for_url(f"{url}/readyz")
    assert call("GET", f"{coordinator.urls[0]}/v1/participants/orders").member("base_url") == url
    [(before,)] = postgres.execute(stock, "SELECT quantity FROM stock")

    def checkout(xid: str, quantity: int, *first: str) -> tuple[int, str]:
        done = language.run("checkout", xid, "lamp", str(quantity), CONCORDAT_COORDINATORS=",".join([*first, *coordinator.urls]))
        return done.returncode, (done.stdout + done.stderr).strip()

    assert checkout(f"{language.name}-1", 2) == (0, "committed")
    with socket.create_server(("127.0.0.1", 0)) as frozen:  # a node that accepts connections and never answers
        assert checkout(f"{language.name}-1", 2, f"http://127.0.0.1:{frozen.getsockname()[1]}") == (0, "committed")
    code, why = checkout(f"{language.name}-2", 20_000)
    assert code == 1 and why.startswith("aborted: ") and "out of stock" in why
    code, why = checkout(f"{language.name}-3", 0)
    assert code == 1 and "quantity must be positive" in why
    if "saga" in language.told:
        done = language.run("saga", f"{language.name}-4", "lamp", "20000", CONCORDAT_COORDINATORS=coordinator.urls[0])
        assert done.returncode == 1 and "out of stock" in done.stdout + done.stderr, done
        wait_until(lambda: not postgres.execute(name, "SELECT id FROM orders WHERE quantity = 20000"), "the saga's order is undone")
    wait_until(lambda: postgres.prepared_transactions(name) + postgres.prepared_transactions(stock) == [], "all branches have ended")
    assert postgres.execute(name, "SELECT * FROM orders") == [(f"{language.name}-1", 2)]
    assert postgres.execute(stock, "SELECT quantity FROM stock") == [(before - 2,)]
    wait_until(lambda: "an operator has removed orders" in service.log_text(), "it renews its registration", explain=service.log_tail)
    assert call("GET", f"{url}/readyz").status == 200
    assert "sessions of a pooler" not in service.log_text()
    service.kill()


def test_readiness_says_what_is_wrong_and_what_to_type(language: Language, postgres: PostgresCluster, new_database: Callable[..., str], tmp_path: Path) -> None:
    """Functions that are missing, an isolation level at which it could judge wrongly, a role without rights, prepared transactions switched off."""
    bare, strict, guarded = new_database("template1"), new_database(), new_database()
    postgres.execute(strict, "CREATE ROLE careful LOGIN SUPERUSER; ALTER ROLE careful SET default_transaction_isolation = 'serializable'")
    postgres.execute(guarded, "CREATE ROLE guest LOGIN; GRANT CREATE ON SCHEMA public TO guest")
    wrong = {postgres.url(bare): "concordat schema apply --database",
             postgres.url(strict).replace("concordat@", "careful@"): "ALTER ROLE careful SET default_transaction_isolation = 'read committed'",
             postgres.url(guarded).replace("concordat@", "guest@"): "concordat schema apply --database URL --grant service="}

    def hear(case: tuple[int, tuple[str, str]]) -> None:
        number, (database, answer) = case
        folder = tmp_path / str(number)
        folder.mkdir()
        service, url = start(language, database, folder, secret_file=file_for("orders"))
        assert readiness(url, answer).status == 503
        wait_until(lambda: answer in service.log_text(), "it is logged at the start, too", explain=service.log_tail)
        service.kill()

    with PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED) as off, ThreadPoolExecutor(4) as pool:
        subprocess.run([program("concordat"), "schema", "apply", "--database", off.url()], check=True, timeout=60)
        wrong[off.url()] = "ALTER SYSTEM SET max_prepared_transactions"
        list(pool.map(hear, enumerate(wrong.items())))
    postgres.execute(strict, "DROP OWNED BY careful; DROP ROLE careful")
    postgres.execute(guarded, "DROP OWNED BY guest; DROP ROLE guest")


def test_a_service_that_does_not_register_needs_a_secret_file(language: Language, postgres: PostgresCluster, new_database: Callable[..., str], tmp_path: Path) -> None:
    name = new_database()
    service, url = start(language, postgres.url(name), tmp_path)
    assert "concordat participant secret" in readiness(url, "does not register itself").text
    body = {"operation": "commit-one-phase", "epoch": 1, "participant": "orders", "payload": {"order": "a", "quantity": 1}}
    assert call("POST", f"{url}/v1/branches/a/0/commit-one-phase", body).status == 503
    assert postgres.execute(name, "SELECT id FROM orders") == []
    service.kill()


def test_it_warns_if_decisions_share_a_pooler(language: Language, postgres: PostgresCluster, new_database: Callable[..., str], tmp_path: Path) -> None:
    with PgBouncer(postgres, "transaction") as pooler:
        service, url = start(language, pooler.url(new_database()) + WITHOUT_NAMED_STATEMENTS.get(language.name, ""), tmp_path, secret_file=file_for("orders"))
        wait_until(lambda: "sessions of a pooler" in service.log_text(), "the warning", explain=service.log_tail)
        wait_until(lambda: call("GET", f"{url}/v1/branches/facts", headers=header_for("orders")).member("shares_pooler"), "the facts say so, too")
        service.kill()


def test_faults_of_the_installation_decide_nothing(language: Language, postgres: PostgresCluster, new_database: Callable[..., str], tmp_path: Path) -> None:
    name, secret = new_database(), tmp_path / "secret"
    service, url = start(language, postgres.url(name), tmp_path, secret_file=secret)
    told = readiness(url, "the secret file cannot be read")
    assert told.status == 503 and str(secret) in told.text, told.text
    assert order(url, "a", "commit-one-phase", SECRET).status == 500
    secret.write_text(SECRET, encoding="utf-8")
    assert order(url, "a", "commit-one-phase%0A").status in (400, 401, 404)  # a line break must not hide the operation from the check of the secret
    assert postgres.execute(name, "SELECT id FROM orders") == []
    assert order(url, "a", "commit-one-phase", SECRET).member("outcome") == "committed"

    # The coordinator reads 409 as "aborted". That is right for a prepare, and wrong for the step that is committed.
    postgres.execute(name, "DROP FUNCTION concordat_enter, concordat_answer")
    assert order(url, "b", "prepare", SECRET).status == 409
    assert order(url, "a", "commit-one-phase", SECRET).status == 500
    service.kill()


@pytest.mark.timeout(1500, func_only=True)  # without a cache, Go compiles the standard library first
def test_its_own_tests_pass(language: Language, postgres: PostgresCluster, new_database: Callable[..., str]) -> None:
    """Of stores, frameworks and the test kit."""
    run_suite(language, "postgresql", DATABASE_URL=postgres.url(new_database()))


@pytest.mark.timeout(1500, func_only=True)
@pytest.mark.sampled("variant", keep=0)  # It needs a second build of everything in Java, so --ci leaves it out.
@pytest.mark.parametrize("variant", ["oldest"])
def test_the_starter_works_with_the_oldest_spring_boot(variant: str, postgres: PostgresCluster, new_database: Callable[..., str]) -> None:
    """tests/scenes/test_other_versions.py has the oldest frameworks of the other languages."""
    java = Language("java", variant)
    run_suite(java, "spring", DATABASE_URL=postgres.url(new_database()))
    assert "/spring-boot-3.4." in (java.build / "tests/classpath").read_text(encoding="utf-8")


@pytest.mark.sampled("script")
@pytest.mark.parametrize("script", sorted(FOLDER.glob("*/outside")), ids=lambda script: script.parent.name)
def test_a_package_installs_outside_the_checkout(script: Path, tmp_path: Path) -> None:
    """As users install it. The scripts find the blocks of the page's section "Install" in page-1.sh, page-2.sh and so on."""
    for number, block in enumerate(manual.blocks(f"docs/sdk/{script.parent.name}.md", "sh", "Install"), 1):
        (tmp_path / f"page-{number}.sh").write_text(block.replace("/path/to/concordat", str(tmp_path / "repository")))
    done = subprocess.run(["sh", script, SOURCE, sys.executable], cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(("program", "most"), [("service", 40), ("checkout", 20)])
def test_programs_are_short(language: Language, program: str, most: int) -> None:
    lines = [line for line in language.program(program).read_text(encoding="utf-8").splitlines() if line.strip() and not re.match(r'\s*(#|//|""")', line)]
    assert len(lines) <= most
