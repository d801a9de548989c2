"""Each adapter reads the warning of a cancelled wait. tests/languages/test_standby_waits.py has more kinds of calls."""

from functools import partial

import pytest
from language import LANGUAGES
from stack import call, wait_until
from stage import new_id
from standby_waits import Canceller
from test_branches import reservation

pytestmark = pytest.mark.timeout(func_only=True)

# These stores cannot see the warning at the end of the work, so they must know of the standby from a readiness check.
NEED_A_CHECK = ("typescript/postgres",)
WRITE = "SELECT pg_logical_emit_message(true, 'probe', '')"


def test_a_standby_that_becomes_synchronous_counts_at_once(play, postgres):
    def scene(store):
        if store.kind != "postgresql" or not store.name.startswith(tuple(LANGUAGES)):
            return
        if store.name.startswith(NEED_A_CHECK):
            wait_until(lambda: call("GET", f"{store.url}/readyz").status == 200, "the service is ready")
        branch, step = xids[store] = new_id(), new_id()
        payload = {"do": [["hooks", branch]]}
        calls = (branch, "prepare", payload), (step, "commit-one-phase", {"do": []}), (branch, "commit", {})
        with Canceller(postgres, store.database) as canceller:
            canceller.withholds(lambda: store.send("prepare", branch, payload=payload), "the first prepare")
            for xid, operation, work in calls:
                canceller.withholds(partial(store.send, operation, xid, payload=work), operation)
            # The mark that a reservation has begun must reach the standby before `reserve` can have an effect.
            seat = new_id()
            canceller.withholds(lambda: store.send("prepare", seat, **reservation(store, seat)), "a reservation")
            assert store.notes(seat) == []
        seats[store] = seat

    xids, seats = {}, {}
    postgres.reload(synchronous_standby_names="absent")
    try:
        with Canceller(postgres, "postgres") as canceller:
            wait_until(lambda: canceller.during(lambda: postgres.execute("postgres", WRITE))[1], "commits wait")
        play(scene)
    finally:
        postgres.reload(synchronous_standby_names="")
    for store, (branch, step) in xids.items():
        store.end("commit", branch)
        wait_until(lambda one=(store, branch): one[0].notes(one[1]) == [":commit"], f"{store.name} runs its hook")
        store.end("abort", seats[store], participant=f"{store.participant}-seats")
        assert store.work("commit-one-phase", step).member("outcome") == "committed"
        # Later scenes count statements, so the service must forget the standby.
        wait_until(lambda store=store: call("GET", f"{store.url}/readyz").status == 200, "the service is ready")
