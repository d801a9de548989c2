"""A group with an access file, and people who ask it with certificates and tokens."""

from __future__ import annotations

import hashlib

from certificates import Certificates
from stack import Cluster, call, trust

SUBMISSION = {"branches": [{"participant": "stock", "payload": 1}]}
ACCESS = """
certificate operator ops
certificate client shop
certificate participant stock
token operator admin {admin}
token client web {web}
token client mobile {mobile}
"""


class Group:
    """Three nodes with an access file, and who may ask them."""

    def __init__(self, folder, purpose="serverAuth"):
        made = Certificates(folder)
        self.people = {name: made.issue(name, "clientAuth") for name in ("ops", "shop", "stock")}
        self.people["neighbour"] = made.issue("stock", "serverAuth,clientAuth", "IP:127.0.0.1")  # on the nodes' host
        self.people["nobody"] = made.trust()
        made.issue("node", purpose, "DNS:localhost,IP:127.0.0.1")
        access = folder / "callers"
        access.write_text(ACCESS.format(**{
            name: hashlib.sha256(name.encode()).hexdigest() for name in ("admin", "web", "mobile")}))
        self.cluster = Cluster(3, folder, {**made.settings(), "api.access_file": str(access)}, scheme="https")

    def ask(self, who, node, method, target, body=None, headers=None):
        trust(self.people[who])
        try:
            return call(method, node.url + target, body, headers=headers)
        finally:
            trust(self.people["ops"])

    def submit(self, node, token, key):
        return self.ask("nobody", node, "POST", "/v1/transactions", SUBMISSION,
                        {"Authorization": f"Bearer {token}", "Idempotency-Key": key})
