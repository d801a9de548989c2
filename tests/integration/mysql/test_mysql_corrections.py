"""Every database ends with the definitions of migrations/functions and migrations/tables, and keeps them."""

import re

import pytest
import released
from corrected_sql import CorrectedSql, under_load
from mysql_branches import work
from page_participant import Participant
from stack import SOURCE
from test_mysql_schema import SQL, run_whole, schema


def definitions(database):
    """The tables, and the newest revision of each procedure. Only calls of newest revisions lose their number."""
    tables = [database.execute(f"SHOW CREATE TABLE {name}") for (name,) in database.execute("SHOW TABLES")]
    query = "SELECT routine_name, routine_definition FROM information_schema.routines WHERE routine_schema = DATABASE()"
    bodies = {name: body.rstrip(";") for name, body in database.execute(query)}
    newest = {re.sub(r"_\d+$", "", name): name for name in sorted(bodies, key=lambda name: (len(name), name))}
    newest.pop("concordat_seen", None)  # only its published revision is left
    plain = {f"CALL {numbered}": f"CALL {name}" for name, numbered in newest.items()}
    return tables, {name: re.sub(r"CALL \w+", lambda call: plain[call[0]], bodies[newest[name]]) for name in newest}


@pytest.mark.parametrize("commit", released.since("0.4.0"))
@pytest.mark.sampled("commit", "style", keep=2)
def test_an_upgraded_database_equals_the_sources(new_database, commit):
    upgraded, fresh = new_database(), new_database()
    for path in released.paths(commit, "migrations/participant-mysql"):
        if path.endswith(".up.sql"):
            run_whole(upgraded, released.text(commit, path))
    assert schema("apply", "--database", upgraded.server.url(upgraded.name)).returncode == 0
    for path in [SOURCE / "migrations/tables/mysql.sql", *SOURCE.glob("migrations/functions/mysql/*.sql")]:
        run_whole(fresh, path.read_text(encoding="utf-8"))
    assert definitions(upgraded) == definitions(fresh)


@pytest.mark.sampled("style")
def test_a_correction_reaches_a_database_of_0_5_0_under_load(database, tmp_path):
    """`old` keeps the names that it has found first, as a replica of 0.5.0 does."""

    def participant():
        return Participant(database.server, database.name, reserves=database.style != "xa")

    def transact(xid):
        assert old.answer("prepare", xid, payload=work(xid))["vote"] == "yes"
        assert participant().answer("commit", xid)["outcome"] == "committed"

    sources = CorrectedSql(tmp_path).edit("mysql/branch.sql", "the prepared branch is lost", "corrected")
    sources.edit("mysql/prepare.sql", "connect to the primary", "a prepared branch has called this").generate()
    released_bundle = released.text(released.commit_of("0.5.0"), "migrations/participant-mysql.sql")
    run_whole(database, released_bundle)
    old = participant()
    assert old.answer("prepare", "in-doubt", payload=work("in-doubt"))["vote"] == "yes"
    with under_load(transact) as xids:
        for path in sorted(sources.folder.glob("participant-mysql/*.up.sql"))[14:]:
            run_whole(database, path.read_text(encoding="utf-8"))
        assert participant().answer("commit", "lost")["reason"] == "corrected"
        assert participant().answer("commit", "in-doubt")["outcome"] == "committed"
        for bundle in (sources.bundle("-mysql"), SQL, released_bundle):  # these wait for prepared branches
            run_whole(database, bundle)
            assert participant().answer("commit", "lost")["reason"] == "corrected"
    assert old.answer("commit", "lost")["reason"] == "the prepared branch is lost"
    assert {database.count(xid) for xid in [*xids, "in-doubt"]} == {1}
    assert database.undecided() == []
