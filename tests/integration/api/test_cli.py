"""The command line: data on stdout, talk on stderr, exit codes that scripts can rely on."""

import json
import os
import socket
import subprocess
import threading

import needs
import pytest
from api_client import transaction
from fake_participant import answer, hang
from stack import free_ports, program, wait_until
from stub import Stub

OK, REFUSED, USAGE, UNREACHABLE, NOT_FOUND, CONFLICT, OUTCOME_UNKNOWN, UNHEALTHY = range(8)


@pytest.fixture
def concordat(cluster):
    """concordat(*arguments): runs the command against the node."""

    def run(*arguments, server=None, text=None):
        command = [str(program("concordat")), "--server", server or cluster.nodes[0].url, *map(str, arguments)]
        return subprocess.run(command, input=text, capture_output=True, text=True, timeout=90, check=False)

    return run


def branch(participant):
    return f'--branch={participant.name}={{"n": 1}}'


def test_an_error_names_its_object_and_the_next_step(concordat):
    failure, step = concordat("txn", "get", "odrer-17").stderr.splitlines()
    assert failure.endswith(" transaction-not-found: no such transaction (xid odrer-17)") and "txn list" in step
    for command in ("pause", "pin", "recheck"):
        failure, step = concordat("participant", command, "stokc").stderr.splitlines()
        assert "'stokc' is not registered" in failure and "participant list" in step
    nowhere = ",".join(f"http://127.0.0.1:{port}" for port in free_ports(2))
    assert concordat("participant", "list", server=nowhere).stderr.count("CONCORDAT_SERVER") == 1


def test_seconds_may_have_a_unit(concordat):
    codes = [concordat("--timeout", value, "participant", "list").returncode for value in ("60", "60s", "1m", "2h", "soon")]
    assert codes == [OK, OK, OK, USAGE, USAGE]
    assert "wait=120" in concordat("--curl", "txn", "submit", "--branch", "a={}", "--wait", "2m").stdout


def test_the_callers_own_token_gets_no_other_name(concordat, tmp_path, monkeypatch):
    monkeypatch.setenv("CONCORDAT_TOKEN_FILE", str(tmp_path / "own"))
    assert concordat("access", "token", "me", "--role", "operator").returncode == OK
    refused = concordat("access", "token", "shop", "--role", "client")
    assert (refused.returncode, refused.stdout) == (USAGE, "")
    assert concordat("access", "token", "shop", "--role", "client", "--token-file", tmp_path / "shop").returncode == OK


def test_a_certificate_never_replaces_its_ca(concordat, tmp_path):
    concordat("tls", "init", tmp_path)
    key = (tmp_path / "ca.key").read_text()
    assert concordat("tls", "init", tmp_path, "--host", "ca,10.0.0.1").returncode == USAGE
    assert (tmp_path / "ca.key").read_text() == key


def test_output_that_is_not_written_is_a_failure(tmp_path):
    command = [program("concordat"), "access", "token", "shop", "--role", "client", "--token-file", tmp_path / "token"]
    with open("/dev/full", "wb") as full:
        assert subprocess.run(command, stdout=full, timeout=60, check=False).returncode == UNHEALTHY


