"""A sound installation passes `concordat check`. Each planted fault is named, and its remedy ends it.

A fault is a generator. It plants the fault, yields the conditions, gets their findings, and follows the remedy.
"""

import contextlib
import re
import shlex
import subprocess

import psycopg
import pytest
from archived_postgres import ArchivedPostgres
from branch_process import exchange
from checks import Check, check_until, concordat
from kafka import KafkaBroker
from relay_process import Relay
from secret_files import file_for, header_for, node_settings
from shop import Order, Shop
from stack import Cluster, call, program, register_participant, wait_until
from standby import Standby
from stub import Stub


class Installation:
    def __init__(self, stack, folder):
        self.folder, self.points = folder, 0
        self.postgres = stack.enter_context(ArchivedPostgres())
        self.standby = stack.enter_context(Standby(self.postgres))
        self.postgres.reload(fsync="on", synchronous_standby_names=Standby.NAME)
        settings = {"participants.recheck_after": "1s", "log.election_timeout": "2s"}
        self.group = stack.enter_context(Cluster(3, folder, settings | node_settings()))
        self.group.start()
        self.shop = Shop(self.group, self.postgres, folder)
        stack.callback(self.shop.close)
        self.shop.orders.command += ["--secret-file", file_for("order")]
        self.shop.inventory.command += ["--secret-file", file_for("inventory", "by-hand")]
        self.shop.start()
        self.shop.fill({"lamp": 100}, {"ada": 10_000})
        check_until(self.group.urls, ["no-restore-point"])
        self.make_restore_point()

    def run(self, *arguments, code=0):
        done = concordat(self.group.urls, *arguments)
        assert done.returncode == code, done.stderr
        return done.stdout

    def sql(self, statements):
        for statement in statements.split("; "):
            self.postgres.execute("inventory", statement)

    def dump(self, database, tables):
        command = [self.postgres.binaries / "pg_dump", "-t", tables, self.postgres.url(database)]
        return subprocess.run(command, stdout=subprocess.PIPE, timeout=90, check=True).stdout

    def load(self, dump):
        command = [self.postgres.binaries / "psql", "-qX1", "-vON_ERROR_STOP=1", "-f-", self.postgres.url("inventory")]
        subprocess.run(command, input=dump, timeout=90, check=True)

    def copy_schema(self, database):
        """Does what `schema apply` advises."""
        tools, target = self.postgres.binaries, self.postgres.url("inventory")
        advice = concordat(self.group.urls, "schema", "apply", "--database", target).stderr
        options = shlex.split(advice.partition("`pg_dump ")[2].partition("`")[0])
        dump = subprocess.check_output([tools / "pg_dump", *options, self.postgres.url(database)], timeout=90)
        subprocess.run([tools / "psql", "-qX", target], input=dump, capture_output=True, timeout=90, check=True)

    def make_restore_point(self):
        self.points += 1
        databases = {"order": "orders", "inventory": "inventory"}
        options = [f"--database={name}={self.postgres.url(database)}" for name, database in databases.items()]
        self.run("restore-point", "nightly", "--state", self.folder / f"state-{self.points}", *options)

    def database_id(self):
        return self.postgres.execute("inventory", "SELECT id FROM concordat_identity")[0][0]


