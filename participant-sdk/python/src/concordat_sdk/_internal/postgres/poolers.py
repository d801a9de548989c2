"""Finds out whether decisions queue behind the application's requests in a pooler such as PgBouncer."""

from __future__ import annotations

import contextlib
import logging

from concordat_sdk._internal.shared.stores.connections import DecisionConnections
from concordat_sdk.store import Adapter, resolved

SESSION = "SELECT pg_backend_pid()"
ROUNDS = 8  # a busy pooler does not always reuse the last session
WARNING = (
    "decisions share the sessions of a pooler with requests, "
    "so requests that wait for a prepared row can block its commit: "
    "give decision_store a direct connection"
)


async def warn_if_shared(store: Adapter, decisions: DecisionConnections) -> bool:
    """True if it has warned. Two connections reach the same server process only through one pool of a pooler."""
    with contextlib.suppress(Exception):  # readiness reports the problems of the database
        if store.is_mysql() or (other := await store.open_decision_connection()) is None:
            return False
        try:
            of_requests = set()
            for _ in range(ROUNDS):
                of_requests.add(await resolved(other.query(SESSION, ())))
                if await decisions.query(SESSION, ()) in of_requests:
                    logging.getLogger("concordat").warning(WARNING)
                    return True
        finally:
            await resolved(other.close())
    return False