@pytest.mark.parametrize("count", [0, 19])
def test_lost_output_does_not_hide_a_commit(cluster, make_participant, xid, count):
    command = [program("concordat"), "-s", cluster.nodes[0].url, "-o", "json", "txn"]
    notes = [f"--metadata=note{number}={'x' * 200}" for number in range(count)]
    with open("/dev/full", "wb") as full:
        submit = [*command, "submit", "--xid", xid, branch(make_participant()), *notes]
        done = subprocess.run(submit, stdout=full, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
        assert done.returncode == OK and xid in done.stderr
        watch = subprocess.run([*command[:3], "txn", "watch", xid], stdout=full, timeout=60, check=False)
        assert watch.returncode == UNHEALTHY


@pytest.mark.parametrize("response", [(302, b"", {"Location": "/login"}), (200, "<p>Sign in")])
def test_a_gateways_answer_is_no_success(concordat, response):
    with Stub(lambda *_: response) as gateway:
        assert concordat("txn", "submit", "--branch", "a={}", server=gateway.url).returncode == OUTCOME_UNKNOWN
        assert concordat("participant", "pause", "a", server=gateway.url).returncode == OUTCOME_UNKNOWN
        assert concordat("participant", "list", server=gateway.url).returncode == UNHEALTHY


def test_only_a_transaction_proves_a_commit(concordat):
    with Stub(lambda *_: (200, {"status": "ok"})) as other:
        assert concordat("txn", "submit", "--branch", "a={}", server=other.url).returncode == OUTCOME_UNKNOWN


def test_a_reused_token_gets_a_warning(concordat, tmp_path):
    new, reused = (concordat("access", "token", name, "--role", "client", "--token-file", tmp_path / "token") for name in "ab")
    assert new.stderr == "" and reused.returncode == OK
    assert f"the name b to the existing token in {tmp_path}/token" in reused.stderr


def test_without_a_server(tmp_path):
    """Typed as the quick start has it, in a network of its own, where the documented port is free."""
    needs.namespaces()
    script = tmp_path / "quickstart"
    script.write_text(f"""set -e
        PATH='{program("concordat").parent}':$PATH
        ip link set lo up
        exec 3< <(exec concordatd --dev 2>node.log)
        trap 'kill $!; wait $!' EXIT
        read -r ready <&3
        concordat cluster status
        concordat --curl outbox status
    """)
    bare = {name: value for name, value in os.environ.items() if not name.startswith("CONCORDAT_")}
    done = subprocess.run(["unshare", "--map-root-user", "--net", "bash", script], cwd=tmp_path, env=bare,
                          capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == OK, done.stderr
    assert "leader" in done.stdout and "http://127.0.0.1:9464/v1/outbox" in done.stdout


def test_submit_get_list(concordat, make_participant, xid):
    """A transaction from the command line and back, as a table and as JSON."""
    one, two = make_participant(), make_participant()
    done = concordat("txn", "submit", "--xid", xid, branch(one), branch(two))
    assert done.returncode == OK, done.stderr
    assert "committed" in done.stdout and done.stderr == ""
    shown = concordat("-o", "json", "txn", "get", xid)
    assert json.loads(shown.stdout)["outcome"] == "committed"
    listed = concordat("txn", "list", "--xid-prefix", xid)
    assert listed.stdout.splitlines()[0].startswith("XID") and xid in listed.stdout


def test_submit_from_a_file(concordat, make_participant, tmp_path):
    """The body may come from a file or from standard input."""
    one, two = make_participant(), make_participant()
    text = json.dumps(transaction(one, two))
    file = tmp_path / "body.json"
    file.write_text(text)
    assert concordat("txn", "submit", file).returncode == OK
    assert concordat("txn", "submit", "-", text=text).returncode == OK
    assert concordat("txn", "submit", tmp_path / "missing.json").returncode == USAGE


def test_audit(concordat, make_participant):
    """Who did what to which participant and why, newest first, in pages."""
    name = make_participant().name
    assert concordat("participant", "remove", name, "--yes", "--reason", "moved\tto Ωρα").returncode == OK
    shown = concordat("audit", "--object", name)
    assert shown.returncode == OK, shown.stderr
    heading, newest, oldest = shown.stdout.splitlines()
    assert heading.split() == ["AT", "WHO", "ACTION", "OBJECT", "REASON"]
    assert "remove-participant" in newest and "Ωρα" in newest and "put-participant" in oldest

    first = concordat("-o", "json", "audit", "--object", name, "--limit", 1)
    page = json.loads(first.stdout)
    assert [one["action"] for one in page["actions"]] == ["remove-participant"]
    second = concordat("audit", "--object", name, "--limit", 1, "--cursor", page["next_cursor"])
    assert "put-participant" in second.stdout and "remove-participant" not in second.stdout
    assert "--cursor" in concordat("audit", "--limit", 1).stderr
    assert concordat("audit", "--cursor", "c1").returncode == REFUSED


def test_aborted_is_exit_code_1(concordat, make_participant):
    """An aborted transaction is no success, and the reason is on stderr."""
    one, two = make_participant(), make_participant()
    one.script("prepare", answer(200, vote="no", reason="out of stock"))
    done = concordat("txn", "submit", branch(one), branch(two))
    assert done.returncode == REFUSED
    assert "out of stock" in done.stderr


def test_undecided_is_exit_code_6_and_can_be_watched(concordat, make_participant, xid):
    """What is not decided in time is unknown, not failed; watch follows it to its end."""
    slow, other = make_participant(call_timeout="20s"), make_participant()
    slow.script("prepare", hang())
    done = concordat("txn", "submit", "--xid", xid, "--wait", "1", "--txn-timeout", "3s", branch(slow), branch(other))
    assert done.returncode == OUTCOME_UNKNOWN
    assert f"txn watch {xid}" in done.stderr
    slow.script("abort", answer(200, outcome="aborted"))
    watched = concordat("txn", "watch", xid)
    assert watched.returncode == REFUSED
    assert watched.stdout.strip().endswith("aborted")


@pytest.mark.parametrize(("arguments", "code"), [
    ((), USAGE),
    (("txn", "frobnicate"), USAGE),
    (("txn", "get"), USAGE),
    (("txn", "submit"), USAGE),
    (("txn", "submit", "--branch", "nonsense"), USAGE),
    (("-o", "xml", "txn", "list"), USAGE),
    (("outbox",), USAGE),
    (("outbox", "drop"), USAGE),
    (("inbox", "status"), USAGE),
    (("--curl", "inbox", "status", "--database", "dbname=none"), USAGE),
    (("--curl", "cluster", "resize", "1", "--yes", "--reason", "test"), USAGE),
    (("txn", "get", "never-seen"), NOT_FOUND),
    (("txn", "retry", "never-seen"), NOT_FOUND),
    (("txn", "submit", "--branch", "nobody=1"), REFUSED),
    (("txn", "submit", "--branch", "nobody={"), REFUSED),
    (("cluster", "transfer", "--yes", "--reason", "test"), CONFLICT),
    (("participant", "list"), OK),
    (("cluster", "status"), OK),
    (("--help",), OK),
    (("--version",), OK),
])
def test_exit_codes(concordat, arguments, code):
    """Every class of failure has its code."""
    done = concordat(*arguments)
    assert done.returncode == code, done.stderr


@pytest.mark.parametrize("arguments", [
    ("txn", "abort", "some-xid"), ("participant", "remove", "some-name"), ("cluster", "transfer"), ("node", "drain")])
def test_dangerous_verbs_need_consent(concordat, arguments):
    """Without --yes or without --reason nothing is sent."""
    assert concordat(*arguments, "--yes").returncode == USAGE
    assert concordat(*arguments, "--reason", "because").returncode == USAGE


def test_unreachable_and_fall_back(concordat, cluster):
    """No server is exit code 3; a second server is asked when the first is gone."""
    nowhere = f"http://127.0.0.1:{free_ports(1)[0]}"
    assert concordat("txn", "list", server=nowhere).returncode == UNREACHABLE
    assert concordat("--server", cluster.nodes[0].url, "txn", "list", server=nowhere).returncode == OK


def refusing(status, code, effect):
    """A coordinator that has one answer to everything."""
    return Stub(lambda *_: (status, {"title": "a test", "code": code, "effect": effect}))


@pytest.mark.parametrize(("later", "code"), [
    ((503, "no-quorum", "none"), OUTCOME_UNKNOWN), ((401, "unauthenticated", "none"), OUTCOME_UNKNOWN),
    ((409, "already-decided", "none"), CONFLICT)])
def test_a_later_refusal_does_not_deny_an_effect(concordat, later, code):
    """The first server may have begun the transaction: only who knows it can say that it has not."""
    with refusing(504, "outcome-unknown", "unknown") as first, refusing(*later) as second:
        done = concordat("--server", second.url, "txn", "submit", "--branch", "a=1", server=first.url)
    assert done.returncode == code, done.stderr
    assert (code == OUTCOME_UNKNOWN) == ("--idempotency-key cli-" in done.stderr)


def test_abort_by_an_operator(concordat, api, make_participant, xid):
    """An operator's abort decides and is shown with its reason."""
    slow, other = make_participant(call_timeout="20s"), make_participant()
    slow.script("prepare", hang())
    api("PUT", f"/v1/transactions/{xid}", transaction(slow, other), {"Prefer": "respond-async"})
    done = concordat("txn", "abort", xid, "--yes", "--reason", "stuck in a test")
    assert done.returncode == OK, done.stderr
    assert api("GET", f"/v1/transactions/{xid}").json["reason"] == "operator_aborted"
    finished = api("PUT", f"/v1/transactions/{xid}-2", transaction(other, other))
    assert finished.json["outcome"] == "committed"
    assert concordat("txn", "abort", f"{xid}-2", "--yes", "--reason", "too late").returncode == CONFLICT


def test_force_warns_of_a_participant_that_still_answers(concordat, api, make_participant, xid):
    cards = make_participant()
    for operation in ("commit-one-phase", "seal"):
        cards.script(operation, answer(500))
    steps = [{"name": "pay", "participant": cards.name, "payload": 1, "pivot": True}]
    api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "steps": steps}, {"Prefer": "respond-async"})
    wait_until(lambda: len(cards.of(xid)) > 1, "the step is repeated")
    done = concordat("txn", "settle", xid, "--step", "pay", "--force", "--reason", "it keeps failing")
    assert done.returncode == OK and f"warning: {cards.name} still answers" in done.stderr


