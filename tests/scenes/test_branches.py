"""What a function knows of its branch, and what it can do with it."""

import json
import subprocess
import time
import uuid
from decimal import Decimal
from functools import partial

import pytest
from secret_files import file_for
from stack import call, program, wait_until
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)
STEP = {"Concordat-Results": "1"}


def test_the_function_knows_its_branch(play):
    @play
    def _(store):
        xid, results = new_id(), {"hotel": {"booking": 7}}
        payload = {"payload": {"do": [["describe"]]}, "results": results}
        answer = store.until_answered(
            "commit-one-phase", xid, branch=3, headers=STEP | {"X-Tenant": "acme"}, payload=payload
        )
        known = {"xid": xid, "branch": 3, "participant": store.participant, "is_step": True}
        assert answer.member("result") == known | {"results": results, "tenant": "acme"}, answer.text


def test_payloads_and_results_have_the_types_of_the_application(play):
    @play
    def _(store):
        def step(payload):
            name = f"{store.participant}-typed"
            return store.until_answered("commit-one-phase", new_id(), headers=STEP, participant=name, payload=payload)

        result = step({"id": "lamp", "quantity": 2}).member("result")
        assert (result["id"], Decimal(str(result["amount"])), result["date"]) == ("lamp", Decimal("12.5"), "2026-12-24")
        assert str(uuid.UUID(result["uuid"])) == result["uuid"]
        wrong = step({"id": "lamp", "quantity": "many"})
        assert wrong.member("outcome") == "aborted" and "quantity" in wrong.member("reason").lower(), wrong.text


def test_an_event_is_published_with_the_commit_and_its_trace(play):
    @play
    def _(store):
        topic, trace = new_id(), uuid.uuid4().hex
        for decision in ("abort", "commit"):
            xid = new_id()
            event = ["publish", topic, decision, {"text": "a \\ ü"}]
            headers = {"traceparent": f"00-{trace}-00f067aa0ba902b7-01"}
            if store.prepares:
                store.prepare(xid, event, headers=headers)
                assert store.dialect.events(topic) == []
                store.end(decision, xid)
            else:
                store.work("commit-one-phase", xid, event, *[["refuse", "no"]] * (decision == "abort"), headers=headers)
        [(key, payload, parent)] = store.dialect.events(topic)
        assert (key, json.loads(payload), parent.split("-")[1]) == ("commit", {"text": "a \\ ü"}, trace)


def test_many_events_keep_their_order_and_an_invalid_one_stops_all(play):
    @play
    def _(store):
        topic, xid = new_id(), new_id()
        payloads = [{"number": number, "text": "? $1 %s ' \\ ü"} for number in range(2 * 128 + 7)]
        action = ["publish-all", topic, "key"]
        store.prepare(xid, *([*action, some] for some in (payloads[:-1], [], payloads[-1:])))
        store.end("commit", xid)
        assert [json.loads(payload) for _, payload, _ in store.dialect.events(topic)] == payloads
        too_large = [*payloads, {"text": "x" * 900_000}]
        answer = store.work("commit-one-phase", new_id(), ["try", [*action, too_large]])
        assert (answer.member("outcome"), len(store.dialect.events(topic))) == ("committed", len(payloads)), answer.text


def test_a_record_takes_effect_once(play):
    @play
    def _(store):
        event, now = new_id(), int(time.time() * 1000)
        for offset, name in ((0, "a"), (0, "a"), (1, "a"), (2, "b")):
            record = {"topic": "orders", "partition": 0, "offset": offset, "time_ms": now}
            repeat(partial(store.post, "/once", **record, headers={"id": event + name}))
        assert store.notes(event) == ["a", "b"]


@pytest.mark.sample("databases")
def test_metrics_count_votes_and_outcomes(play):
    names = [f'concordat_branch_votes_total{{vote="{vote}"}}' for vote in ("yes", "no")]
    names.append('concordat_branch_outcomes_total{outcome="committed"}')

    @play
    def _(store):
        def counts():
            lines = call("GET", f"{store.url}/metrics").text.splitlines()
            values = dict(line.rsplit(" ", 1) for line in lines if line.startswith("concordat_"))
            return [float(values.get(name, 0)) for name in names]

        before, xid = counts(), new_id()
        store.prepare(xid, ["insert", xid])
        store.end("commit", xid)
        store.work("prepare", new_id(), ["refuse", "no"])
        assert [now - then for now, then in zip(counts(), before, strict=True)] == [1, 1, 1]


