"""The routes below /v1/branches. Each requires the secret, unless OF_PEERS lists it."""

from __future__ import annotations

from concordat_sdk._internal.shared.calls import BALLOTS, ROUTE

OF_SERVICE = {"facts": "GET", "batch": "POST"}  # ROUTE has those of a branch
# Other participants do not know the secret. They show the transaction's capability, which the database compares.
OF_PEERS = ("status", *BALLOTS)


def route_of(method: str, path: str) -> str | None:
    """Returns the name of a request's route, or None. The application may have removed the prefix of the path."""
    if found := ROUTE.search(path):
        return found[3] or "status"
    prefix, _, name = path.rpartition("/")
    return name if OF_SERVICE.get(name) == method and (not prefix or prefix.endswith("/branches")) else None
