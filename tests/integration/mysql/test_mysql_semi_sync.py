"""At the wait point AFTER_COMMIT a server shows rows that its replica lacks. No event and no vote may rest on them."""

import contextlib
import functools

import pymysql
import pytest
from mysql_branches import Database, new_name, work
from mysql_outbox import Outbox
from mysql_server import PASSWORD, UNSYNCED, MysqlServer
from page_participant import Participant, call_on
from stack import wait_until


class Pair:
    """A primary and its semi-synchronous replica."""

    def __init__(self, primary, replica):
        self.primary, self.replica = primary, replica
        self.word, other = ("source", "replica") if primary.kind == "mysql" else ("master", "slave")
        if primary.kind == "mysql":
            for server, role in ((primary, self.word), (replica, other)):
                server.execute(None, f"INSTALL PLUGIN rpl_semi_sync_{role} SONAME 'semisync_{role}.so'")
        self.set(wait_point="AFTER_COMMIT", timeout=3_600_000, enabled=1)
        replica.execute(None, f"SET GLOBAL rpl_semi_sync_{other}_enabled = 1", "STOP REPLICA", "START REPLICA")

    def set(self, **values):
        for name, value in values.items():
            self.primary.execute(None, f"SET GLOBAL rpl_semi_sync_{self.word}_{name} = {value}")

    @contextlib.contextmanager
    def cut_off(self):
        self.replica.execute(None, "STOP REPLICA IO_THREAD")
        try:
            yield
        finally:
            self.replica.execute(None, "START REPLICA IO_THREAD")

    def waiting_commits(self):
        """MySQL lets one commit wait for the replica, and queues the others behind it."""
        states = "state LIKE '%semi-sync ACK%' OR state = 'waiting for handler commit'"
        return len(self.primary.execute(None, f"SELECT 1 FROM information_schema.processlist WHERE {states}"))


@pytest.fixture(params=["mysql", "mariadb"], ids=["on_mysql", "on_mariadb"])
def pair(request, pairs):
    return pairs(request.param)


@pytest.fixture(scope="module")
def pairs():
    with contextlib.ExitStack() as servers:

        @functools.cache
        def start(kind):
            primary = servers.enter_context(MysqlServer(kind, *UNSYNCED[kind]))
            return Pair(primary, servers.enter_context(MysqlServer(kind, *UNSYNCED[kind], primary=primary)))

        yield start


@pytest.mark.sampled("pair")
def test_an_event_waits_for_the_replica(pair, kafka, tmp_path, pool):
    outbox = Outbox(pair.primary, kafka, tmp_path)
    topic = outbox.topic()
    outbox.publish((topic, "a", "0"))
    with outbox.relay(lease__duration="1h", database__timeout="2s") as relay:
        outbox.wait_until_left(0, relay)
        outbox.execute("CREATE TABLE acknowledged (a int)")
        with pair.cut_off():
            pool.submit(outbox.publish, (topic, "a", "1"))
            wait_until(lambda: "replica acknowledges" in relay.log() or relay.metric("published_total") > 1, relay.log)
            assert {record["value"] for record in outbox.records(topic)} == {"0"}
        outbox.wait_until_left(0, relay)
    assert {record["value"] for record in outbox.records(topic)} == {"0", "1"}


@pytest.mark.sampled("pair")
def test_a_server_that_gives_its_replica_up(pair, kafka, tmp_path):
    outbox = Outbox(pair.primary, kafka, tmp_path)
    topic = outbox.topic()
    with contextlib.ExitStack() as later:
        later.callback(pair.set, timeout=3_600_000, enabled=1)
        pair.set(timeout=1)
        with pair.cut_off():
            outbox.publish((topic, "a", "0"))
            with outbox.relay() as relay:
                assert "Connect a replica" in relay.told("replica_lost").get("message")
                wait_until(
                    lambda: "_enabled = OFF" in relay.reasons().get("database", "") or not outbox.count(), relay.log
                )
                assert outbox.records(topic) == []
                pair.set(enabled=0)  # the remedy for a server that is to have no replica
                relay.wait_deleted(1)
                assert relay.terminate() == 0
            outbox.publish((topic, "a", "1"))
            strict = later.enter_context(outbox.relay(database__require_replica="true"))
            wait_until(lambda: "replication is disabled" in strict.reasons().get("database", ""), strict.log)
            pair.set(enabled=1)
            wait_until(lambda: "replica acknowledges" in strict.reasons().get("database", ""), strict.log)
            assert len(outbox.records(topic)) == 1
            pair.set(timeout=3_600_000)
        strict.wait_deleted(1)


def test_events_wait_if_semi_synchronous_replication_is_disabled_under_the_relay(pairs, kafka, tmp_path, request):
    """A server's restart has this effect, unless its configuration enables the replication."""
    pair = pairs("mariadb")
    outbox = Outbox(pair.primary, kafka, tmp_path)
    topic = outbox.topic()
    request.addfinalizer(lambda: pair.set(enabled=1))
    outbox.publish((topic, "a", "0"))
    with outbox.relay() as relay:
        outbox.wait_until_left(0, relay)
        pair.set(enabled=0)
        outbox.publish((topic, "a", "1"))
        wait_until(lambda: "database" in relay.reasons() or not outbox.count(), relay.log)
        assert len(outbox.records(topic)) == 1
        assert "restart the relays" in relay.reasons()["database"]
        assert relay.terminate() == 0
    with outbox.relay() as relay:
        outbox.wait_until_left(0, relay)


