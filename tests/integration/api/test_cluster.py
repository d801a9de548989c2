"""Three nodes: any of them takes any request, and says plainly when it cannot."""

import contextlib
import http.client
import json
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from api_client import Api, transaction
from fake_participant import answer, hang
from stack import QUICK, Cluster, call, program, wait_until


def nodes(three_nodes, specification):
    leader = three_nodes.wait_for_leader()
    follower = Api(three_nodes.follower().url, specification)
    wait_until(lambda: follower("GET", "/v1/transactions/never-seen").status == 404, "the follower knows the leader")
    return leader, Api(leader.url, specification), follower


def test_follower_forwards(three_nodes, specification, make_participant, xid):
    """A submission at a follower is decided by the leader and answered through the follower."""
    _, leader, follower = nodes(three_nodes, specification)
    one, two = make_participant(three_nodes), make_participant(three_nodes)
    got = follower("PUT", f"/v1/transactions/{xid}", transaction(one, two, wait_for="completion"))
    assert (got.status, got.json["outcome"]) == (200, "committed")
    assert got.headers["etag"]
    assert follower("GET", f"/v1/transactions/{xid}").json == leader("GET", f"/v1/transactions/{xid}").json
    assert follower("GET", f"/v1/inquiry/{xid}").json["outcome"] == "committed"


def test_problems_pass_through_a_follower(three_nodes, specification):
    """A refusal by the leader reaches the client as the leader wrote it."""
    _, _, follower = nodes(three_nodes, specification)
    follower.problem("GET", "/v1/transactions/never-seen", 404, "transaction-not-found")


def test_forwarded_request_is_not_forwarded_again(three_nodes, specification):
    """One hop only: a node that is not the leader refuses a forwarded request."""
    _, _, follower = nodes(three_nodes, specification)
    follower.problem("GET", "/v1/transactions/never-seen", 503, "no-leader",
                     headers={"Concordat-Forwarded": "9"})


def test_stale_read_is_answered_by_the_replica(three_nodes, specification, make_participant, xid):
    """consistency=stale needs no leader: the replica answers from its own state."""
    _, leader, follower = nodes(three_nodes, specification)
    one, two = make_participant(three_nodes), make_participant(three_nodes)
    leader("PUT", f"/v1/transactions/{xid}", transaction(one, two))
    wait_until(lambda: follower("GET", f"/v1/transactions/{xid}?consistency=stale",
                                headers={"Concordat-Forwarded": "9"}).status == 200, "the replica has applied it")


def test_leadership_is_handed_over(three_nodes, specification):
    """A transfer through a follower makes the named node leader."""
    leader, _, follower = nodes(three_nodes, specification)
    target = next(node for node in three_nodes.nodes if node is not leader)
    assert follower("POST", "/v1/cluster/transfer", {"to": target.number, "reason": "test"}).status == 202
    wait_until(lambda: three_nodes.leader() is target, "the named node leads", explain=three_nodes.log_tails)


@pytest.mark.parametrize("place", ["leader", "follower"])
def test_who_waits_for_an_outcome_hears_it_from_the_next_leader(three_nodes, specification, make_participant, place):
    """Not that it is undecided; and a submission without a name is not begun twice."""
    leader, at_leader, at_follower = nodes(three_nodes, specification)
    one, slow = make_participant(three_nodes), make_participant(three_nodes, call_timeout="30s")
    slow.script("prepare", hang(), answer(200, vote="yes"))
    submit = at_leader if place == "leader" else at_follower
    with ThreadPoolExecutor(1) as pool:
        submission = pool.submit(submit, "POST", "/v1/transactions", transaction(one, slow))
        wait_until(lambda: slow.calls, "the slow one is asked")
        assert at_leader("POST", "/v1/cluster/transfer", {"reason": "test"}).status == 202
        got = submission.result()
    assert (got.status, got.json["outcome"]) == (200, "committed")
    assert {call.xid for call in slow.calls} == {got.json["xid"]}


