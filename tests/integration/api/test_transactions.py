"""Submitting, reading and listing transactions: what the API promises to clients."""

import json
import threading
import urllib.request

import pytest
from api_client import transaction
from fake_participant import answer
from stack import call, wait_until


def test_submission_is_answered_with_the_decision(api, make_participant):
    """POST waits for the decision and answers 200 with it; the payload reaches the participants byte for byte."""
    first, second = make_participant(), make_participant()
    got = api("POST", "/v1/transactions", transaction(first, second))
    assert got.status == 200
    assert got.json["outcome"] == "committed"
    assert got.json["reason"] == "all_voted_yes"
    xid = got.json["xid"]
    for participant in (first, second):
        wait_until(lambda: participant.of(xid, "commit"), "the commit is delivered")
        assert b'"payload":{"n": 1}' in participant.of(xid, "prepare")[0].raw


def test_one_no_aborts(api, make_participant, xid):
    """One refusal aborts everywhere, and the answer says who refused and why."""
    from fake_participant import answer

    willing, refusing = make_participant(), make_participant()
    refusing.script("prepare", answer(200, vote="no", reason="out of stock"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(willing, refusing))
    assert got.status == 200
    assert got.json["outcome"] == "aborted"
    assert got.json["reason"] == "participant_refused"
    assert "out of stock" in got.json["detail"]
    wait_until(lambda: willing.of(xid, "abort"), "the abort is delivered")
    assert not willing.of(xid, "commit") and not refusing.of(xid, "commit")


def test_same_xid_and_body_is_the_same_transaction(api, make_participant, xid):
    """A repeated PUT gets the recorded outcome; with another body it is refused and nothing happens."""
    first, second = make_participant(), make_participant()
    body = transaction(first, second)
    assert api("PUT", f"/v1/transactions/{xid}", body).json["outcome"] == "committed"
    again = api("PUT", f"/v1/transactions/{xid}", body)
    assert again.status == 200
    assert again.headers["idempotency-replayed"] == "true"
    assert len(first.of(xid, "prepare")) == 1
    api.problem("PUT", f"/v1/transactions/{xid}", 422, "xid-reused", transaction(first, second, timeout="7s"))


def test_idempotency_key(api, make_participant, xid):
    """The same key and body give the same transaction; the same key with another body is refused."""
    one, two = make_participant(), make_participant()
    key = {"Idempotency-Key": f"key-{xid}"}
    body = transaction(one, two)
    first = api("POST", "/v1/transactions", body, key).json["xid"]
    assert api("POST", "/v1/transactions", body, key).json["xid"] == first
    api.problem("POST", "/v1/transactions", 422, "idempotency-key-reused", transaction(one), key)


@pytest.mark.parametrize("identity", ["xid", "key"])
def test_equal_payloads_are_the_same_body(api, make_participant, xid, identity):
    """JSON libraries write members in any order; what a participant gets is the text that came first."""
    one, two = make_participant(), make_participant()
    method, target, headers = ("PUT", f"/v1/transactions/{xid}", {}) if identity == "xid" else (
        "POST", "/v1/transactions", {"Idempotency-Key": f"key-{xid}"})

    def order(payload):
        return {"branches": [{"participant": each.name, "payload": payload} for each in (one, two)]}

    first = api(method, target, order({"sku": "lamp", "price": {"eur": 10, "cent": 0}}), headers)
    again = api(method, target, order({"price": {"cent": 0, "eur": 10.0}, "sku": "lamp"}), headers)
    assert again.headers["idempotency-replayed"] == "true"
    assert (again.json["xid"], again.json["outcome"]) == (first.json["xid"], "committed")
    assert [list(call.body["payload"]) for call in one.of(first.json["xid"], "prepare")] == [["sku", "price"]]
    assert api(method, target, order({"sku": "lamp", "price": {"eur": 11, "cent": 0}}), headers).status == 422


def test_respond_async_and_wait(api, make_participant, xid):
    """Undecided is never 200: 202 with Location and Retry-After, and the long poll sees the decision."""
    from fake_participant import answer, hang

    slow, quick = make_participant(call_timeout="300ms"), make_participant()
    slow.script("prepare", hang(), answer(200, vote="yes"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(slow, quick), {"Prefer": "respond-async"})
    assert got.status == 202
    assert got.headers["location"] == f"/v1/transactions/{xid}"
    state = api("GET", got.headers["location"])
    while "outcome" not in state.json:
        state = api("GET", f"/v1/transactions/{xid}?wait=20s&wait_index={state.json['log_index']}")
    assert state.json["outcome"] == "committed"
    assert [event["event"] for event in state.json["timeline"]][0] == "begun"


def test_wait_is_limited_by_the_client(api, make_participant, xid):
    """Prefer: wait=1 gives up waiting after a second; the transaction goes on."""
    from fake_participant import hang

    slow, quick = make_participant(call_timeout="5s"), make_participant()
    slow.script("prepare", hang())
    got = api("PUT", f"/v1/transactions/{xid}", transaction(slow, quick, timeout="3s"), {"Prefer": "wait=1"})
    assert got.status == 202
    assert "outcome" not in got.json
    done = api("GET", f"/v1/transactions/{xid}?wait=20s&wait_index={got.json['log_index']}")
    assert done.json["outcome"] == "aborted"
    assert done.json["reason"] == "deadline_passed"


def test_wait_for_completion(api, make_participant, xid):
    """wait_for: completion answers only after every participant has acknowledged."""
    first, second = make_participant(), make_participant()
    got = api("PUT", f"/v1/transactions/{xid}", transaction(first, second, wait_for="completion"))
    assert (got.status, got.json["state"]) == (200, "committed")
    assert first.of(xid, "commit") and second.of(xid, "commit")


def test_interactive_transaction(api, make_participant):
    """Open, enlist twice, commit; afterwards nothing more can be enlisted."""
    first, second = make_participant(), make_participant()
    opened = api("POST", "/v1/transactions", {"mode": "interactive"})
    assert opened.status == 201
    path = opened.headers["location"]
    for participant in (first, second):
        assert api("POST", f"{path}/branches", {"participant": participant.name, "payload": 7}).status == 201
    done = api("POST", f"{path}/commit", {})
    assert (done.status, done.json["outcome"], len(done.json["branches"])) == (200, "committed", 2)
    api.problem("POST", f"{path}/branches", 409, "registration-closed", {"participant": first.name, "payload": 1})
    api.problem("POST", f"{path}/abort", 409, "already-decided", {})


def test_an_enlistment_with_a_key_counts_once(api, make_participant):
    """The key names the branch within its transaction."""
    branch = {"participant": make_participant().name, "payload": {"x": 1, "y": 2}}
    path = api("POST", "/v1/transactions", {"mode": "interactive"}).headers["location"]
    answers = [api("POST", f"{path}/branches", branch, headers={"Idempotency-Key": key}) for key in "aab"]
    assert [(one.status, len(one.json["branches"])) for one in answers] == [(201, 1), (201, 1), (201, 2)]
    changes = [{"payload": {"y": 2, "x": 1}}, {"payload": 8}, {"participant": make_participant().name}]
    answers = [api("POST", f"{path}/branches", branch | one, headers={"Idempotency-Key": "a"}) for one in changes]
    assert [len(one.json["branches"]) for one in answers] == [2, 3, 4]
    api("POST", f"{path}/abort", {})


def test_an_operator_ends_a_single_branch_that_cannot_be_sealed(api, make_participant, xid):
    """No answer proves that a copy of the call has not committed."""
    only = make_participant()
    for operation in ("commit-one-phase", "seal"):
        only.script(operation, *[answer(401)] * 100)
    path = f"/v1/transactions/{xid}"
    api("PUT", path, transaction(only), {"Prefer": "respond-async"})
    wait_until(lambda: only.of(xid), "it is called")
    assert api("POST", f"{path}/abort", {}, {"Prefer": "respond-async"}).status == 202
    wait_until(lambda: "seal" in [one.operation for one in only.of(xid)], "it is sealed")
    word = {"step": "0", "reason": "not in the books"}
    api.problem("POST", f"{path}/settle", 409, "nothing-to-settle", word)
    ended = api("POST", f"{path}/settle", word | {"force": True})
    assert (ended.status, ended.json["state"]) == (200, "aborted")


def test_entity_tag(api, make_participant, xid):
    """The ETag is the log index; an unchanged transaction is 304 without a body."""
    one, two = make_participant(), make_participant()
    api("PUT", f"/v1/transactions/{xid}", transaction(one, two, wait_for="completion"))
    got = api("GET", f"/v1/transactions/{xid}")
    assert got.headers["etag"] == f'"{got.json["log_index"]}"'
    assert api("GET", f"/v1/transactions/{xid}", headers={"If-None-Match": got.headers["etag"]}).status == 304


def test_only_what_is_new_is_put(api, make_participant, xid):
    """If-None-Match: * (RFC 9110, 13.1.2) replaces nothing, and does not hide that an earlier copy of the request may have begun it."""
    one, two = make_participant(), make_participant()
    only_new = {"If-None-Match": "*"}
    target, body = f"/v1/transactions/{xid}", transaction(one, two)
    assert api("PUT", target, body, headers=only_new).status == 200
    problem = api.problem("PUT", target, 412, "already-exists", body, headers=only_new)
    assert (problem["effect"], problem["xid"]) == ("unknown", xid)
    assert api("PUT", target, body).json["outcome"] == "committed"
    target, definition = f"/v1/participants/{one.name}-2", {"base_url": one.url}
    assert api("PUT", target, definition, headers=only_new).status == 200
    api.problem("PUT", target, 412, "already-exists", {"base_url": two.url}, headers=only_new)
    assert api("GET", target).json["base_url"] == one.url
    api.problem("POST", "/v1/transactions", 400, "invalid-request", transaction(one, two), headers=only_new)


def test_entity_tag_hides_no_trouble(api, make_participant, xid):
    """While a participant does not acknowledge, whoever polls with the ETag sees attempts and errors."""
    deaf, sane = make_participant(), make_participant()
    deaf.script("commit", answer(500))
    tag = api("PUT", f"/v1/transactions/{xid}", transaction(deaf, sane, wait_for="decision")).headers["etag"]

    def attempts():
        got = api("GET", f"/v1/transactions/{xid}", headers={"If-None-Match": tag})
        failing = [one for one in got.json["branches"] if one.get("last_error")] if got.status == 200 else []
        return max((one["attempts"] for one in failing), default=0)

    wait_until(lambda: attempts() > 2, "three attempts are told")


def test_list_pages_and_filters(api, make_participant, xid):
    """Pages are disjoint and complete; filters select."""
    one, two = make_participant(), make_participant()
    wanted = [f"{xid}-{number}" for number in range(5)]
    for name in wanted:
        api("PUT", f"/v1/transactions/{name}", transaction(one, two, wait_for="completion"))
    seen, cursor = [], ""
    while True:
        page = api("GET", f"/v1/transactions?limit=2&xid_prefix={xid}{cursor}").json
        seen += [item["xid"] for item in page["transactions"]]
        if "next_cursor" not in page:
            break
        cursor = f"&cursor={page['next_cursor']}"
    assert sorted(seen) == wanted
    found = api("GET", f"/v1/transactions?participant={one.name}&state=committed").json["transactions"]
    assert {item["xid"] for item in found} == set(wanted)
    assert api("GET", f"/v1/transactions?participant={one.name}&state=aborted").json["transactions"] == []


def test_inquiry_aborts_what_is_unknown(api, make_participant, xid):
    """An inquiry about an unknown xid is answered abort, and a late submission meets that decision."""
    first, second = make_participant(), make_participant()
    assert api("GET", f"/v1/inquiry/{xid}").json == {"xid": xid, "outcome": "aborted"}
    late = api("PUT", f"/v1/transactions/{xid}", transaction(first, second))
    assert late.json.get("outcome") != "committed"
    assert not first.of(xid, "commit")


def test_trace_is_continued(api, make_participant, xid):
    """Participants see the client's trace as it was sent: no span stands between them that nobody has recorded."""
    one, two = make_participant(), make_participant()
    trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
    api("PUT", f"/v1/transactions/{xid}", transaction(one, two),
        {"traceparent": trace, "tracestate": "vendor=1"})
    assert one.of(xid, "prepare")[0].headers["tracestate"] == "vendor=1"
    assert one.of(xid, "prepare")[0].headers["traceparent"] == trace


def events_until(api, xid, last, act):
    """What a reader of the events hears of the transaction while `act` runs, by their names."""
    stream = urllib.request.urlopen(f"{api.url}/v1/events", timeout=20)
    assert stream.headers["Content-Type"] == "text/event-stream"
    assert stream.readline().startswith(b":")
    worker = threading.Thread(target=act)
    worker.start()
    seen = {}
    while last not in seen:
        line = stream.readline()
        if line.startswith(b"data: "):
            event = json.loads(line[6:])
            api.specification.validate(event, {"$ref": "#/components/schemas/Event"})
            if event["xid"] == xid:
                seen[event["event"]] = event
    worker.join()
    stream.close()
    return seen


def test_events_are_streamed(api, make_participant, xid):
    """A subscriber sees begin and decision of a transaction as server-sent events that match the schema."""
    submitted = transaction(make_participant(), make_participant())
    seen = events_until(api, xid, "decided", lambda: call("PUT", f"{api.url}/v1/transactions/{xid}", submitted))
    assert seen["decided"]["outcome"] == "committed"
    assert "begun" in seen


def test_events_tell_steps_of_sagas(api, make_participant, xid):
    hotel = make_participant()
    hotel.script("commit-one-phase", answer(200, outcome="committed", result=9))
    submitted = {"protocol": "saga", "steps": [{"name": "hotel", "participant": hotel.name, "payload": 1, "compensation": None}]}
    seen = events_until(api, xid, "decided", lambda: call("PUT", f"{api.url}/v1/transactions/{xid}", submitted))
    assert (seen["step"]["step"], seen["step"]["phase"]) == ("hotel", "done")


def test_three_phase_commit(api, make_participant, xid):
    """Through pre-commit at a quorum; the third may hear of it while it commits."""
    participants = [make_participant() for _ in range(3)]
    got = api("PUT", f"/v1/transactions/{xid}", transaction(*participants, protocol="3pc", wait_for="completion"))
    assert (got.status, got.json["outcome"]) == (200, "committed")
    operations = [[call.operation for call in one.of(xid)] for one in participants]
    assert all(calls.index("prepare") < calls.index("commit") for calls in operations)
    in_time = [calls for calls in operations if "pre-commit" in calls[:calls.index("commit")]]
    assert len(in_time) >= 2, operations


def test_one_branch_commits_in_one_phase(api, make_participant, xid):
    """A single branch needs no vote: one call does it all."""
    only = make_participant()
    got = api("PUT", f"/v1/transactions/{xid}", transaction(only, wait_for="completion"))
    assert got.json["outcome"] == "committed"
    assert [one.operation for one in only.of(xid)] == ["commit-one-phase"]


def test_metrics_say_what_took_how_long(cluster, api, make_participant, xid):
    """Decisions, each participant and the log's fsyncs, so that a slow one can be told from the others."""
    one, two = make_participant(), make_participant()
    assert api("PUT", f"/v1/transactions/{xid}", transaction(one, two)).json["outcome"] == "committed"
    text = call("GET", f"{cluster.nodes[0].url}/metrics").text
    for series in ('concordat_decision_duration_seconds_count{protocol="2pc"}',
                   f'concordat_participant_request_duration_seconds_count{{participant="{one.name}"}}',
                   "concordat_log_sync_duration_seconds_count"):
        value = next(float(line.rpartition(" ")[2]) for line in text.splitlines() if line.startswith(series))
        assert value > 0, series
    assert f'concordat_participant_requests_unanswered_total{{participant="{one.name}"}} 0' in text
