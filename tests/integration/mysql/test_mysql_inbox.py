"""The inbox's procedures on MySQL and MariaDB, and `concordat inbox status`."""

import json
import subprocess
import time

import pymysql
import pytest
from guide_snippets import statement
from mysql_outbox import SEEN, Outbox, Session
from stack import program, wait_until

DAY = 86_400_000
NOW = int(time.time() * 1000)


@pytest.fixture
def inbox(server, tmp_path):
    return Outbox(server, None, tmp_path)


def seen(session, offset, event, time_ms=NOW, **more):
    record = {"consumer": "shipping", "topic": "order", "part": 0, "offset": offset, "time": time_ms, "id": event}
    return session(SEEN, *(record | dict.fromkeys(("source", "created", "keep")) | more).values())[0][0]


def test_a_record_is_known_by_consumer_topic_source_and_id(inbox, pool):
    ask = inbox.execute
    assert [seen(ask, 0, "a"), seen(ask, 1, "a"), seen(ask, 2, "A"), seen(ask, 3, "a ")] == [0, 1, 0, 0]
    assert [seen(ask, 4, "a", **{other: "北"}) for other in ("consumer", "topic", "source")] == [0, 0, 0]
    assert [seen(ask, 5, None), seen(ask, 5, None), seen(ask, 6, None)] == [0, 1, 0]
    assert [seen(ask, 7, "x" * 300), seen(ask, 8, "x" * 301), seen(ask, 9, "a", NOW + DAY, created=NOW)] == [0, 0, 1]
    waiting = "information_schema.processlist WHERE db = DATABASE() AND info LIKE 'INSERT INTO concordat_inbox%'"
    for end, expected in (("ROLLBACK", 0), ("COMMIT", 1)):
        with Session(inbox) as first:
            first("BEGIN")
            assert seen(first, 10, end) == 0
            second = pool.submit(seen, ask, 10, end)
            wait_until(lambda: inbox.count(waiting), "the second consumer waits")
            first(end)
        assert second.result() == expected


def test_positions_outlive_ids(inbox):
    ask, old = inbox.execute, NOW - 5 * DAY
    assert [seen(ask, 0, "old", old), seen(ask, 1, "new"), seen(ask, 2, "timeless", created=0)] == [0, 0, 0]
    ask(
        "INSERT INTO concordat_inbox SELECT '2020-01-01', a.bucket, CONCAT(b.bucket), '' "
        "FROM concordat_outbox_lease a, concordat_outbox_lease b WHERE a.bucket < 20"
    )
    assert ask("CALL concordat_inbox_maintain_1(NULL)") == [(1280,)]
    assert ask("CALL concordat_inbox_maintain_1(2)") == [(1,)]
    assert [seen(ask, 0, "old", old), seen(ask, 3, "unread", old)] == [1, 0]
    assert seen(ask, 0, "of a new topic", NOW + DAY, created=old) == 0
    with Session(inbox) as session:
        session("BEGIN")
        with pytest.raises(pymysql.MySQLError, match="transaction is in progress"):
            session("CALL concordat_inbox_maintain_1(2)")


def test_status_shows_what_consumers_remember(inbox):
    for offset, event, time_ms in ((0, "a", NOW), (1, "a", NOW), (2, "b", 400 * DAY), (3, "c", 0)):
        seen(inbox.execute, offset, event, time_ms)

    def status(*options):
        line = [program("concordat"), "--timeout", "90", *options, "inbox", "status", "--database", inbox.url]
        return subprocess.run(line, capture_output=True, text=True, timeout=120, check=False)

    document = json.loads(status("--output", "json").stdout)
    wanted = {"consumer": "shipping", "ids": 3, "first_day": "1971-02-05", "ids_without_time": 1, "more": False}
    assert document["consumers"][0].items() >= wanted.items()
    assert document["topics"][0].items() >= {"topic": "order", "partitions": 1, "skipped": 1}.items()
    assert "shipping" in status().stdout
    inbox.execute("DROP TABLE concordat_inbox")
    assert "concordat schema apply" in status().stderr


def test_the_statements_of_the_guide_run(inbox):
    inbox.execute(statement("events", "INSERT INTO concordat_outbox"))
    assert inbox.count() == 1
    call = statement("events", "CALL concordat_receive_")
    assert [inbox.execute(call)[0][0] for _ in range(2)] == [0, 1]
