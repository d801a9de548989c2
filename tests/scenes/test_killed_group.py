"""Three services in three languages, none in C++, finish a three-phase commit after all coordinators are killed."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from language import LANGUAGES
from secret_files import node_settings
from stack import STEADY, Cluster, call, register_participant, wait_until
from stage import new_id

pytestmark = pytest.mark.timeout(func_only=True)


def three_of(stores, first):
    """One store of each library in turn. A library is used again if need be, because C++ could hide its failure."""
    last_of = {store.name.split("/")[0]: store for store in stores}
    libraries = [store for language, store in last_of.items() if language in LANGUAGES]
    by_language = libraries or list(last_of.values())
    return [by_language[(first + one) % len(by_language)] for one in range(3)]


@pytest.mark.parametrize(("first", "outcome"), [(0, "committed"), (1, "aborted")])
def test_participants_finish_after_the_group_is_killed(stores, tmp_path, first, outcome):
    """The last branch waits for a row. Locks on the acceptors' rows then keep the pre-commit from its quorum."""
    stores = [store for store in stores if store.kind == "postgresql"]  # MySQL's acceptors wait for no lock
    if not stores:
        pytest.skip("CONCORDAT_STORES names no store on PostgreSQL")
    three, xid = three_of(stores, first), new_id()
    branches = [
        {"participant": store.participant, "payload": {"do": [["insert", f"{xid}{number}"]]}}
        for number, store in enumerate(three)
    ]
    gate, *acceptors = sessions = [psycopg.connect(one.dialect.url) for one in (three[2], *three[:2])]

    def count(store, what):
        return store.sql(f"SELECT count(*) FROM {what}")[0][0]

    def is_prepared(number):
        return f"concordat:{xid}:{number}" in three[number].prepared()

    with Cluster(3, tmp_path, STEADY | node_settings()) as cluster, ThreadPoolExecutor(1) as threads:
        cluster.start()
        for store in three:
            register_participant(cluster, store.participant, store.url, call_timeout="60s")
        gate.execute(f"INSERT INTO item (id) VALUES ('{xid}2')")
        body = {"protocol": "3pc", "timeout": "60s", "branches": branches}
        threads.submit(call, "PUT", f"{cluster.urls[0]}/v1/transactions/{xid}", body)
        wait_until(lambda: is_prepared(0) and is_prepared(1) and three[2].lock_waits(), "two votes, and a wait")
        if outcome == "committed":
            for number, session in enumerate(acceptors):
                session.execute(f"SELECT FROM concordat_branch WHERE (xid, branch) = ('{xid}', {number}) FOR UPDATE")
            gate.rollback()
            accepted = f"concordat_branch WHERE xid = '{xid}' AND accepted_value = 'committed'"
            wait_until(lambda: count(three[2], accepted) and three[0].lock_waits(), "the pre-commit arrives")
        for node in cluster.nodes:
            node.kill()
        for session in sessions:
            session.close()
        ended = [f"concordat_outcome WHERE (xid, branch, outcome) = ('{xid}', {one}, '{outcome}')" for one in range(3)]
        wait_until(lambda: all(map(count, three, ended)), f"all branches are {outcome}")
    assert [store.prepared() for store in three] == [[], [], []]
    assert [store.items(f"{xid}{one}") != [] for one, store in enumerate(three)] == [outcome == "committed"] * 3
