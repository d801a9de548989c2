"""concordat-relay on MySQL and MariaDB, with a real Kafka. tests/integration/relay has what all databases share."""

import re
import subprocess
import time
from datetime import datetime

from certificates import Certificates
from deliveries import assert_in_order, values_by_key
from mysql_outbox import INSERT, Outbox, Session
from mysql_server import PASSWORD, USER, MysqlServer
from relay_process import header
from stack import SOURCE, free_ports, program, wait_until
from wiretap import Wiretap

PAGE = (SOURCE / "docs/operating/relay.md").read_text(encoding="utf-8")
(DISCARD,) = re.findall(r"```sql\n(.*?)```", PAGE.split("\n## MySQL and MariaDB\n")[1], re.DOTALL)
# The floor rises soon, and no sweep makes up for a mistake of it.
FLOOR_ALONE = {"pipeline__longest_insert": "1s", "pipeline__sweep_interval": "1h"}


def floor(relay):
    return relay.get("/v1/outbox")[1]["floor"]


def command(relay, *arguments):
    line = [program("concordat"), "--relay", f"http://127.0.0.1:{relay.port}", "--timeout", "90", *arguments]
    return subprocess.check_output(line, text=True, timeout=120)


def wait_for_reason(relay, part):
    return wait_until(lambda: part in (reason := relay.reasons().get("database", "")) and reason, relay.log)


def new_user(outbox):
    """Returns its URL. It may only connect."""
    outbox.execute(f"CREATE USER {outbox.name} IDENTIFIED BY '{PASSWORD}'")
    outbox.execute(f"GRANT SELECT ON concordat_outbox TO {outbox.name}")
    return outbox.server.url(outbox.name, login=f"{outbox.name}:{PASSWORD}")


def grant_to_new_user(outbox):
    options = ["--database", outbox.server.root_url(outbox.name), "--grant", f"relay={outbox.name}"]
    subprocess.run([program("concordat"), "schema", "apply", *options], check=True)


def test_a_backlog_arrives_once_and_in_order_with_its_envelope(outbox):
    """It spans several scans, batches and DELETE statements."""
    topic, odd = outbox.topic(), outbox.topic("odd")
    rows = [(topic, f"key-{number % 7}", str(number)) for number in range(5000)]
    outbox.publish(*rows[:100])
    outbox.execute("ALTER TABLE concordat_outbox AUTO_INCREMENT = 5000000000")
    outbox.publish(*rows[100:], (odd, "k", "x" * 50_000), (odd, "k", None), (odd, None, ""))
    event = "4D47E190-0402-4048-BC2C-89DD54343CDC"
    insert = "INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, payload) VALUES "
    outbox.execute(insert + "(%s, %s, %s, %s, %s, %s)", event, odd, "\0'", "made", '{"tenant": "北"}', "C:\\ü")
    with outbox.relay(envelope__type_header="type") as relay:
        relay.wait_deleted(5004)
        assert relay.terminate() == 0
    assert outbox.count() == outbox.count("concordat_outbox_relay") == 0
    assert_in_order(outbox.records(topic), 5000)
    found = outbox.records(odd)
    assert max(record["size"] for record in found) == 50_000  # of which the probe shows 400
    assert values_by_key(found) == {"k": ["x" * 400, None], None: [""], "\0'": ["C:\\ü"]}
    (full,) = (record for record in found if header(record, "type"))
    assert dict(full["headers"]) == {"id": event.lower(), "type": "made", "tenant": "北"}
    assert abs(full["timestamp"] / 1000 - time.time()) < 1800


def test_an_open_transaction_holds_only_the_floor_and_its_row_goes_first(outbox):
    topic, uses_xa = outbox.topic(), outbox.server.kind == "mysql"
    outbox.publish((topic, "a", "first"))
    with Session(outbox) as slow:
        slow("XA START 'late'" if uses_xa else "BEGIN")
        slow(INSERT, topic, "a", "late")
        if uses_xa:
            slow("XA END 'late'")
            slow("XA PREPARE 'late'")
        outbox.publish((topic, "b", "other"))
        with outbox.relay(**FLOOR_ALONE) as relay:
            relay.wait_deleted(2)
            assert wait_until(lambda: floor(relay), relay.log) == 1
            if uses_xa:
                outbox.execute("XA COMMIT 'late'")
            else:
                slow("COMMIT")
            outbox.publish((topic, "a", "last"))
            relay.wait_deleted(4)
            assert (relay.metric("late_total"), relay.metric("swept_total")) == (1, 0)
    assert values_by_key(outbox.records(topic))["a"] == ["first", "late", "last"]