def test_a_person_ends_what_a_silent_participant_holds_up(concordat, api, make_participant, xid):
    """Nobody knows whether the pivot was done: an abort tells who is waited for, and a forced word ends the saga."""
    hotel, silent = make_participant(), make_participant(call_timeout="200ms")
    silent.script("commit-one-phase", hang())
    silent.script("seal", hang())
    steps = [{"name": "hotel", "participant": hotel.name, "payload": 1, "compensation": {}},
             {"name": "pay", "participant": silent.name, "payload": 1, "pivot": True}]
    api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "steps": steps}, {"Prefer": "respond-async"})
    wait_until(lambda: silent.of(xid), "the pivot is called")
    done = concordat("txn", "abort", xid, "--wait", "1", "--yes", "--reason", "the customer has called")
    assert done.returncode == OUTCOME_UNKNOWN
    assert f"pay ({silent.name})" in done.stderr and f"txn settle {xid} --step NAME --force" in done.stderr
    done = concordat("txn", "settle", xid, "--step", "pay", "--force", "--reason", "no payment arrived")
    assert (done.returncode, done.stderr) == (OK, "")
    wait_until(lambda: api("GET", f"/v1/transactions/{xid}").json["state"] == "aborted", "the saga has ended")
    assert [call.branch for call in hotel.of(xid)] == [0, 32768]
    actions = api("GET", f"/v1/audit?object={xid}").json["actions"]
    assert ("settle", "pay: no payment arrived") in [(one["action"], one["reason"]) for one in actions]
    again = concordat("txn", "abort", xid, "--yes", "--reason", "once more")
    assert again.returncode == OK and "was aborted already" in again.stderr


