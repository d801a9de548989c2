"""concordat_facts() shows each planted condition to a login with the rights of the manual."""

import contextlib
import json

import psycopg
import pytest
from branch_process import CONTRACT, Database, exchange
from postgres import UNSYNCED, PostgresCluster, oldest_binaries
from rights import printed_grants
from stack import SOURCE, wait_until
from standby import Standby

SETTINGS = UNSYNCED | {"full_page_writes": "off", "archive_mode": "on", "wal_level": "logical"}
FACTS = "/v1/branches/facts"


class Shop(Database):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.execute((SOURCE / "migrations/participant.sql").read_text(encoding="utf-8"))
        self.execute(printed_grants() + "GRANT ALL ON item TO shop")
        self.login = self.url.replace("concordat@", "shop@")

    def facts(self, server=None):
        with psycopg.connect(self.login, port=(server or self.cluster).port) as session:
            facts = json.loads(session.execute("SELECT concordat_facts()").fetchone()[0])
            assert session.execute("SELECT pg_current_xact_id_if_assigned()").fetchone() == (None,), "it has written"
        CONTRACT.validate(facts, {"$ref": "#/components/schemas/DatabaseFacts"})
        return facts


@contextlib.contextmanager
def server_with_roles(binaries=None):
    with PostgresCluster(settings=SETTINGS, binaries=binaries) as server:
        server.execute("postgres", "CREATE ROLE shop LOGIN; CREATE ROLE relay")
        yield server


@pytest.fixture(scope="module")
def server():
    with server_with_roles() as server:
        yield server


@pytest.fixture
def shop(server):
    with contextlib.closing(Shop(server)) as shop:
        yield shop


def check_settings_and_tables(shop):
    shop.execute("CREATE UNLOGGED TABLE ledger (id serial PRIMARY KEY)")
    shop.execute("INSERT INTO concordat_identity VALUES ('4f2a0d91347dbb98'), ('0123456789abcdef')")
    shop.execute("INSERT INTO concordat_alarm SELECT 'a', n, 'heuristic_outcome', '' FROM generate_series(1, 1001) n")
    [(system, version)] = shop.execute("SELECT system_identifier::text, version() FROM pg_control_system()")
    facts = shop.facts()
    assert facts.pop("archiver")["is_failing"] is False
    assert facts.pop("free_connections") > 0
    assert facts == {
        "server": "postgresql",
        "version": version.split()[1],
        "name": shop.name,
        "ids": ["0123456789abcdef", "4f2a0d91347dbb98"],
        "system": system,
        "timeline": 1,
        "problem": None,
        "settings": {
            "fsync": "off",
            "full_page_writes": "off",
            "synchronous_standby_names": "",
            "archive_mode": "on",
            "max_prepared_transactions": "200",
            **({"pg_stat_statements.track_utility": None} if int(version.split()[1].split(".")[0]) < 17 else {}),
        },
        "missing_tables": [],
        "unsafe_tables": ["public.ledger"],
        "standbys": 0,
        "synchronous_subscribers": [],
        "silent_client_seconds": None,
        "has_age_indexes": True,
        "prepared": {"count": 0, "old": []},
        "alarms": {"count": 1000, "kinds": ["heuristic_outcome"]},
        "outbox": {"oldest_seconds": None, "parked": 0, "dead": 0, "relays": 0},
        "inbox": {"parked": 0, "blocked_seconds": 0, "lost_offsets": 0, "retention_days": None, "oldest_id_days": 0},
    }


def test_settings_and_tables(shop):
    check_settings_and_tables(shop)


def test_settings_and_tables_of_the_oldest_version():
    with oldest_binaries() as binaries, server_with_roles(binaries) as server:
        check_settings_and_tables(Shop(server))


def test_the_oldest_event_is_not_behind_a_parked_key(shop):
    shop.execute(
        """INSERT INTO concordat_outbox (topic, key, created_at) VALUES ('t', 'parked', now() - interval '9 days'),
               ('t', NULL, now() - interval '1 day'), ('t', 'new', now());
           INSERT INTO concordat_outbox_parked VALUES ('t', 'parked', 1, gen_random_uuid(), 'too large');
           INSERT INTO concordat_outbox_dead (row_id, event_id, created_at, topic, type, reason)
           SELECT n, gen_random_uuid(), now(), 't', '', '' FROM generate_series(1, 2) n;
           UPDATE concordat_outbox_lease SET owner = bucket % 4,
                  expires_at = now() + (1 - bucket % 4 / 3 * 2) * interval '1 h'"""
    )
    outbox = shop.facts()["outbox"]
    assert outbox | {"oldest_seconds": outbox["oldest_seconds"] // 3600} == {
        "oldest_seconds": 24,
        "parked": 1,
        "dead": 2,
        "relays": 3,
    }