def test_truncated_tables_are_served_again(outbox):
    topic = outbox.topic()
    outbox.publish((topic, "a", "0"), (topic, "a", "1"))
    with outbox.relay(pipeline__longest_insert="1s", pipeline__sweep_interval="200ms") as relay:
        wait_until(lambda: floor(relay) == 2, relay.log)
        outbox.execute("TRUNCATE concordat_outbox")
        outbox.publish((topic, "a", "2"))
        relay.wait_deleted(3)
        outbox.execute("TRUNCATE concordat_outbox_lease")
        wait_until(lambda: outbox.count("concordat_outbox_lease WHERE epoch > 1000") == 64, relay.log)


def test_rows_of_a_missing_topic_wait_in_order_and_block_no_others(outbox):
    topic = outbox.topic()
    outbox.publish(*((f"{outbox.name}.later", "a", str(number)) for number in range(50)))
    outbox.publish(("typing-mistake", "a", "x"), (topic, "a", "0"))
    with outbox.relay(pipeline__batch_rows=16, **FLOOR_ALONE) as relay, Session(outbox) as slow:
        relay.wait_deleted(1)
        wait_until(lambda: floor(relay) >= 52, relay.log)
        later = outbox.topic("later")
        relay.wait_deleted(51)
        slow("BEGIN")
        slow(INSERT, topic, "a", "the page's statements must not wait for this row")
        outbox.run_script(DISCARD)
    assert (outbox.count(), outbox.count("concordat_outbox_dead")) == (0, 1)
    assert_in_order(outbox.records(later), 50)


def test_an_operator_repairs_parked_keys_and_dead_rows_with_the_documented_rights(outbox):
    topic, url, key = outbox.topic(), new_user(outbox), "k" * 4096
    grant_to_new_user(outbox)
    large = "0" + "." * 20_000
    outbox.publish((topic, key, large), (topic, "b", large), (topic, None, large), ("no name", "a", "x"))
    outbox.publish(*((topic, key, str(number)) for number in range(1, 20)), (topic, "b", "1"), (topic, "c", "0"))
    with outbox.relay(url, kafka__max_message_bytes=10_000, pipeline__batch_rows=16, **FLOOR_ALONE) as relay:
        wait_until(lambda: floor(relay) >= 25, relay.log)
        parked = relay.get("/v1/outbox/parked")[1]["parked"]
        assert [(one["key_hex"], one["rows_waiting"]) for one in parked] == [(key.encode().hex(), 20), ("62", 2)]
        assert abs(datetime.fromisoformat(parked[0]["parked_at"]).timestamp() - time.time()) < 1800
        assert "MSG_SIZE_TOO_LARGE" in command(relay, "outbox", "parked")
        command(relay, "outbox", "skip", "--topic", topic, "--key", "b", "--yes", "--reason", "test")
        gauges = ("pending_rows", "parked", "dead")
        wait_until(lambda: [relay.metric(name) for name in gauges] == [20, 1, 3], relay.log)
        outbox.execute("UPDATE concordat_outbox SET payload = '0' WHERE id = 1")
        command(relay, "outbox", "replay", "--topic", topic, "--key", key, "--reason", "test")
        dead = {one["row_id"]: one for one in relay.get("/v1/outbox/dead")[1]["dead"]}
        assert relay.get(f"/v1/outbox/dead/{dead[2]['id']}")[1]["payload_hex"] == large.encode().hex()
        outbox.execute("UPDATE concordat_outbox_dead SET payload = 'again'")
        command(relay, "outbox", "replay", "--dead", str(dead[2]["id"]), "--reason", "test")
        command(relay, "outbox", "dead", "drop", str(dead[4]["id"]), "--yes", "--reason", "test")
        assert relay.post("/v1/outbox/dead/replay", {"id": dead[4]["id"]})[0] == 404
        assert relay.get(f"/v1/outbox/dead/{dead[4]['id']}")[0] == 404
        outbox.wait_until_left(0, relay)
        assert not relay.events("rights")
    found = outbox.records(topic)
    assert values_by_key(found) == {key: list(map(str, range(20))), "b": ["1", "again"], "c": ["0"]}
    assert [header(one, "id") for one in found if one["value"] == "again"] == [dead[2]["event_id"]]
    assert outbox.execute("SELECT row_id FROM concordat_outbox_dead") == [(3,)]


