"""Three services that know nothing of sagas, in a process that may be killed. Their books are in one SQLite file.

    plain_books.py PORT FILE SEED

/keys honours Idempotency-Key, /asks can be asked at /asks/find, /mute can do neither; each has /do and /undo. They refuse the orders
that ask for it, and now and then they lose a request or its answer. /keys answers a repeated undo with 404, as for a DELETE.
"""

import json
import random
import sqlite3
import sys
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TABLE = "CREATE TABLE IF NOT EXISTS booked (service TEXT, function TEXT, xid TEXT, key TEXT UNIQUE)"


def open_books(file):
    books = sqlite3.connect(file, check_same_thread=False, isolation_level=None, timeout=30)
    books.executescript(f"PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; {TABLE}; CREATE INDEX IF NOT EXISTS by_xid ON booked (xid)")
    return books


def find(books, service, function, xid):
    return [row for (row,) in books.execute("SELECT rowid FROM booked WHERE (service, function, xid) = (?, ?, ?)", (service, function, xid))]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        asked = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        with self.server.lock:
            rows = find(self.server.books, "asks", asked.get("function"), asked.get("xid"))
        self.answer(200, [{"id": row} for row in rows])

    def do_POST(self):
        _, service, function = self.path.split("/")
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        luck = self.server.chance.random()
        if function == "do" and order["refuse"] == service:
            self.answer(402, {})
            return
        if luck > 0.01:
            with self.server.lock:
                is_new = self.server.books.execute(
                    "INSERT OR IGNORE INTO booked VALUES (?, ?, ?, ?)", (service, function, order["xid"], self.headers["Idempotency-Key"])).rowcount
                row = find(self.server.books, service, function, order["xid"])[0]
        if luck > 0.03:
            self.answer(201 if is_new or function == "do" else 404, {"id": row})
        else:
            self.close_connection = True

    def answer(self, status, body):
        text = json.dumps(body).encode()
        self.wfile.write(f"HTTP/1.1 {status} -\r\nContent-Length: {len(text)}\r\n\r\n".encode() + text)

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 256

    def __init__(self, port, file, seed):
        super().__init__(("127.0.0.1", port), Handler)
        self.books, self.lock, self.chance = open_books(file), threading.Lock(), random.Random(seed)

    def handle_error(self, *_):
        pass  # a coordinator was killed


if __name__ == "__main__":
    Server(int(sys.argv[1]), sys.argv[2], sys.argv[3]).serve_forever()
