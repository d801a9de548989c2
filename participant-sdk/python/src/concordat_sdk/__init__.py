"""Services in Python take part in Concordat's distributed transactions, and start them.

The protocol is in the service's own database, as SQL functions that `concordat schema apply` makes. This package opens
the service's own kind of transaction, runs the work in it, and prepares it. Stores for SQLAlchemy, Django, psycopg and
asyncpg are modules of their own.
"""

from concordat_sdk.client import Aborted, Client, Committed, NotBegun, OutcomeUnknown
from concordat_sdk.options import Options
from concordat_sdk.participants import AsyncParticipants, Participants
from concordat_sdk.protocol import Refused, Reply
from concordat_sdk.store import AsyncStore, Store

__all__ = [
    "Aborted",
    "AsyncParticipants",
    "AsyncStore",
    "Client",
    "Committed",
    "NotBegun",
    "Options",
    "OutcomeUnknown",
    "Participants",
    "Refused",
    "Reply",
    "Store",
]
