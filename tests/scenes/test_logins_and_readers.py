"""A change of login and a failover do no harm. Each scene starts its own services."""

from functools import partial

import pytest
import stage
from replicas import library_stores
from stage import new_id
from test_old_schemas import create

pytestmark = pytest.mark.timeout(func_only=True)


@pytest.fixture
def with_own_logins(server_of, group, tmp_path):
    database = partial(create, installed=None, granted=None)
    with library_stores(["postgresql"], server_of, group, group.url, tmp_path, "-login", database) as stores:
        for store in stores:
            store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
        yield stores


def test_a_branch_of_another_login_is_left_to_its_owner(with_own_logins):
    def scene(store):
        for decision, verb in (("commit", "COMMIT"), ("abort", "ROLLBACK")):
            xid = new_id()
            store.dialect.prepare(xid, {"operation": "prepare", "epoch": 1}, f"INSERT INTO note VALUES ('{xid}')")
            answer = store.send(decision, xid)
            assert answer.status == 503, answer.text
            assert store.prepared() == [store.dialect.gid(xid)]
            store.dialect.end(verb, store.dialect.gid(xid))
            store.end(decision, xid)
            assert store.notes(xid) == [""] * (decision == "commit")
        assert store.sql("SELECT kind FROM concordat_alarm") == []

    stage.play(with_own_logins, "a_branch_of_another_login_is_left_to_its_owner", scene)
