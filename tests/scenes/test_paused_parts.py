"""A service whose participant is paused takes no part in joined transactions."""

import pytest
from stack import call
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)


@pytest.mark.sample("web")
def test_a_paused_part_is_rolled_back(play, node):
    def names_the_pause(answer):
        return "paused" in answer.text

    @play
    def _(store):
        participant, xid, item = f"{node.direct}/v1/participants/{store.participant}", node.open(), new_id()
        work, headers = {"do": [["insert", item]]}, {"Concordat-Transaction": xid}
        repeat(lambda: call("POST", f"{participant}/pause", {}))
        try:
            callee = repeat(lambda: call("POST", f"{store.url}/joined", work, 90, headers), names_the_pause)
            caller = repeat(lambda: store.post("/transaction", **work), names_the_pause)
        finally:
            repeat(lambda: call("POST", f"{participant}/resume", {}))
        assert (callee.status, callee.member("code"), caller.member("result")) == (503, "unavailable", "aborted")
        assert (node.steps(xid), store.items(item), store.prepared()) == ([], [], [])
        node.abort(xid)
