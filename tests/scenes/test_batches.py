"""Several calls arrive in one request. The C++ SDK takes another form of batch, and has tests of its own."""

import json
import uuid
from functools import partial

import psycopg
import pytest
import stage
from retries import succeeds
from stack import call
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)

STEP = {"concordat-results": "1"}
MOST_CALLS = 256
INVALID = {"path": "/v1/branches/no/such/path", "headers": {}, "body": "{}"}


@pytest.fixture
def play(request, cast):
    libraries = [store for store in cast if not store.name.startswith("cpp/")]

    def play(scene, is_chosen=lambda _: True):
        stage.play(filter(is_chosen, libraries), request.node.originalname.removeprefix("test_"), scene)

    return play


def request_for(store, operation, xid, *actions, branch=0, headers=None):
    body = {"operation": operation, "epoch": 1, "attempt": 1, "participant": store.participant}
    if operation == "commit-one-phase":
        store.group.in_one_phase.add(xid)
    if operation == "prepare":
        body |= {"protocol": "2pc", "capability": "4f2a", "coordinators": [store.group.url], "participants": []}
    body["payload"] = {"do": actions}
    return {"path": f"/v1/branches/{xid}/{branch}/{operation}", "headers": headers or {}, "body": json.dumps(body)}


def send(store, requests, headers=None):
    return call(
        "POST", f"{store.url}/v1/branches/batch", {"requests": requests}, 60, store.credentials | (headers or {})
    )


def answers_to(store, *requests, headers=None):
    """Sends a batch, and repeats each call that was put off or still running. A batch of one waits for its call."""

    def answers(*some):
        batch = send(store, some, headers)
        assert batch.status == 200, batch.text
        return batch.member("answers")

    def is_final(answer):
        return answer["status"] < 500

    return [
        answer if is_final(answer) else repeat(lambda request=request: answers(request)[0], is_final)
        for request, answer in zip(requests, answers(*requests), strict=True)
    ]


@pytest.mark.sample("web")
def test_answers_offer_batches(play):
    @play
    def _(store):
        headers = store.work("commit-one-phase", new_id()).headers
        assert (headers.get("concordat-batch"), headers.get("concordat-batch-prepares")) == ("requests", "1")


def test_each_step_of_a_batch_has_its_own_answer_and_effect(play):
    @play
    def _(store):
        xid = new_id()
        step = partial(request_for, store, "commit-one-phase", xid)
        answers = answers_to(
            store,
            step(["insert", f"{xid}-kept"]),
            step(["insert", f"{xid}-dropped"], ["refuse", 'a "no" \\ ü'], branch=1),
            INVALID,
            INVALID | {"path": "/v1/branches/batch"},
            step(branch=2) | {"body": "["},
        )
        assert [one.get("outcome", one["status"]) for one in answers] == ["committed", "aborted", 404, 404, 400]
        assert (answers[1]["reason"], store.items(xid)) == ('a "no" \\ ü', [f"{xid}-kept"])


def test_each_prepare_of_a_batch_has_its_own_vote_and_effect(play):
    def scene(store):
        xid = new_id()
        store.end("abort", xid, branch=2)
        works = [[["insert", f"{xid}-{branch}"]] for branch in range(5)]
        works[1].append(["refuse", "sold out"])
        prepares = [request_for(store, "prepare", xid, *work, branch=branch) for branch, work in enumerate(works)]
        for _ in range(2):
            assert [one["vote"] for one in answers_to(store, *prepares)] == ["yes", "no", "no", "yes", "yes"]
        assert store.items(xid) == []
        store.end("commit", xid, branch=3)
        commits = [request_for(store, "commit", xid, branch=branch) for branch in (0, 3, 1, 4)]
        assert [one["status"] for one in answers_to(store, *commits)] == [200, 200, 409, 200]
        assert store.items(xid) == [f"{xid}-0", f"{xid}-3", f"{xid}-4"]

    play(scene, lambda store: store.prepares)


@pytest.mark.sample("databases")
def test_a_batch_tells_the_vote_that_its_other_prepare_waits_for(play):
    """On a machine that stands still the second one meets its lock time-out, and the scene begins again."""

    def has_answered_early(store):
        item, xids = new_id(), [new_id(), new_id()]
        store.sql(f"INSERT INTO item (id) VALUES ('{item}')")
        take = ["sql", f"UPDATE item SET quantity = quantity + 1 WHERE id = '{item}'"]
        prepares = [request_for(store, "prepare", xid, take) for xid in xids]
        answers = send(store, prepares).member("answers")
        winner = int(answers[0].get("vote") != "yes")
        store.end("abort", xids[winner])
        repeated = answers_to(store, prepares[1 - winner])[0]
        store.end("abort", xids[1 - winner])
        early = {"status": 503, "retry_after_ms": 0, "reason": "still running"}
        return (answers[winner].get("vote"), answers[1 - winner], repeated["vote"]) == ("yes", early, "yes")

    def scene(store):
        assert succeeds(store.name, partial(has_answered_early, store))

    play(scene, lambda store: store.prepares)


