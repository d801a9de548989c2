"""Makes the console reachable from outside the container of `scripts/demo --keep`.

The nodes listen on the container's loopback interface, which the engine cannot publish.
"""

from __future__ import annotations

import os
import socket
import subprocess
from dataclasses import dataclass
from urllib.parse import urlsplit

from stack import wait_until  # type: ignore[import-not-found]

PORT = 8700  # scripts/container publishes it


@dataclass(frozen=True)
class PublishedConsole:
    address: str  # host:port of PORT outside the container

    @staticmethod
    def of_container() -> PublishedConsole | None:
        """Returns None outside a container."""
        address = os.environ.get("CONTAINER_PUBLISHED_ADDRESS")
        return PublishedConsole(address) if address else None

    def open(self, node_url: str) -> str:
        """Forwards the port to the node until the container ends. Returns the node's URL outside the container."""
        node = urlsplit(node_url)
        subprocess.Popen(
            ("socat", f"TCP-LISTEN:{PORT},fork,reuseaddr", f"TCP:{node.netloc}"),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        wait_until(_is_listening, "the console's port is open")
        return f"{node.scheme}://{self.address}"


def _is_listening() -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", PORT)) == 0
