"""An HTTP service that knows nothing of sagas, and does with each call what a test has written down.

    with PlainService() as cards:
        cards.script("silent", "work")      # the next two calls; then it works again
        ...
        assert cards.books == {"order-1": 1}

A call books the order that its body or its query names: +1, and -1 below /undo. A known Idempotency-Key books nothing again.
GET /find?order=… lists what is booked. The words of a script:

    work      201 {"id": <order>}        silent    works, and closes the connection
    held      waits for release(), and works then        lost      closes the connection, and does nothing
    a number, or (status, body, headers)                 answers so, and does nothing

Threads: one per connection; all members may be used from any.
"""

import contextlib
import json
import socket
import threading
import urllib.parse
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from ports import free_ports


@dataclass(frozen=True)
class Seen:
    method: str
    target: str
    headers: dict
    body: bytes
    connection: object = None


class PlainService:
    def __init__(self):
        self.port = free_ports(1)[0]
        self.url = f"http://127.0.0.1:{self.port}"
        self.calls, self.questions, self.books = [], [], {}
        self._script, self._keys, self._connections = [], set(), []
        self._lock, self._released = threading.Lock(), threading.Event()
        self._server = None
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.release()
        self.stop()

    def script(self, *words):
        with self._lock:
            self._script = list(reversed(words))

    def release(self):
        self._released.set()

    def start(self):
        service = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                service._connections.append(self.connection)
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                named = {name.lower(): value for name, value in self.headers.items()}
                answer = service._serve(Seen(self.command, self.path, named, body, self.connection))
                if answer is None:
                    self.close_connection = True
                    return
                status, content, headers = answer
                text = content if isinstance(content, bytes) else json.dumps(content).encode()
                head = "".join(f"{name}: {value}\r\n" for name, value in {"Content-Length": len(text), **headers}.items())
                self.wfile.write(f"HTTP/1.1 {status} -\r\n{head}\r\n".encode() + text)

            do_GET = do_POST = do_PUT = do_DELETE = serve

            def log_message(self, *_):
                pass

        class Server(ThreadingHTTPServer):
            allow_reuse_address = daemon_threads = True
            block_on_close = False
            request_queue_size = 256

            def handle_error(self, *_):
                pass  # a coordinator that went away is none of the test's business

        self._server = Server(("127.0.0.1", self.port), Handler)
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def stop(self):
        """Connections are refused from now on."""
        if self._server:
            self._server.shutdown()
            self._server.server_close()
            self._server = None
        for connection in self._connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def _serve(self, seen):
        order = _order_of(seen)
        if seen.target.startswith("/find"):
            self.questions.append(seen)
            return 200, [{"id": order}] if self.books.get(order) else [], {}
        with self._lock:
            word = self._script.pop() if self._script else "work"
            self.calls.append(seen)
        if isinstance(word, int):
            return word, {}, {}
        if isinstance(word, tuple):
            return word
        if word == "held":
            self._released.wait()
        if word != "lost":
            self._book(seen, order)
        return None if word in ("silent", "lost") else (201, {"id": order}, {})

    def _book(self, seen, order):
        key = seen.headers.get("idempotency-key")
        with self._lock:
            if key is None or key not in self._keys:
                self.books[order] = self.books.get(order, 0) + (-1 if seen.target.startswith("/undo") else 1)
            self._keys.add(key)


def _order_of(seen):
    named = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(seen.target).query))
    with contextlib.suppress(ValueError, TypeError):
        named.update(json.loads(seen.body))
    return named.get("order")
