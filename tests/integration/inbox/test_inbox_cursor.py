"""A consumer's checkpoints, through restores, rewinds and lost commits of offsets."""

import pytest
from inbox_databases import ERRORS, OnPostgres
from run_seed import generator

PARTITION = ("shipping", "order", 0)


def resume(inbox, offset, checkpoint):
    reason, start, checkpoint = inbox.call("inbox_resume", *PARTITION, offset, checkpoint).split(" ")
    return reason, int(start), checkpoint


def advance(inbox, first, last, checkpoint):
    return inbox.call("inbox_advance", *PARTITION, first, last, checkpoint)


def restore(inbox, rows):
    inbox.run("DELETE FROM concordat_inbox_cursor")
    for row in rows:
        inbox.run(f"INSERT INTO concordat_inbox_cursor VALUES ({', '.join(['%s'] * len(row))})", *row)


def test_a_restore_loses_no_record(inbox):
    rng, losses = generator("restores"), 0
    for _ in range(40):
        restore(inbox, [])
        applied, backups, lowest = set(), [([], set())], 100
        here = in_kafka = resume(inbox, lowest, None)[1:]
        for _ in range(40):
            event = rng.choice(("backup", "restore", "restart", "rewind", "commit", *["read"] * 4))
            if event == "backup":
                backups.append((inbox.run("SELECT * FROM concordat_inbox_cursor"), applied))
            elif event == "restore":
                del backups[rng.randrange(len(backups)) + 1 :]
                rows, applied = backups[-1]
                restore(inbox, rows)
            elif event == "restart":
                here = resume(inbox, *in_kafka)[1:]
            elif event == "commit":
                in_kafka = here
            elif event == "rewind":
                here = in_kafka = resume(inbox, max(0, resume(inbox, *here)[1] - rng.randrange(30)), None)[1:]
                lowest = min(lowest, here[0])
            else:
                offsets = range(here[0], here[0] + rng.randint(1, 9))
                try:
                    here = (offsets.stop, advance(inbox, offsets[0], offsets[-1], here[1]))
                    applied = applied | set(offsets)
                except ERRORS:
                    reason, *here = resume(inbox, *here)
                    assert reason == "lost"
                    losses += 1
                assert applied >= set(range(lowest, here[0]))
    assert losses > 0


@pytest.mark.parametrize("metadata", [None, "", "北", "concordat2:0:1:1:1:1:50"])
def test_a_consumer_follows_an_offset_that_another_program_has_set(inbox, metadata):
    assert inbox.call("inbox_resume", *PARTITION, None, metadata) is None
    checkpoint = advance(inbox, 0, 9, metadata)
    assert resume(inbox, 10, checkpoint) == ("same", 10, checkpoint)
    assert resume(inbox, 50, metadata)[:2] == ("skipped", 50)
    assert resume(inbox, 3, checkpoint)[:2] == ("same", 3)


def test_a_consumer_does_not_wait_long_for_a_frozen_one(inbox):
    frozen = inbox.connect()
    inbox.run("BEGIN", on=frozen)
    inbox.call("inbox_advance", *PARTITION, 0, 0, None, on=frozen)
    limit = "SHOW lock_timeout" if isinstance(inbox, OnPostgres) else "SELECT @@innodb_lock_wait_timeout"
    before = inbox.run(limit)
    with pytest.raises(ERRORS, match="another session holds"):
        resume(inbox, 0, None)
    inbox.run("ROLLBACK", on=frozen)
    assert resume(inbox, 0, None)[:2] == ("same", 0)
    assert inbox.run(limit) == before
