"""Route × role: what openapi.yaml says in x-roles is what the node enforces."""

import hashlib
import http.client
import subprocess

import node_routes
import pytest
from fake_participant import FakeParticipant, answer
from openapi import Specification
from stack import Cluster, call, program

ROLES = ("client", "participant", "operator", "viewer")
SPECIFICATION = Specification()


def run_cli(*arguments):
    command = [str(program("concordat")), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout


def operations():
    """(method, path, roles, or None for routes without credentials), the one that drains the node last."""
    found = [(method.upper(), path, operation.get("x-roles"))
             for method, path, operation in SPECIFICATION.operations() if operation["tags"] != ["participant"]]
    return sorted(found, key=lambda one: one[1] == "/v1/node/drain")


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """A node with one token for each role, named like the role."""
    folder = tmp_path_factory.mktemp("access")
    access = folder / "callers"
    access.write_text("# test callers\n" + "".join(
        f"token {role} {role} {hashlib.sha256(role.encode()).hexdigest()}\n" for role in ROLES)
        + f"token client billing {hashlib.sha256(b'billing').hexdigest()} locks=billing/,prices\n"
        + f"token client,participant mail {hashlib.sha256(b'mail').hexdigest()}\n")
    with Cluster(1, folder, {"api.access_file": str(access)}) as cluster:
        node = cluster.nodes[0]
        node.start()
        node.wait_for_url(f"{node.url}/healthz")
        yield node


def status_of(node, method, path, token):
    """Only the status: the body of an event stream has no end."""
    connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=30)
    headers = {"Prefer": "wait=0"}
    if token:
        headers["Authorization"] = f"Bearer {token}"
    try:
        target = path.replace("{xid}", "never-seen").replace("{name}", token or "nobody")
        connection.request(method, target, headers=headers)
        return connection.getresponse().status
    finally:
        connection.close()


def test_a_caller_may_take_the_locks_of_its_line(guarded):
    """Those whose names begin so; also for transactions, and for what is done once."""
    headers = {"Authorization": "Bearer billing"}

    def status(method, path, **body):
        return call(method, f"{guarded.url}/v1/{path}", body or None, headers=headers).status

    for number, (name, expected) in enumerate({"billing/eu": 200, "prices:lamp": 200, "billing": 403, "stock": 403}.items()):
        assert status("POST", "locks", owner="me", claim=f"claim-000{number}", locks=[{"name": name}]) == expected, name
    assert status("POST", "transactions", mode="interactive", locks=[{"name": "stock"}]) == 403
    assert status("POST", "locks/stock/done", name="monday") == 403
    assert status("GET", "locks/stock") == 200
    refused = call("POST", f"{guarded.url}/v1/locks", {"owner": "me", "claim": "claim-0009", "locks": [{"name": "stock"}]}, headers=headers)
    assert refused.member("detail") == "billing may take locks whose names begin with billing/ or prices, and not stock"


@pytest.mark.parametrize("role", ROLES)
def test_callers_are_told_who_they_are(guarded, role):
    answer = call("GET", f"{guarded.url}/v1/caller", headers={"Authorization": f"Bearer {role}"})
    assert answer.json == {"name": role, "roles": [role]}


def test_only_the_listed_routes_answer_without_credentials(guarded):
    assert set(node_routes.answers(guarded.url, None)) == node_routes.routes_of(node_routes.PUBLIC)


def test_another_caller_reads_and_changes_nothing(guarded):
    """Of an open saga and of a finished one, with the roles that `concordat init` gives a service."""
    def ask(method, path, body=None, token="client"):
        return call(method, f"{guarded.url}/v1/{path}", body, headers={"Authorization": f"Bearer {token}"})

    saga = {"protocol": "saga", "mode": "interactive", "timeout": "10m", "metadata": {"customer": "canary"}}
    step = {"name": "pay", "participant": "cards", "payload": 1, "compensation": {}}
    with FakeParticipant() as cards:
        cards.script("commit-one-phase", answer(200, outcome="committed", result="canary"))
        [secret] = ask("PUT", "participants/cards", {"base_url": cards.url, "wants_secret": True}, "operator").json["secrets"]
        for xid in ("open", "finished"):
            assert ask("PUT", f"transactions/{xid}", saga).status == 201
            assert ask("POST", f"transactions/{xid}/steps", step).member("result") == "canary"
        assert ask("POST", "transactions/finished/commit", {"steps": ["pay"], "wait_for": "completion"}).status == 200
        for xid, state in (("open", "active"), ("finished", "committed")):
            path = f"transactions/{xid}"
            before = ask("GET", path, token="viewer")
            assert before.text.count("canary") == 2
            found = node_routes.answers(guarded.url, "mail", xid=xid, name="cards")
            # A finished transaction takes no branch from any caller.
            closed = found.pop("POST /v1/transactions/{xid}/branches") if xid == "finished" else ""
            assert set(found) == node_routes.routes_of(node_routes.PUBLIC, node_routes.FOR_ANY_SERVICE)
            replayed, polled = ask("PUT", path, saga, "mail"), ask("GET", path, token="mail")
            assert (replayed.member("state"), polled.member("state")) == (state, state)
            assert ask("POST", f"{path}/steps", step, "mail").status == 403
            everything = "".join([*found.values(), closed, replayed.text, polled.text])
            assert "canary" not in everything and secret not in everything
            assert ask("GET", path).json == before.json


