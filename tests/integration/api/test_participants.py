"""Participants that misbehave: their answers are untrusted, and they harm nobody else."""

import json
import threading

import pytest
from api_client import transaction
from fake_participant import answer, hang, reset
from stack import wait_until


@pytest.mark.parametrize(("name", "behaviour"), [
    ("words", answer(200, raw=b"yes")),
    ("empty", answer(200, raw=b"")),
    ("no-vote", answer(200)),
    ("other-status", answer(200, raw=b'{"status":409,"vote":"yes"}')),
    ("unknown-vote", answer(200, vote="YES")),
    ("redirect", answer(307, {"Location": "http://127.0.0.1:1/"})),
    ("rubbish", answer(200, raw=b"x" * (10 << 20))),
    ("failure", answer(500)),
    ("reset", reset()),
])
def test_nonsense_is_asked_again(api, make_participant, xid, name, behaviour):
    """Nothing but a vote is a vote: the call is repeated until there is one."""
    odd, sane = make_participant(), make_participant()
    odd.script("prepare", behaviour, answer(200, vote="yes"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(odd, sane))
    assert (got.status, got.json["outcome"]) == (200, "committed")
    attempts = [one.body["attempt"] for one in odd.of(xid, "prepare")]
    assert len(attempts) == 2 and attempts[0] < attempts[1]


def test_a_participant_of_a_later_version_is_understood(api, make_participant, xid):
    """What it says beyond today's contract is passed over, however deep it goes."""
    newer = make_participant()
    newer.script("prepare", answer(200, vote="yes", note={"of": ["a later", {"version": 9}]}))
    newer.script("commit", answer(200, outcome="committed", cost=0.1))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(newer, newer, wait_for="completion"))
    assert (got.json["outcome"], got.json["state"]) == ("committed", "committed")
    assert [len(newer.of(xid, operation)) for operation in ("prepare", "commit")] == [2, 2]


def test_a_participant_is_told_of_all_others(api, make_participant, xid):
    """Its own branch is not among them: the path and `participant` name it, and so does an inquiry."""
    one, two = make_participant(), make_participant()
    assert api("PUT", f"/v1/transactions/{xid}", transaction(one, two)).json["outcome"] == "committed"
    told = one.of(xid, "prepare")[0].body
    assert [(peer["branch"], peer["participant"]) for peer in told["participants"]] == [(1, two.name)]
    assert api("GET", f"/v1/inquiry/{xid}", headers={"Concordat-Branch": f"0 {told['participant']}"}).json["outcome"] == "committed"
    refused = api.problem("GET", f"/v1/inquiry/{xid}", 400, "invalid-request", headers={"Concordat-Branch": "0 undefined"})
    assert "names no registered participant" in refused["detail"]


@pytest.mark.parametrize(("reason", "told"), [
    ("x" * 1025, "x" * 1024), ("x" * 50_000, "x" * 1024), ("\u0436" * 600, "\u0436" * 600),
    ("sold out\n\tat shelf 7", "sold out  at shelf 7")],
    ids=("longer", "much-longer", "cyrillic", "lines"))
def test_refusal_counts_however_much_it_says(api, make_participant, xid, reason, told):
    """A long reason is cut and put on one line; the refusal is one at the first word."""
    wordy, sane = make_participant(), make_participant()
    wordy.script("prepare", answer(200, vote="no", reason=reason))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(wordy, sane))
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "participant_refused")
    assert got.json["detail"] == f"{wordy.name}: {told}"
    assert len(wordy.of(xid, "prepare")) == 1


CAUSES = {  # what a participant does to every PREPARE -> what is told of it
    "unprocessable": (answer(422, raw=b'{"detail": "card 4111 is stolen"}'), "status 422, application/json, 33 bytes"),
    "no-status": (answer(200, raw=b'{"vote":"yes"}'), "needs status"),
    "a-page": (answer(200, {"Content-Type": "text/html"}, raw=b"<p>card 4111"), "), text/html, 12 bytes"),
    "reset": (reset(), "the connection to 127.0.0.1:PORT ended: Connection reset by peer"),
    "silence": (hang(), "no answer came from 127.0.0.1:PORT in time"),
}


