"""The options of Participants and AsyncParticipants."""

from __future__ import annotations

import functools
import ssl
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypedDict

from concordat_sdk._internal.joining.instance import checked_instance_url
from concordat_sdk._internal.shared.coordinators.group_list import Group, checked
from concordat_sdk._internal.shared.doubts import check_switch
from concordat_sdk._internal.shared.http_calls import base_urls
from concordat_sdk._internal.shared.token import Token
from concordat_sdk.store import AsyncStore, Store


class Options(TypedDict, total=False):
    """The keyword arguments of a service. All are optional.

    name: the participant's name under which the service joins transactions, and opens them with transaction().
    coordinators: the base URLs of all nodes.
    groups: all groups, in place of `coordinators`, for a service that takes part in several.
    url: the base URL at which coordinators and participants reach this service. Without it, the service does not
        register, and needs `secret_file`.
    instance_url: the URL at which the other replicas reach this process, without a path. With it a transaction may call
        the service several times. It needs `secret_file`. Several workers of gunicorn need `concordat_sdk.gunicorn`.
    secret_file: a file with the output of `concordat participant secret NAME`, one secret a line. Without it, the
        service requires the secret that it gets from the cluster when it registers.
    token: the token for coordinators with an access file.
    token_file: a file whose token takes its place. A change counts within a second.
    tls: the context for coordinators and participants behind https://.
    max_prepares: how many branches do their work at the same time. Transactions that hold rows may exceed it, so give
        the pool two more connections. Default: 8.
    max_queued: how many calls wait for one of these places: up to 5 s, or 0.5 s if none comes free. Under WSGI each
        keeps a thread of the server. Default: twice max_prepares, and 1024 for AsyncParticipants.
    batches: True lets coordinators send several calls in one request, which saves processor time under load. Such a
        call runs on a thread or task of the library, without the state that middleware has set. Default: False.
    max_parts: how many joined requests and callers work or wait at the same time. Keep it below the server's number of
        threads. Default: three times max_prepares, and 1000 for AsyncParticipants.
    deadline: the seconds for which a joined transaction repeats a request that no coordinator answers. Default: 30.
    grace: the seconds after which the service asks for the outcome of a prepared branch. Default: 5.
    stop_timeout: the seconds that stop() waits for branches that this process has prepared. Default: 10.
    decision_store: a store on a second pool, for decisions. It is needed behind a pooler such as PgBouncer, and with
        a store that opens no connections itself.
    prepared_transactions: False for a service that has only sagas and reservations. It then needs neither
        max_prepared_transactions on PostgreSQL, nor XA on MySQL. Default: True.
    ignored_tables: tables on MySQL that are not InnoDB, and that no branch writes.
    metadata: the keys of a transaction's metadata that the functions get in `current_branch().metadata`.
    settings: local settings of PostgreSQL for the functions, with the key of each value: `{"app.tenant": "tenant"}`.
        These keys count as `metadata`. Work without such a value is refused.
    strict: has no effect, because each violation is an error. False raises ValueError.
    """

    name: str | None
    coordinators: Iterable[str]
    groups: Sequence[Group]
    url: str | None
    instance_url: str | None
    secret_file: str | None
    token: str | None
    token_file: str | None
    tls: ssl.SSLContext | None
    max_prepares: int
    max_queued: int | None
    batches: bool
    max_parts: int | None
    deadline: float
    grace: float
    stop_timeout: float
    decision_store: Store[Any] | AsyncStore[Any] | None
    prepared_transactions: bool
    ignored_tables: Collection[str]
    metadata: Collection[str]
    settings: Mapping[str, str]
    strict: bool


@dataclass(frozen=True)
class Settings:
    """The options with their defaults."""

    coordinators: Iterable[str] = ()  # empty with `groups`, so that recovery asks only the nodes that a branch names
    groups: Sequence[Group] = ()
    url: str | None = None
    secret_file: str | None = None
    token: str | None = None
    tls: ssl.SSLContext | None = None
    max_prepares: int = 8
    grace: float = 5
    stop_timeout: float = 10
    decision_store: Store[Any] | AsyncStore[Any] | None = None
    name: str | None = None
    max_parts: int | None = None
    deadline: float = 30
    prepared_transactions: bool = True
    ignored_tables: Collection[str] = ()
    max_queued: int | None = None
    batches: bool = False
    strict: bool = True
    token_file: str | None = None
    instance_url: str | None = None
    metadata: Collection[str] = ()  # with the keys of `settings`
    settings: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        check_switch(self.strict)
        for name in ("ignored_tables", "metadata"):
            if isinstance(text := getattr(self, name), str):
                raise TypeError(f"{name} is a list, not one text: write [{text!r}]")
        object.__setattr__(self, "metadata", sorted({*self.metadata, *self.settings.values()}))
        for name in ("prepared_transactions", "batches"):
            if not isinstance(value := getattr(self, name), bool):
                raise TypeError(f"{name} must be True or False, not {value!r}")
        object.__setattr__(self, "instance_url", checked_instance_url(self.instance_url, self.secret_file))
        if self.groups:
            object.__setattr__(self, "groups", checked(self.groups))
            if base_urls(self.coordinators):
                raise ValueError("set either coordinators or groups, not both")

    @functools.cached_property
    def _token(self) -> Token:
        return Token(self.token, self.token_file)

    def nodes_by_group(self) -> dict[str, list[str]]:
        """Returns the URLs of each group. The group of `coordinators` has an empty name."""
        if urls := base_urls(self.coordinators):
            return {"": urls}
        return {group.name: list(group.coordinators) for group in self.groups}
