"""Whatever happens to the nodes, clients see each transaction as if there were one coordinator that never fails (I8)."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

from clients import FAST, settle
from faults import Faults
from history import PARTICIPANTS, History
from machines import MachineCluster, in_own_network
from stack import register_participant
from witness import Witness

ROUNDS = int(os.environ.get("CONCORDAT_HISTORIES", "1"))
TRANSACTIONS = 60
AT_ONCE = 5
# Clients hear of a lost leader, instead of waiting until there is another one.
IMPATIENT = {**FAST, "api.leader_wait": "300ms", "log.snapshot_after": "256KiB", "node.replace_after": "0s"}


class SlowWitness(Witness):
    """Votes when the payload says."""

    def execute(self, xid, branch, operation, body):
        if operation == "prepare":
            threading.Event().wait((body.get("payload") or {}).get("seconds", 0))
        return super().execute(xid, branch, operation, body)


def attend_to_all(history, seeds, is_over):
    try:
        with ThreadPoolExecutor(AT_ONCE) as clients:
            list(clients.map(history.attend, seeds, seeds.values()))
    finally:
        is_over.set()


def record(cluster, file, rng, prefix):
    """Clients and faults at the same time, then peace until every transaction has an end; what was done, and heard."""
    history = History(cluster.urls, file)
    faults = Faults(cluster, rng)
    seeds = {f"{prefix}-{number}": rng.randrange(2**32) for number in range(TRANSACTIONS)}
    is_over = threading.Event()
    with ThreadPoolExecutor(1) as background:
        attended = background.submit(attend_to_all, history, seeds, is_over)
        faults.run(is_over)
        attended.result()
    for xid in seeds:
        history.settle(xid)
    history.close()
    assert history.unexpected == []
    return faults.done, history.counts


@in_own_network
def test_histories_are_linearizable(tmp_path, checker, rng, count):
    with MachineCluster(count, tmp_path, IMPATIENT) as cluster:
        cluster.start()
        witness = SlowWitness(PARTICIPANTS, host="10.9.0.254")
        for name in PARTICIPANTS:
            register_participant(cluster, name, witness.base_url(name))
        for number in range(ROUNDS):
            file = tmp_path / f"history-{number}.json"
            told = record(cluster, file, rng, f"h{number}")
            settle(cluster, witness)
            verdict = checker(file)
            print(f"{count} nodes, history {number}: {verdict.stdout.splitlines()[-1]}", *told, flush=True)
            assert verdict.returncode == 0, verdict.stdout + verdict.stderr + cluster.log_tails()
            assert witness.breaches == []
            assert witness.torn() == []
        witness.close()
