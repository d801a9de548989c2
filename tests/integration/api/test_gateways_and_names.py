"""A node's outgoing connections: slow participants and slow name servers stop no other work."""

from plain_stage import KEY, begin, ended, functions, services, step
from stack import Cluster, program, register_participant, wait_until


def test_a_slow_participant_does_not_hold_up_another_at_the_same_address(api, cluster, xid):
    slow_calls = 260  # nodes up to 0.6.0 opened at most 256 connections to one address
    with services(cluster) as make:
        gateway = make(functions(KEY), max_concurrent_calls=slow_calls, call_timeout="5m")
        register_participant(cluster, "neighbour", gateway.url, plain=functions(KEY))
        gateway.script(*["held"] * slow_calls)
        for number in range(slow_calls):
            begin(api, f"{xid}-{number}", step(gateway), timeout="5m")
        wait_until(lambda: len(gateway.calls) == slow_calls, "all calls arrive")
        begin(api, xid, step(gateway) | {"participant": "neighbour"})
        assert ended(api, xid)["outcome"] == "committed"
        gateway.release()
        assert {ended(api, f"{xid}-{number}")["outcome"] for number in range(slow_calls)} == {"committed"}


def test_a_group_elects_a_leader_although_its_names_resolve_slowly(tmp_path):
    library = tmp_path / "slow_names.so"  # LD_PRELOAD cannot name a path with a space
    library.symlink_to(program(library.name))
    with Cluster(3, tmp_path) as group:
        for node in group.nodes:
            named = [str(word).replace(",127.0.0.1:", ",slow.localhost:") for word in node.command]
            assert "slow.localhost" in " ".join(named)
            node.command = ["env", f"LD_PRELOAD={library}", *named]
        group.start()
        assert group.wait_for_leader() in group.nodes
