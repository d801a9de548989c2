"""Sagas over HTTP: steps in their order, what each participant gets, and the way back."""

import json

import pytest
from fake_participant import answer, hang
from stack import free_ports, wait_until

UNDO = 32768  # number of the first branch that undoes a step
DEADLINE = "2s"  # for sagas that must complete some steps before it passes, also on a busy machine


def step(participant, name, **members):
    members.setdefault("compensation", {})
    if members["compensation"] is Ellipsis:
        del members["compensation"]
    return {"name": name, "participant": participant.name, "payload": {"for": name}, **members}


def saga(*steps, **members):
    return {"protocol": "saga", "steps": list(steps), **members}


def phases(got):
    return [branch["phase"] for branch in got.json["branches"]]


def seen(participant, xid):
    return [(call.operation, call.branch) for call in participant.of(xid)]


def ended(api, xid):
    return wait_until(lambda: (got := api("GET", f"/v1/transactions/{xid}")).member("finished_at") and got, "the saga has ended")


def test_results_travel(api, make_participant, xid):
    """A step that uses results gets them beside its payload; clients read them, too, also later."""
    hotel, pay, letter = make_participant(), make_participant(), make_participant()
    hotel.script("commit-one-phase", answer(200, outcome="committed", result={"booking": "H-9"}))
    submitted = saga(step(hotel, "hotel"), step(pay, "pay", uses=["hotel"], pivot=True, compensation=...),
                     step(letter, "letter", compensation=...), wait_for="completion")
    got = api("PUT", f"/v1/transactions/{xid}", submitted)
    assert (got.status, got.json["outcome"], got.json["reason"]) == (200, "committed", "all_steps_done")
    assert [(branch["step"], branch["phase"]) for branch in got.json["branches"]] == [
        ("hotel", "done"), ("pay", "done"), ("letter", "done")]
    assert hotel.of(xid)[0].body["payload"] == {"for": "hotel"}
    assert hotel.of(xid)[0].headers["concordat-results"] == "1"
    assert pay.of(xid)[0].body["payload"] == {"payload": {"for": "pay"}, "results": {"hotel": {"booking": "H-9"}}}
    assert ended(api, xid).json["branches"][0]["result"] == {"booking": "H-9"}
    again = api("PUT", f"/v1/transactions/{xid}", submitted)
    assert again.json["branches"][0]["result"] == {"booking": "H-9"} and len(hotel.of(xid)) == 1


def test_a_refusal_undoes_what_is_done(api, make_participant, xid):
    """The last one first, each with its own result; a step behind the refused one was never begun, and nobody hears of it."""
    one, two, three, four = (make_participant() for _ in range(4))
    one.script("commit-one-phase", answer(200, outcome="committed", result=1), answer(200, outcome="committed"))
    three.script("commit-one-phase", answer(200, outcome="aborted", reason="sold out"))
    got = api("PUT", f"/v1/transactions/{xid}", saga(
        step(one, "one"), step(two, "two", compensation={"payload": {"fee": 0}}), step(three, "three"), step(four, "four")))
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "participant_refused")
    assert got.json["detail"] == f"{three.name}: sold out"
    assert phases(ended(api, xid)) == ["undone", "undone", "refused", "aborted"]
    assert seen(one, xid) == [("commit-one-phase", 0), ("commit-one-phase", UNDO)]
    assert seen(two, xid) == [("commit-one-phase", 1), ("commit-one-phase", UNDO + 1)]
    assert (seen(three, xid), seen(four, xid)) == ([("commit-one-phase", 2)], [])
    assert one.of(xid)[1].body["payload"] == {"compensates": "one", "branch": 0, "payload": {"for": "one"}, "result": 1}
    assert two.of(xid)[1].body["payload"] == {"compensates": "two", "branch": 1, "payload": {"fee": 0}, "result": None}
    assert two.of(xid)[1].at < one.of(xid)[1].at


def test_silence_is_sealed_at_the_deadline(api, make_participant, xid):
    """Whether it has happened is asked before anything is decided."""
    done, silent = make_participant(), make_participant(call_timeout="300ms")
    silent.script("commit-one-phase", hang())
    got = api("PUT", f"/v1/transactions/{xid}", saga(step(done, "done"), step(silent, "silent"), timeout=DEADLINE))
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "deadline_passed")
    assert got.json["detail"].startswith("not done in time: silent")
    assert phases(ended(api, xid)) == ["undone", "aborted"]