def test_a_killed_wait_is_no_acknowledgement(pairs, kafka, tmp_path, pool):
    """MariaDB reports such a commit as a success."""
    pair = pairs("mariadb")
    outbox = Outbox(pair.primary, kafka, tmp_path)
    topic = outbox.topic()
    outbox.publish((topic, "a", "0"))
    waits = "information_schema.processlist WHERE state LIKE '%semi-sync ACK%' AND info LIKE '%1 MICROSECOND%'"

    def kill_wait():
        for (session,) in outbox.execute(f"SELECT id FROM {waits}"):
            outbox.execute(f"KILL QUERY {session}")
        return "replica acknowledges" in relay.log() or relay.metric("published_total") > 1

    with outbox.relay(lease__duration="1h") as relay:
        outbox.wait_until_left(0, relay)
        outbox.execute("CREATE TABLE acknowledged (a int)")
        with pair.cut_off():
            pool.submit(outbox.publish, (topic, "a", "1"))
            wait_until(kill_wait, relay.log)
            assert relay.metric("published_total") == 1
        outbox.wait_until_left(0, relay)


def test_a_server_that_does_not_wait_for_an_absent_replica(pairs, kafka, tmp_path):
    """MariaDB's status stays ON."""
    pair = pairs("mariadb")
    outbox = Outbox(pair.primary, kafka, tmp_path)
    topic = outbox.topic()
    with contextlib.ExitStack() as later:
        later.callback(pair.set, wait_no_slave=1)
        pair.set(wait_no_slave=0)
        with pair.cut_off():
            wait_until(lambda: outbox.execute("SHOW STATUS LIKE 'Rpl_semi_sync_master_clients'")[0][1] == "0", "a cut")
            outbox.publish((topic, "a", "0"))
            relay = later.enter_context(outbox.relay())
            wait_until(lambda: "replica acknowledges" in relay.log() or not outbox.count(), relay.log)
            assert relay.metric("published_total") == 0
        outbox.wait_until_left(0, relay)


@pytest.mark.parametrize("library", ["procedures", "cpp"])
@pytest.mark.parametrize("operation", ["prepare", "commit-one-phase"])
def test_a_repeated_call_waits_for_the_replica(pair, library, operation, tmp_path, pool):
    reserves = pair.primary.kind == "mariadb"
    database = Database(pair.primary, "reservation" if reserves else "xa", tmp_path)
    pair.primary.apply_schema(database.name)
    page = Participant(pair.primary, database.name, reserves=reserves)
    services = [database.service(), database.service()] if library == "cpp" else [None, None]

    def is_answered(service):
        if service:
            return service.once(operation, "a", work("a")).status == 200
        return page.answer(operation, "a", payload=work("a"))["status"] == 200

    try:
        with pair.cut_off():
            first = pool.submit(is_answered, services[0])
            wait_until(pair.waiting_commits, "the first call waits")
            second = pool.submit(is_answered, services[1])
            wait_until(lambda: second.done() or pair.waiting_commits() > 1, "the second call ends or waits")
            assert not any(call.done() and call.result() for call in (first, second))
        wait_until(lambda: first.done() and second.done() and is_answered(services[1]), "the call is answered")
    finally:
        database.stop_services()


def test_the_facts_show_the_replica_to_a_user_without_global_rights(pair, tmp_path):
    def facts():
        login = {"host": "127.0.0.1", "port": pair.primary.port, "user": name, "password": PASSWORD}
        with pymysql.connect(**login, database=name, autocommit=True) as session:
            facts = call_on(session.cursor(), "facts", prepares=0, ignored_tables="[]")
        return facts["settings"]["semi_sync"], facts["standbys"]

    name = Database(pair.primary, "reservation", tmp_path).name
    pair.primary.apply_schema(name)
    pair.primary.create_user(name, "USAGE")
    pair.primary.execute(None, f"GRANT SELECT, EXECUTE ON {name}.* TO {name}")
    wait_until(lambda: facts() == ("ON", 1), "the replica is connected", explain=lambda: str(facts()))


@pytest.mark.sampled("pair")
def test_a_replica_that_omits_the_database_follows_once_it_has_an_empty_one(pair):
    """Table filters do not apply to CREATE PROCEDURE. The remedy of docs/guides/mysql.md also works afterwards."""

    def copy_only(*patterns):
        listed = ", ".join(f"'{one}'" for one in patterns)
        setting = (
            f"CHANGE REPLICATION FILTER REPLICATE_WILD_DO_TABLE = ({listed})"
            if pair.replica.kind == "mysql"
            else f"SET GLOBAL replicate_wild_do_table = '{','.join(patterns)}'"
        )
        pair.replica.execute(None, "STOP REPLICA", setting, "START REPLICA")

    def catch_up():
        name = f"copied{new_name()}"
        pair.primary.create_database(name)
        pair.replica.wait_until_equal(pair.primary, name, 90)

    catch_up()
    copy_only("copied%.%")
    try:
        early, late = new_name(), new_name()
        pair.replica.execute(None, "SET sql_log_bin = 0", f"CREATE DATABASE {early}")
        for name in (early, late):
            pair.primary.create_database(name)
            pair.primary.apply_schema(name)
        wait_until(pair.replica.replication_error, "the replica stops")
        wait_until(
            lambda: f"Unknown database '{late}'" in pair.replica.log_text(),
            "it logs the cause",
            explain=pair.replica.log_tail,
        )
        pair.replica.execute(None, "SET sql_log_bin = 0", f"CREATE DATABASE {late}", "START REPLICA")
        catch_up()
    finally:
        copy_only()
