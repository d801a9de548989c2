"""Sagas over plain services at a real node: what becomes of a call whose answer is lost, a scene for each rule."""

import json
import time
from contextlib import contextmanager

import pytest
from api_client import Api
from fake_participant import answer
from plain_stage import (
    ASK,
    KEY,
    NEITHER,
    answer_when_quiet,
    begin,
    command,
    ended,
    events,
    functions,
    in_doubt,
    phases,
    read,
    services,
    step,
    until,
)
from stack import Cluster, call, metric, wait_until

PICKS_ID = {"result": {"id": {"$": "/body/id"}}}
WAITS = {"answers": {"202": "wait"}}


@pytest.fixture
def make(cluster):
    with services(cluster) as maker:
        yield maker


@pytest.fixture
def own(tmp_path, specification):
    """A node that a test may kill: its cluster, its API, and who makes services for it."""
    with Cluster(1, tmp_path) as group:
        group.start()
        with services(group) as maker:
            yield group, Api(group.urls[0], specification), maker


def restart(group):
    group.nodes[0].kill()
    group.start()


def test_results_travel_between_both_kinds_of_participants(api, make, make_participant, xid):
    hotel, letter = make_participant(), make_participant()
    hotel.script("commit-one-phase", answer(200, outcome="committed", result={"price": 900}))
    cards = make(functions(KEY, body={"order": {"$": "/xid"}, "amount": {"$": "/results/hotel/price"}}, **PICKS_ID))
    begin(api, xid, step(hotel, "hotel"), step(cards, uses=["hotel"]), step(letter, "letter", uses=["pay"]))
    saga = ended(api, xid)
    assert (saga["outcome"], saga["branches"][1]["result"]) == ("committed", {"id": xid})
    assert json.loads(cards.calls[0].body) == {"order": xid, "amount": 900}
    assert cards.calls[0].headers["concordat-step"] == f"{xid} pay 1"
    assert letter.of(xid)[0].body["payload"]["results"] == {"pay": {"id": xid}}


def test_a_refusal_undoes_what_is_done_and_calls_nobody_else(api, make, xid):
    cards = make({**functions(KEY, **PICKS_ID), "undo": {"method": "DELETE", "path": "/undo/{/result/id}?order=pay", "repeats": True}})
    stock, mail = make(functions(NEITHER, reason="/body/error")), make(functions(NEITHER))
    cards.script((201, {"id": "../a/b?c"}, {}))
    stock.script((422, {"error": "sold\nout", "secret": "hush"}, {}))
    begin(api, xid, step(cards), step(stock, "stock"), step(mail, "mail"))
    saga = ended(api, xid)
    assert (phases(saga), saga["detail"]) == (["undone", "refused", "aborted"], f"{stock.name}: status 422: sold out")
    assert (cards.calls[1].method, cards.calls[1].target, cards.calls[1].body) == ("DELETE", "/undo/..%2Fa%2Fb%3Fc?order=pay", b"")
    assert (len(stock.calls), mail.calls) == (1, [])
    assert "hush" not in json.dumps(saga)


def test_with_a_key_the_same_request_is_repeated(api, make, xid):
    cards = make(functions(KEY))
    cards.script("silent", 500, 409, (503, {}, {"Retry-After": "0"}))
    begin(api, xid, step(cards))
    assert (ended(api, xid)["outcome"], cards.books, len(cards.calls)) == ("committed", {"pay": 1}, 5)
    assert len({(one.headers["idempotency-key"], one.target, one.body) for one in cards.calls}) == 1


@pytest.mark.parametrize(("word", "calls"), [("silent", 1), ("lost", 2)])
def test_a_service_that_can_be_asked_is_called_again_only_if_nothing_happened(api, make, xid, word, calls):
    rooms = make(functions(ASK, **PICKS_ID))
    rooms.script(word)
    begin(api, xid, step(rooms))
    assert ended(api, xid)["branches"][0]["result"] == {"id": "pay"}
    assert (rooms.books, len(rooms.calls), len(rooms.questions)) == ({"pay": 1}, calls, 1)


