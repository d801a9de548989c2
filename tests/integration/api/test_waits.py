"""Stamped routes, waits, resolutions and the level: over HTTP and on the command line."""

import json
import shlex
import subprocess

import pytest
from api_client import Api, transaction
from checks import DATABASE, Check, ReportingService
from fake_participant import answer
from stack import Cluster, metric, program, register_participant, wait_until
from stub import Stub

OK, REFUSED, USAGE, UNREACHABLE, NOT_FOUND, CONFLICT, OUTCOME_UNKNOWN, UNHEALTHY = range(8)
FOREIGN = f"{'a' * 16}-{'b' * 16}"
CONSENT = ("--yes", "--reason", "ticket 7")
PROMISE = {"ballot": {"round": 1, "proposer": 1}, "capability": "4f2a"}
QUESTIONS = [
    ("GET", "/v1/inquiry/{}", None),
    ("POST", "/v1/transactions/{}/ballots/promise", PROMISE),
    ("POST", "/v1/transactions/{}/ballots/accept", {**PROMISE, "value": "aborted"}),
]


def concordat(server, *arguments, code=OK):
    command = [program("concordat"), "--server", server.url, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def ask_as_stranger(api, xid, participant):
    headers = {"Concordat-Branch": f"1 {participant.name}"}
    api.problem("GET", f"/v1/g/{FOREIGN}/v1/inquiry/{xid}", 421, "misdirected", headers=headers)


def waits(api):
    return api("GET", "/v1/waits").json["items"]


@pytest.fixture
def group(tmp_path):
    """A node that is not shared, because its waits fail `cluster status`. It is not started yet."""
    with Cluster(1, tmp_path, {"transactions.attention_after": "200ms"}) as one:
        yield one


@pytest.fixture
def own(group, specification):
    return Api(group.urls[0], specification)


@pytest.mark.parametrize(("method", "path", "body"), QUESTIONS)
def test_a_follower_passes_the_stamp_on(three_nodes, specification, method, path, body):
    follower = Api(three_nodes.follower().url, specification)
    xid = f"stamped-{QUESTIONS.index((method, path, body))}"
    route = path.format(xid)
    stamp = follower("GET", "/v1/cluster?consistency=leader").json["stamp"]
    follower.problem(method, f"/v1/g/{FOREIGN}{route}", 421, "misdirected", body)
    earlier = f"{stamp[:16]}-{'c' * 16}"
    follower.problem(method, f"/v1/g/{earlier}{route}", 404, "transaction-not-found", body)
    assert (xid, "unknown_history", earlier) in [
        (one["xid"], one["cause"], one.get("stamp")) for one in waits(follower)
    ]
    follower.problem("GET", f"/v1/transactions/{xid}", 404, "transaction-not-found")
    assert follower(method, f"/v1/g/{stamp}{route}", body).json["outcome"] == "aborted"
    assert xid not in [one["xid"] for one in waits(follower)]
    metrics = follower("GET", "/metrics").text
    assert f'"{path.format("{xid}")}"' in metrics
    assert "/v1/g/" not in metrics


def test_a_malformed_stamp_is_never_taken_for_a_missing_record(api, xid):
    for stamp in ("", "/", "/x", "/%zz", "/a/b", f"/{FOREIGN}0", f"/{FOREIGN.upper()}", f"/{'a' * 16}-{'0' * 16}"):
        for method, path, body in QUESTIONS:
            api.problem(method, f"/v1/g{stamp}{path.format(xid)}", 400, "invalid-request", body)
    api.problem("GET", f"/v1/transactions/{xid}", 404, "transaction-not-found")
    api.problem("GET", f"/v1/g/{FOREIGN}/v1/cluster", 404, "route-not-found")


def test_a_page_of_another_site_cannot_inquire_under_a_stamp(api, xid):
    target = f"/v1/g/{api('GET', '/v1/cluster').json['stamp']}/v1/inquiry/{xid}"
    api.problem("GET", target, 403, "forbidden", headers={"Sec-Fetch-Site": "cross-site"})


def test_wrong_bodies_are_refused(api):
    good = {"outcome": "aborted", "reason": "lost"}
    for body, pointer in [
        ({"reason": "lost"}, "/outcome"),
        ({"outcome": "aborted"}, "/reason"),
        ({**good, "outcome": "undecided"}, "/outcome"),
        ({**good, "force": "yes"}, "/force"),
        ({**good, "branches": ["a:1"]}, "/branches/0"),
        ({**good, "branches": [{"participant": "a"}]}, "/branches/0/branch"),
        ({**good, "branches": [{"branch": 0}]}, "/branches/0/participant"),
        ({**good, "branches": [{"participant": "A", "branch": 0}]}, "/branches/0/participant"),
        ({**good, "branches": [{"participant": "a", "branch": 65536}]}, "/branches/0/branch"),
        ({**good, "branches": [{"participant": "a", "branch": n} for n in range(65)]}, "/branches"),
    ]:
        refused = api.problem("POST", "/v1/transactions/x/resolve", 400, "invalid-request", body)
        assert [error["pointer"] for error in refused["errors"]] == [pointer]
    api.problem("POST", "/v1/transactions/a%20b/resolve", 400, "invalid-request", good)
    api.problem("POST", "/v1/transactions/never-asked/resolve", 404, "transaction-not-found", good)
    for body in ({}, {"level": 5}, {"level": 7}, {"level": "6"}, {"level": 6, "force": True}):
        api.problem("PUT", "/v1/cluster/level", 400, "invalid-request", body)


def test_wrong_arguments_are_refused(api):
    for arguments in (
        "x",
        "--abort",
        "x --all --abort",
        "x --commit --abort",
        "x --abort --dry-run",
        "--all --commit --force",
        "--all --abort --branch a:1",
        *(f"x --abort --branch {branch}" for branch in ("a", "a:", ":1", "a:1x", "a:65536", "A:1")),
    ):
        concordat(api, "txn", "resolve", *arguments.split(), *CONSENT, code=USAGE)
    assert "restore it first" in concordat(api, "txn", "resolve", "x", "--abort", "--reason", "r", code=USAGE).stderr
    assert "restore it first" in concordat(api, "txn", "resolve", "--help").stdout


def test_a_wait_fails_the_status_until_it_is_resolved(group, own, make_participant):
    group.start()
    stock, mute = make_participant(group), make_participant(group)
    mute.script("learn", answer(500))
    ask_as_stranger(own, "order-1", stock)
    assert "concordat txn resolve order-1 " in concordat(own, "cluster", "status").stderr
    wait_until(lambda: ask_as_stranger(own, "order-1", stock) or waits(own)[0]["needs_attention"], "the wait is long")
    assert "concordat txn resolve order-1 " in concordat(own, "cluster", "status", code=UNHEALTHY).stderr
    wait_until(lambda: metric(own.url, "concordat_transactions_needing_attention") == 1, "the gauge counts it")
    assert "concordat txn waits" in Check(group.urls).findings["waits"]["remedy"]
    row = concordat(own, "txn", "waits").stdout.splitlines()[1]
    assert row.split()[:3] == ["order-1", "other_group", f"{stock.name}:1"]

    stock.script("commit", answer(409, reason="no such branch"))
    assert "--force" in concordat(own, "txn", "resolve", "order-1", "--commit", *CONSENT, code=CONFLICT).stderr
    failed = concordat(own, "txn", "resolve", "order-1", "--commit", "--force", *CONSENT, code=OUTCOME_UNKNOWN)
    assert "committed by force: ticket 7" in own("GET", "/v1/audit").text
    assert f"{stock.name}:1 did not confirm" in failed.stderr
    assert f"{mute.name} did not say" in failed.stderr
    concordat(own, "txn", "resolve", "order-1", "--abort", *CONSENT, code=CONFLICT)
    stock.script("commit")
    done = concordat(
        own, "-o", "json", "txn", "resolve", "--branch", f"{stock.name}:2", "order-1", "--commit", *CONSENT
    )
    own.specification.validate(json.loads(done.stdout), {"$ref": "#/components/schemas/Resolution"})
    assert [place["branch"] for place in json.loads(done.stdout)["ended"]] == [1, 2]
    assert concordat(own, "cluster", "status").stderr == ""
    assert own("GET", "/v1/audit").json["actions"][0]["action"] == "resolve"


def test_a_resolved_commit_is_not_the_answer_to_a_submission(group, own, make_participant):
    group.nodes[0].command += ["--set", "transactions.finished_retained=1"]
    group.start()
    stock = make_participant(group)
    for xid in ("order-1", "order-2"):  # the second leaves only the name of the first
        ask_as_stranger(own, xid, stock)
        concordat(own, "txn", "resolve", xid, "--commit", "--force", *CONSENT)
        own.problem("PUT", "/v1/transactions/order-1", 422, "xid-reused", transaction(stock))


def test_a_done_step_does_not_commit_a_saga_that_the_log_has_aborted(group, own, make_participant):
    group.start()
    hotel = make_participant(group)
    hotel.script("commit-one-phase", answer(200, outcome="aborted", reason="full"))
    step = {"name": "hotel", "participant": hotel.name, "payload": {}, "compensation": {}}
    own("PUT", "/v1/transactions/trip-1", {"protocol": "saga", "steps": [step]})
    wait_until(lambda: own("GET", "/v1/transactions/trip-1").json["state"] == "aborted", "the saga has ended")
    hotel.script("learn", answer(200, outcome="committed"), answer(200))
    assert "the log says" in concordat(own, "txn", "resolve", "trip-1", "--commit", *CONSENT, code=CONFLICT).stderr


def test_an_abort_needs_an_answer_of_every_service(group, own, make_participant):
    group.start()
    stock = make_participant(group)
    ask_as_stranger(own, "order-1", stock)
    abort = ("txn", "resolve", "order-1", "--abort", *CONSENT)
    assert "--all-registered" in concordat(own, *abort, code=CONFLICT).stderr
    mute = make_participant(group)
    mute.script("learn", answer(500))
    assert f"'{mute.name}' does not answer" in concordat(own, *abort, "--all-registered", code=CONFLICT).stderr
    assert "abort" not in [one.operation for one in stock.calls]


@pytest.mark.parametrize("cause", ["other_group", "unknown_history"])
def test_the_printed_command_ends_the_wait_of_an_unknown_branch(group, own, make_participant, cause):
    group.start()
    stock = make_participant(group)
    stamp = FOREIGN if cause == "other_group" else f"{own('GET', '/v1/cluster').json['stamp'][:16]}-{'c' * 16}"
    own("GET", f"/v1/g/{stamp}/v1/inquiry/order-1", headers={"Concordat-Branch": f"1 {stock.name}"})
    columns, _, command = concordat(own, "txn", "waits").stdout.splitlines()[1].partition(" concordat ")
    assert columns.split()[:2] == ["order-1", cause]
    words = shlex.split(command, comments=True)
    if cause == "other_group":  # A new group may not know all services yet, so the operator must vouch for that.
        assert "add --all-registered" in waits(own)[0]["detail"] and "--all-registered" not in words
        words.append("--all-registered")
    concordat(own, *words)
    assert [one.xid for one in stock.calls if one.operation == "abort"] == ["order-1"]
    assert waits(own) == []


def test_the_check_does_not_call_a_waiting_branch_forgotten(group, own):
    """The remedy for a forgotten branch is to let its service reach the group, which a listed branch has done."""

    def findings_with(xid):
        service.facts["database"]["prepared"] = {"count": 1, "old": [{"xid": xid, "branch": 1, "age_seconds": 900}]}
        return Check(group.urls).findings.keys() & {"forgotten-branch", "waits"}

    group.start()
    with ReportingService() as service:
        service.name = "stock"
        register_participant(group, service.name, service.url, database=DATABASE)
        assert findings_with("order-1") == {"forgotten-branch"}
        wait_until(lambda: ask_as_stranger(own, "order-1", service) or waits(own)[0]["needs_attention"], "a long wait")
        assert findings_with("order-1") == {"waits"}
        assert findings_with("order-2") == {"waits", "forgotten-branch"}


def test_pin_takes_the_current_database_and_another_id_gets_a_warning(group, own):
    group.start()
    path, url = "/v1/participants/stock", "https://127.0.0.1:1"
    settings = {"base_url": url, "tls_name": "stock", "max_concurrent_calls": 3, "metadata": {"tenant": "X-Tenant"}}
    concordat(own, "participant", "pin", "stock", code=4)
    own("PUT", path, settings)
    assert "no database id" in concordat(own, "participant", "pin", "stock", code=1).stderr
    own("PUT", f"{path}?renew=true", settings, headers={"Concordat-Database": "a" * 16})
    own("PUT", path, settings | {"database": "any"})
    concordat(own, "participant", "pause", "stock")
    before = own("GET", path).json
    assert concordat(own, "participant", "pin", "stock").stderr == ""
    assert "keeps that pin" in concordat(own, "participant", "pin", "stock").stderr
    assert own("GET", path).json == before | {"pinned": True}
    mistyped = concordat(own, "participant", "set", "stock", "--url", url, "--database", "b" * 16)
    assert f"again with --database {'a' * 16}" in mistyped.stderr


def test_a_pin_keeps_the_other_settings(group, own):
    group.start()
    settings = {"base_url": "http://127.0.0.1:1", "call_timeout": "20s", "metadata": {"tenant": "X-Tenant"}}
    own("PUT", "/v1/participants/stock", settings)
    concordat(own, "participant", "set", "stock", "--url", settings["base_url"], "--database", "a" * 16)
    assert own("GET", "/v1/participants/stock").json.items() >= (settings | {"pinned": True}).items()
    path = "/v1/participants/stock"
    own.problem("PUT", path, 409, "database-mismatch", settings, headers={"Concordat-Database": "b" * 16})
    own.problem("PUT", path, 400, "invalid-request", settings, headers={"Concordat-Database": "staging"})


def test_resolving_all_goes_on_after_a_refusal(group, own, make_participant):
    group.start()
    stock = make_participant(group)
    for xid in ("order-1", "order-2"):
        ask_as_stranger(own, xid, stock)
    assert "order-2" in concordat(own, "txn", "resolve", "--all", "--dry-run").stdout
    assert stock.calls == []
    stock.script("learn", answer(200, outcome="committed"), answer(200))
    done = concordat(own, "txn", "resolve", "--all", "--abort", "--all-registered", *CONSENT, code=CONFLICT)
    assert "resolve order-1 has failed" in done.stderr
    assert [one.xid for one in stock.calls if one.operation == "abort"] == ["order-2"]
    assert [one["xid"] for one in waits(own)] == ["order-1"]


def test_the_commands_end_the_waits_of_a_restored_group(group, own, make_participant, tmp_path):
    group.start()
    service, mute, other = (make_participant(group) for _ in range(3))
    own("PUT", f"/v1/participants/{service.name}?renew=true", {"base_url": service.url})
    concordat(own, "cluster", "save", tmp_path / "saved")
    [node] = group.nodes
    node.kill()
    node.data.rename(tmp_path / "lost")
    subprocess.run([*node.command, "--restore", tmp_path / "saved"], timeout=60, check=True)
    group.start()
    assert own("GET", f"/v1/participants/{service.name}").json["awaited"]
    assert "AWAITED" in concordat(own, "participant", "list").stdout
    [line] = [one for one in Check(group.urls).guarantees if one["name"] == "survives-crash"]
    assert [service.name] in [
        one["subjects"] for one in line["findings"] if "since the cluster was restored" in one["cause"]
    ]
    for operation in ("prepare", "commit-one-phase", "seal"):
        mute.script(operation, answer(500))
        other.script(operation, answer(500))
    step = {"name": "hotel", "participant": mute.name, "payload": {}, "compensation": {}}
    for xid, body in {"order-1": transaction(mute, other), "trip-1": {"protocol": "saga", "steps": [step]}}.items():
        own("PUT", f"/v1/transactions/{xid}", {**body, "timeout": "3s"}, {"Prefer": "respond-async"})
    wait_until(lambda: len(waits(own)) == 3, lambda: f"three waits: {waits(own)}")
    assert {one["cause"] for one in waits(own)} == {"awaited_service", "unproven_abort", "unproven_undo"}
    assert "1 transaction matches" in concordat(own, "txn", "resolve", "--all", "--dry-run").stderr
    for one in waits(own):
        done = concordat(own, *one["command"].partition("#")[0].split()[1:])
        assert f"{mute.name} did not say" not in done.stderr  # its failed calls hold no question back
    assert waits(own) == []


def test_raising_the_level_is_accepted_and_changes_nothing(group, own):
    group.nodes[0].command += ["--set", "node.level=6"]
    group.start()
    view = own("GET", "/v1/cluster").json
    assert (view["level"], view["newest_level"]) == (6, 7)
    for options in ((), CONSENT):
        concordat(own, "cluster", "raise-level", *options)
    assert own("PUT", "/v1/cluster/level", {"level": 6}).json == {"level": 6}
    assert view["stamp"] in concordat(own, "cluster", "status").stdout
    assert own("GET", "/v1/audit").json["actions"] == []


@pytest.mark.parametrize(("options", "keeps_ids"), [([], False), (["--set", "node.level=6"], True)])
def test_a_dev_node_keeps_database_ids_only_at_level_6(group, own, options, keeps_ids):
    group.nodes[0].command += ["--dev", *options]
    group.start()
    database = "d" * 16
    own("PUT", "/v1/participants/stock", {"base_url": "http://127.0.0.1:9"}, {"Concordat-Database": database})
    assert own("GET", "/v1/participants/stock").json.get("database") == (database if keeps_ids else None)
    left_over = own("GET", "/v1/inquiry/left-over", headers={"Concordat-Branch": "0 stock"})
    assert left_over.member("outcome") == (None if keeps_ids else "aborted")


def test_an_unknown_level_stops_the_start():
    command = [program("concordatd"), "--dev", "--check-config", "--set", "node.level=7"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0
    assert "node.level" in done.stderr


def test_the_status_fails_without_the_waits(api):
    view = api("GET", "/v1/cluster").json
    view["nodes"][0].pop("api_url", None)
    with Stub(lambda _, path, *__: (200, view if path == "/v1/cluster" else {})) as node:
        assert "waits could not be listed" in concordat(node, "cluster", "status", code=UNHEALTHY).stderr


def test_resolving_all_fails_if_the_list_is_incomplete():
    with Stub(lambda *_: (200, {"total": 1, "items": []})) as node:
        assert "repeat" in concordat(node, "txn", "resolve", "--all", "--abort", *CONSENT, code=OUTCOME_UNKNOWN).stderr
