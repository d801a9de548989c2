"""How much memory a node spends on connections that have had one answer and then stay idle.

    build/venv/bin/python tests/bench/idle_connections.py [--connections 10000]

It prints the growth of the node's resident memory, without and with TLS.
"""

from __future__ import annotations

import argparse
import resource
import tempfile
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPSConnection
from pathlib import Path
from urllib.parse import urlsplit

from strangers import memory  # also finds the harness

# isort: split
from certificates import Certificates
from stack import Cluster, trust


def measure(folder: Path, count: int, made: Certificates | None) -> float:
    settings = {"api.max_connections_per_address": str(count + 100), "api.idle_timeout": "10m"}
    settings |= made.settings() if made else {}
    with Cluster(1, folder, settings, scheme="https" if made else "http") as cluster, ExitStack() as stack:
        cluster.start()
        (node,) = cluster.nodes
        address, context = urlsplit(node.url).netloc, made.trust() if made else None
        before = memory(node, "VmRSS")
        for _ in range(count):
            connection = HTTPSConnection(address, context=context) if context else HTTPConnection(address)
            stack.enter_context(closing(connection)).request("GET", "/livez")
            connection.getresponse().read()
        return memory(node, "VmRSS") - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--connections", type=int, default=10_000)
    count = parser.parse_args().connections
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with tempfile.TemporaryDirectory() as folder:
        certificates = Certificates(Path(folder, "certificates"))
        trust(certificates.trust())
        for name, made in (("without TLS", None), ("with TLS", certificates)):
            print(f"{name}: {measure(Path(tempfile.mkdtemp(dir=folder)), count, made):.0f} MiB more", flush=True)


if __name__ == "__main__":
    main()
