"""What one version has stored the other opens: after an upgrade, and after going back."""

import subprocess

import released
from fake_participant import FakeParticipant
from stack import Cluster, call, program, register_participant, wait_until

FILLING = "x" * 20_000  # a few of them make a snapshot


def submit(cluster, xid):
    return call("PUT", f"{cluster.nodes[0].url}/v1/transactions/{xid}",
                {"branches": [{"participant": "orders", "payload": {"filling": FILLING}}] * 2}).member("outcome")


def test_a_group_goes_to_this_version_back_and_forth(tmp_path):
    earlier = released.program(released.LAST, "concordatd")
    xids = []
    with FakeParticipant() as orders, Cluster(3, tmp_path, {"log.snapshot_after": "64KiB"}) as cluster:
        for version in (earlier, program("concordatd"), earlier, program("concordatd")):
            for node in cluster.nodes:
                node.command[0] = str(version)
            cluster.start()
            if not xids:
                register_participant(cluster, "orders", orders.url)
            for _ in range(5):
                xids.append(f"stored-{len(xids)}")
                assert submit(cluster, xids[-1]) == "committed", cluster.log_tails()
            for xid in xids:
                answer = call("GET", f"{cluster.nodes[1].url}/v1/transactions/{xid}")
                assert answer.member("outcome") == "committed", (xid, answer, cluster.log_tails())
            for node in cluster.nodes:
                assert node.terminate() == 0, node.log_tail()


def version_of(path):
    return subprocess.run([path, "--version"], capture_output=True, text=True, check=True).stdout.split()[-1]


def test_the_version_of_each_node_is_shown(tmp_path):
    """In the middle of an upgrade, whichever node is asked."""
    earlier = released.program(released.LAST, "concordatd")
    with Cluster(3, tmp_path) as cluster:
        for node in cluster.nodes:
            node.command[0] = str(earlier)
        cluster.start()
        assert node.terminate() == 0, node.log_tail()
        node.command[0] = str(program("concordatd"))
        cluster.restart_the_dead()
        wanted = [version_of(node.command[0]) for node in cluster.nodes]
        assert len(set(wanted)) == 2

        def shown(url):
            status = subprocess.run([program("concordat"), "--server", url, "cluster", "status"], capture_output=True,
                                    text=True, check=False, timeout=30).stdout
            return [line.split()[1] for line in status.splitlines() if "127.0.0.1" in line]

        for url in cluster.urls:
            wait_until(lambda url=url: shown(url) == wanted, f"{url} tells {wanted}", explain=cluster.log_tails)