def test_causes_are_told(api, make_participant, xid, cluster):
    """Client and operator read what a participant does wrong; the log has it once, however often it happens. None of them reads
    what it says, or the payload: all clients may ask."""
    sane = make_participant()
    odd = {name: make_participant(call_timeout="300ms" if name == "silence" else "3s") for name in CAUSES}
    for name, (behaviour, _) in CAUSES.items():
        odd[name].script("prepare", behaviour)
        body = transaction(odd[name], sane, timeout="4s")
        body["branches"][0]["payload"] = {"number": "card 4111"}
        api("PUT", f"/v1/transactions/{xid}-{name}", body, {"Prefer": "respond-async"})
    for name, (_, cause) in CAUSES.items():
        cause = cause.replace("PORT", odd[name].url.rpartition(":")[2])
        decided = wait_until(lambda at=f"/v1/transactions/{xid}-{name}": api("GET", at).member("outcome") and api("GET", at),
                             f"{name} is decided")
        assert decided.json["reason"] == "deadline_passed"
        assert decided.json["detail"].startswith(f"{odd[name].name}: ") and cause in decided.json["detail"], name
        assert len(odd[name].of(f"{xid}-{name}", "prepare")) > 1
        told = [line for line in map(json.loads, cluster.nodes[0].log_text().splitlines())
                if line["event"] == "participant_trouble" and line["participant"] == odd[name].name]
        assert len(told) == 1 and cause in told[0]["detail"], told
        assert "card 4111" not in decided.text
    assert "card 4111" not in cluster.nodes[0].log_text()


def test_work_that_still_runs_is_not_logged_as_a_broken_contract(api, make_participant, xid, cluster):
    """The libraries give this answer so that slow work does not delay the rest of a batch."""
    slow, broken = make_participant(), make_participant()
    slow.script("prepare", answer(500, reason="still running"), answer(200, vote="yes"))
    broken.script("prepare", answer(500, reason="a bug"), answer(200, vote="yes"))
    assert api("PUT", f"/v1/transactions/{xid}", transaction(slow, broken)).json["outcome"] == "committed"
    lines = map(json.loads, cluster.nodes[0].log_text().splitlines())
    assert [line["participant"] for line in lines if line["event"] == "participant_trouble" and line["xid"] == xid] == [broken.name]


def test_nonsense_without_end_aborts_at_the_deadline(api, make_participant, xid):
    """A participant that never votes cannot hold the others for longer than the transaction's timeout."""
    sane, odd = make_participant(), make_participant()
    odd.script("prepare", answer(200, raw=b"yes"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(odd, sane, timeout="3s"))
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "deadline_passed")
    wait_until(lambda: sane.of(xid, "abort"), "the sane one is told")


def test_transient_failure_is_retried_quickly(api, make_participant, xid):
    """After one 500 the next attempt comes within 300 ms; the best of many, as the machine may be busy."""
    flaky, sane = make_participant(), make_participant()
    gaps = []
    while len(gaps) < 50 and min(gaps, default=1) >= 0.3:
        number = len(gaps)
        flaky.script("prepare", answer(500), answer(200, vote="yes"))
        api("PUT", f"/v1/transactions/{xid}-{number}", transaction(flaky, sane))
        first, second = flaky.of(f"{xid}-{number}", "prepare")
        gaps.append(second.at - first.at)
    assert min(gaps) < 0.3, gaps


