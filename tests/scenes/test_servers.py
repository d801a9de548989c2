"""Scenes that only the stores on MySQL and MariaDB play."""

import needs
import pytest
import stage
from stage import new_id

pytestmark = pytest.mark.timeout(func_only=True)


def play_on(kind, stores, name=""):
    if kind == "mysql":
        needs.mysql()
    return lambda scene: stage.play([store for store in stores if store.kind == kind], name, scene)


def test_the_stores_on_mysql_have_their_server():
    """Without it the other scenes leave these stores out."""
    needs.mysql()


def test_a_prepare_without_xa_names_the_remedy(stores):
    @play_on("mariadb", stores, "a_prepare_without_xa_names_the_remedy")
    def _(store):
        xid = new_id()
        answer = store.work("prepare", xid, ["insert", xid], participant=store.participant)
        assert (answer.member("vote"), "reservation" in answer.member("reason"), store.items(xid)) == ("no", True, [])


@pytest.mark.parametrize("kind", ["mysql", "mariadb"])
def test_a_step_is_undone_once(stores, kind):
    @play_on(kind, stores)
    def _(store):
        xid = new_id()
        store.work("commit-one-phase", xid, ["insert", xid])
        undo = {"compensates": "a", "branch": 0, "payload": {"do": [["sql", f"INSERT INTO note VALUES ('{xid}a')"]]}}
        for _ in range(2):
            store.end("commit-one-phase", xid, branch=32768, payload=undo | {"result": None})
        sealed = store.until_answered("seal", xid, headers={"Concordat-Results": "1"})
        assert (store.notes(xid), sealed.member("kind")) == (["a"], "undone")