@pytest.mark.parametrize("place", ["leader", "follower"])
def test_a_program_hears_of_its_step_from_the_next_leader(three_nodes, specification, make_participant, xid, place):
    """The step counts once, so the request goes on."""
    _, at_leader, at_follower = nodes(three_nodes, specification)
    hotel = make_participant(three_nodes, call_timeout="30s")
    hotel.script("commit-one-phase", hang(), answer(200, outcome="committed", result="H-9"))
    ask = at_leader if place == "leader" else at_follower
    at_leader("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "mode": "interactive"})
    step = {"name": "hotel", "participant": hotel.name, "payload": 1, "compensation": {}}
    with ThreadPoolExecutor(1) as pool:
        booking = pool.submit(ask, "POST", f"/v1/transactions/{xid}/steps", step)
        wait_until(lambda: hotel.calls, "the hotel is asked")
        assert at_leader("POST", "/v1/cluster/transfer", {"reason": "test"}).status == 202
        got = booking.result()
    assert (got.status, got.json["phase"], got.json["result"]) == (200, "done", "H-9")


def test_transfer_to_nobody_is_refused(three_nodes, specification):
    """An id that is no node is a mistake of the request."""
    _, leader, _ = nodes(three_nodes, specification)
    leader.problem("POST", "/v1/cluster/transfer", 400, "invalid-request", {"to": 99})


def test_single_node_has_nobody_to_hand_over_to(api):
    """A transfer in a cluster of one is refused, not ignored."""
    api.problem("POST", "/v1/cluster/transfer", 409, "transfer-refused", {})


def test_views_of_the_cluster(three_nodes, specification):
    """Every node tells the same leader, and only one says that it serves."""
    leader, _, _ = nodes(three_nodes, specification)
    wait_until(lambda: all(call("GET", f"{url}/v1/cluster").member("leader_id") == leader.number
                           for url in three_nodes.urls),
               "every node has heard of the leader", explain=three_nodes.log_tails)
    views = [Api(node.url, specification)("GET", "/v1/cluster").json for node in three_nodes.nodes]
    assert {view["leader_id"] for view in views} == {leader.number}
    assert sum(view["serving"] for view in views) == 1
    assert all(len(view["nodes"]) == 3 for view in views)


def test_every_line_of_the_log_is_json(three_nodes):
    """Also what the parts below the API say, in sentences."""
    for node in three_nodes.nodes:
        lines = [json.loads(line) for line in node.log_text().splitlines()]
        assert "decision log: the group is founded" in [line.get("text") for line in lines]
        assert all({"time", "level", "event"} <= set(line) for line in lines)


def test_a_member_that_is_gone_is_seen_everywhere(tmp_path, specification):
    """In the view of the cluster, the command line, the metrics and the log; and so is its return."""
    with Cluster(3, tmp_path, {"log.election_timeout": "3s", "log.heartbeat_interval": "50ms"}) as three:
        three.start()
        leader, gone = three.wait_for_leader(), three.follower()
        api = Api(leader.url, specification)

        def seen():
            return next(node for node in api("GET", "/v1/cluster").json["nodes"] if node["id"] == gone.number)

        def said():
            lines = [json.loads(line) for line in leader.log_text().splitlines()]
            words = f"peer {gone.number}: "
            return [line["text"].removeprefix(words) for line in lines if line.get("text", "").startswith(words)]

        wait_until(lambda: said() == ["is connected"], "the log tells who is there", explain=three.log_tails)
        well = wait_until(lambda: (now := seen())["lag"] == 0 and now, "it has the whole log", explain=three.log_tails)
        assert (well["connected"], "trouble" in well) == (True, False)
        assert well["last_contact_ms"] < 3000
        gone.kill()
        address = gone.members[gone.number - 1].split(",")[1]
        reason = f"cannot connect to {address}: Connection refused"
        wait_until(lambda: said()[1:] == [f"is gone: {reason}"], "the log tells who is gone", explain=three.log_tails)
        missing = seen()
        assert (missing["connected"], missing["trouble"]) == (False, reason)
        assert missing["last_contact_ms"] >= 1000
        metrics = call("GET", f"{leader.url}/metrics").text
        assert f'concordat_raft_peer_connected{{peer="{gone.number}"}} 0' in metrics
        shown = subprocess.run([program("concordat"), "--server", leader.url, "cluster", "status"],
                               capture_output=True, text=True, timeout=30, check=False)
        assert (shown.returncode, reason in shown.stdout) == (7, True)
        gone.start()
        wait_until(lambda: said()[2:] == ["is back"], "the log tells who is back", explain=three.log_tails)
        wait_until(lambda: seen()["connected"] and seen()["lag"] == 0, "it is well", explain=three.log_tails)


def test_health_and_metrics(api):
    """Health answers are described; metrics count what was asked."""
    assert api("GET", "/livez").json == {"status": "alive"}
    assert api("GET", "/readyz").json == {"status": "ready"}
    wait_until(lambda: api("GET", "/healthz").json == {"status": "healthy"}, "it serves")
    text = call("GET", f"{api.url}/metrics").text
    assert 'concordat_http_responses_total{route="/livez",method="GET",code="200"}' in text


def test_without_quorum_work_is_refused_quickly(tmp_path, specification, make_participant, xid):
    """Two of three nodes gone: 503 with Retry-After, and work goes on when one is back."""
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        one, two = make_participant(three), make_participant(three)
        survivor = three.wait_for_leader()
        others = [node for node in three.nodes if node is not survivor]
        for node in others:
            node.kill()
        api = Api(survivor.url, specification)
        target = f"/v1/transactions/{xid}"

        def refused():
            got = api("PUT", target, transaction(one, two), {"Prefer": "wait=1"})
            assert got.status in (202, 503, 504), got.text
            return got.status == 503 and got.member("code") in ("no-leader", "no-quorum")

        wait_until(refused, "the survivor refuses work", explain=three.log_tails)
        others[0].start()
        wait_until(lambda: api("PUT", target, transaction(one, two)).member("outcome") == "committed",
                   "work goes on", explain=three.log_tails)


def test_drained_node_is_not_ready(tmp_path, specification):
    """A drained node says so on /readyz and stays alive."""
    with Cluster(1, tmp_path) as one:
        one.start()
        api = Api(one.nodes[0].url, specification)
        assert api("POST", "/v1/node/drain", {"reason": "test"}).json["draining"] is True
        assert api.problem("GET", "/readyz", 503, "not-ready")["retryable"] is True
        assert api("GET", "/livez").status == 200


def test_a_stopping_node_announces_the_end_of_each_kept_connection(tmp_path):
    """Otherwise its end can cross the client's next request."""
    with Cluster(1, tmp_path, {"node.drain_notice": "60s"}) as one:
        one.start()
        (node,) = one.nodes
        with contextlib.closing(http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=30)) as kept:

            def closes():
                kept.request("GET", "/v1/cluster")
                answer = kept.getresponse()
                assert (answer.status, bool(answer.read())) == (200, True)
                return answer.will_close

            assert not closes()
            node.send_signal(signal.SIGTERM)
            wait_until(lambda: call("GET", f"{node.url}/readyz").status == 503, "it drains")
            assert closes()
        node.kill()