def test_a_service_that_is_down_keeps_nothing_booked(api, make_participant, xid):
    """Nobody listens at the pivot's address, so it has had no effect: the others are undone at the deadline, and the saga ends."""
    hotel, gone = make_participant(), make_participant()
    api("PUT", f"/v1/participants/{gone.name}", {"base_url": f"http://127.0.0.1:{free_ports(1)[0]}"})
    steps = [step(hotel, "hotel"), step(gone, "pay", pivot=True, compensation=...)]
    got = api("PUT", f"/v1/transactions/{xid}", saga(*steps, timeout=DEADLINE))
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "deadline_passed")
    assert got.json["detail"].startswith("not done in time: pay")
    assert phases(ended(api, xid)) == ["undone", "aborted"]


def test_a_saga_waits_for_a_participant_without_seal_and_says_why(api, make_participant, xid):
    done, lacking = make_participant(), make_participant(call_timeout="1s")
    lacking.script("commit-one-phase", hang())
    lacking.script("seal", answer(404, raw=b'{"title": "no such resource"}'))
    api("PUT", f"/v1/transactions/{xid}", saga(step(done, "done"), step(lacking, "lacking"), timeout=DEADLINE), {"Prefer": "respond-async"})
    wait_until(lambda: "does not serve seal: implement it" in api("GET", f"/v1/transactions/{xid}").text, "the cause is shown")
    assert {call.operation for call in lacking.of(xid)} == {"commit-one-phase", "seal"}
    lacking.script("seal", answer(200, outcome="aborted", reason="never done"))
    assert phases(ended(api, xid)) == ["undone", "aborted"]


def test_a_result_over_the_limit_is_the_participants_fault(api, make_participant, xid):
    """The step took effect, and nobody could undo it without its result: a person is told, and the saga waits for the repair."""
    hotel, pay = make_participant(), make_participant()
    too_much = answer(200, outcome="committed", result={"booking": "H-9", "rules": "x" * 16384})
    hotel.script("commit-one-phase", too_much, too_much, answer(200, outcome="committed", result={"booking": "H-9"}))
    hotel.script("seal", too_much)
    pay.script("commit-one-phase", answer(200, outcome="aborted", reason="no money"))
    got = api("PUT", f"/v1/transactions/{xid}", saga(step(hotel, "hotel"), step(pay, "pay"), wait_for="completion"))
    assert (got.json["outcome"], phases(got)) == ("aborted", ["undone", "refused"])
    assert hotel.of(xid)[-1].body["payload"]["result"] == {"booking": "H-9"}
    [alarm] = [event for event in api("GET", f"/v1/transactions/{xid}").json["timeline"] if event["event"] == "alarm"]
    assert alarm["detail"] == "the participant has committed, and its result has 16415 bytes; at most 16384 are allowed"


def test_a_person_settles_what_cannot_be_undone(api, make_participant, xid):
    """An alarm, a reason in the audit trail, and the saga ends; nothing that works can be settled by mistake."""
    shut, no = make_participant(), make_participant()
    shut.script("commit-one-phase", answer(200, outcome="committed"), answer(200, outcome="aborted", reason="account closed"))
    no.script("commit-one-phase", answer(200, outcome="aborted", reason="no"))
    api("PUT", f"/v1/transactions/{xid}", saga(step(shut, "shut"), step(no, "no")))
    stuck = wait_until(lambda: (got := api("GET", f"/v1/transactions/{xid}")).json["needs_attention"] and got, "somebody is needed")
    assert stuck.json["branches"][0]["last_error"] == "account closed"
    target = f"/v1/transactions/{xid}/settle"
    api.problem("POST", target, 409, "nothing-to-settle", {"step": "no", "reason": "x"})
    api.problem("POST", target, 400, "invalid-request", {"step": "shut"})
    settled = api("POST", target, {"step": "shut", "reason": "refunded, ticket 4711"})
    assert phases(settled) == ["settled", "refused"]
    assert ended(api, xid).json["state"] == "aborted"
    assert shut.of(xid)[-1].operation == "seal" and shut.of(xid)[-1].body["reason"] == "settled"
    trail = api("GET", f"/v1/audit?object={xid}").json["actions"]
    assert (trail[0]["action"], trail[0]["reason"]) == ("settle", "shut: refunded, ticket 4711")