@pytest.mark.parametrize(("behaviour", "least"), [
    (answer(503, {"Retry-After": "1"}, raw=b"busy"), 1.0),
    (answer(429, retry_after_ms=700), 0.7),
])
def test_retry_after_is_honoured(api, make_participant, xid, behaviour, least):
    """A participant that says when is not asked earlier."""
    busy, sane = make_participant(), make_participant()
    busy.script("prepare", behaviour, answer(200, vote="yes"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(busy, sane))
    assert got.json["outcome"] == "committed"
    first, second = busy.of(xid, "prepare")
    assert second.at - first.at >= least


def test_commit_is_repeated_until_acknowledged(api, make_participant, xid):
    """The second phase never gives up."""
    flaky, sane = make_participant(), make_participant()
    flaky.script("commit", answer(500), reset(), answer(200, raw=b"ok"), answer(200, outcome="committed"))
    got = api("PUT", f"/v1/transactions/{xid}", transaction(flaky, sane, wait_for="completion"))
    assert got.json["state"] == "committed"
    assert len(flaky.of(xid, "commit")) == 4
    assert len(sane.of(xid, "commit")) == 1


def test_decision_that_is_put_off_is_told(api, make_participant, xid, cluster):
    """A participant that knows of the commit and cannot carry it out says why, to clients and in the log."""
    broken, sane = make_participant(), make_participant()
    reason = "committed, but confirm fails: no provider"
    broken.script("commit", answer(503, retry_after_ms=1000, reason=reason))
    assert api("PUT", f"/v1/transactions/{xid}", transaction(broken, sane, wait_for="decision")).json["outcome"] == "committed"
    wait_until(lambda: reason in api("GET", f"/v1/transactions/{xid}").json["branches"][0].get("last_error", ""), "the reason")
    broken.script("commit", answer(200, outcome="committed"))
    told = wait_until(lambda: [line for line in cluster.nodes[0].log_text().splitlines() if "postponed_decision" in line and xid in line], "a line")
    assert reason in json.loads(told[0])["detail"]


def test_hung_participant_delays_nobody(api, make_participant, xid):
    """40 transactions that hang at one participant keep no other waiting until they end."""
    hung, first, second = make_participant(call_timeout="60s"), make_participant(), make_participant()
    hung.script("prepare", hang())
    for number in range(40):
        api("PUT", f"/v1/transactions/{xid}-hung-{number}", transaction(hung, first, timeout="60s"),
            {"Prefer": "respond-async"})
    for number in range(10):
        got = api("PUT", f"/v1/transactions/{xid}-{number}", transaction(first, second))
        assert got.json["outcome"] == "committed"
    for number in range(40):
        assert api("GET", f"/v1/transactions/{xid}-hung-{number}").json["state"] == "active"


def test_unreachable_participant_aborts(api, make_participant, xid, cluster):
    """Nobody listens: the transaction aborts at its deadline and says who could not be reached."""
    from stack import free_ports, register_participant

    sane = make_participant()
    register_participant(cluster, "nobody-home", f"http://127.0.0.1:{free_ports(1)[0]}")
    body = transaction(sane, timeout="3s")
    body["branches"].append({"participant": "nobody-home", "payload": None})
    got = api("PUT", f"/v1/transactions/{xid}", body)
    assert got.json["outcome"] == "aborted"
    assert "nobody-home: " in got.json["detail"] and "refused" in got.json["detail"]


def test_unreachable_single_participant_aborts(api, cluster, xid):
    """One-phase commit too: what was never sent can be aborted at the deadline."""
    from stack import free_ports, register_participant

    register_participant(cluster, "nobody-alone", f"http://127.0.0.1:{free_ports(1)[0]}")
    got = api("PUT", f"/v1/transactions/{xid}",
              {"branches": [{"participant": "nobody-alone", "payload": 1}], "timeout": "3s"})
    assert (got.json["outcome"], got.json["reason"]) == ("aborted", "deadline_passed")
    assert "refused" in got.json["detail"]


def test_concurrency_limit_is_kept(api, make_participant, xid):
    """A participant never sees more work at a time than its registration allows. Decisions have a limit of their own."""
    limited, sane = make_participant(max_concurrent_calls=2), make_participant()
    running, most = {"prepare": 0, "commit": 0}, {"prepare": 0, "commit": 0}
    lock = threading.Lock()
    serve = limited._serve

    def counting(request):
        kind = request.path.rpartition("/")[2]
        with lock:
            running[kind] += 1
            most[kind] = max(most[kind], running[kind])
        threading.Event().wait(0.02)
        with lock:
            running[kind] -= 1  # before the answer, which permits the next call
        serve(request)

    limited._serve = counting
    workers = [threading.Thread(target=api, args=(
        "PUT", f"/v1/transactions/{xid}-{number}", transaction(limited, sane))) for number in range(12)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert all(1 <= count <= 2 for count in most.values()), most
    assert len([one for one in limited.calls if one.operation == "prepare"]) == 12


def test_registered_participant_in_use_stays(api, make_participant, xid):
    """A participant cannot be removed while an unfinished transaction names it; afterwards it can."""
    slow, sane = make_participant(call_timeout="20s"), make_participant()
    slow.script("prepare", hang())
    slow.script("abort", answer(500))  # so that it is unfinished after its time-out as well
    api("PUT", f"/v1/transactions/{xid}", transaction(slow, sane, timeout="1s"), {"Prefer": "respond-async"})
    api.problem("DELETE", f"/v1/participants/{slow.name}", 409, "participant-in-use")
    slow.script("abort", answer(200, outcome="aborted"))
    wait_until(lambda: api("DELETE", f"/v1/participants/{slow.name}?reason=gone").status == 204,
               "the participant is free")
    api.problem("GET", f"/v1/participants/{slow.name}", 404, "participant-not-found")