def test_relays_share_the_buckets_and_delete_only_under_their_epoch(outbox):
    topic = outbox.topic()
    with outbox.relay(lease__instance="one", lease__duration="1h") as one:

        def shares():
            return {
                entry["instance"]: entry["buckets"] for entry in one.get("/v1/outbox/leases")[1].get("instances", [])
            }

        with outbox.relay(lease__instance="two") as two:
            wait_until(lambda: shares() == {"one": 32, "two": 32}, two.log)
            outbox.publish(*((topic, f"key-{number % 40}", str(number)) for number in range(200)))
            outbox.wait_until_left(0, two)
            assert 0 < two.metric("published_total") < 200
            assert two.terminate() == 0
        assert_in_order(outbox.records(topic), 200)
        wait_until(lambda: one.metric("buckets_owned") == 64, one.log)
        outbox.execute("UPDATE concordat_outbox_lease SET epoch = epoch + 1")
        outbox.publish((topic, "a", "x"))
        wait_until(lambda: one.metric("delete_refused_total"), one.log)
        assert outbox.count() == 1


def test_readiness_names_missing_rights_and_tables(outbox):
    with outbox.relay(new_user(outbox)) as relay:
        outbox.run_script(wait_for_reason(relay, "lacks rights").partition(":")[2])
        relay.wait_ready()
        assert "concordat_outbox_dead" in relay.told("rights")["message"]
        outbox.execute("ALTER TABLE concordat_outbox ENGINE = MyISAM")
        wait_for_reason(relay, "ALTER TABLE concordat_outbox ENGINE = InnoDB")
        outbox.execute("DROP TABLE concordat_outbox_relay")
        wait_for_reason(relay, "concordat schema apply")


def test_readiness_names_unsafe_settings(outbox):
    """The user is an administrator, whom read_only would not stop."""
    with outbox.relay() as relay:
        for name, bad, good in (("sync_binlog", 0, 1), ("innodb_flush_log_at_trx_commit", 2, 1), ("read_only", 1, 0)):
            outbox.execute(f"SET GLOBAL {name} = {bad}")
            try:
                wait_for_reason(relay, name)
            finally:
                outbox.execute(f"SET GLOBAL {name} = {good}")
        relay.wait_ready()


def test_tls_and_a_server_without_a_binary_log(kafka, tmp_path):
    right, wrong = Certificates(tmp_path / "right"), Certificates(tmp_path / "wrong")
    (tmp_path / "password").write_text(PASSWORD, encoding="ascii")
    with MysqlServer(
        "mariadb", "--skip-log-bin", f"--ssl-cert={right.certificate}", f"--ssl-key={right.key}"
    ) as server:
        outbox = Outbox(server, kafka, tmp_path)
        outbox.execute(f"ALTER USER {USER} REQUIRE SSL")
        outbox.publish((outbox.topic(), "a", "0"))
        with outbox.relay(f"{outbox.url}?ca={wrong.authority}") as relay:
            wait_for_reason(relay, "ca=FILE")
            assert PASSWORD not in relay.log()
        url = f"{server.url(outbox.name, login=USER)}?ca={right.authority}"
        with outbox.relay(url, database__password_file=tmp_path / "password", lease__duration="1h") as relay:
            relay.wait_deleted(1)
        # The write that forces the flush has moved the end of one lease.
        assert outbox.execute("SELECT COUNT(DISTINCT expires_at) FROM concordat_outbox_lease") == [(2,)]


def test_dead_rows_replay_in_bulk_and_in_their_order(outbox):
    topic, url = outbox.topic(), new_user(outbox)
    grant_to_new_user(outbox)
    outbox.publish(*((topic, f"key-{number % 3}", str(number)) for number in range(1100)))
    outbox.run_script(DISCARD.replace("typing-mistake", topic).replace("ORDER BY id", "ORDER BY id DESC"))
    with outbox.relay(url) as relay:
        wait_until(lambda: relay.get("/v1/outbox/dead")[0] == 200, relay.log)
        command(relay, "outbox", "replay", "--all-dead", "--reason", "test")
        relay.wait_deleted(1100)
        assert relay.post("/v1/outbox/dead/replay", {"ids": [1, 2]}) == (200, {"done": True, "rows": 0})
    assert outbox.count("concordat_outbox_dead") == 0
    assert_in_order(outbox.records(topic), 1100)


def test_a_url_may_list_several_hosts(outbox):
    outbox.publish((outbox.topic(), "a", "0"))
    with outbox.relay(outbox.url.replace("@", f"@127.0.0.1:{free_ports(1)[0]},")) as relay:
        relay.wait_deleted(1)