def test_what_is_on_hold_follows_the_decision(api, make_participant, xid):
    """It is reserved in its turn, and confirmed or released when the saga is decided. Only the coordinators know when."""
    credit, hotel, pay = make_participant(), make_participant(), make_participant()
    steps = [step(credit, "credit", hold=True, compensation=...), step(hotel, "hotel"), step(pay, "pay", pivot=True, compensation=...)]
    got = api("PUT", f"/v1/transactions/{xid}", saga(*steps, wait_for="completion"))
    assert phases(got) == ["committed", "done", "done"]
    assert seen(credit, xid) == [("prepare", 0), ("commit", 0)]
    assert credit.of(xid)[0].at < hotel.of(xid)[0].at < pay.of(xid)[0].at < credit.of(xid)[1].at
    asked = credit.of(xid)[0].body
    assert asked["protocol"] == "2pc" and [peer["base_url"] for peer in asked["participants"] if peer["branch"] != 0] == [""]
    assert phases(api("GET", f"/v1/transactions/{xid}")) == ["committed", "done", "done"]

    pay.script("commit-one-phase", answer(200, outcome="aborted", reason="no money"))
    refused = api("PUT", f"/v1/transactions/{xid}-2", saga(*steps, wait_for="completion"))
    assert phases(refused) == ["aborted", "undone", "refused"]
    assert seen(credit, f"{xid}-2") == [("prepare", 0), ("abort", 0)]


def test_silence_of_a_step_on_hold(api, make_participant, xid):
    """Past the deadline it is asked until it answers when all others are done, for they cannot be told to wait; else it is released."""
    credit, hotel = make_participant(call_timeout="1100ms"), make_participant()
    credit.script("prepare", hang(), hang(), answer(200, vote="yes"))
    steps = [step(credit, "credit", hold=True, compensation=...), step(hotel, "hotel", after=[])]
    got = api("PUT", f"/v1/transactions/{xid}", saga(*steps, timeout=DEADLINE, wait_for="completion"))
    assert phases(got) == ["committed", "done"]
    credit.script("prepare", hang())
    steps[1]["after"] = ["credit"]
    got = api("PUT", f"/v1/transactions/{xid}-2", saga(*steps, timeout="400ms", wait_for="completion"))
    assert (phases(got), got.json["reason"]) == (["aborted", "aborted"], "deadline_passed")


def test_a_program_holds_a_step(api, make_participant, xid):
    credit = make_participant()
    target = f"/v1/transactions/{xid}"
    api("PUT", target, {"protocol": "saga", "mode": "interactive"})
    held = api("POST", f"{target}/steps", step(credit, "credit", hold=True, compensation=...))
    assert (held.status, held.json["phase"]) == (200, "prepared")
    got = api("POST", f"{target}/commit", {"steps": ["credit"], "wait_for": "completion"})
    assert (phases(got), seen(credit, xid)) == (["committed"], [("prepare", 0), ("commit", 0)])


def test_a_program_runs_steps_one_by_one(api, make_participant, xid):
    """It goes on after a refusal, gets answers again when it begins anew, and says what is to stay."""
    hotel, flight = make_participant(), make_participant()
    hotel.script("commit-one-phase", answer(200, outcome="committed", result="H-9"))
    flight.script("commit-one-phase", answer(200, outcome="aborted", reason="sold out"), answer(200, outcome="committed"))
    target = f"/v1/transactions/{xid}"
    opening = {"protocol": "saga", "mode": "interactive"}
    assert api("PUT", target, opening).status == 201
    for _ in range(2):
        booked = api("POST", f"{target}/steps", step(hotel, "hotel"))
        assert (booked.status, booked.json["phase"], booked.json["result"]) == (200, "done", "H-9")
        assert api("PUT", target, opening).status == 201
    assert len(hotel.of(xid)) == 1
    assert api("POST", f"{target}/steps", step(flight, "by-day")).json["last_error"] == "sold out"
    assert api("POST", f"{target}/steps", step(flight, "by-night")).json["phase"] == "done"
    api.problem("POST", f"{target}/steps", 422, "step-reused", step(flight, "hotel"))
    told = api.problem("POST", f"{target}/commit", 409, "steps-differ", {"steps": ["by-night"]})
    assert told["detail"] == 'the step "hotel" is done, and is not among those that are to stay'
    stays = {"steps": ["hotel", "by-night"], "wait_for": "completion"}
    got = api("POST", f"{target}/commit", stays)
    assert (got.json["state"], phases(got)) == ("committed", ["done", "refused", "done"])
    # It dies before it hears that, and begins anew.
    assert api("PUT", target, opening).json["outcome"] == "committed"
    again = [api("POST", f"{target}/steps", step(*one)) for one in ((hotel, "hotel"), (flight, "by-day"), (flight, "by-night"))]
    assert [(one.status, one.json["phase"], one.json.get("result")) for one in again] == [
        (200, "done", "H-9"), (200, "refused", None), (200, "done", None)]
    assert api("POST", f"{target}/commit", stays).json["outcome"] == "committed"
    api.problem("POST", f"{target}/commit", 409, "steps-differ", {"steps": ["hotel"]})
    assert len(hotel.of(xid)) == 1


