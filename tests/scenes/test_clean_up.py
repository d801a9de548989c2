"""Clean-up delays neither recovery nor a stop, and a service reports when it fails.

A library cleans up at its start, so these scenes start services of their own.
"""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
import stage
from stack import call, free_ports, wait_until
from test_facts import facts

pytestmark = pytest.mark.timeout(func_only=True)
# The first stores of Go and Java have only one connection for decisions.
STORES = {
    "go": ("sql", "sql-mariadb"),
    "java": ("pinned", "jdbc-mariadb"),
    "python": ("django", "asyncpg", "pymysql-mariadb"),
    "typescript": ("typeorm", "sequelize-mariadb"),
}
BACKLOG = 2100  # three batches


def age(store):
    """Each deletion of an outcome updates the one row of `gate`. So a scene can block it, or let it fail."""
    days_by_xid = {"middle": 10} | {f"old-{number}": 40 for number in range(BACKLOG)}
    rows = ", ".join(f"('{xid}', 0, 'aborted', now() - INTERVAL '{days}' DAY)" for xid, days in days_by_xid.items())
    store.sql(f"INSERT INTO concordat_outcome (xid, branch, outcome, decided_at) VALUES {rows}")
    store.sql("CREATE TABLE gate (room int, CONSTRAINT gate_is_open CHECK (room >= 0))")
    store.sql(f"INSERT INTO gate VALUES ({BACKLOG})")
    action = "UPDATE gate SET room = room - 1"
    if store.kind == "postgresql":
        store.sql(f"CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {action}; RETURN OLD; END $$")
        action = "EXECUTE FUNCTION pass()"
    store.sql(f"CREATE TRIGGER pass BEFORE DELETE ON concordat_outcome FOR EACH ROW {action}")


@contextlib.contextmanager
def closed_gate(store):
    is_postgres = store.kind == "postgresql"
    with psycopg.connect(store.dialect.url) if is_postgres else store.dialect.server.connect(store.database) as session:
        session.cursor().execute("BEGIN")
        session.cursor().execute("SELECT * FROM gate FOR UPDATE")
        yield


def waits_at_gate(store):
    if store.kind == "postgresql":
        return store.lock_waits() > 0
    return store.sql("SELECT 1 FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'UPDATE gate%'")


def backlog(store):
    return store.sql("SELECT count(*) FROM concordat_outcome WHERE left(xid, 4) = 'old-'")[0][0]


def gauge(store):
    text = call("GET", f"{store.url}/metrics").text
    return float(re.search(r"^concordat_clean_up_behind_seconds (\S+)", text, re.MULTILINE)[1])


def for_each(service, scene):
    with ThreadPoolExecutor() as pool:
        list(pool.map(scene, service.stores))


def chosen(language):
    stores = stage.declarations().get(language, {}).get("stores", {})
    return {name: store for name, store in stores.items() if name in STORES[language]}


@pytest.fixture(params=filter(chosen, STORES))
def service(request, server_of, group, tmp_path):
    """It is not started yet, and its databases have a backlog."""
    language, suffix = request.param, "-" + stage.new_id()[:6]
    declared = stage.declarations()[language] | {"stores": chosen(language)}
    stores = [
        stage.Store(language, name, store, port, server_of(stage.kind_of(store)), group, suffix)
        for (name, store), port in zip(declared["stores"].items(), free_ports(len(declared["stores"])), strict=True)
    ]
    for store in stores:
        store.dialect.create()
        age(store)
    service = stage.scene_service(language, declared, stores, [group.url], tmp_path / "log")
    yield service
    service.kill()


@contextlib.contextmanager
def started_and_blocked(service):
    with contextlib.ExitStack() as gates:
        for store in service.stores:
            gates.enter_context(closed_gate(store))
        service.start()
        service.wait_until_ready()
        wait_until(lambda: all(map(waits_at_gate, service.stores)), "clean-up is blocked", explain=service.log_tail)
        yield


def test_recovery_passes_a_blocked_clean_up_which_then_catches_up(service):
    def recovers(store):
        xid = stage.new_id()
        store.prepare(xid, ["insert", xid])
        store.group.outcomes[xid] = "committed"
        wait_until(lambda: store.items(xid), f"{store.name} recovers the branch")
        wait_until(lambda: gauge(store) > 0, f"the gauge of {store.name} rises")
        status = facts(store)["clean_up"]
        assert (status["behind_seconds"] > 0, status["error"], backlog(store)) == (True, "", BACKLOG), store.name

    def catches_up(store):
        wait_until(lambda: gauge(store) == 0, f"{store.name} catches up", explain=service.log_tail)
        assert (facts(store)["clean_up"], backlog(store)) == ({"behind_seconds": 0, "error": ""}, 0), store.name

    with started_and_blocked(service):
        for_each(service, recovers)
    for_each(service, catches_up)
    assert "clean_up_" not in service.log_text()


def test_a_failing_clean_up_is_reported(service):
    def reports(store):
        facts(store, lambda found: "gate_is_open" in found["clean_up"]["error"] and found["clean_up"]["behind_seconds"])
        assert backlog(store) == BACKLOG - 1000, store.name

    for_each(service, lambda store: store.sql("UPDATE gate SET room = 1000"))
    service.start()
    service.wait_until_ready()
    for_each(service, reports)
    assert len(re.findall(r"clean_up_failed: .*gate_is_open", service.log_text())) == len(service.stores)


def test_a_stop_passes_a_blocked_clean_up(service):
    with started_and_blocked(service):
        for store in service.stores:
            assert store.post("/stop").status == 200, store.name
    assert "clean_up_" not in service.log_text()