def test_old_branches_of_both_styles_come_oldest_first(shop):
    """A prepared transaction cannot be made older, so the test lowers the limit."""
    named = {"participant": "inventory"}
    prepares, reserves = (
        shop.service(url=shop.login, schema="there", style=one) for one in ("prepared", "reservation")
    )
    assert prepares.operation("prepare", "p", 7, payload={}, **named).vote == "yes"
    assert [reserves.operation("prepare", "r", one, payload={}, **named).vote for one in range(2)] == ["yes"] * 2
    shop.execute("BEGIN; PREPARE TRANSACTION 'concordat:of another manager'")
    shop.execute("UPDATE concordat_branch SET created_at = now() - interval '1 h' WHERE (xid, branch) = ('r', 1)")
    prepared = exchange(prepares.port, "GET", FACTS).body["database"]["prepared"]
    assert prepared["old"][0].pop("age_seconds") // 3600 == 1
    assert prepared == {"count": 2, "old": [{"xid": "r", "branch": 1} | named]}
    [(source,)] = shop.execute("SELECT pg_get_functiondef('concordat_old_branches'::regproc)")
    shop.execute(source.replace("'60 s'", "'0 s'"))
    old = [(one["xid"], one["branch"], one["participant"]) for one in shop.facts()["prepared"]["old"]]
    assert old == [("r", 1, "inventory"), ("p", 7, "inventory"), ("r", 0, "inventory")]


def test_what_the_login_may_not_read_is_null(shop):
    shop.execute("REVOKE ALL ON ALL TABLES IN SCHEMA public FROM shop")
    shop.execute("REVOKE ALL ON FUNCTION pg_control_system, pg_current_wal_lsn FROM PUBLIC")
    shop.execute("REVOKE ALL ON pg_stat_replication, pg_stat_archiver FROM PUBLIC")
    facts = shop.facts()
    hidden = {name for name, value in facts.items() if value is None}
    hidden.remove("silent_client_seconds")  # The client is on the server's machine.
    of_the_server = {"system", "timeline", "standbys", "synchronous_subscribers", "archiver"}
    assert hidden == of_the_server | {"ids", "alarms", "outbox", "inbox"}
    assert (facts["prepared"]["old"], "GRANT" in facts["problem"]) == (None, True)


def test_each_dropped_table_is_listed(shop):
    """Services do not use the table of versions."""
    tables = shop.execute(
        "SELECT relname FROM pg_class WHERE relkind IN ('r', 'p') AND NOT relispartition "
        "AND relname LIKE 'concordat%' AND relname <> 'concordat_schema_version' ORDER BY 1"
    )
    for (table,) in tables:
        shop.execute(f"ALTER TABLE {table} RENAME TO away")
        assert shop.facts()["missing_tables"] == [table]
        shop.execute(f"ALTER TABLE away RENAME TO {table}")
    names = [table for (table,) in tables]
    shop.execute(f"DROP TABLE {', '.join(names)} CASCADE")
    assert shop.facts()["missing_tables"] == names


def test_the_archiver_fails_until_its_next_success(shop, server):
    def archiver():
        return shop.facts()["archiver"]

    assert archiver() == {"has_command": False, "is_failing": False, "failed_wal": None}
    server.reload(archive_command="false")
    shop.execute("SELECT pg_switch_wal()")
    wait_until(lambda: archiver()["is_failing"], "the archiver fails")
    assert archiver() == {"has_command": True, "is_failing": True, "failed_wal": "000000010000000000000001"}
    server.reload(archive_command="test -f %p")
    wait_until(lambda: archiver() == {"has_command": True, "is_failing": False, "failed_wal": None}, "it succeeds")
    server.reload(archive_command="/bin/true")
    wait_until(lambda: not archiver()["has_command"], "a command that keeps nothing counts as none")


def test_only_a_listed_standby_counts_and_a_promotion_shows_at_once(shop, server):
    def counted(names):
        server.reload(synchronous_standby_names=names)
        wait_until(lambda: shop.facts()["settings"]["synchronous_standby_names"] == names, "the server reloads")
        return shop.facts()["standbys"], shop.facts()["synchronous_subscribers"]

    shop.execute("SELECT pg_create_logical_replication_slot('changes', 'pgoutput')")
    with_all, with_none = counted("*"), counted("")  # A failure between them would block the fixture's commits.
    assert with_all == (0, ["changes"]), "a subscriber that is away can return before the standby"
    assert with_none == (0, [])
    with (
        Standby(server) as standby,
        psycopg.connect(shop.url, replication="database", application_name="Reports") as subscriber,
    ):
        subscriber.pgconn.exec_(
            b"START_REPLICATION SLOT changes LOGICAL 0/0 (proto_version '1', publication_names 'a')"
        )
        wait_until(lambda: len(shop.execute("SELECT 1 FROM pg_stat_replication")) == 2, "both connect")
        expected = {
            "other": (0, []),
            "*": (1, ["changes"]),
            'ANY 1 (a, "Standby")': (1, []),
            "reports,standby": (1, ["changes"]),
            '1 ("standby, b")': (0, []),
            "": (0, []),
        }
        assert {names: counted(names) for names in expected} == expected
        subscriber.close()
        assert "target_session_attrs=read-write" in shop.facts(standby)["problem"]
        standby.promote()
        assert (shop.facts(standby)["timeline"], shop.facts(standby)["system"]) == (2, shop.facts()["system"])


def test_the_route_answers_while_the_database_is_silent(shop, pool):
    """Eight requests share one read. The function's lock_timeout would end a wait for a table."""
    service = shop.service()
    shop.execute(
        "CREATE OR REPLACE FUNCTION concordat_facts() RETURNS text LANGUAGE sql AS "
        "$$ SELECT '{}' FROM pg_advisory_xact_lock(7) $$"
    )
    with psycopg.connect(shop.url) as holder:
        holder.execute("SELECT pg_advisory_xact_lock(7)")
        for answer in pool.map(lambda _: exchange(service.port, "GET", FACTS), range(8)):
            assert "has not answered" in answer.body["problem"]
        assert shop.execute("SELECT count(*) FROM pg_locks WHERE NOT granted") == [(1,)]
