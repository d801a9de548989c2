"""A running service uses corrected SQL as soon as its database has it. These corrections stay, and do no harm."""

import time
from functools import partial

import pytest
import stage
from corrected_sql import CorrectedSql
from stack import call, wait_until
from stage import new_id, repeat


@pytest.mark.sample("databases")
def test_a_running_service_calls_corrected_procedures(cast, tmp_path):
    sources = CorrectedSql(tmp_path)
    for kind in ("postgresql", "mysql"):
        sources.edit(f"{kind}/branch.sql", "'never done, and given up'", "'never done, and given up (corrected)'")
    sources.edit("mysql/inbox.sql", "id_hash = the_hash ON DUPLICATE", "id_hash = the_hash, repeats = 77 ON DUPLICATE")
    sources.edit("mysql/prepare.sql", "outcome = 'committed', reason = '',", "outcome = 'committed', reason = NULL,")
    for_postgresql, for_mysql = sources.generate()

    def scene(store):
        def is_corrected():
            call("GET", f"{store.url}/readyz")
            return "(corrected)" in store.until_answered("seal", new_id()).text

        assert not is_corrected()
        store.dialect.sql(
            *(for_postgresql if store.kind == "postgresql" else for_mysql).split("-- statement-breakpoint")
        )
        wait_until(is_corrected, "the service answers with the corrected text")
        xid = new_id()
        store.prepare(xid)
        store.end("commit", xid)
        if store.kind == "mysql":
            assert store.sql(f"SELECT reason FROM concordat_outcome WHERE xid = '{xid}'") == [(None,)]
        if store.kind != "postgresql":
            record = {"topic": xid, "partition": 0, "offset": 0, "time_ms": int(time.time() * 1000)}
            repeat(partial(store.post, "/once", **record, headers={"id": xid}))
            assert store.sql(f"SELECT 1 FROM concordat_inbox_id WHERE topic = '{xid}' AND repeats >= 77")

    callers = [store for store in cast if not store.name.startswith("cpp/")]  # C++ has its own statements
    stage.play(callers, "a_running_service_calls_corrected_procedures", scene)
