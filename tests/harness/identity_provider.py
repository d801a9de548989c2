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
import time
import urllib.parse
from pathlib import Path

from stub import Stub


def encoded(raw: bytes) -> str:
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


class IdentityProvider(Stub):
    """`requests` holds the forms, with their `query`, of all that were answered with a token, which is good for `seconds`."""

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
        super().__init__(self._answer, raw=True, tls=tls)
        self.url += "/realms/test/token/"

    def token(self, name: str) -> str:
        now = int(time.time())
        claims = {"sub": name, "iss": "test", "aud": "kafka", "iat": now, "exp": now + self.seconds, "scope": "publish"}
        signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.key], input=signed.encode(), check=True,
                                   capture_output=True).stdout
        return f"{signed}.{encoded(signature)}"

    def _answer(self, method: str, path: str, headers, body: bytes) -> tuple[int, dict[str, object]]:
        form = dict(urllib.parse.parse_qsl(body.decode()))
        path, _, form["query"] = path.partition("?")
        scheme, _, credentials = headers["Authorization"].partition(" ")
        name, _, secret = base64.b64decode(credentials).decode().partition(":")
        name, secret = urllib.parse.unquote(name), urllib.parse.unquote(secret)
        if (method, path) != ("POST", urllib.parse.urlsplit(self.url).path) or form.get("grant_type") != "client_credentials":
            return 400, {"error": "invalid_request"}
        if scheme != "Basic" or self.clients.get(name) != secret:
            return 401, {"error": "invalid_client", "error_description": "unknown client or wrong secret"}
        self.requests.append(form)
        return 200, {"access_token": self.token(name), "token_type": "Bearer", "expires_in": self.seconds}
