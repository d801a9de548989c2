"""What runs beside the group on a cluster: two participants, and a client that checks every answer. Standard library only.

    shop.py serve                        orders on 9001 and stock on 9002; what they were told to do on 9000
    shop.py load URL [options]           transactions at a steady rate, then what became of each of them
"""

from __future__ import annotations

import argparse
import collections
import http.client
import itertools
import json
import select
import ssl
import sys
import threading
import time
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DECISIONS = ("commit", "abort")
PARTICIPANTS = {9001: "orders", 9002: "stock"}
REFUSED_ORDER = 50  # each 50th has no stock


class Server(ThreadingHTTPServer):
    request_queue_size = 256  # a new leader opens many connections at once, and one that does not fit waits for a second


class Participants:
    """Votes yes, but for orders without stock, and remembers what it was told."""

    def __init__(self) -> None:
        self._told: dict[str, set[str]] = collections.defaultdict(set)
        self._lock = threading.Lock()

    def serve(self) -> None:
        for port in (*PARTICIPANTS, 9000):
            server = Server(("", port), self._handler(port))
            threading.Thread(target=server.serve_forever).start()

    def _answer(self, port: int, path: str, body: dict[str, object]) -> dict[str, object]:
        _, _, _, xid, _, operation = path.split("/")
        if operation in DECISIONS:
            with self._lock:
                self._told[xid].add(f"{PARTICIPANTS[port]} {operation}")
        if operation != "prepare":
            return {"status": 200}
        payload = body["payload"]
        has_stock = not isinstance(payload, dict) or payload["order"] % REFUSED_ORDER != 0
        return {"status": 200, "vote": "yes" if has_stock or port == 9001 else "no"}

    def _handler(self, port: int) -> type[BaseHTTPRequestHandler]:
        owner = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            wbufsize = -1
            disable_nagle_algorithm = True

            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"{}")
                self._send(owner._answer(port, self.path, body))

            def do_GET(self) -> None:
                with owner._lock:
                    self._send({xid: sorted(told) for xid, told in owner._told.items()})

            def _send(self, answer: dict[str, object]) -> None:
                text = json.dumps(answer).encode()
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *_: object) -> None:
                pass

        return Handler


@dataclass
class Order:
    xid: str
    number: int
    began: float = 0
    ended: float = 0
    outcome: str | None = None
    troubles: list[str] = field(default_factory=list)  # of the attempts that brought no outcome


class Client:
    """Sends orders. An attempt without an outcome is made again under the same name, as the SDK's client does it; who
    would not repeat would have seen `troubles`."""

    def __init__(self, url: str, authority: str | None, token: str, patience_seconds: float) -> None:
        self._url = urllib.parse.urlparse(url)
        self._trust = ssl.create_default_context(cadata=authority) if self._url.scheme == "https" else None
        self.headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
        self._patience_seconds = patience_seconds
        self._own = threading.local()

    def connect(self) -> http.client.HTTPConnection:
        host, port = self._url.hostname or "", self._url.port
        if self._trust:
            return http.client.HTTPSConnection(host, port, timeout=30, context=self._trust)
        return http.client.HTTPConnection(host, port, timeout=30)

    def submit(self, order: Order) -> None:
        order.began = time.time()
        while order.outcome is None and time.time() < order.began + self._patience_seconds:
            trouble = self._try(order)
            if trouble:
                order.troubles.append(trouble)
                time.sleep(0.1)
        order.ended = time.time()

    def _try(self, order: Order) -> str:
        """Half of the orders keep the thread's connection, the others open one, as clients of both kinds exist.

        Like common clients, it first looks whether the server has closed the idle connection.
        """
        keeps = order.number % 2 == 1
        connection = getattr(self._own, "connection", None) if keeps else None
        if connection and select.select([connection.sock], [], [], 0)[0]:
            connection.close()  # the request opens it again
        connection = connection or self.connect()
        branches = [{"participant": name, "payload": {"order": order.number}} for name in PARTICIPANTS.values()]
        try:
            connection.request("PUT", f"/v1/transactions/{order.xid}", json.dumps({"branches": branches}), self.headers)
            answer = connection.getresponse()
            body = json.loads(answer.read() or b"{}")
        except (OSError, http.client.HTTPException, ValueError) as error:
            connection.close()
            if keeps:
                self._own.connection = None
            return type(error).__name__
        if keeps and not answer.will_close:
            self._own.connection = connection
        else:
            connection.close()
            if keeps:
                self._own.connection = None
        if answer.status != 200:
            return f"{answer.status} {body.get('code')}: {body.get('detail')}"
        order.outcome = body["outcome"]
        return ""