def test_without_either_a_person_says_it(api, cluster, make, xid):
    mail = make(functions(NEITHER, **PICKS_ID))
    mail.script("silent")
    begin(api, xid, step(mail, "mail"))
    saga = in_doubt(api, xid)
    assert saga["needs_attention"] and saga["branches"][0]["needs_help"]
    assert xid in [one["xid"] for one in api("GET", "/v1/transactions?needs_help=true").json["transactions"]]
    wait_until(lambda: metric(cluster.urls[0], "concordat_saga_steps_in_doubt") == 1, "the metric counts it")
    assert f"txn answer {xid} --step mail --not-done --reason TEXT" in command(api.url, "txn", "get", xid).stdout
    api("POST", f"/v1/transactions/{xid}/retry", {"reason": "must not call"})
    said = [api.url, "txn", "answer", xid, "--step", "mail", "--done", "--reason", "in the outbox"]
    assert 'has a "result"' in command(*said).stderr
    assert command(*said, "--result", '{"id": 7}').returncode == 0
    saga = ended(api, xid)
    assert (saga["outcome"], saga["branches"][0]["result"], len(mail.calls)) == ("committed", {"id": 7}, 1)
    assert [one["reason"] for one in api("GET", f"/v1/audit?object={xid}").json["actions"] if one["action"] == "answer"] == ["mail: done: in the outbox"]


def test_a_repeated_answer_does_not_count_for_the_next_call(api, make, xid):
    mail = make(functions(NEITHER))
    mail.script("lost", "lost")
    begin(api, xid, step(mail, "mail"))
    first = in_doubt(api, xid)["branches"][0].get("call")
    answer_when_quiet(api, xid, step="mail", done=False)
    second = in_doubt(api, xid)["branches"][0].get("call")
    said = [api.url, "txn", "answer", xid, "--step", "mail", "--reason", "books"]
    assert "names another call" in command(*said, "--not-done", "--call", str(first)).stderr
    assert f"--call {second}" in command(api.url, "txn", "get", xid).stdout
    answer_when_quiet(api, xid, step="mail", done=False, call=second)
    assert (ended(api, xid)["outcome"], len(mail.calls)) == ("committed", 3)


def test_a_person_cannot_say_no_while_the_call_may_still_arrive(api, make, xid):
    mail, slow = make(functions(NEITHER)), make(functions(NEITHER, lingers="1h"))
    for service in (mail, slow):
        service.script("lost")
    begin(api, xid, step(mail, "mail"), step(slow, "slow"))
    in_doubt(api, xid)
    answer_when_quiet(api, xid, step="mail", done=False)
    until(api, xid, lambda saga: phases(saga) == ["done", "in_doubt"])
    for route, body in (("answer", {"done": False}), ("settle", {})):
        problem = api.problem("POST", f"/v1/transactions/{xid}/{route}", 409, "nothing-to-settle", {"step": "slow", "reason": "early", **body})
        assert "may still arrive" in problem["detail"]
    api("POST", f"/v1/transactions/{xid}/settle", {"step": "slow", "reason": "gone", "force": True})
    assert (phases(ended(api, xid)), mail.books, len(slow.calls)) == (["undone", "settled"], {"mail": 0}, 1)


def test_an_undo_in_doubt_takes_no_answer_that_is_meant_for_its_step(api, make, xid):
    mail, stock = make({"do": {"path": "/do"}, "undo": {"path": "/undo"}}), make(functions(NEITHER))
    mail.script("work", "silent")
    stock.script(400)
    begin(api, xid, step(mail, "mail"), step(stock, "stock"))
    assert in_doubt(api, xid)["branches"][0]["undo"]
    said = {"step": "mail", "done": True, "reason": "books"}
    assert phases(api("POST", f"/v1/transactions/{xid}/answer", said).json)[0] == "in_doubt"
    api("POST", f"/v1/transactions/{xid}/answer", {**said, "undo": True})
    assert (phases(ended(api, xid)), mail.books) == (["undone", "refused"], {"mail": 0})