def test_another_caller_reads_no_reason_of_a_participant(guarded):
    """Not in the transaction, not as a callee of a joined one, and not in the participant's health."""
    def ask(method, path, body=None, token="client"):
        return call(method, f"{guarded.url}/v1/{path}", body, headers={"Authorization": f"Bearer {token}"})

    with FakeParticipant() as bank:
        bank.script("prepare", answer(503, reason="canary"), answer(409, vote="no", reason="canary"))
        ask("PUT", "participants/bank", {"base_url": bank.url}, "operator")
        branches = [{"participant": "bank", "payload": 1}] * 2
        assert "canary" in ask("PUT", "transactions/refused", {"branches": branches, "wait_for": "completion"}).text
    ask("PUT", "transactions/joined", {"protocol": "saga", "mode": "interactive", "joined": True})
    assert ask("POST", "transactions/joined/abort", {"reason": "canary", "wait_for": "completion"}).status == 200
    step = {"name": "late", "participant": "bank", "joined": {"callers": [], "endpoint": "POST /pay"}}
    for request in (("GET", "transactions/refused"), ("POST", "transactions/joined/steps", step), ("GET", "participants/bank?health=true")):
        assert "canary" in ask(*request, token="operator").text
        assert "canary" not in ask(*request, token="mail").text
    assert len(ask("GET", "transactions/refused", token="mail").json["branches"]) == 2


@pytest.mark.parametrize(("method", "path", "roles"), operations())
def test_every_route_for_every_role(guarded, method, path, roles):
    """A role outside the list gets 403, nobody and a wrong token get 401, the others get past the door."""
    if roles is None:
        assert status_of(guarded, method, path, None) == (400 if path.startswith("/v1/hooks/") else 200)  # a hook needs its token
        return
    assert status_of(guarded, method, path, None) == 401
    assert status_of(guarded, method, path, "wrong") == 401
    for role in ROLES:
        status = status_of(guarded, method, path, role)
        if role in roles:
            assert status not in (401, 403), role
        else:
            assert status == 403, role


@pytest.mark.parametrize(("text", "reason"), [
    ("token king shop 00\n", "line 1"), ("# nobody\n", "names no caller"), (None, "cannot be read")])
def test_unusable_access_file_stops_the_start(tmp_path, text, reason):
    """A node never starts with an access file that it cannot follow."""
    access = tmp_path / "callers"
    if text is not None:
        access.write_text(text)
    with Cluster(1, tmp_path, {"api.access_file": str(access)}) as cluster:
        cluster.nodes[0].start()
        assert cluster.nodes[0].wait_for_exit() != 0
        assert reason in cluster.nodes[0].log_text()


def test_a_403_names_the_caller_and_the_roles(guarded):
    refused = call("DELETE", f"{guarded.url}/v1/participants/stock", headers={"Authorization": "Bearer billing"})
    assert "'billing' has the role client, but this request needs operator." in refused.member("detail")


def test_tokens_stay_out_of_the_log(guarded):
    """What callers send as credentials is nowhere in the log."""
    canary = "canary-7f3a91"
    assert status_of(guarded, "GET", "/v1/cluster", canary) == 401
    assert canary not in guarded.log_text()


def test_a_participant_registers_itself_and_nobody_else(guarded):
    """A service needs no operator's token to say where it is."""
    headers = {"Authorization": "Bearer participant"}
    registration = {"base_url": "http://127.0.0.1:9"}
    assert call("PUT", f"{guarded.url}/v1/participants/participant", registration, headers=headers).status == 200
    refused = call("PUT", f"{guarded.url}/v1/participants/stock", registration, headers=headers)
    assert refused.status == 403 and "registers itself alone" in refused.member("detail")


def test_a_token_is_made_with_its_line_of_the_access_file(tmp_path):
    """By the documented command: nobody has to know how a digest is made, or what an end of line does to it."""
    token = tmp_path / "shop.token"
    command = ["access", "token", "shop", "--role", "client", "--role", "participant", "--token-file", token]
    line = run_cli(*command)
    assert line == f"token client,participant shop {hashlib.sha256(token.read_text().strip().encode()).hexdigest()}\n"
    assert token.stat().st_mode & 0o777 == 0o600
    token.write_bytes(b"\xef\xbb\xbf" + token.read_bytes().replace(b"\n", b"\r\n"))
    assert run_cli(*command) == line, "a token that is there is kept, however it was saved"
    callers = tmp_path / "callers"
    callers.write_text(line)
    with Cluster(1, tmp_path, {"api.access_file": str(callers)}) as cluster:
        cluster.nodes[0].start()
        cluster.nodes[0].wait_for_url(f"{cluster.urls[0]}/healthz")  # a node is ready before it leads
        run_cli("--server", cluster.nodes[0].url, "--token-file", token, "participant", "list")