def test_participants(concordat, make_participant):
    """A registration is set, listed and removed."""
    one = make_participant()
    assert concordat("participant", "set", f"{one.name}-x", "--url", one.url, "--call-timeout", "3s").returncode == OK
    listed = concordat("-o", "json", "participant", "list")
    entry = next(item for item in json.loads(listed.stdout)["participants"] if item["name"] == f"{one.name}-x")
    assert (entry["base_url"], entry["call_timeout"]) == (one.url, "3s")
    assert concordat("participant", "remove", f"{one.name}-x", "--yes", "--reason", "test").returncode == OK
    assert concordat("participant", "set", "x", "--url", "nonsense").returncode == REFUSED


def test_retry_makes_waiting_calls_due(concordat, api, make_participant, xid):
    """txn retry: a call that would wait for a minute is made now."""
    busy, other = make_participant(), make_participant()
    busy.script("commit", answer(503, retry_after_ms=60000, reason="busy"), answer(200, outcome="committed"))
    api("PUT", f"/v1/transactions/{xid}", transaction(busy, other, wait_for="decision"))
    wait_until(lambda: "busy" in api("GET", f"/v1/transactions/{xid}").json["branches"][0].get("last_error", ""),
               "the node has the answer to the first commit call")
    assert concordat("txn", "retry", xid, "--reason", "it is back").returncode == OK
    wait_until(lambda: api("GET", f"/v1/transactions/{xid}").json["state"] == "committed", "it is finished")