def test_a_step_that_never_reached_its_service_is_closed_without_a_word(api, make, xid):
    cards, mail = make(functions(KEY)), make(functions(NEITHER))
    mail.stop()
    begin(api, xid, step(cards), step(mail, "mail", pivot=True))
    until(api, xid, lambda saga: saga["branches"][1]["attempts"] > 1)
    api("POST", f"/v1/transactions/{xid}/abort", {})
    assert (phases(ended(api, xid)), cards.books) == (["undone", "aborted"], {"pay": 0})


def test_a_refused_connection_says_nothing_about_the_call_before_it(api, make, xid):
    cards = make(functions(KEY))
    cards.script("silent", *["lost"] * 50)
    begin(api, xid, step(cards))
    wait_until(lambda: cards.books, "it is done")
    cards.stop()
    until(api, xid, lambda saga: "refused" in saga["branches"][0].get("last_error", ""))
    assert api("POST", f"/v1/transactions/{xid}/abort", {}).json["state"] == "aborting"
    cards.script()
    cards.start()
    assert (phases(ended(api, xid)), cards.books) == (["undone"], {"pay": 0})


def test_a_refusal_does_not_count_while_an_earlier_call_may_still_arrive(api, make, xid):
    cards = make(functions(KEY, lingers="1h", answers={"402": "refused"}), call_timeout="3s")
    cards.script("held", 402)
    begin(api, xid, step(cards))
    assert "outcome" not in until(api, xid, lambda saga: "may still arrive" in saga["branches"][0].get("last_error", ""))
    cards.release()
    wait_until(lambda: cards.books, "the first call arrives")
    api("POST", f"/v1/transactions/{xid}/retry", {"reason": "no need to wait"})
    assert (ended(api, xid)["outcome"], cards.books) == ("committed", {"pay": 1})


def test_a_key_that_may_be_forgotten_is_not_repeated(api, make, xid):
    cards = make(functions(KEY, remembers="1s"))  # less than a call may take
    cards.script("silent")
    begin(api, xid, step(cards))
    assert "forgotten the key" in in_doubt(api, xid)["branches"][0]["last_error"]
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "reason": "books"})
    assert (ended(api, xid)["outcome"], len(cards.calls)) == ("committed", 1)


def test_a_pivot_in_doubt_keeps_the_saga_undecided(api, make, xid):
    rooms, cards = make(functions(KEY)), make(functions(NEITHER))
    cards.script("silent")
    begin(api, xid, step(rooms, "room"), step(cards, pivot=True))
    in_doubt(api, xid)
    assert api("POST", f"/v1/transactions/{xid}/abort", {}, {"Prefer": "wait=0"}).status == 202
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "reason": "books"})
    assert (ended(api, xid)["outcome"], rooms.books) == ("committed", {"room": 1})


def test_a_refused_undo_runs_again_with_a_new_key(api, make, xid):
    cards, stock = make(functions(KEY)), make(functions(NEITHER))
    cards.script("work", 400)
    stock.script(400)
    begin(api, xid, step(cards), step(stock, "stock"))
    saga = ended(api, xid)
    assert ("alarm" in events(saga), cards.books) == (True, {"pay": 0})
    assert len({one.headers["idempotency-key"] for one in cards.calls}) == 3


def test_a_result_that_is_not_there_asks_a_person(api, make, xid):
    cards = make(functions(KEY, **PICKS_ID))
    cards.script((200, {"charge": 1}, {}))
    begin(api, xid, step(cards))
    assert "finds nothing at /body/id" in in_doubt(api, xid)["branches"][0]["last_error"]
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "result": {"id": 1}, "reason": "books"})
    assert (ended(api, xid)["outcome"], len(cards.calls)) == ("committed", 1)


def test_a_service_written_for_dtm_works_as_it_is(api, make, xid):
    bank = make({name: {"path": f"/TransOut?trans_type=saga&gid={{/xid}}&branch_id={{/step}}&op={op}", "repeats": True, "answers": {"409": "refused"}}
                 for name, op in (("do", "action"), ("undo", "compensate"))})
    bank.script("silent", "work", 409)
    begin(api, xid, step(bank, "out"), step(bank, "in"))
    assert phases(ended(api, xid)) == ["undone", "refused"]
    assert [one.target.removeprefix(f"/TransOut?trans_type=saga&gid={xid}&branch_id=") for one in bank.calls] == [
        "out&op=action", "out&op=action", "in&op=action", "out&op=compensate"]


