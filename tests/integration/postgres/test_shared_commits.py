"""The steps of a batch share a commit, and each gets the answer that it would get alone.

test_differential.py compares their rows with plain SQL, and has every obstacle.
"""

import psycopg
import pytest
from batches import INSERT, batch, commits_of, insert, new_xids, shares, wait_until_shared
from stack import wait_until
from use_stories import FIRST

TAKE = "UPDATE item SET value = value - 1 WHERE name = $1 AND value > 0"


def take(name):
    return {"require": TAKE, "values": [name], "reason": f"no {name}"}


def counter(service, name):
    """The service prints its metrics when it stops."""
    return next(float(line.split()[1]) for line in service.lines if line.startswith(f"concordat_branch_{name}_total "))


@pytest.fixture
def service(database):
    return database.service(batch_patience_ms=60_000, after_commit="throw")


def test_steps_share_a_commit_and_answer_the_same_when_they_are_repeated(database, service):
    def payloads(xids):
        return {xid: {"steps": [insert(xid), {"hooks": "it"}], "result": f'["{xid}", "\\\\"]'} for xid in xids}

    xids = wait_until_shared(database, service, payloads)
    expected = [
        {"status": 200, "outcome": "committed", "result": [xid, "\\"], "use": FIRST, "state": "committed"}
        for xid in xids
    ]
    service.stop()
    assert (
        counter(service, "steps")
        == database.execute("SELECT count(*) FROM item")[0][0]
        > counter(service, "step_commits")
    )
    assert all(f"hook {xid} it committed\n" in service.lines for xid in xids)
    assert service.lines.count("after commit\n") == counter(service, "steps")
    service.start()
    for _ in range(3):
        assert batch(service, payloads(xids)) == expected
    assert [database.count(xid) for xid in xids] == [1] * len(xids)


def test_a_refusal_or_an_error_changes_no_other_answer(database, service):
    database.execute("INSERT INTO item VALUES ('none', 0)")
    trouble = [
        [insert("lost"), take("none"), insert("lost")],
        [insert("lost"), {"add": INSERT.replace("1)", "$2)"), "values": ["lost", "no number"]}],
        [insert("lost"), {"throw": "told to"}],
        [insert("lost"), {"later": 10}],
    ]

    def alone(number, steps):
        return batch(service, {f"alone-{number}": {"steps": steps}})[0]

    expected = [alone(number, steps) for number, steps in enumerate(trouble)]
    assert [answer.get("outcome") for answer in expected] == ["aborted"] * 3 + [None]

    def share_beside_trouble(names):
        good = [[insert(name)] for name in names[:8]]
        mixed = [*good[:2], *trouble, *good[2:]]
        answers = batch(service, {name: {"steps": steps} for name, steps in zip(names, mixed, strict=True)})
        assert answers[2:6] == expected
        assert [answer["outcome"] for answer in answers[:2] + answers[6:]] == ["committed"] * 8
        assert [database.count(name) for name in [*names[:8], "lost"]] == [1] * 8 + [0]
        return commits_of(database, names[:2] + names[6:]) < 8

    wait_until(lambda: share_beside_trouble(new_xids(12)), "the good steps share a commit")


def until_a_group_meets(limit, database, scene):
    """Repeats the scene, because on a busy machine its steps may miss each other."""

    def count():
        return database.cluster.log.read_text().count(f"canceling statement due to {limit}")

    before = count()
    wait_until(lambda: scene() or count() > before, f"a group meets its {limit}")


def test_a_step_that_waits_for_a_row_delays_no_other_and_has_its_own_time(database, service, pool):
    database.execute("INSERT INTO item VALUES ('hot', 1000000), ('free', 1000000)")
    waits_long = (
        "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query_start < now() - interval '100 ms'"
    )

    def scene():
        wait_until_shared(database, service, lambda xids: {xid: {"steps": [take("free")]} for xid in xids})
        names = dict(zip(new_xids(5), ["free", "free", "hot", "free", "free"], strict=True))
        ended = f"SELECT count(*) FROM concordat_outcome WHERE xid = ANY (ARRAY{list(names)})"
        with psycopg.connect(database.url) as holder:
            holder.execute("UPDATE item SET value = value WHERE name = 'hot'")
            answers = pool.submit(batch, service, {xid: {"steps": [take(name)]} for xid, name in names.items()})
            wait_until(
                lambda: database.execute(ended) == [(4,)] and database.execute(waits_long), "only one step waits"
            )
        assert [answer["outcome"] for answer in answers.result()] == ["committed"] * 5

    until_a_group_meets("lock timeout", database, scene)


def test_a_slow_statement_gets_its_own_time(database, service):
    def counting(xids, numbers):
        count = "INSERT INTO item SELECT $1, count(*) FROM generate_series(1, $2::int)"
        return {
            xid: {"steps": [{"add": count, "values": [xid, str(number)]}]}
            for xid, number in zip(xids, numbers, strict=False)
        }

    def scene():
        wait_until_shared(database, service, lambda xids: counting(xids, range(100)))
        xids, numbers = new_xids(3), [2, 2_000_000, 3]
        assert [answer["outcome"] for answer in batch(service, counting(xids, numbers))] == ["committed"] * 3
        found = database.execute(f"SELECT name, value FROM item WHERE name = ANY (ARRAY{xids})")
        assert sorted(found) == sorted(zip(xids, numbers, strict=True))

    until_a_group_meets("statement timeout", database, scene)


def test_sharing_ends_with_a_trigger_and_returns_without_it(database, service):
    wait_until_shared(database, service)
    database.execute(
        "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
        "CREATE TRIGGER note AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION note()"
    )
    assert not shares(database, service)
    database.execute("DROP TRIGGER note ON item")
    wait_until_shared(database, service)


def test_the_name_of_a_time_column_may_be_a_part_of_other_words(database, service):
    database.execute(
        "CREATE TABLE placed_orders (id text PRIMARY KEY, at timestamptz DEFAULT now(), placed date DEFAULT now())"
    )
    wait_until_shared(
        database,
        service,
        lambda xids: {
            xid: {"steps": [{"add": "INSERT INTO placed_orders (id) VALUES ($1)", "values": [xid]}]} for xid in xids
        },
    )


@pytest.mark.parametrize(
    "options", [{"isolation": "serializable"}, {"style": "reservation"}, {"setting": "app.tenant"}], ids=str
)
def test_steps_of_other_services_run_alone(database, options):
    service = database.service(batch_patience_ms=60_000, **options)
    assert not any(shares(database, service, metadata={"tenant": "a"}) for _ in range(10))


def test_undos_and_single_branches_run_alone(database, service):
    def undos(xids):
        return {
            xid: {"compensates": "a", "branch": 0, "payload": {"steps": [insert(xid)]}, "result": None} for xid in xids
        }

    wait_until_shared(database, service)
    assert not any(shares(database, service, undos, branch=32768) for _ in range(3))
    assert not any(shares(database, service, headers={}) for _ in range(3))
