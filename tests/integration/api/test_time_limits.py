"""How long what clients and services have written stays in the nodes' files."""

import contextlib

from fake_participant import answer
from stack import Cluster, call, wait_until
from test_branch_results import asking, results

SWEEPS = {"log.sweep_interval": "500ms", "log.segment_size": "1MiB"}


def holders(cluster, *words):
    """The files that have one of the words."""
    found = []
    for path in (path for node in cluster.nodes for path in node.data.iterdir()):
        with contextlib.suppress(FileNotFoundError):
            content = path.read_bytes()
            found += [path for word in words if word.encode() in content]
    return found


def submit(cluster, xid, *participants):
    body = asking(*participants, metadata={"buyer": "in-metadata"}, wait_for="completion")
    body["branches"][0]["payload"] = {"street": "in-payload"}
    url = f"{cluster.wait_for_leader().url}/v1/transactions/{xid}"
    return wait_until(lambda: (got := call("PUT", url, body)).status == 200 and got, "it has finished")


def services(cluster, make_participant):
    orders, stock = make_participant(cluster), make_participant(cluster)
    orders.script("prepare", answer(200, vote="yes", result="in-result"))
    refusal = answer(200, vote="no", reason="in-reason", code="x", details="in-details")
    stock.script("prepare", answer(200, vote="yes", result=None), refusal)
    return orders, stock


def test_a_sweep_removes_payloads_also_at_a_node_that_was_down(tmp_path, make_participant):
    with Cluster(3, tmp_path, SWEEPS) as cluster:
        cluster.start()
        orders, stock = services(cluster, make_participant)
        submit(cluster, "committed", orders, stock)
        absent = cluster.follower()
        absent.kill()
        submit(cluster, "aborted", orders, stock)
        absent.start()

        def has_both(node):
            states = (
                call("GET", f"{node.url}/v1/transactions/{xid}?consistency=stale") for xid in ("committed", "aborted")
            )
            return [one.member("state") for one in states] == ["committed", "aborted"]

        wait_until(lambda: has_both(absent), "it has caught up")
        wait_until(lambda: not holders(cluster, "in-payload"), "no file has a payload")
        for node in cluster.nodes:
            node.kill()
        assert holders(cluster, "in-result")
        cluster.restart_the_dead()
        wait_until(lambda: all(map(has_both, cluster.nodes)), "all nodes have both outcomes")
        assert results(call("GET", f"{absent.url}/v1/transactions/committed?consistency=stale")) == ["in-result", None]


def test_only_the_outcome_outlasts_the_age(tmp_path, make_participant):
    """With one record kept, the others lie among the forgotten aborts and the last commits."""
    settings = SWEEPS | {"transactions.finished_age": "2s", "transactions.finished_retained": "1"}
    with Cluster(3, tmp_path, settings) as cluster:
        cluster.start()
        orders, stock = services(cluster, make_participant)
        for xid in ("committed", "aborted", "newest"):
            submit(cluster, xid, orders, stock)
        texts = ("in-payload", "in-metadata", "in-result", "in-reason", "in-details")

        def is_expired():
            return call("GET", f"{cluster.urls[0]}/v1/transactions/newest").member("details_expired")

        wait_until(is_expired, "the newest record has expired")
        wait_until(
            lambda: not holders(cluster, *texts), "no file has a text", 20, lambda: str(holders(cluster, *texts))
        )
        for answer_now in (
            call("GET", f"{cluster.urls[0]}/v1/transactions/newest"),
            submit(cluster, "newest", orders, stock),
        ):
            assert not any(text in answer_now.text for text in ("in-reason", "in-details")), answer_now.text
        for node in cluster.nodes:
            node.kill()
        assert not holders(cluster, *texts)
        cluster.restart_the_dead()
        prepares = len(orders.calls)
        for xid in ("committed", "aborted"):
            again = submit(cluster, xid, orders, stock).json
            assert (again["outcome"], again["details_expired"]) == (xid, True)
            assert not any("result" in branch for branch in again["branches"])
        assert len(orders.calls) == prepares
