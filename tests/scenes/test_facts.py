"""A service reports facts about itself and its database. The integration tests plant each fact of the database."""

import re

import pytest
from branch_process import CONTRACT
from mysql_server import SCHEMA
from stack import call
from stage import new_id, repeat
from test_decisions import full_pool

pytestmark = pytest.mark.timeout(func_only=True)
FACTS = "/v1/branches/facts"


def facts(store, is_final=lambda found: "database" in found, headers=None):
    """On a busy machine any read can be late."""

    def ask():
        answer = call("GET", store.url + FACTS, None, 60, store.credentials | (headers or {}))
        CONTRACT.check_answer("GET", FACTS, answer.status, answer.text)
        return answer

    return repeat(ask, lambda answer: answer.status == 200 and is_final(answer.json)).json


@pytest.mark.sample("web")
def test_facts_are_served_whatever_database_the_request_names(play):
    @play
    def _(store):
        found = facts(store, headers={"Concordat-Database": "0123456789abcdef"})
        library, database = store.name.partition("/")[0], found["database"]
        assert found["service"] == {"library": library, "strict": True, "has_secret": True, "groups": 1}
        assert (database["server"], database["name"], database["problem"]) == (store.kind, store.database, None)
        assert database["prepared"]["old"] is not None


@pytest.mark.sample("databases")
def test_facts_pass_a_full_pool(play):
    @play
    def _(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        store.prepare(xid, ["sql", f"UPDATE item SET version = 7 WHERE id = '{xid}'"])
        with full_pool(store, xid):
            facts(store)
            store.end("abort", xid)


def replace_facts(store, which):
    """The function becomes "missing", "original", or "silent" while a certain note exists."""
    is_silent, failing = "EXISTS (SELECT 1 FROM note WHERE id = 'silent')", store.dialect.failing
    if store.kind == "postgresql":
        original = (SCHEMA.parent / "functions/postgresql/facts.sql").read_text(encoding="utf-8")
        body = f"BEGIN WHILE {is_silent} LOOP PERFORM pg_sleep(0.5); END LOOP; RETURN ({failing}); END"
        silent = f"CREATE FUNCTION concordat_facts() RETURNS text LANGUAGE plpgsql AS $$ {body} $$"
        store.sql("DROP FUNCTION IF EXISTS concordat_facts")
    else:
        pattern = r"^CREATE PROCEDURE IF NOT EXISTS (concordat_facts_\d+)\(.*?^END;"
        found = list(re.finditer(pattern, SCHEMA.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL))
        original, body = found[-1][0], f"BEGIN WHILE {is_silent} DO DO SLEEP(0.5); END WHILE; {failing}; END"
        silent = f"CREATE PROCEDURE {found[-1][1]}(a int, b text, c text) {body}"
        store.dialect.sql(*(f"DROP PROCEDURE IF EXISTS {one[1]}" for one in found))
    if which != "missing":
        store.sql(original if which == "original" else silent)


@pytest.mark.sample("databases")
def test_facts_name_a_missing_migration_and_a_silent_database(play):
    def problem_with(words):
        return lambda found: words in found.get("problem", "") and "database" not in found

    @play
    def _(store):
        sleepers = "information_schema.processlist WHERE db = DATABASE() AND state = 'User sleep'"
        if store.kind == "postgresql":
            sleepers = "pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
        try:
            replace_facts(store, "missing")
            facts(store, problem_with("concordat schema apply"))
            store.sql("INSERT INTO note VALUES ('silent')")
            replace_facts(store, "silent")
            for _ in range(2):
                facts(store, problem_with("has not answered"))
            assert len(store.sql(f"SELECT 1 FROM {sleepers}")) <= 1, "the requests share one read"
            store.sql("DELETE FROM note WHERE id = 'silent'")
            facts(store, problem_with("as the scene says"))
        finally:
            store.sql("DELETE FROM note WHERE id = 'silent'")
            replace_facts(store, "original")
        facts(store)
