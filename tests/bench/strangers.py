"""How much memory a node spends on many large requests at once that never end.

    build/venv/bin/python tests/bench/strangers.py [--requests 1000] [--bytes 262144]

Each request has a connection of its own and sends all of its body but the last byte. "strangers" have no token for a node with an access
file; "everybody" asks a node without one. Printed is the growth of the process's resident memory, at its peak.
"""

from __future__ import annotations

import argparse
import contextlib
import re
import socket
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from stack import Cluster, Node


def memory(node: Node, name: str) -> float:
    """VmRSS or VmHWM, in MiB."""
    status = Path(f"/proc/{node.pid}/status").read_text(encoding="utf-8")
    return int(re.search(rf"{name}:\s+(\d+) kB", status)[1]) / 1024


def send(node: Node, size: int) -> socket.socket:
    address = urlsplit(node.url)
    connection = socket.create_connection((address.hostname, address.port), timeout=30)
    head = f"POST /v1/transactions HTTP/1.1\r\nHost: a\r\nContent-Length: {size}\r\n\r\n"
    with contextlib.suppress(OSError):  # refused in the middle
        connection.sendall(head.encode() + b" " * (size - 1))
    return connection


def measure(settings: dict[str, str], requests: int, size: int) -> float:
    with tempfile.TemporaryDirectory() as folder, Cluster(1, Path(folder), settings) as cluster:
        cluster.nodes[0].start()
        node = cluster.nodes[0]
        node.wait_until_ready()
        before = memory(node, "VmRSS")
        with ThreadPoolExecutor(64) as senders:
            connections = list(senders.map(lambda _: send(node, size), range(requests)))
        grown = memory(node, "VmHWM") - before
        for connection in connections:
            connection.close()
        return grown


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--requests", type=int, default=1000)
    parser.add_argument("--bytes", type=int, default=256 << 10)
    chosen = parser.parse_args()
    with tempfile.NamedTemporaryFile("w") as access:
        access.write(f"token client shop {'0' * 64}\n")
        access.flush()
        for who, settings in (("strangers", {"api.access_file": access.name}), ("everybody", {})):
            print(f"{who}: {measure(settings, chosen.requests, chosen.bytes):.0f} MiB more", flush=True)


if __name__ == "__main__":
    main()