def test_all_connections_stay_with_one_of_two_writable_servers_on_mysql(servers, kafka, tmp_path):
    """The two servers are of different kinds, because the tests have those anyway."""
    outbox, former = Outbox(servers("mariadb"), kafka, tmp_path), servers("mysql")
    topic, url = outbox.topic(), new_user(outbox).replace("@", f"@127.0.0.1:{former.port},")
    grant_to_new_user(outbox)
    former.create_database(outbox.name)
    former.apply_schema(outbox.name)
    sessions = f"SELECT id FROM information_schema.processlist WHERE user = '{outbox.name}' AND db IS NOT NULL"

    def five_sessions(other_than=()):
        ids = [id for (id,) in outbox.execute(sessions) if id not in other_than]
        return len(ids) == 5 and ids

    with outbox.relay(url) as relay:
        # If its session ends while it takes the leases, the relay waits until they expire.
        wait_until(lambda: relay.metric("buckets_owned") == 64, relay.log)
        ended = wait_until(five_sessions, relay.log)
        former.create_user(outbox.name, "ALL")
        outbox.server.end_sessions(ended)
        wait_until(lambda: five_sessions(ended), relay.log)  # new connections prefer the last host
        outbox.publish((topic, "a", "0"))
        outbox.wait_until_left(0, relay)
        outbox.execute(f"ALTER USER {outbox.name} ACCOUNT LOCK")
        with Session(outbox) as session:
            session("LOCK TABLES concordat_outbox WRITE")
            ((poll,),) = wait_until(lambda: session(f"{sessions} AND info LIKE 'SELECT MIN(id)%'"), relay.log)
            outbox.server.end_sessions([poll])  # only the other server accepts a new connection
        wait_for_reason(relay, "only one server may take writes")
        outbox.execute(f"ALTER USER {outbox.name} ACCOUNT UNLOCK")
        outbox.publish((topic, "a", "1"))
        outbox.wait_until_left(0, relay)


def test_the_floor_passes_rows_that_were_deleted_before_the_start(outbox):
    """An old snapshot may keep millions of them, so each statement that passes over them counts."""
    outbox.publish(*[("gone", "a", "x")] * 3)
    outbox.execute("DELETE FROM concordat_outbox")
    with (
        Wiretap(outbox.server.port) as tap,
        outbox.relay(outbox.server.url(outbox.name, tap.port), **FLOOR_ALONE) as relay,
    ):
        wait_until(lambda: floor(relay) == 3, relay.log)
        (polls,) = (text for text in map(b";".join, tap.connections) if b"READ ONLY" in text)
    assert polls.partition(b"UTC_TIMESTAMP")[0].count(b"FROM concordat_outbox ") == 1


def test_open_transactions_are_counted(outbox):
    topic = outbox.topic()
    outbox.publish(("missing", "a", "held"))
    with outbox.relay() as relay, Session(outbox) as one, Session(outbox) as two:
        for session in (one, two):
            session("BEGIN")
            session(INSERT, topic, "a", "x")
        wait_until(lambda: relay.metric("open_transactions") == 2, relay.log)
        one("COMMIT")
        two("ROLLBACK")
        wait_until(lambda: relay.metric("open_transactions") == 0, relay.log)


def test_a_relay_that_freezes_in_a_poll_does_not_block_the_table(outbox):
    polls = "information_schema.processlist WHERE state LIKE 'Waiting for table%' AND info LIKE 'SELECT MIN(id)%'"
    with outbox.relay(database__timeout="2s") as relay, Session(outbox) as session:
        relay.wait_ready()
        session("LOCK TABLES concordat_outbox WRITE")
        wait_until(lambda: outbox.count(polls), relay.log)
        relay.pause()
        session("UNLOCK TABLES")
        session("SET lock_wait_timeout = 30")
        session("ALTER TABLE concordat_outbox COMMENT 'altered'")
        relay.resume()
        outbox.publish((outbox.topic(), "a", "0"))
        outbox.wait_until_left(0, relay)


def test_a_poll_that_times_out_gets_more_time(outbox):
    """Reading the row is as slow as passing a million deleted ones that an old snapshot keeps."""
    outbox.publish((outbox.topic(), "a", "0"))
    with Wiretap(outbox.server.port) as tap:
        tap.rewrite = lambda sql: sql.replace(b"WHERE id IN (1)", b"WHERE id IN (1, 2) AND SLEEP(2.1) = 0")
        with outbox.relay(outbox.server.url(outbox.name, tap.port), database__timeout="1s") as relay:
            outbox.wait_until_left(0, relay)
            assert relay.events("database_error")