@pytest.mark.sample("databases")
def test_a_batch_waits_for_work_that_is_only_slow(cast):
    """The stores take turns, because the library waits for half a second at most.

    It answers after 50 ms if it cannot ask for blockers then.
    """

    def has_waited(store):
        slow = request_for(store, "commit-one-phase", new_id(), ["sql", "SELECT 1 FROM pg_sleep(0.15)"])
        return send(store, [INVALID, slow]).member("answers")[1].get("outcome") == "committed"

    libraries = [store for store in cast if store.kind == "postgresql" and not store.name.startswith("cpp/")]
    assert [
        store.name for store in libraries if not succeeds(store.name, partial(has_waited, store), 5, limit=0.05)
    ] == []


@pytest.mark.sample("databases")
def test_each_decision_of_a_batch_has_its_own_answer_and_effect(play):
    def scene(store):
        xid = new_id()
        store.prepare(xid, ["insert", f"{xid}-kept"])
        store.prepare(xid, ["insert", f"{xid}-dropped"], branch=1)
        answers = answers_to(store, request_for(store, "commit", xid), request_for(store, "abort", xid, branch=1))
        assert [one["outcome"] for one in answers] == ["committed", "aborted"]
        assert store.items(xid) == [f"{xid}-kept"]

    play(scene, lambda store: store.prepares)


@pytest.mark.sample("web")
def test_a_call_of_a_batch_sees_only_its_own_headers(play):
    @play
    def _(store):
        xid, traces = new_id(), [uuid.uuid4().hex for _ in range(3)]
        parents = [{"traceparent": f"00-{trace}-00f067aa0ba902b7-01"} for trace in traces]
        requests = [
            request_for(
                store, "commit-one-phase", xid, ["publish", xid, str(n), 1], ["describe"], branch=n, headers=STEP | own
            )
            for n, own in enumerate(parents[:2])
        ]
        answers = answers_to(store, *requests, headers=parents[2] | {"X-Tenant": "acme"})
        results = [one["result"] for one in answers]
        assert [(one["branch"], one["is_step"], one.get("tenant") or "") for one in results] == [
            (0, True, ""),
            (1, True, ""),
        ]
        events = {key: parent.split("-")[1] for key, _, parent in store.dialect.events(xid)}
        assert events == {"0": traces[0], "1": traces[1]}


@pytest.mark.sample("databases")
def test_a_batch_does_not_wait_for_a_step_that_waits_for_a_lock(play):
    """The step goes on. On a machine that stands still it meets its lock time-out, and the scene begins again."""

    def has_answered_early(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        take = ["sql", f"UPDATE item SET quantity = quantity + 1 WHERE id = '{xid}'"]
        store.prepare(xid, take)
        waiting = request_for(store, "commit-one-phase", xid, take, branch=1)
        _, early = send(store, [INVALID, waiting]).member("answers")
        store.end("commit", xid)
        has_committed = answers_to(store, waiting)[0]["outcome"] == "committed"
        assert store.sql(f"SELECT quantity FROM item WHERE id = '{xid}'") == [(1 + has_committed,)]
        return has_committed and early == {"status": 500, "reason": "still running"}

    def scene(store):
        assert succeeds(store.name, partial(has_answered_early, store))

    play(scene, lambda store: store.prepares)


@pytest.mark.sample("web")
def test_an_invalid_batch_has_no_effect(play):
    @play
    def _(store):
        xid = new_id()
        good = request_for(store, "commit-one-phase", xid, ["insert", xid])
        wrong = [None, 7, {}, *(good | change for change in ({"body": {}}, {"path": 1}, {"headers": None}))]
        for requests in (None, {"0": good}, [], [good] * (MOST_CALLS + 1), *([good, one] for one in wrong)):
            assert send(store, requests).status == 400, requests
        assert call("GET", f"{store.url}/v1/branches/batch", headers=store.credentials).status == 404
        assert store.state(xid) == "unknown"


def test_unfinished_calls_of_batches_are_limited(play, cast):
    """A coordinator repeats calls that still run, so a database that stands still would let them pile up."""
    chosen = {store.service: store for store in cast if store.kind == "postgresql"}.values()

    def scene(store):
        xid = new_id()
        waiting = [request_for(store, "learn", xid)] * (MOST_CALLS - 1)
        with psycopg.connect(store.dialect.url) as session:
            session.execute("INSERT INTO concordat_branch (xid, branch) VALUES (%s, 0)", (xid,))

            def is_full():
                answers = send(store, [INVALID, *waiting]).member("answers")
                return any(one["reason"] == "the service is busy" for one in answers)

            assert any(is_full() for _ in range(3))  # Each batch adds to the calls that still wait.
        assert answers_to(store, waiting[0]) == [{"status": 200}]

    play(scene, lambda store: store in chosen)