def test_curl_prints_the_request(concordat, make_participant, xid):
    """--curl sends nothing and prints what a shell can run."""
    one, two = make_participant(), make_participant()
    printed = concordat("--curl", "txn", "submit", "--xid", xid, branch(one), branch(two))
    assert printed.returncode == OK
    assert not one.calls
    ran = subprocess.run(["bash", "-c", printed.stdout], capture_output=True, text=True, timeout=30, check=True)
    assert json.loads(ran.stdout)["outcome"] == "committed"


def test_selftest(concordat):
    """selftest runs the write path; against nobody it says so."""
    done = concordat("selftest")
    assert done.returncode == OK, done.stdout + done.stderr
    assert "write" in done.stdout and "FAILED" not in done.stdout
    nowhere = f"http://127.0.0.1:{free_ports(1)[0]}"
    assert concordat("selftest", server=nowhere).returncode == UNREACHABLE


def test_drain_takes_one_node_out(concordat, tmp_path):
    """node drain works on exactly one server, which is not ready afterwards."""
    from stack import Cluster, call

    with Cluster(1, tmp_path) as one:
        one.start()
        url = one.nodes[0].url
        assert concordat("--server", url, "node", "drain", "--yes", "--reason", "test").returncode == USAGE
        done = concordat("node", "drain", "--yes", "--reason", "test", server=url)
        assert done.returncode == OK, done.stderr
        assert call("GET", f"{url}/readyz").status == 503


@pytest.mark.parametrize(("typed", "offered"), [
    (("txn", "su"), "submit"), (("outbox", "sk"), "skip"), (("outbox", "dead", "dr"), "drop"),
    (("inbox", "status", "--da"), "--database")])
def test_completion_completes(concordat, typed, offered):
    """The script is valid bash and offers the subcommands of where the cursor is."""
    script = concordat("completion", "bash").stdout
    probe = script + (
        f'\nCOMP_WORDS=(concordat {" ".join(typed)})\nCOMP_CWORD={len(typed)}\n_concordat\necho "${{COMPREPLY[*]}}"\n')
    ran = subprocess.run(["bash", "-c", probe], capture_output=True, text=True, timeout=30, check=True)
    assert ran.stdout.strip() == offered


def test_a_relay_does_not_see_the_coordinators_token(concordat, tmp_path):
    """The token opens the cluster; the relay's endpoint has no authentication and may be anybody's."""
    token = tmp_path / "token"
    token.write_text("secret-of-the-cluster\n")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        heard = []

        def answer_once():
            with listener.accept()[0] as connection:
                heard.append(connection.recv(65536).decode())
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 13\r\nConnection: close\r\n\r\n{\"parked\":[]}")

        thread = threading.Thread(target=answer_once, daemon=True)
        thread.start()
        relay = f"http://127.0.0.1:{listener.getsockname()[1]}"
        done = concordat("--token-file", token, "--relay", relay, "outbox", "parked")
        thread.join(30)
    assert done.returncode == OK, done.stderr
    assert heard[0].startswith("GET /v1/outbox/parked?after=0&limit=100 HTTP/1.1")
    assert "authorization" not in heard[0].lower() and "secret" not in heard[0]
