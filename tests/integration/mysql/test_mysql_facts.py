"""concordat_facts() shows each planted condition to a user with the rights of the manual."""

import json

import pymysql
import pytest
from branch_process import CONTRACT, exchange
from mysql_branches import new_name, work
from mysql_server import PASSWORD
from page_participant import call_on

FACTS = "/v1/branches/facts"
LONG_AGO = "UTC_TIMESTAMP() - INTERVAL 1 HOUR"


@pytest.fixture
def user(database):
    name = new_name()
    database.server.apply_schema(database.name)
    database.server.create_user(name, "XA_RECOVER_ADMIN" if database.style == "xa" else "USAGE")
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON {database.name}.* TO {name}")
    return name


def facts_of(database, user, ignored="[]"):
    login = {"host": "127.0.0.1", "port": database.server.port, "user": user, "password": PASSWORD}
    with pymysql.connect(**login, database=database.name, autocommit=True) as connection:
        facts = call_on(connection.cursor(), "facts", prepares=int(database.style == "xa"), ignored_tables=ignored)
    CONTRACT.validate(facts, {"$ref": "#/components/schemas/DatabaseFacts"})
    return facts


def test_settings_and_tables(database, user):
    database.execute(
        'CREATE TABLE `le"dgér` (a int) ENGINE = MyISAM',
        "CREATE TABLE cache (a int) ENGINE = MEMORY",
        "INSERT INTO concordat_identity VALUES ('4f2a0d91347dbb98'), ('0123456789abcdef')",
        "INSERT INTO concordat_alarm VALUES ('a', 0, 'heuristic_outcome', '', 1, NOW()), "
        "('b', 0, 'heuristic_outcome', '', 1, NOW())",
        "SET GLOBAL innodb_flush_log_at_trx_commit = 2",
    )
    try:
        facts = facts_of(database, user, ignored='["cache"]')
    finally:
        database.execute("SET GLOBAL innodb_flush_log_at_trx_commit = 1")
    off_or_absent = "OFF" if database.server.kind == "mariadb" else None
    assert "set innodb_flush_log_at_trx_commit to 1" in facts.pop("problem")
    assert facts.pop("free_connections") > 0
    assert facts == {
        "server": database.server.kind,
        "version": database.execute("SELECT VERSION()")[0][0].partition("-")[0],
        "name": database.name,
        "ids": ["0123456789abcdef", "4f2a0d91347dbb98"],
        "system": None,
        "timeline": None,
        "settings": {
            "innodb_flush_log_at_trx_commit": "2",
            "sync_binlog": "1",
            "log_bin": "ON",
            "innodb_doublewrite": "ON",
            "wsrep_on": off_or_absent,
            "semi_sync": off_or_absent,
            "semi_sync_timeout": off_or_absent and "10000",
            "semi_sync_waits_alone": off_or_absent and "ON",
            "wsrep_cluster_size": None,
            "group_replication_group_name": None,
            "max_user_connections": "0",
            "sql_mode": "ANSI_QUOTES,NO_BACKSLASH_ESCAPES",
        },
        "missing_tables": [],
        "unsafe_tables": ['le"dgér'],
        "standbys": 0,
        "archiver": None,
        "prepared": {"count": None, "old": [], "other_formats": 0 if database.style == "xa" else None},
        "alarms": {"count": 2, "kinds": ["heuristic_outcome"]},
        "outbox": {"oldest_seconds": None, "parked": 0, "dead": 0, "relays": 0},
        "inbox": {"parked": 0, "blocked_seconds": 0, "lost_offsets": 0, "retention_days": None, "oldest_id_days": 0},
    }


