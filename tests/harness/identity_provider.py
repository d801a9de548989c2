"""An identity provider for programs: gives signed tokens for a client's secret (RFC 6749, 4.4), on loopback.

    with IdentityProvider(folder, {"relay": "secret"}, tls=made.served()) as provider:
        provider.url                    # the token endpoint
        provider.keys                   # a file with the keys that brokers check the tokens with (RFC 7517)
"""

from __future__ import annotations

import base64
import json
import ssl
import subprocess
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Self


def encoded(raw: bytes) -> str:
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


class IdentityProvider:
    """`requests` holds the forms of all that were answered with a token, which is good for `seconds`."""

    seconds = 600

    def __init__(self, folder: Path, clients: dict[str, str], tls: ssl.SSLContext | None = None) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.clients = clients
        self.requests: list[dict[str, str]] = []
        self.key = folder / "signing.key"
        self.keys = folder / "keys.json"
        subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True, capture_output=True)
        modulus = subprocess.run(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"], check=True, capture_output=True,
                                 text=True).stdout.strip().removeprefix("Modulus=")
        self.keys.write_text(json.dumps({"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "use": "sig", "e": "AQAB",
                                                   "n": encoded(bytes.fromhex(modulus))}]}), encoding="ascii")
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), self._handler())
        if tls is not None:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server.server_port}/realms/test/token/"
        self.thread = threading.Thread(target=self.server.serve_forever)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()

    def token(self, name: str) -> str:
        now = int(time.time())
        claims = {"sub": name, "iss": "test", "iat": now, "exp": now + self.seconds, "scope": "publish"}
        signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.key], input=signed.encode(), check=True,
                                   capture_output=True).stdout
        return f"{signed}.{encoded(signature)}"

    def _answer(self, path: str, authorization: str, form: dict[str, str]) -> tuple[int, dict[str, object]]:
        scheme, _, credentials = authorization.partition(" ")
        name, _, secret = base64.b64decode(credentials).decode().partition(":")
        name, secret = urllib.parse.unquote(name), urllib.parse.unquote(secret)
        if path != urllib.parse.urlsplit(self.url).path or form.get("grant_type") != "client_credentials":
            return 400, {"error": "invalid_request"}
        if scheme != "Basic" or self.clients.get(name) != secret:
            return 401, {"error": "invalid_client", "error_description": "unknown client or wrong secret"}
        self.requests.append(form)
        return 200, {"access_token": self.token(name), "token_type": "Bearer", "expires_in": self.seconds}

    def _handler(self) -> type[BaseHTTPRequestHandler]:
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                status, members = provider._answer(self.path, self.headers["Authorization"],
                                                   dict(urllib.parse.parse_qsl(body)))
                text = json.dumps(members).encode()
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *_: object) -> None:
                """Nobody reads it."""

        return Handler
