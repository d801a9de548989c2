"""The parts of a service that belong to one process. The child of a fork gets new ones."""

from __future__ import annotations

import functools
import threading

from concordat_sdk._internal.mysql.database import Mysql
from concordat_sdk._internal.participant.admissions import Admissions
from concordat_sdk._internal.participant.clean_up import CleanUp
from concordat_sdk._internal.participant.facts import Facts
from concordat_sdk._internal.participant.functions import Functions
from concordat_sdk._internal.participant.open_branches import OpenBranches
from concordat_sdk._internal.participant.open_parts import OpenParts
from concordat_sdk._internal.participant.protocol import Protocol
from concordat_sdk._internal.postgres.sql import Postgres
from concordat_sdk._internal.shared.concurrency import Scheduler, Tasks, Threads, pause
from concordat_sdk._internal.shared.coordinators.exchange import Exchange
from concordat_sdk._internal.shared.coordinators.group_list import joined_owner
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.metrics import Metrics
from concordat_sdk._internal.shared.stores.blockers import Answer
from concordat_sdk._internal.shared.stores.connections import DecisionConnections
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk.options import Settings
from concordat_sdk.store import Adapter

MAX_ASYNC_PARTS = 1000
MAX_ASYNC_QUEUED = 1024


class Runtime:
    """Connects the parts. It opens no connection and starts no thread."""

    def __init__(self, store: Adapter, settings: Settings, functions: Functions, metrics: Metrics) -> None:
        self.settings = settings
        self.functions = functions
        self.metrics = metrics
        self._doubts = Doubts(metrics)
        self.scheduler: Scheduler = Tasks() if store.is_async else Threads()
        decisions = store if settings.decision_store is None else Adapter(settings.decision_store, store.is_async)
        self.connections = DecisionConnections(decisions, self.scheduler)
        self._store = store
        default_queued = MAX_ASYNC_QUEUED if store.is_async else 2 * settings.max_prepares
        self.max_queued = default_queued if settings.max_queued is None else settings.max_queued
        self.branches = OpenBranches(store, self.scheduler, settings.max_prepares, self.max_queued)
        self.branches._blockers.read = self._read_blockers
        self._clean_up = CleanUp(self.scheduler, metrics, self._delete_batch)
        self._facts = Facts(settings, self.scheduler, self._read_facts, self._clean_up)
        self._open_parts = OpenParts(self.scheduler)
        default_parts = MAX_ASYNC_PARTS if store.is_async else 3 * settings.max_prepares
        self.parts = threading.Semaphore(settings.max_parts or default_parts)  # it is only tried, so it never blocks

    @functools.cached_property
    def database(self) -> Database:
        """It is chosen at its first use, because Django may load its settings after the service is made."""
        kind = Mysql if self._store.is_mysql() else Postgres
        created = kind(self._store, self.connections, self.settings)
        created._doubts, created._is_part = self._doubts, self.branches._is_part
        database: Database = vars(self).setdefault("database", created)
        return database  # the same object for threads that race

    @functools.cached_property
    def protocol(self) -> Protocol:
        """Answers the calls."""
        created = Protocol(self.database, self.functions, self.branches, self.metrics, self.scheduler)
        protocol: Protocol = vars(self).setdefault("protocol", created)
        return protocol  # the same object for threads that race

    @functools.cached_property
    def _admissions(self) -> Admissions:
        created = Admissions(self.protocol, self.branches, self.scheduler)
        admissions: Admissions = vars(self).setdefault("_admissions", created)
        return admissions  # the same object for threads that race

    async def _read_blockers(self) -> Answer:
        try:
            return await self.database._blockers()
        finally:
            self._store.release_thread()

    async def _read_facts(self) -> str:
        try:
            return await self.database._facts()
        finally:
            self._store.release_thread()

    async def _delete_batch(self) -> bool:
        try:
            return await self.database.forget()
        finally:
            self._store.release_thread()

    def exchange(self, xid: str) -> Exchange | None:
        """Returns the client for a joined transaction, or None without coordinators."""
        return self._exchanges.get(joined_owner(self.settings.groups, xid).name if self.settings.groups else "")

    @functools.cached_property
    def _exchanges(self) -> dict[str, Exchange]:
        settings, wait = self.settings, functools.partial(pause, self.scheduler)
        return {
            name: Exchange(urls, settings._token, settings.tls, settings.deadline, self.scheduler.request, wait)
            for name, urls in settings.nodes_by_group().items()
        }
