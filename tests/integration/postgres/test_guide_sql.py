"""Runs the SQL for consumers and lock holders in docs/guides."""

import subprocess

from branch_process import Database
from guide_snippets import statement


def test_a_record_is_new_only_once(database: Database) -> None:
    seen = statement("events", "SELECT concordat_receive")
    assert database.execute(seen) == [(False,)]
    database.execute(statement("events", "SELECT concordat_inbox_maintain"))
    assert database.execute(seen) == [(True,)]


def test_an_older_token_is_rejected(database: Database) -> None:
    def errors_of(script: str) -> str:
        psql = ["psql", "-X", "-v", "VERBOSITY=verbose", database.url]
        return subprocess.run(psql, input=script, text=True, capture_output=True, check=True, timeout=120).stderr

    write = statement("locks", "SELECT concordat_fence")
    assert errors_of(write) == ""
    assert "LK409" in errors_of(write.replace("0001)", "0000)"))