def test_a_program_hears_the_same_refusal_from_the_next_leader(own, xid):
    group, api, make = own
    cards = make(functions(KEY))
    cards.script(402)
    api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "mode": "interactive", "timeout": "5m"})
    heard = []
    for _ in range(2):
        said = api("POST", f"/v1/transactions/{xid}/steps", step(cards)).json
        heard.append((said["phase"], said["last_error"]))
        restart(group)
    assert (heard, len(cards.calls)) == ([("refused", "status 402")] * 2, 1)
    assert api("POST", f"/v1/transactions/{xid}/steps", step(cards, "again")).json["result"] == {"id": "again"}
    assert api("POST", f"/v1/transactions/{xid}/commit", {"steps": ["again"]}).json["outcome"] == "committed"


def test_who_dies_in_a_call_leaves_its_announcement(own, xid):
    """The next leader repeats what has a key, and nothing else."""
    group, api, make = own
    cards, mail = make(functions(KEY)), make(functions(NEITHER))
    for service in (cards, mail):
        service.script("held")
    begin(api, xid, step(cards), step(mail, "mail", after=[]), timeout="5m")
    wait_until(lambda: cards.calls and mail.calls, "both are called")
    restart(group)
    until(api, xid, lambda saga: phases(saga) == ["done", "in_doubt"])
    assert (len(mail.calls), len(cards.calls), len({one.headers["idempotency-key"] for one in cards.calls})) == (1, 2, 1)


@contextmanager
def restored_from(saved, *resumed):
    (saved.parent / "again").mkdir()
    with Cluster(1, saved.parent / "again") as restored:
        node = restored.nodes[0]
        node.command += ["--restore", str(saved)]
        node.start()
        assert node.wait_for_exit() == 0, node.log_tail()
        del node.command[-2:]
        restored.start()
        for service in resumed:
            assert command(node.url, "participant", "resume", service.name).returncode == 0
        yield restored


def test_a_restored_group_calls_no_external_api_until_it_is_resumed(own, tmp_path, specification, xid):
    group, api, make = own
    cards = make(functions(KEY))
    cards.script("held")
    begin(api, xid, step(cards), timeout="5m")
    wait_until(lambda: cards.calls, "it is called")
    assert command(api.url, "cluster", "save", str(tmp_path / "saved")).returncode == 0
    cards.release()
    assert ended(api, xid)["outcome"] == "committed"
    group.close()  # a rehearsal does not reach the original
    with restored_from(tmp_path / "saved") as restored:
        api = Api(restored.nodes[0].url, specification)
        resume = f"concordat participant resume {cards.name}"
        assert resume in restored.nodes[0].log_text()
        assert command(api.url, "participant", "set", cards.name, "--url", cards.url).returncode == 0
        assert resume in command(api.url, "txn", "waits").stdout
        api("POST", f"/v1/transactions/{xid}/abort", {"by_operator": True, "reason": "rehearsal"}, {"Prefer": "wait=0"})
        begin(api, "new", step(cards, "new"), timeout="5m")
        until(api, "new", lambda saga: "participant resume" in saga["branches"][0].get("last_error", ""))
        assert (len(cards.calls), cards.books) == (1, {"pay": 1})
        assert command(api.url, *resume.split()[1:]).returncode == 0
        assert [phases(ended(api, one)) for one in (xid, "new")] == [["undone"], ["done"]]