@pytest.fixture(scope="module")
def installation(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Installation(stack, tmp_path_factory.mktemp("sound"))


@pytest.fixture(scope="module")
def broker():
    with KafkaBroker() as running:
        subprocess.run(
            [program("kafka_probe"), "create", running.bootstrap, "outbox.event.stock:1"], timeout=90, check=True
        )
        yield running


def fsync_off(on):
    on.postgres.reload(fsync="off")
    [finding] = yield ["fsync"]
    assert sorted(finding["subjects"]) == ["inventory", "order"]
    on.sql(finding["remedy"])


def torn_pages(on):
    on.postgres.reload(full_page_writes="off")
    [finding] = yield ["full-page-writes"]
    on.sql(finding["remedy"])


def unlogged_ledger(on):
    on.sql("CREATE UNLOGGED TABLE ledger (amount bigint)")
    [finding] = yield ["unsafe-table"]
    assert (finding["subjects"], "ledger" in finding["cause"]) == (["inventory"], True)
    on.sql(finding["remedy"].partition(",")[0].replace("NAME", "ledger"))


def dropped_tables(on):
    """The inbox's table comes from a new database, as the remedy says. Its loss hides no other fact."""
    on.sql("DROP TABLE concordat_inbox_id CASCADE")
    [finding] = yield ["missing-tables"]
    assert (finding["subjects"], finding["cause"].rpartition(": ")[2]) == (["inventory"], "concordat_inbox_id")
    assert "schema apply" in finding["remedy"]
    on.postgres.execute("postgres", "CREATE DATABASE spare")
    on.run("schema", "apply", "--database", on.postgres.url("spare"))
    on.copy_schema("spare")
    check_until(on.group.urls, [])

    backup = on.dump("inventory", "concordat_*")
    tables = on.postgres.execute("inventory", "SELECT tablename FROM pg_tables WHERE tablename LIKE 'concordat%'")
    on.sql(f"DROP TABLE {', '.join(table for (table,) in tables)} CASCADE")
    check = check_until(on.group.urls, ["missing-tables", "no-facts"])
    assert (check.verdicts["one-outcome"], check.verdicts["events-arrive"]) == ("fails", "fails")
    assert "Grant the privileges" not in check.text
    on.load(backup)
    wait_until(lambda: "concordat_turn_ms()" in Check(on.group.urls).text, "the lost functions are named")
    on.copy_schema("spare")
    assert on.shop.submit(Order("after-the-drop", "ada", "lamp", 1)) == "committed"
    on.shop.wait_until_settled()
    on.postgres.execute("orders", "DELETE FROM concordat_outbox")  # no relay runs


def asynchronous_standby(on):
    on.postgres.reload(synchronous_standby_names="")
    yield ["no-standby"]
    on.postgres.reload(synchronous_standby_names=Standby.NAME)


def stopped_standby(on):
    on.standby.stop()
    yield ["standby-away"]
    on.standby.start()


def failing_archive(on):
    with on.postgres.archiving_by("false"):
        on.sql("CREATE TABLE filler (); SELECT pg_switch_wal()")
        yield ["archiver-fails"]
    on.sql("DROP TABLE filler; SELECT pg_switch_wal()")


def missing_archive(on):
    on.postgres.reload(archive_command="")
    yield ["no-archive"]
    on.sql("ALTER SYSTEM RESET archive_command; SELECT pg_reload_conf()")


def restore_point_of_another_server(on):
    database = {"participants": ["order", "inventory"], "system": "1", "timeline": 1, "lsn": "0/1"}
    call("PUT", f"{on.group.urls[0]}/v1/restore-point", {"name": "elsewhere", "databases": [database]})
    yield ["not-in-restore-point"]
    on.make_restore_point()


def full_prepared_slots(on):
    for number in range(180):
        on.postgres.execute("postgres", f"BEGIN; SET LOCAL synchronous_commit = local; PREPARE TRANSACTION 'x{number}'")
    yield ["prepared-slots"]
    for name in on.postgres.prepared_transactions("postgres"):
        on.postgres.execute("postgres", f"ROLLBACK PREPARED '{name}'")


def branch_of_a_lost_group(on):
    body = {"operation": "prepare", "epoch": 1, "attempt": 1, "participant": "inventory", "capability": "4f2a"}
    body |= {"coordinators": [on.shop.orders_url], "payload": {"sku": "lamp", "quantity": 1}}
    port = int(on.shop.inventory_url.rpartition(":")[2])
    assert exchange(port, "POST", "/v1/branches/left/0/prepare", body, header_for("inventory")).vote == "yes"
    # The time of a prepared transaction cannot be set back, so the function counts every branch as old.
    [(usual,)] = on.postgres.execute("inventory", "SELECT pg_get_functiondef('concordat_old_branches'::regproc)")
    on.postgres.execute("inventory", usual.replace("interval '60 s'", "interval '0 s'"))
    [finding] = yield ["forgotten-branch"]
    on.run(*shlex.split(finding["remedy"].rpartition("concordat ")[2]), "--abort")
    check_until(on.group.urls, [])
    on.postgres.execute("inventory", usual)


def lost_commit(on):
    order = Order("lost", "ada", "lamp", 1)
    assert on.shop.submit(order) == "committed"
    on.shop.wait_until_settled()
    on.postgres.execute("orders", "DELETE FROM concordat_outbox")  # no relay runs
    on.sql("DELETE FROM concordat_outcome WHERE xid = 'lost'; DELETE FROM concordat_branch WHERE xid = 'lost'")
    concordat(on.group.urls, "participant", "recheck", "inventory")
    lost, _ = yield ["lost-commits", "alarms"]
    on.run(*shlex.split(lost["remedy"].rpartition("concordat ")[2].replace("COUNT", "1")))
    on.sql("DELETE FROM concordat_alarm WHERE xid = 'lost'")


def another_database(on):
    on.run("participant", "set", "inventory", "--url", on.shop.inventory_url, "--database", "0123456789abcdef")
    [finding] = yield ["other-database"]
    command = finding["remedy"].rpartition("concordat ")[2]
    on.run(*shlex.split(command))


def name_without_a_database(on):
    register_participant(on.group, "by-hand", on.shop.inventory_url)
    [finding] = yield ["no-database-id"]
    assert finding["subjects"] == ["by-hand"]
    on.run(*shlex.split(finding["remedy"].rpartition("concordat ")[2]))
    check_until(on.group.urls, [])
    on.run("participant", "remove", "by-hand", "--yes", "--reason", "tested")


def stopped_service(on):
    on.shop.inventory.kill()
    yield ["no-facts"]
    on.shop.inventory.start()


def service_with_a_wrong_address_of_the_nodes(on):
    service = on.shop.inventory
    usual = service.command
    with Stub(lambda *_: (0, {})) as nowhere:
        service.kill()
        service.command = [re.sub("|".join(on.group.urls), nowhere.url, str(word)) for word in usual]
        service.start()
        [finding] = yield ["cannot-reach-nodes"]
        assert (finding["subjects"], nowhere.url in finding["cause"]) == (["inventory"], True)
        service.kill()
    service.command = usual
    service.start()


def stopped_node(on):
    follower = on.group.follower()
    follower.kill()
    _, silent = yield ["no-spare-node", "no-node-facts"]
    assert silent["subjects"] == [f"node {follower.number}"]
    follower.start()


def follower_without_fsync(on):
    follower = on.group.follower()
    follower.terminate()
    follower.command += ["--set", "log.fsync=false"]
    follower.start()
    [finding] = yield ["log-fsync"]
    assert finding["subjects"] == [f"node {follower.number}"]
    follower.terminate()
    del follower.command[-2:]
    follower.start()


FAULTS = [
    fsync_off,
    torn_pages,
    unlogged_ledger,
    dropped_tables,
    asynchronous_standby,
    stopped_standby,
    failing_archive,
    missing_archive,
    restore_point_of_another_server,
    full_prepared_slots,
    branch_of_a_lost_group,
    lost_commit,
    another_database,
    name_without_a_database,
    stopped_service,
    service_with_a_wrong_address_of_the_nodes,
    stopped_node,
    follower_without_fsync,
]


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.__name__)
def test_a_fault_is_named_and_its_remedy_works(installation, fault):
    servers = installation.group.urls
    check_until(servers, [])
    course = fault(installation)
    conditions = next(course)
    findings = check_until(servers, conditions).findings
    with pytest.raises(StopIteration):
        course.send([findings[condition] for condition in conditions])
    check_until(servers, [])


