"""Spreads transactions over several groups of coordinators. docs/guides/groups.md has the rules."""

from __future__ import annotations

import ssl
from collections.abc import Iterable, Mapping
from typing import Any, ClassVar, Generic, NamedTuple, TypeVar, Unpack

from concordat_sdk._internal.client.client import AsyncClient, Client
from concordat_sdk._internal.joining.blocks import AsyncTransactionBlock, TransactionBlock
from concordat_sdk._internal.joining.member import Member
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.coordinators.exchange import Submission, check_xid
from concordat_sdk._internal.shared.coordinators.group_list import (
    SUFFIX,
    Group,
    checked,
    joined_owner,
    named_by,
    placed,
    ranked,
)
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.metrics import Metrics
from concordat_sdk.results import Committed, NotBegun, OutcomeUnknown

C = TypeVar("C", Client, AsyncClient)

MOVED_TO = "moved_to_group"
# The empty transaction that reserves an xid which runs in another group. Its rare protocol identifies it after the
# group has dropped its metadata.
CLAIM = {"protocol": "3pc", "mode": "interactive", "timeout": "1ms"}


class Route(NamedTuple, Generic[C]):
    """The client of a transaction's group, and the xid to pass to that client."""

    client: C
    xid: str


def _is_claim(transaction: Mapping[str, Any]) -> bool:
    has_form = all(transaction.get(name) == CLAIM[name] for name in ("protocol", "mode"))
    is_empty_abort = transaction.get("outcome") == "aborted" and not transaction.get("branches")
    return has_form and (is_empty_abort or MOVED_TO in transaction.get("metadata", ()))


def _key_of(xid: str, key: object) -> str:
    """Accepts only text, because the text of another value may differ between processes and languages."""
    if key is not None and not isinstance(key, str):
        raise TypeError(f"the key must be a str, not {type(key).__name__}: write str(key) for a number")
    return key or xid


class _Groups(Generic[C]):
    _kind: ClassVar[type[Any]]

    def __init__(
        self,
        groups: Iterable[Group],
        *,
        token: str | None = None,
        token_file: str | None = None,
        tls: ssl.SSLContext | None = None,
        deadline: float = 30,
        name: str | None = None,
        reserve_retry_xids: bool = False,
        require_outside: bool = True,
        strict: bool | None = None,
    ) -> None:
        self._groups = checked(groups)
        self._clients: dict[Group, C] = {
            group: self._kind(
                group.coordinators,
                token=token,
                token_file=token_file,
                tls=tls,
                deadline=deadline,
                reserve_retry_xids=reserve_retry_xids,
                require_outside=require_outside,
                strict=strict,
            )
            for group in self._groups
        }
        self._member = Member(
            name,
            self._kind._is_async,
            lambda xid: self._clients[joined_owner(self._groups, xid)]._exchange,
            groups=self._groups,
        )
        self.metrics = Metrics()
        self._member._doubts = Doubts(self.metrics)

    @property
    def first(self) -> C:
        """The client of the first group, which has all locks."""
        return self._clients[self._groups[0]]

    def owner(self, key: str) -> str:
        """Returns the name of the group that gets new transactions with this key."""
        return ranked(self._groups, key)[0].name

    def _in(self, group: Group, xid: str) -> Route[C]:
        return Route(self._clients[group], placed(self._groups, group, xid))

    def _fixed(self, xid: str) -> Route[C] | None:
        """Returns the route of an xid that a result or an error has given, if that names a group."""
        check_xid(xid)
        if group := named_by(self._groups, xid):
            return Route(self._clients[group], xid)
        if SUFFIX.search(xid):
            raise NotBegun._invalid(xid, f"the xid {xid} names a group that is not in the list")
        return None

    def _route(self, xid: str, key: str | None) -> Route[C]:
        return self._fixed(xid) or self._in(ranked(self._groups, _key_of(xid, key))[0], xid)

    async def _find(self, xid: str, key: str | None) -> Route[C] | None:
        fixed, is_claimed = self._fixed(xid), False
        order = ranked(self._groups, _key_of(xid, key))
        for route in [fixed] if fixed else [self._in(group, xid) for group in order]:
            if status := await route.client._exchange.status(route.xid):
                if not _is_claim(status.answer):
                    return route
                is_claimed = True
        if is_claimed:
            raise OutcomeUnknown(xid, f"{xid} has moved to a group that has not got it yet, or is not in the list")
        return None


class Groups(_Groups[Client]):
    """Several groups as one. It blocks, and any thread may call it.

    The options are those of `Client`. Raises ValueError or TypeError for an invalid list. A `key`, such as a tenant,
    chooses the group to ask in place of the xid. Nodes that have a list of groups pass the request on to its home.

    Sharding is beta: see docs/reference/stability.md.
    """

    _kind = Client

    def submit(self, xid: str, *, key: str | None = None, **submission: Unpack[Submission]) -> Committed:
        """Does what `Client.submit` does, at the xid's group. A transaction with locks goes to the first group."""
        client, xid = (self.first, xid) if submission.get("locks") else self.route(xid, key=key)
        return client.submit(xid, **submission)

    def route(self, xid: str, *, key: str | None = None) -> Route[Client]:
        """Returns the client and the xid with which to begin or repeat a transaction. Raises NotBegun."""
        return self._route(xid, key)

    def find(self, xid: str, *, key: str | None = None) -> Route[Client] | None:
        """Returns the route of an existing transaction, or None. It only reads. Raises OutcomeUnknown."""
        return run(self._find(xid, key))

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None
    ) -> TransactionBlock[str]:
        """Does what `Client.transaction` does, at a random group."""
        return TransactionBlock(lambda: self._member, timeout, metadata)


class AsyncGroups(_Groups[AsyncClient]):
    """Does for asyncio what `Groups` does.

    Sharding is beta: see docs/reference/stability.md.
    """

    _kind = AsyncClient

    async def submit(self, xid: str, *, key: str | None = None, **submission: Unpack[Submission]) -> Committed:
        """Runs a transaction as `Groups.submit` does."""
        client, xid = (self.first, xid) if submission.get("locks") else await self.route(xid, key=key)
        return await client.submit(xid, **submission)

    async def route(self, xid: str, *, key: str | None = None) -> Route[AsyncClient]:
        """Returns a route as `Groups.route` does."""
        return self._route(xid, key)

    async def find(self, xid: str, *, key: str | None = None) -> Route[AsyncClient] | None:
        """Returns a route as `Groups.find` does."""
        return await self._find(xid, key)

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None
    ) -> AsyncTransactionBlock[str]:
        """Does what `AsyncClient.transaction` does, at a random group."""
        return AsyncTransactionBlock(lambda: self._member, timeout, metadata)