def test_a_restored_group_calls_nobody_until_a_person_has_decided(own, make_participant, tmp_path, specification):
    group, api, make = own
    cards, rooms = make(functions(KEY)), make(functions(KEY))
    cards.script("held", "held")
    seats = make_participant(register_at=group)
    seats.script("prepare", answer(200, vote="yes"), answer(409, outcome="committed", reason="with another payload"))
    seat = {"name": "seat", "participant": seats.name, "payload": {}, "hold": True, "uses": ["kept"]}
    for xid, more in (("kept", [seat]), ("undone", [])):
        begin(api, xid, step(cards, xid), step(rooms, xid + "-room"), *more, timeout="5m")
    wait_until(lambda: len(cards.calls) == 2, "both are called")
    api("PUT", "/v1/transactions/program", {"protocol": "saga", "mode": "interactive", "timeout": "5m"})
    assert command(api.url, "cluster", "save", str(tmp_path / "saved")).returncode == 0
    cards.release()
    assert [ended(api, xid)["outcome"] for xid in ("kept", "undone")] == ["committed"] * 2
    group.close()
    with restored_from(tmp_path / "saved", cards, rooms) as restored:
        api = Api(restored.nodes[0].url, specification)
        assert [phases(read(api, xid))[:2] for xid in ("kept", "undone")] == [["in_doubt"] * 2] * 2
        assert api("POST", "/v1/transactions/kept/abort", {}, {"Prefer": "wait=0"}).status == 202, "a client cannot know"
        for name in ("kept", "kept-room"):
            api("POST", "/v1/transactions/kept/answer", {"step": name, "done": True, "reason": "books"})
        assert (ended(api, "kept")["outcome"], len(cards.calls), len(rooms.calls)) == ("committed", 2, 2)
        api("POST", "/v1/transactions/undone/abort", {"by_operator": True, "reason": "books"})
        assert phases(ended(api, "undone")) == ["undone"] * 2
        assert api("POST", "/v1/transactions/program/steps", step(rooms), {"Prefer": "wait=0"}).json["phase"] == "in_doubt"
    assert (cards.books, rooms.books) == ({"kept": 1, "undone": 0}, {"kept-room": 1, "undone-room": 0})


def test_a_restored_group_repeats_no_call_without_the_result_that_it_uses(own, make_participant, tmp_path, specification, xid):
    group, api, make = own
    seats, cards = make_participant(register_at=group), make(functions(KEY))
    seats.script("commit-one-phase", answer(500))
    seats.script("seal", answer(200, outcome="aborted", reason="undone"))  # by the lost group, with its result
    begin(api, xid, step(seats, "seat"), step(cards, uses=["seat"]), timeout="5m")
    wait_until(lambda: seats.calls, "the saga has begun")
    assert command(api.url, "cluster", "save", str(tmp_path / "saved")).returncode == 0
    group.close()
    with restored_from(tmp_path / "saved", cards) as restored:
        api = Api(restored.nodes[0].url, specification)
        api("POST", f"/v1/transactions/{xid}/abort", {"by_operator": True, "reason": "books"})
        saga = until(api, xid, lambda saga: "finished_at" in saga or phases(saga) == ["undone", "in_doubt"])
        assert not cards.calls
        assert 'the result of step "seat" was lost' in saga["branches"][1]["last_error"]
        answer_when_quiet(api, xid, step="pay", done=False)
        assert (ended(api, xid)["outcome"], cards.calls) == ("aborted", [])


# ------------------------------------------------------------------------------------------- hooks and delays


def hook_of(api, xid, service, number=0):
    until(api, xid, lambda saga: len(service.calls) > number and "step_accepted" in events(saga))
    return service.calls[number].headers["concordat-hook"].removeprefix(api.url)


def test_a_job_answers_by_its_hook_also_to_the_next_leader(own, xid):
    group, api, make = own
    told = {"hook": {"at": "/state", "done": ["ready"], "refused": ["failed"]}, "body": {"notify": {"$": "/hook"}}}
    jobs = make({**functions(NEITHER, **WAITS, **told, **PICKS_ID), "hooks_url": api.url})
    jobs.script(202)
    begin(api, xid, step(jobs, "render"), timeout="5m")
    hook = hook_of(api, xid, jobs)
    assert json.loads(jobs.calls[0].body) == {"notify": api.url + hook}
    api("GET", f"/v1/transactions/{xid}")  # a read waits for the log
    restart(group)
    api.problem("POST", hook[:-1] + ("0" if hook[-1] != "0" else "1"), 404, "transaction-not-found", {"state": "ready", "id": 1})
    assert "/state" in api.problem("POST", hook, 400, "invalid-request", {"done": True})["detail"]
    assert api("POST", hook, {"state": "half"}).status == 200
    assert phases(read(api, xid)) == ["running"]
    assert [api("POST", hook, {"state": "ready", "id": "film-1"}).status for _ in range(2)] == [200, 200]
    saga = ended(api, xid)
    assert (saga["branches"][0]["result"], len(jobs.calls)) == ({"id": "film-1"}, 1)
    assert hook.rpartition(".")[2] not in json.dumps(saga) + group.nodes[0].log_text()
    api.problem("POST", hook, 409, "nothing-to-settle", {"state": "failed"})


