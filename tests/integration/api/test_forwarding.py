"""Forwarded requests get past waiting clients, and past a frozen node of another group."""

import json
import os
import resource
import select
import shutil
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from checks import Check
from fake_participant import FakeParticipant
from installation import Installation, stem_for
from stack import call, metric, register_participant, wait_until

CLIENTS = int(os.environ.get("CONCORDAT_WAITING_CLIENTS", "60"))
PLACES = min(256, CLIENTS // 15)
SETTINGS = {
    "api.max_forwards": str(PLACES),
    "api.max_connections_per_address": "16384",
    "log.election_timeout": "2s",  # a busy machine must not cause an election
    "log.heartbeat_interval": "50ms",
}
ORDER = {"branches": [{"participant": "stock", "payload": 1}], "timeout": "2m"}
OPEN = {"mode": "interactive", "timeout": "2m"}
LOCK = {"locks": [{"name": "report"}]}


@pytest.fixture(scope="module")
def groups(tmp_path_factory):
    with Installation(tmp_path_factory.mktemp("forwarding"), "ab", 3, SETTINGS) as both, FakeParticipant() as stock:
        register_participant(both["a"], "stock", stock.url)
        both.add("b")
        yield both


def send(node, method, target, body=None):
    text = json.dumps(body) if body else ""
    client = socket.create_connection(("127.0.0.1", urlsplit(node.url).port), timeout=30)
    client.sendall(f"{method} {target} HTTP/1.1\r\nHost: node\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    return client


def descriptors(node):
    return len(list(Path(f"/proc/{node.pid}/fd").iterdir()))


def megabytes(node):
    return int(Path(f"/proc/{node.pid}/statm").read_text().split()[1]) * resource.getpagesize() // 2**20


def test_what_ends_a_wait_passes_the_waiting_clients(groups):
    """A third each wait with a submission, a claim and a long poll."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    leader, node = groups["a"].wait_for_leader(), groups["a"].follower()

    def ask(method, target, body=None, **headers):
        return call(method, node.url + target, body, headers=headers, timeout=15)

    def forwarded():
        return metric(node.url, "concordat_forwarded_requests")

    def early_answer():
        return str([os.read(client, 1000) for client, _ in answers.poll(0)[:3]])

    answers = select.poll()
    held = ask("POST", "/v1/locks", {**LOCK, "claim": "claim-of-holder", "owner": "holder", "ttl": "60s"}).json
    polled, aborted = (ask("POST", "/v1/transactions", OPEN).json["xid"] for _ in "12")
    files, leaders_files, memory = descriptors(node), descriptors(leader), megabytes(node)
    with ExitStack() as clients:
        for number in range(CLIENTS):
            kinds = [
                ("POST", "/v1/transactions", (ORDER if number % 2 else OPEN) | LOCK),
                ("POST", "/v1/locks", {**LOCK, "claim": f"claim-{number:08}", "owner": "rival", "ttl": "60s"}),
                ("GET", f"/v1/transactions/{polled}?wait_index=1000000&wait=60s"),
            ]
            answers.register(clients.enter_context(send(node, *kinds[number % 3])), select.POLLIN)
            if number % 100 == 99 or number == CLIENTS - 1:  # a larger burst would count as overload
                wait_until(lambda sent=number + 1: forwarded() == sent, "all wait", 15, early_answer)
        assert ask("POST", f"/v1/sessions/{held['session']}/renew").status == 200
        assert ask("GET", f"/v1/inquiry/{polled}").status == 202
        assert ask("POST", f"/v1/transactions/{aborted}/abort", {}).json["outcome"] == "aborted"
        assert ask("POST", f"/v1/hooks/{aborted}?token=0.{'0' * 32}", {}).status == 404
        assert ask("GET", "/healthz").status == 200
        assert 0 < ask("GET", "/v1/locks/report").json["waiting"] <= 2 * PLACES
        assert ask("POST", "/v1/transactions", OPEN).status == 201
        for order in (ORDER, ORDER | LOCK):
            assert ask("POST", "/v1/transactions", order, Prefer="respond-async").status == 202
        print(f"follower: {files} to {descriptors(node)} descriptors, {memory} to {megabytes(node)} MiB")
        print(f"leader: {leaders_files} to {descriptors(leader)} descriptors")
        spare = 3 * PLACES + 30
        assert descriptors(node) <= files + CLIENTS + spare and descriptors(leader) <= leaders_files + spare
        assert megabytes(node) <= memory + 64 + CLIENTS // 32
    assert ask("POST", "/v1/transactions", ORDER).member("outcome") == "committed"
    wait_until(lambda: forwarded() < 3 * PLACES, "the clients that have hung up leave")
    wait_until(lambda: descriptors(node) <= files + spare and descriptors(leader) <= leaders_files + spare, "closed")


def list_urls(groups, urls):
    assert groups.command("group", "add", "b", *urls).returncode == 0


def test_a_frozen_follower_of_another_group_is_passed_over(groups):
    frozen, entry = groups["b"].follower(), groups["a"].wait_for_leader().url
    list_urls(groups, sorted(groups["b"].urls, key=lambda url: url != frozen.url))
    xids = [stem_for("ba") for _ in range(6)]
    frozen.pause()
    try:
        with ThreadPoolExecutor(len(xids)) as pool:
            answers = list(pool.map(lambda xid: call("PUT", f"{entry}/v1/transactions/{xid}", ORDER), xids))
    finally:
        frozen.resume()
    assert [(one.member("xid"), one.member("outcome")) for one in answers] == [
        (f"{xid}._b", "committed") for xid in xids
    ]


def test_a_list_that_differs_from_the_members_is_reported(groups):
    def advice():
        return Check(groups["a"].urls).advice.get("unlisted-members", {}).get("remedy")

    assert advice() is None
    leaving = groups["b"].follower()
    rest = [url for url in groups["b"].urls if url != leaving.url]
    remedy = f"concordat group add b {','.join(rest)}"
    removed = groups.command("member", "remove", leaving.number, "--yes", "--reason", "moved", at="b")
    assert (removed.returncode, remedy in removed.stderr) == (0, True), removed.stderr
    wait_until(lambda: advice() == remedy, "the check gives the command")
    list_urls(groups, rest)
    wait_until(lambda: advice() is None, "the advice ends")
    leaving.kill()
    shutil.rmtree(leaving.data)
    leaving.start()

    def add():
        done = groups.command("member", "add", leaving.number, "--yes", "--reason", "back", at="b")
        return done.returncode == 0 and done.stderr

    assert "concordat group add b " in wait_until(add, "the node is taken in")
