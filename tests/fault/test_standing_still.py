"""A part of the leader stands still, for whatever reason, while the rest of it goes on: the group answers."""

import fcntl
import os

import pytest
from clients import COMMITTING, submit, submit_once
from held_threads import held, threads_named
from stack import call, metric, wait_until

SMALLEST_PIPE_BYTES = 4096


def submit_elsewhere(cluster, leader, xid):
    """The outcome, told by another node than the one that leads."""
    return submit(cluster, xid, COMMITTING, cluster.nodes.index(leader) + 1)


@pytest.mark.parametrize("thread", ["core", "disk", "io"])
def test_leadership_ends_when_the_leader_does_no_work(make_cluster, thread):
    """Its heartbeats alone must not keep the office: another node serves, and the first one is welcome afterwards."""
    cluster = make_cluster(3)
    leader = cluster.wait_for_leader()
    with held(threads_named(leader.pid, thread)):
        assert submit_elsewhere(cluster, leader, "meanwhile") == "committed"
        others = [node for node in cluster.nodes if node is not leader]
        wait_until(lambda: any(node.is_serving_leader() for node in others), "another node leads",
                   explain=cluster.log_tails)
    leader.wait_until_ready()
    assert submit(cluster, "afterwards", COMMITTING, cluster.nodes.index(leader)) == "committed"


def test_a_group_whose_logs_nobody_reads_answers_at_once(make_cluster):
    """The logs go into the smallest pipes there are, which are full: every node answers, and ends when it is told to."""
    cluster = make_cluster(3)
    readers = []
    for node in cluster.nodes:
        node.terminate()
        reader, writer = os.pipe()
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, SMALLEST_PIPE_BYTES)
        os.write(writer, b"\n" * SMALLEST_PIPE_BYTES)
        node.prepare = lambda end=writer: os.dup2(end, 2)
        node.start()
        os.close(writer)
        readers.append(reader)
        cluster.wait_until_ready()
    leader = cluster.wait_for_leader()
    for number, node in enumerate(cluster.nodes):
        assert submit_once(node.url, f"unread-{number}", COMMITTING).member("outcome") == "committed"
    assert metric(leader.url, "concordat_stderr_lines_dropped_total") == 0
    assert call("GET", f"{leader.url}/readyz").status == 200
    for node in cluster.nodes:
        assert node.terminate() == 0
    for reader in readers:
        os.close(reader)