def test_a_program_that_does_not_come_back_is_undone(api, make_participant, xid):
    one, two = make_participant(), make_participant()
    target = f"/v1/transactions/{xid}"
    api("PUT", target, {"protocol": "saga", "mode": "interactive", "timeout": DEADLINE})
    for participant, name in ((one, "one"), (two, "two")):
        api("POST", f"{target}/steps", step(participant, name))
    got = ended(api, xid)
    assert (got.json["reason"], got.json["detail"]) == ("deadline_passed", "neither committed nor aborted in time")
    assert phases(got) == ["undone", "undone"] and two.of(xid)[-1].at < one.of(xid)[-1].at


@pytest.mark.parametrize(("wrong", "place"), [
    ({"after": []}, "/after"), ({"pivot": True}, "/pivot"), ({"compensation": ...}, "/compensation"),
    ({"compensation": {"participant": "other"}}, "/compensation/participant")], ids=["after", "pivot", "no-undo", "other"])
def test_steps_of_programs_say_less(api, make_participant, xid, wrong, place):
    target = f"/v1/transactions/{xid}"
    api("PUT", target, {"protocol": "saga", "mode": "interactive"})
    sent = {name: value for name, value in {**step(make_participant(), "a"), **wrong}.items() if value is not ...}
    told = api.problem("POST", f"{target}/steps", 400, "invalid-request", sent)
    assert told["errors"][0]["pointer"] == place


BAD = {  # what is wrong -> how steps a and b say it, and the place that is named
    "no-way-back": ({"compensation": ...}, {}, "/steps/0/compensation"),
    "names-twice": ({}, {"name": "a"}, "/steps/1/name"),
    "not-earlier": ({"after": ["b"]}, {}, "/steps/0/after/0"),
    "itself": ({}, {"uses": ["b"]}, "/steps/1/uses/0"),
    "two-pivots": ({"pivot": True, "compensation": ...}, {"pivot": True, "compensation": ...}, "/steps/1/pivot"),
    "undone-behind-the-pivot": ({"pivot": True, "compensation": ...}, {}, "/steps/1/compensation"),
    "undone-and-on-hold": ({"hold": True}, {}, "/steps/0/compensation"),
    "a-pivot-on-hold": ({}, {"hold": True, "pivot": True, "compensation": ...}, "/steps/1/hold"),
    "on-hold-behind-the-pivot": ({"pivot": True, "compensation": ...}, {"hold": True, "compensation": ...}, "/steps/1/hold"),
    "all-on-hold": ({"hold": True, "compensation": ...}, {"hold": True, "compensation": ...}, "/steps"),
    "a-name-with-spaces": ({"name": "a b"}, {}, "/steps/0/name"),
}


@pytest.mark.parametrize("wrong", BAD)
def test_bad_steps_are_refused_with_their_place(api, make_participant, xid, wrong):
    one = make_participant()
    first, second, place = BAD[wrong]
    steps = [{**step(one, "a"), **first}, {**step(one, "b"), **second}]
    steps = [{name: value for name, value in each.items() if value is not Ellipsis} for each in steps]
    told = api.problem("PUT", f"/v1/transactions/{xid}", 400, "invalid-request", saga(*steps))
    assert told["errors"][0]["pointer"] == place, json.dumps(told)


@pytest.mark.parametrize(("body", "place"), [
    ({"protocol": "saga"}, "/steps"), ({"protocol": "saga", "steps": []}, "/steps"),
    ({"protocol": "saga", "branches": [{"participant": "p", "payload": 1}]}, "/branches"), ({"steps": []}, "/branches"),
    ({"steps": [{"name": "a", "participant": "p", "payload": 1, "compensation": None}]}, "/steps"),
    ({"protocol": "saga", "mode": "interactive", "steps": [
        {"name": "a", "participant": "p", "payload": 1, "compensation": None}]}, "/steps"),
])
def test_steps_belong_to_sagas(api, body, place):
    assert api.problem("POST", "/v1/transactions", 400, "invalid-request", body)["errors"][0]["pointer"] == place


def test_a_step_whose_client_does_not_wait_is_answered_once_it_is_logged(api, make_participant, xid):
    hotel = make_participant()
    hotel.script("commit-one-phase", hang())
    api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "mode": "interactive"})
    for name, preference in (("one", "wait=0"), ("two", "respond-async"), ("three", "respond-async, wait=600")):
        got = api("POST", f"/v1/transactions/{xid}/steps", step(hotel, name), {"Prefer": preference})
        assert (got.status, got.json["step"]) == (202, name)