def test_a_database_without_free_connections_is_named(installation):
    """The services keep the connections that they have, so only the server's count shows the cause."""
    on = installation

    def named():
        return Check(on.group.urls).advice.get("no-free-connections", {}).get("subjects", [])

    assert not named()
    with contextlib.ExitStack() as sessions:
        with contextlib.suppress(psycopg.OperationalError):
            while True:
                sessions.enter_context(psycopg.connect(on.postgres.url("postgres"), autocommit=True))
        wait_until(lambda: sorted(named()) == ["inventory", "order"], "the check names both services")
    wait_until(lambda: not named(), "the advice ends")


def test_events_that_do_not_arrive_are_named_and_the_remedies_work(installation, broker, tmp_path):
    on, url = installation, installation.postgres.url("inventory")

    def outbox(relay, *arguments):
        return on.run("--relay", f"http://127.0.0.1:{relay.port}", "outbox", *arguments)

    on.sql("SELECT concordat_publish('stock', '{}', 'lamp')")
    check_until(on.group.urls, ["no-relay"])
    with Relay(tmp_path, url, on.shop.orders_url.removeprefix("http://")) as astray:
        on.sql("UPDATE concordat_outbox SET created_at = now() - interval '30 s'")
        wait_until(lambda: "late-events" in check_until(on.group.urls, []).advice, "the check gives advice")
        on.sql("UPDATE concordat_outbox SET created_at = now() - interval '1 day'")
        finding = check_until(on.group.urls, ["old-events"]).findings["old-events"]
        assert "24h" in finding["cause"] and "only one replica" in finding["remedy"]
        astray.terminate()
    with Relay(tmp_path, url, broker.bootstrap) as relay:
        check_until(on.group.urls, [])
        on.sql("SELECT concordat_publish('stock', repeat('x', 2000000), 'lamp')")
        check_until(on.group.urls, ["parked-events"])
        outbox(relay, "skip", "--topic", "stock", "--key", "lamp", "--yes", "--reason", "too large")
        check_until(on.group.urls, ["dead-events"])
        on.sql("DELETE FROM concordat_outbox_dead")
        check_until(on.group.urls, [])


def test_records_that_a_consumer_has_not_applied_are_named_and_the_remedies_work(installation):
    on, partition = installation, "'shipping', 'order', 0"
    consumer = ("--consumer=shipping", "--database", on.postgres.url("inventory"))
    on.sql(f"SELECT concordat_inbox_park_record({partition}, 1, 1, NULL, NULL, '', 'a bug', 0, '[]')")
    on.sql(f"SELECT concordat_inbox_locate({partition}, 2, NULL, 5, 9, NULL)")
    on.sql(f"SELECT concordat_inbox_fail({partition}, 5, 1, 'timed out')")
    on.sql("UPDATE concordat_inbox_state SET failing_since = now() - interval '1 hour'")
    check_until(on.group.urls, ["parked-records", "blocked-consumer", "lost-records"])
    on.run("inbox", "discard", *consumer, "--topic=order", "--partition=0", "--offset=1")
    on.run("inbox", "acknowledge", *consumer)
    check_until(on.group.urls, [])