def test_the_oldest_event_is_not_behind_a_parked_key(database, user):
    """The leases of the relays 0 and 1 are tied to their heartbeats. Only those of 0 and 2 are live."""
    database.execute(
        "INSERT INTO concordat_outbox (topic, event_key, created_at) VALUES "
        f"('t', 'parked', '2020-01-01'), ('t', NULL, {LONG_AGO}), ('t', 'new', UTC_TIMESTAMP())",
        "INSERT INTO concordat_outbox_parked VALUES ('t', UNHEX(SHA2('parked', 256)), 'parked', 1, '', '', '', NOW())",
        "INSERT INTO concordat_outbox_dead VALUES (1, 1, '', NOW(), 't', NULL, '', NULL, NULL, '', '', NOW())",
        "UPDATE concordat_outbox_lease SET owner = bucket % 4, epoch = 1, flushes = IF(bucket % 4 < 2, -1, 0), "
        f"expires_at = IF(bucket % 4 < 3, '2999-01-01', {LONG_AGO})",
        f"INSERT INTO concordat_outbox_relay VALUES ('0', '2999-01-01'), ('1', {LONG_AGO})",
    )
    outbox = facts_of(database, user)["outbox"]
    assert (outbox.pop("oldest_seconds") // 3600, outbox) == (1, {"parked": 1, "dead": 1, "relays": 2})


def test_the_sdk_reports_old_branches_oldest_first(database, user):
    def prepare(xid, seconds):
        """The session's clock stands still in the past."""
        call = json.dumps({"operation": "prepare", "epoch": 1, "participant": "inventory"})
        arguments, xa_id = f"'prepare', '{xid}', 3", f"'{xid}','{database.name}:3',1"
        if database.style == "xa":
            claim = f"CALL concordat_claim_1({arguments}, '{call}', NULL)"
            statements = f"XA START {xa_id}", claim, f"XA END {xa_id}", f"XA PREPARE {xa_id}"
        else:
            claim = f"CALL concordat_claim_reservation_1({arguments}, '{call}', NULL, '{{}}')"
            statements = "BEGIN", claim, f"CALL concordat_leave_reservation_1({arguments})", "COMMIT"
        database.execute(f"SET timestamp = UNIX_TIMESTAMP() - {seconds}", *statements)

    service = database.service(url=database.server.url(database.name, login=f"{user}:{PASSWORD}"))
    assert service.ask("prepare", "young", work("a")).vote == "yes"
    prepare("a", 3600)
    prepare("b", 7200)
    facts = exchange(service.port, "GET", FACTS).body["database"]
    old = [one | {"age_seconds": one["age_seconds"] // 3600} for one in facts["prepared"]["old"]]
    named = {"branch": 3, "participant": "inventory"}
    assert old == [named | {"xid": "b", "age_seconds": 2}, named | {"xid": "a", "age_seconds": 1}]
    assert (facts["problem"], facts["unsafe_tables"], facts["alarms"]) == (None, [], {"count": 0, "kinds": []})
    assert [service.ask("abort", xid, branch=3 * (xid != "young")).status for xid in ("a", "b", "young")] == [200] * 3


def test_what_the_user_may_not_read_is_null(database, user):
    database.execute(f"REVOKE SELECT, INSERT, UPDATE, DELETE ON {database.name}.* FROM {user}")
    facts = facts_of(database, user)
    assert [facts[name] for name in ("ids", "alarms", "outbox", "inbox")] == [None] * 4
    assert (facts["prepared"]["old"], "GRANT" in facts["problem"]) == (None, True)
    assert facts["missing_tables"] == []


def test_each_dropped_table_is_listed(database, user):
    tables = sorted(name for (name,) in database.execute("SHOW TABLES LIKE 'concordat%'"))
    for count, table in enumerate(tables, 1):
        database.execute(f"DROP TABLE {table}")
        assert sorted(facts_of(database, user)["missing_tables"]) == tables[:count]


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_old_branches_are_unknown_without_the_right_to_list_them(database, user):
    database.execute(f"REVOKE XA_RECOVER_ADMIN ON *.* FROM {user}")
    assert facts_of(database, user)["prepared"] == {"count": None, "old": None, "other_formats": None}


def test_the_sdk_names_the_remedy_for_missing_procedures(database):
    answer = exchange(database.service().port, "GET", FACTS).body
    assert ("database" in answer, "concordat schema apply" in answer["problem"]) == (False, True)
