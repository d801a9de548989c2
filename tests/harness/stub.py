"""The HTTP server for tests that script its answers."""

import http.server
import json
import threading


class Stub:
    """An HTTP server. `respond(method, path, headers, body)` returns the status, a JSON value, and perhaps headers."""

    def __init__(self, respond):
        class Handler(http.server.BaseHTTPRequestHandler):
            def read_body(self):
                if "Transfer-Encoding" not in self.headers:
                    return self.rfile.read(int(self.headers.get("Content-Length", 0)))
                text = b""
                while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
                    text += chunk
                return text

            def serve(self):
                sent = json.loads(self.read_body() or "{}")
                status, answer, *more = respond(self.command, self.path, self.headers, sent)
                if status == 0:  # the connection ends without an answer
                    return
                body = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
                self.send_response(status)
                self.send_header("Content-Type", "text/html" if isinstance(answer, str) else "application/json")
                self.send_header("Content-Length", str(len(body)))
                for name, value in dict(*more, Connection="close").items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_POST = do_PUT = do_DELETE = serve

            def log_message(self, *_):
                pass

        class Server(http.server.ThreadingHTTPServer):
            request_queue_size = 256

            def handle_error(self, *_):
                pass  # a client has given up

        self._server = Server(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_address[1]}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.1,))

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()
