"""Lets a Python service take part in Concordat's distributed transactions, and start them.

The protocol runs in the service's own database, as SQL functions. This package opens the service's own kind of
transaction, runs the work in it, and prepares it. The stores for SQLAlchemy, Django, psycopg, asyncpg and MySQL's
drivers are separate modules. Only those modules import a framework.
"""

from concordat_sdk._internal.client.client import AsyncClient, AsyncHandle, Client, Handle
from concordat_sdk._internal.client.cuts import Cut, CutError
from concordat_sdk._internal.client.groups import AsyncGroups, Groups, Route
from concordat_sdk._internal.client.saga import SAME_PAYLOAD, AsyncSaga, Saga
from concordat_sdk._internal.events.events import AsyncEvents, Events
from concordat_sdk._internal.events.payloads import Payload
from concordat_sdk._internal.participant.branch import Branch, current_branch
from concordat_sdk._internal.participants import AsyncParticipants, Participants
from concordat_sdk._internal.postgres.sql import schema_sql
from concordat_sdk._internal.shared.calls import Reply
from concordat_sdk._internal.shared.coordinators.exchange import Submission
from concordat_sdk._internal.shared.coordinators.group_list import Group
from concordat_sdk._internal.shared.coordinators.scope import current_xid, outgoing_call, outside
from concordat_sdk.errors import Conflict, Doubt, NoTransaction, Refused, TryLater, UnknownRecord, WorkEnded
from concordat_sdk.mysql.schema import mysql_schema_statements
from concordat_sdk.options import Options
from concordat_sdk.results import (
    Aborted,
    AlreadyCommitted,
    Committed,
    NotBegun,
    OutcomeUnknown,
    SagaStopped,
    Status,
    TransactionError,
)
from concordat_sdk.store import AsyncStore, Store

__all__ = [
    "SAME_PAYLOAD",
    "Aborted",
    "AlreadyCommitted",
    "AsyncClient",
    "AsyncEvents",
    "AsyncGroups",
    "AsyncHandle",
    "AsyncParticipants",
    "AsyncSaga",
    "AsyncStore",
    "Branch",
    "Client",
    "Committed",
    "Conflict",
    "Cut",
    "CutError",
    "Doubt",
    "Events",
    "Group",
    "Groups",
    "Handle",
    "NoTransaction",
    "NotBegun",
    "Options",
    "OutcomeUnknown",
    "Participants",
    "Payload",
    "Refused",
    "Reply",
    "Route",
    "Saga",
    "SagaStopped",
    "Status",
    "Store",
    "Submission",
    "TransactionError",
    "TryLater",
    "UnknownRecord",
    "WorkEnded",
    "current_branch",
    "current_xid",
    "mysql_schema_statements",
    "outgoing_call",
    "outside",
    "schema_sql",
]