def reservation(store, xid, **more):
    """The members of a call whose three functions each leave a note."""
    payload = {one: [["sql", f"INSERT INTO note VALUES ('{xid}{one}')"]] for one in ("reserve", "confirm", "release")}
    return {
        "participant": f"{store.participant}-seats",
        "payload": {one: actions + more.get(one, []) for one, actions in payload.items()},
    }


def test_a_reservation_is_confirmed_or_released_once(play):
    @play
    def _(store):
        for decision, second in (("commit", "confirm"), ("abort", "release")):
            xid = new_id()
            members = reservation(store, xid)
            for _ in range(2):
                assert store.until_answered("prepare", xid, **members).member("vote") == "yes"
            assert (store.notes(xid), store.state(xid), store.prepared()) == (["reserve"], "prepared", [])
            for _ in range(2):
                store.end(decision, xid, participant=members["participant"])
            assert store.notes(xid) == [second, "reserve"]
        xid = new_id()
        for _ in range(2):
            done = store.until_answered("commit-one-phase", xid, **reservation(store, xid))
            assert (done.member("outcome"), store.notes(xid)) == ("committed", ["confirm", "reserve"])


@pytest.mark.sample("databases")
def test_a_reservation_is_released_after_a_refusal_and_by_recovery(play):
    @play
    def _(store):
        refused, forgotten = new_id(), new_id()
        members = reservation(store, refused, reserve=[["refuse", "sold out"]])
        assert store.until_answered("prepare", refused, **members).member("reason") == "sold out"
        assert wait_until(lambda: store.notes(refused), "the release runs") == ["release"]
        store.until_answered("prepare", forgotten, **reservation(store, forgotten))
        store.group.outcomes[forgotten] = "aborted"
        wait_until(lambda: store.notes(forgotten) == ["release", "reserve"], "recovery releases the reservation")


@pytest.mark.sample("databases")
def test_a_step_is_rejected_while_a_prepare_has_reserved_its_branch(play):
    """After any other answer the coordinator would repeat the step for as long as the reservation lasts."""

    @play
    def _(store):
        xid = new_id()
        members = reservation(store, xid)
        assert store.until_answered("prepare", xid, **members).member("vote") == "yes"
        answer = store.until_answered("commit-one-phase", xid, **members)
        assert (answer.status, store.notes(xid)) == (409, ["reserve"]), answer.text
        store.end("abort", xid, participant=members["participant"])


def test_a_confirmation_that_fails_is_repeated(play):
    @play
    def _(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        members = reservation(store, xid, confirm=[["insert", xid]])
        store.until_answered("prepare", xid, **members)
        assert store.send("commit", xid, participant=members["participant"]).status == 503
        assert (store.notes(xid), store.state(xid)) == (["reserve"], "prepared")
        store.sql(f"DELETE FROM item WHERE id = '{xid}'")
        store.end("commit", xid, participant=members["participant"])
        assert store.notes(xid) == ["confirm", "reserve"]


@pytest.mark.sample("databases")
def test_recovery_keeps_a_reservation_that_commits_in_one_phase(play):
    """The confirmation fails at first. A seal waits, and recovery confirms whatever the coordinators would say."""

    @play
    def _(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        members = reservation(store, xid, confirm=[["insert", xid]])
        repeat(lambda: store.send("commit-one-phase", xid, **members), lambda _: store.notes(xid))
        store.group.outcomes[xid] = "aborted"
        assert store.send("seal", xid, participant=members["participant"]).status in (500, 503)
        store.sql(f"DELETE FROM item WHERE id = '{xid}'")
        wait_until(lambda: len(store.notes(xid)) > 1, "recovery ends the reservation")
        done = store.until_answered("commit-one-phase", xid, **members)
        assert (done.member("outcome"), store.notes(xid)) == ("committed", ["confirm", "reserve"])


def test_the_check_calls_a_service_with_several_names_by_the_given_one(stores):
    store = stores[-1]  # its reservation prepares on every database
    command = [program("concordat"), "participant", "check", store.url, "--participant", f"{store.participant}-seats"]
    command += ["--secret-file", file_for(store.participant)]
    payloads = ["--yes", '{"reserve": [["insert", "$id"]]}', "--no", '{"reserve": [["refuse", "no"]]}']
    done = subprocess.run([*command, *payloads, "--only", "inquiry"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
