"""A payment provider for the demo. It knows nothing of Concordat, honours idempotency keys, and loses its first answer."""

from __future__ import annotations

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

FUNCTIONS = {"do": {"path": "/v1/charges", "repeats": "Idempotency-Key", "result": {"charge": {"$": "/body/id"}}}}


class CardProvider(HTTPServer):
    """Serves in a thread of its own until close()."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Charges)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests = 0
        self.charges: dict[str, int] = {}  # amounts by key
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Charges(BaseHTTPRequestHandler):
    server: CardProvider

    def do_POST(self) -> None:
        key = self.headers["Idempotency-Key"]
        self.server.charges.setdefault(key, json.loads(self.rfile.read(int(self.headers["Content-Length"])))["amount"])
        self.server.requests += 1
        if self.server.requests > 1:
            body = json.dumps({"id": f"ch_{list(self.server.charges).index(key) + 1}"}).encode()
            self.wfile.write(f"HTTP/1.0 201 Created\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
