"""The HTTP server for tests that script its answers."""

import http.server
import json
import sys
import threading


class _Handler(http.server.BaseHTTPRequestHandler):
    disable_nagle_algorithm = True

    @property
    def protocol_version(self):
        return "HTTP/1.1" if self.server.keep_alive else "HTTP/1.0"

    def read_body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        text = b""
        while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
            text += chunk
        return text

    def serve(self):
        sent = self.read_body() if self.server.raw else json.loads(self.read_body() or "{}")
        status, answer, *more = self.server.respond(self.command, self.path, self.headers, sent)
        if status == 0:
            self.close_connection = True
            return
        headers = {"Content-Type": "text/html" if isinstance(answer, str) else "application/json"}
        if not isinstance(answer, bytes):
            answer = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        headers["Content-Length"] = len(answer)
        headers.update(*more)
        if not self.server.keep_alive:
            headers["Connection"] = "close"
        self.send_response(status)
        for name, value in headers.items():
            if value is not None:
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def log_message(self, *_):
        pass


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 512  # a leader connects for all its transactions at once

    def handle_error(self, *request):
        if not isinstance(sys.exception(), OSError):  # otherwise a client has given up
            super().handle_error(*request)


class Stub:
    """An HTTP server. `respond(method, path, headers, body)` returns the status, the answer, and perhaps headers.

    `body` is a JSON value, or bytes with `raw`. The answer is a JSON value, a string of HTML, or bytes. A header with
    the value None is left out. Status 0 ends the connection without an answer.

    Each connection has a thread. It serves one request, or many with `keep_alive`. `tls` is an ssl.SSLContext.
    """

    def __init__(self, respond, *, raw=False, keep_alive=False, tls=None, host="127.0.0.1"):
        self._server = _Server((host, 0), _Handler)
        self._server.respond, self._server.raw, self._server.keep_alive = respond, raw, keep_alive
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True, do_handshake_on_connect=False)
        self.port = self._server.server_port
        self.url = f"{'https' if tls else 'http'}://{host}:{self.port}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.close()

    def start(self):
        self._thread.start()
        return self

    def close(self):
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()