def send(client: Client, name: str, seconds: float, rate: float) -> list[Order]:
    """For so long, or until there is a file /tmp/NAME.stop."""
    end = Path(f"/tmp/{name}.stop")
    orders: list[Order] = []
    start = time.time()
    with ThreadPoolExecutor(200) as pool:
        while len(orders) < seconds * rate and not end.exists():
            order = Order(f"{name}-{len(orders) + 1}", len(orders) + 1)
            orders.append(order)
            time.sleep(max(0.0, start + order.number / rate - time.time()))
            pool.submit(client.submit, order)
    return orders


def transactions(client: Client, orders: list[Order], seconds: float) -> dict[str, dict[str, object]]:
    """What the group says of each order, once it has ended there."""
    known: dict[str, dict[str, object]] = {}
    deadline = time.time() + seconds
    connection = client.connect()
    for order in orders:
        while True:
            try:
                connection.request("GET", f"/v1/transactions/{order.xid}", headers=client.headers)
                answer = connection.getresponse()
                body = json.loads(answer.read() or b"{}")
            except (OSError, http.client.HTTPException):
                connection.close()
                body = {}
            else:
                if body.get("state") in ("committed", "aborted") or answer.status == 404:
                    break
            if time.time() > deadline:
                break
            time.sleep(0.1)
        known[order.xid] = body
    return known


def contradictions(orders: list[Order], known: dict[str, dict[str, object]], told: dict[str, list[str]]) -> list[str]:
    """Client, group and participants must say the same of every order."""
    found = []
    for order in orders:
        outcome = known[order.xid].get("outcome")
        expected = sorted(f"{name} commit" for name in PARTICIPANTS.values())
        heard = told.get(order.xid, [])
        if order.outcome and order.outcome != outcome:
            found.append(f"{order.xid}: the client heard {order.outcome}, the group says {known[order.xid]}")
        if heard != expected if outcome == "committed" else any(one.endswith(" commit") for one in heard):
            found.append(f"{order.xid}: the group says {known[order.xid]}, participants were told {heard}")
        if outcome == "committed" and order.number % REFUSED_ORDER == 0:
            found.append(f"{order.xid}: committed without stock")
    return found


def report(orders: list[Order], found: list[str]) -> dict[str, object]:
    answered = sorted(order.ended for order in orders if order.outcome)
    durations = sorted(order.ended - order.began for order in orders if order.outcome)
    return {
        "sent": len(orders),
        "outcomes": collections.Counter(order.outcome for order in orders if order.outcome),
        "without outcome": sum(order.outcome is None for order in orders),
        "repeated": sum(bool(order.troubles) for order in orders),
        "troubles": collections.Counter(trouble for order in orders for trouble in order.troubles),
        "longest silence": round(max((b - a for a, b in itertools.pairwise(answered)), default=0), 2),
        "p50": round(durations[len(durations) // 2], 3) if durations else None,
        "p99": round(durations[len(durations) * 99 // 100], 3) if durations else None,
        "slowest": round(durations[-1], 3) if durations else None,
        "contradictions": found[:20],
    }


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("command", choices=["serve", "load"])
    parser.add_argument("url", nargs="?", default="")
    parser.add_argument("--name", default="order")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--rate", type=float, default=100)
    parser.add_argument("--patience", type=float, default=60, help="seconds for which an order is repeated")
    parser.add_argument("--authority", help="PEM text, for https")
    parser.add_argument("--token", default="")
    options = parser.parse_args()
    if options.command == "serve":
        Participants().serve()
        return 0
    client = Client(options.url, options.authority, options.token, options.patience)
    orders = send(client, options.name, options.seconds, options.rate)
    known = transactions(client, orders, 60)
    with urllib.request.urlopen("http://localhost:9000/", timeout=30) as answer:
        told = json.load(answer)
    print(json.dumps(report(orders, contradictions(orders, known, told))))
    return 0


if __name__ == "__main__":
    sys.exit(main())