def test_a_hook_may_refuse_and_may_come_before_the_answer(api, make, xid):
    cards, approval = make(functions(KEY)), make({**functions(NEITHER, **WAITS), "hooks_url": api.url})
    approval.script("held")
    begin(api, xid, step(cards), step(approval, "approve"))
    wait_until(lambda: approval.calls, "it is called")
    assert call("POST", approval.calls[0].headers["concordat-hook"], {"done": False}).status == 200
    assert (phases(ended(api, xid)), cards.books) == (["undone", "refused"], {"pay": 0})


def test_any_node_takes_a_hook(three_nodes, specification, xid):
    api = Api(three_nodes.follower().url, specification)
    with services(three_nodes) as make:
        jobs = make({**functions(NEITHER, **WAITS), "hooks_url": api.url})
        jobs.script(202)
        begin(api, xid, step(jobs))
        api("POST", hook_of(api, xid, jobs), {"done": True})
        assert ended(api, xid)["outcome"] == "committed"


def test_a_step_is_not_settled_while_its_job_runs(api, make, xid):
    jobs = make({**functions(NEITHER, **WAITS), "hooks_url": api.url})
    jobs.script("work", 400, 202)
    begin(api, xid, step(jobs, pivot=True), {"name": "job", "participant": jobs.name, "payload": {}})
    hook = hook_of(api, xid, jobs, 2)
    assert "wait for its outcome" in api.problem("POST", f"/v1/transactions/{xid}/settle", 409, "nothing-to-settle", {"step": "job", "reason": "by hand"})["detail"]
    api("POST", hook, {"done": True})
    assert phases(ended(api, xid)) == ["done", "done"]


def test_a_job_that_ends_after_the_abort_is_undone(api, make, xid):
    jobs = make({**functions(NEITHER, **WAITS), "hooks_url": api.url})
    jobs.script(202)
    begin(api, xid, step(jobs))
    hook = hook_of(api, xid, jobs)
    assert api("POST", f"/v1/transactions/{xid}/abort", {}).json["state"] == "aborting"
    api("POST", hook, {"done": True})
    assert (phases(ended(api, xid)), [one.target for one in jobs.calls]) == (["undone"], ["/do", "/undo"])


def test_a_delay_counts_from_the_step_before_also_for_the_next_leader(own, make_participant, xid):
    group, api, make = own
    cards, mail, letter = make(functions(KEY)), make(functions(KEY)), make_participant(register_at=group)
    started = time.monotonic()
    late = {"name": "late", "participant": mail.name, "payload": {}, "delay": "1h"}
    begin(api, xid, step(cards, pivot=True), {"name": "letter", "participant": letter.name, "payload": {}, "delay": "1100ms"}, {**late, "after": []})
    until(api, xid, lambda saga: phases(saga)[1] == "done")
    assert letter.of(xid)[0].at - started >= 1.09
    restart(group)
    saga = until(api, xid, lambda saga: "step_delayed" in events(saga))
    left = [event["detail"] for event in saga["timeline"] if event["event"] == "step_delayed" and event["branch"] == 2]
    assert (3000 < int(left[0].split()[0]) < 3600, mail.calls) == (True, [])


def test_a_saga_that_is_aborted_during_a_delay_ends_at_once(api, make, xid):
    cards, mail = make(functions(KEY)), make(functions(NEITHER))
    begin(api, xid, step(cards), step(mail, "mail", delay="1h"), timeout="2h")
    until(api, xid, lambda saga: "step_delayed" in events(saga))
    api("POST", f"/v1/transactions/{xid}/abort", {})
    assert (phases(ended(api, xid)), mail.calls) == (["undone", "aborted"], [])
