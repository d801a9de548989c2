"""Counts the instructions of a node for a two-phase transaction at its home, with lists of several lengths.

    build/venv/bin/python tests/bench/group_costs.py [--groups 1 2 16] [--count 300]

The node runs in Callgrind. The other groups exist only in its list. Callgrind hides the processor's SHA instructions,
so the table shows the share of SHA-256 separately.
"""

import argparse
import itertools
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from api_client import transaction
from fake_participant import FakeParticipant
from installation import ranking
from stack import Cluster, call, register_participant

NAMES = "abcdefghijklmnop"


def store_list(url, names):
    own = call("GET", f"{url}/v1/groups").json["id"]
    groups = [
        {"name": name, "id": f"{number:016x}" if name != "b" else own, "urls": [url], "remembers_from": len(names)}
        for number, name in enumerate(names, 1)
    ]
    assert call("PUT", f"{url}/v1/groups", {"groups": groups}).status == 200


def measure(folder, groups, count):
    """Returns all instructions for a transaction, and those inside SHA-256."""
    profile = folder / "profile"
    with Cluster(1, folder, {"log.fsync": "false"}) as cluster, FakeParticipant() as stock:
        [node] = cluster.nodes
        node.command[:0] = ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}"]
        cluster.start()
        stock.name = "stock"
        register_participant(cluster, stock.name, stock.url)
        if groups > 1:
            store_list(node.url, NAMES[:groups])
        xids = (xid for xid in map("order-{:06}".format, itertools.count()) if ranking(xid, NAMES)[0] == "b")
        for transactions, command in ((20, "--zero"), (count, "--dump")):
            for xid in itertools.islice(xids, transactions):
                body = transaction(stock, stock, wait_for="completion")
                assert call("PUT", f"{node.url}/v1/transactions/{xid}", body).member("outcome") == "committed"
            subprocess.run(["callgrind_control", command, str(node.pid)], check=True, capture_output=True)
    report = subprocess.check_output(["callgrind_annotate", "--auto=no", "--threshold=100", f"{profile}.1"], text=True)

    def total(pattern):
        return sum(int(one.replace(",", "")) for one in re.findall(rf"^ *([\d,]+) .*{pattern}", report, re.MULTILINE))

    return total("PROGRAM TOTALS") // count, total("libcrypto") // count


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--groups", type=int, nargs="+", default=[1, 2, 16], choices=range(1, len(NAMES) + 1))
    parser.add_argument("--count", type=int, default=300)
    arguments = parser.parse_args()
    print("| groups | instructions | of these in SHA-256 |\n|---|---|---|")
    for groups in arguments.groups:
        with tempfile.TemporaryDirectory() as folder:
            whole, hashing = measure(Path(folder), groups, arguments.count)
        print(f"| {groups} | {whole:,} | {hashing:,} |", flush=True)


if __name__ == "__main__":
    main()
