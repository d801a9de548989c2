"""What the C++ SDK sends to PostgreSQL for a branch."""

import re

import pytest
from round_trips import RoundTrips
from stack import SOURCE
from test_sessions import run
from use_stories import FIRST

TAKE = "UPDATE item SET value = value - 1 WHERE name = $1"


@pytest.fixture
def relayed(database):
    """A service, and the round trips that it has sent to its database."""
    with RoundTrips(database.cluster) as heard:
        service = database.service(url=heard.url(database.name))
        yield service, heard.trips
        service.stop()


def trips_with(text, trips):
    return [trip for trip in trips if any(text in statement for statement in trip)]


@pytest.mark.parametrize("ending", ["yes", "one phase"])
def test_a_branch_that_reads_nothing_takes_one_round_trip(database, relayed, ending):
    service, trips = relayed
    database.execute("INSERT INTO item VALUES ('lamp', 4)")
    forms = [TAKE, f"WITH one AS (SELECT 1) {TAKE}", f"{TAKE} AND name <> '; RETURNING'", f"{TAKE} RETURNING name;"]
    run(service, "x", ending, *({"require": form, "values": ["lamp"], "reason": "none"} for form in forms))
    [trip] = trips_with(TAKE, trips)
    assert (trip[0], "COMMIT" in trip or trip[-1].startswith("PREPARE")) == ("BEGIN", True)
    service.commit("x")
    assert database.execute("SELECT value FROM item") == [(0,)]


def test_the_source_lists_the_statements_of_a_first_prepare(relayed):
    source = (SOURCE / "participant-sdk/src/postgres/protocol/first_phase.cpp").read_text(encoding="utf-8")
    listed = [line.strip() for line in re.findall(r"^//     ([^…\n-]*)", source, re.MULTILINE)]
    service, trips = relayed
    assert service.prepare("x", {"add": "SELECT 1"}, context={"use": FIRST}).vote == "yes"
    [trip] = trips_with("PREPARE TRANSACTION 'concordat:x:0'", trips)
    assert [one[: len(start)] for one, start in zip(trip, listed, strict=True)] == listed


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_plans_for_small_tables_read_by_key(database, style):
    """A session keeps them while the tables grow."""
    database.execute("VACUUM ANALYZE")
    database.execute(f"ALTER DATABASE {database.name} SET session_preload_libraries = auto_explain")
    database.execute(f"ALTER DATABASE {database.name} SET auto_explain.log_min_duration = 0")
    service = database.service(style=style)
    start = database.cluster.log.stat().st_size
    for ending in ("no", "read_only"):
        answer = run(service, ending, ending, {"run": "SELECT current_setting('enable_seqscan')::boolean"})
        assert answer.vote == ending
    plans = database.cluster.log.read_bytes()[start:].decode().split("Query Text:")
    by_key = [plan for plan in plans if "WHERE (xid, branch) = ($1" in plan]
    assert by_key
    assert [plan for plan in by_key if "Seq Scan" in plan] == []