def test_clients_do_not_notice_a_planned_stop(tmp_path, specification, make_participant, xid):
    """The leader hands over before it stops. Clients of both other nodes, which repeat nothing, get every answer."""
    with Cluster(3, tmp_path) as three:
        three.start()
        one, two = make_participant(three), make_participant(three)
        leader = three.wait_for_leader()
        others = [Api(node.url, specification) for node in three.nodes if node is not leader]
        stopping = threading.Thread(target=leader.terminate)
        answers = []
        while len(answers) < 20 or stopping.is_alive():
            if len(answers) == 10:
                stopping.start()
            got = others[len(answers) % 2]("PUT", f"/v1/transactions/{xid}-{len(answers)}", transaction(one, two))
            answers.append((got.status, got.member("outcome")))
        assert set(answers) == {(200, "committed")}
        assert three.leader() is not leader


def test_every_node_speaks_for_itself(three_nodes, tmp_path):
    """One table for all of them, and a folder for a report."""
    def run(*arguments):
        servers = [word for url in three_nodes.urls for word in ("--server", url)]
        command = [program("concordat"), *servers, "cluster", *arguments]
        return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=60, check=False)

    shown = wait_until(lambda: (ran := run("nodes")).returncode == 0 and ran, "all members are well", explain=lambda: run("nodes").stderr)
    rows = [line.split() for line in shown.stdout.splitlines()[1:]]
    assert [(row[0], row[1], row[3]) for row in rows] == [
        (str(number), node.url, "yes") for number, node in enumerate(three_nodes.nodes, start=1)]
    assert all(row[-1] == "GB" for row in rows)
    victim = three_nodes.follower()
    victim.kill()
    try:
        shown = run("nodes")
        assert shown.returncode == 7 and "no answer" in shown.stdout
        assert run("report", tmp_path / "report").returncode == 0
    finally:
        victim.start()
        victim.wait_until_ready()
    written = {path.name: path.read_text(encoding="utf-8") for path in (tmp_path / "report").iterdir()}
    assert len(written) == 18 and "concordat_serving" in "".join(written.values())
