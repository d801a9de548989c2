"""The inbox stores each id once, and still reads the rows that earlier versions have stored in concordat_inbox."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from inbox_databases import DAY, NEW, REPEAT, UNKNOWN, OnMysql, OnPostgres
from inbox_model import Model, Record, Topics
from released import RELEASES, Release
from run_seed import generator
from stack import wait_until
from test_inbox_cases import begin
from test_inbox_schedules import deliver, let_time_pass

Database = OnPostgres | OnMysql
WITH_OFFSETS = [one for one in RELEASES if one.last_migration >= 27]


def last_migration(inbox: Database, release: Release) -> int:
    return release.last_migration if isinstance(inbox, OnPostgres) else release.last_mysql_migration


def rows(inbox: Database) -> list[int]:
    return [inbox.run(f"SELECT count(*) FROM {table}")[0][0] for table in ("concordat_inbox_id", "concordat_inbox")]


def test_each_id_is_stored_once(inbox: Database) -> None:
    for day in range(3):
        inbox.set_clock(inbox.now + DAY)
        for n, (age, has_id, created_ms) in enumerate(
            [(0, 1, None), (0, 1, None), (0, 0, None), (DAY, 1, None), (0, 1, 0)]
        ):
            record = Record(5 * day + n, inbox.now - age, b"%d %d" % (day, n) if has_id else None)
            assert [inbox.receive(record, created_ms=created_ms) for _ in range(2)] == [NEW, REPEAT]
    assert rows(inbox) == [15, 0]


def test_an_id_of_0_5_0_counts_in_every_partition(released: Database) -> None:
    inbox = released
    inbox.set_clock(inbox.now // DAY * DAY + DAY // 2)
    records = [Record(n, inbox.now, b"%d" % n) for n in range(4)]
    assert {inbox.receive_released(record) for record in records} == {NEW}
    inbox.upgrade()
    inbox.set_clock(inbox.now + 1000)
    copies = [records[0], replace(records[1], offset=9), *(replace(one, partition=1) for one in records[2:])]
    assert [inbox.receive(record) for record in copies] == [REPEAT] * 4
    assert inbox.receive(Record(9, inbox.now, b"new", partition=1)) == NEW


@pytest.mark.parametrize("release", WITH_OFFSETS, ids=lambda one: one.version)
@pytest.mark.sampled("release", keep=2)
def test_the_ids_and_dead_letters_of_a_release_count(empty: Database, release: Release) -> None:
    inbox, last = empty, last_migration(empty, release)
    inbox.install(last=last)
    inbox.set_clock(inbox.now // DAY * DAY + DAY // 2)
    done, *dead, replayed = (Record(n, inbox.now, b"%d" % n) for n in range(5))
    assert {inbox.receive(done), *map(inbox.enter_dead_letter, (*dead, replayed))} == {NEW}
    inbox.install(first=last + 1)
    inbox.set_clock(inbox.now + 1000)
    inbox.run("DELETE FROM concordat_inbox WHERE message_id = '4'")
    copies = [replace(one, offset=one.offset + 10) for one in (done, dead[0], replayed)]
    assert [inbox.receive(record) for record in copies] == [REPEAT, REPEAT, NEW]
    inbox.set_clock(inbox.now + 3 * DAY)
    assert [inbox.receive(record) for record in (done, dead[1], replace(dead[2], partition=1))] == [REPEAT] * 3


def test_a_dead_letter_of_the_last_release_counts_in_a_partition_that_0_5_0_has_read(released: Database) -> None:
    inbox, last = released, last_migration(released, RELEASES[-1])
    inbox.set_clock(inbox.now // DAY * DAY + DAY // 2)
    assert inbox.receive_released(Record(0, inbox.now, b"old")) == NEW
    inbox.install(first=23 if isinstance(inbox, OnPostgres) else 15, last=last)
    assert inbox.receive(Record(1, inbox.now, b"next")) == NEW
    inbox.set_clock(inbox.now + 60 * DAY)
    dead = Record(2, inbox.now, b"dead")
    assert inbox.enter_dead_letter(dead) == NEW
    inbox.install(first=last + 1)
    inbox.set_clock(inbox.now + 1000)
    assert inbox.receive(replace(dead, offset=3)) == REPEAT


def test_a_dead_letter_counts_until_its_row_is_deleted(inbox: Database) -> None:
    """The partitions are some days old, so MySQL no longer looks each record up in concordat_inbox."""
    for partition in (0, 1):
        inbox.receive(Record(0, inbox.now, partition=partition))
    inbox.set_clock(inbox.now + 3 * DAY)
    copied, replayed = Record(1, inbox.now, b"copied"), Record(2, inbox.now, b"replayed")
    assert [inbox.enter_dead_letter(record) for record in (copied, replayed)] == [NEW, NEW]
    inbox.run("DELETE FROM concordat_inbox WHERE message_id = 'replayed'")
    again = [replace(copied, partition=1), copied, replace(replayed, offset=3), replace(replayed, offset=4)]
    assert [inbox.receive(record) for record in again] == [REPEAT, REPEAT, NEW, REPEAT]


@pytest.mark.parametrize(("end", "answer"), [("COMMIT", REPEAT), ("ROLLBACK", NEW)])
def test_a_copy_waits_for_a_handler_that_began_before_the_migration(empty: Database, end: str, answer: int) -> None:
    inbox, last = empty, last_migration(empty, RELEASES[-1])
    inbox.install(last=last)
    first, record = begin(inbox), Record(0, inbox.now, b"a")
    assert inbox.receive(record, on=first) == NEW
    inbox.install(first=last + 1)
    with ThreadPoolExecutor() as pool:
        second = pool.submit(inbox.receive, replace(record, partition=1), on=begin(inbox))
        wait_until(inbox.is_waiting, "the copy waits")
        inbox.run(end, on=first)
        assert second.result() == answer


def test_the_functions_of_the_last_release_and_the_new_ones_take_turns(empty: Database) -> None:
    """PostgreSQL replaces its functions. On MySQL, a caller may keep the earlier revision."""
    inbox, last, rng = empty, last_migration(empty, RELEASES[-1]), generator("revisions in turns")
    inbox.install(last=last)
    model, topics, answers, revisions = Model(), Topics(rng), set(), []
    for step in range(900):
        if step == 300:
            revisions.append(getattr(inbox, "newest", {}))
            inbox.install(first=last + 1)
            revisions.append(getattr(inbox, "newest", {}))
        if revisions:
            inbox.newest = rng.choice(revisions)
        let_time_pass(inbox, rng)
        record = rng.choice((topics.produce(inbox.now), rng.choice(topics.records[-30:]), rng.choice(topics.records)))
        answers.add(deliver(inbox, model, record, rng.random() < 0.9))
    assert answers == {NEW, REPEAT}


@pytest.mark.parametrize("created_ms", [None, 0], ids=["create_time", "append_time"])
def test_a_copy_of_a_topic_is_unknown_once_its_ids_have_expired(inbox: Database, created_ms: int | None) -> None:
    """The retention is shorter than the eight days that the consumer assumes."""
    records = [Record(n, inbox.now + n, b"%d" % n) for n in (4, 9)]
    inbox.receive(Record(2, inbox.now - 1, b"first"), created_ms=created_ms)
    inbox.run("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 2)")
    inbox.set_clock(inbox.now + DAY)
    assert [inbox.receive(replace(one, time_ms=inbox.now), created_ms=created_ms) for one in records] == [NEW, NEW]
    copy = replace(records[1], offset=2, time_ms=inbox.now)
    inbox.set_clock(inbox.now + 4 * DAY)
    for _ in range(9):
        inbox.call("inbox_trim")
    assert rows(inbox) == [0, 0]
    assert inbox.receive(copy, created_ms=created_ms) == UNKNOWN
