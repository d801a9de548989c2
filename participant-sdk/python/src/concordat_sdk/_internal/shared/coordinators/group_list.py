"""A list of coordinator groups, and the rules by which an xid belongs to one of them."""

from __future__ import annotations

import hashlib
import re
import secrets
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from concordat_sdk._internal.shared.http_calls import base_urls

NAME = re.compile(r"[a-z0-9-]{1,16}")
SUFFIX = re.compile(rf"\._({NAME.pattern})(?:\.[0-9]+)?\Z")  # the number is that of a run after a conflict
LONGEST_STEM = 42  # leaves room for a suffix


@dataclass(frozen=True)
class Group:
    """A group of coordinators. Raises ValueError or TypeError for an invalid name or URL.

    name: decides which keys the group gets, so it must never change.
    coordinators: the base URLs of the group's nodes.
    """

    name: str
    coordinators: Sequence[str]

    def __post_init__(self) -> None:
        if not NAME.fullmatch(self.name):
            raise ValueError(f"the group's name {self.name!r} does not match {NAME.pattern}")
        object.__setattr__(self, "coordinators", tuple(base_urls(self.coordinators)))
        if not self.coordinators:
            raise ValueError(f"the group {self.name} needs the URL of a coordinator")


def checked(groups: Iterable[Group]) -> tuple[Group, ...]:
    """Returns the groups. Raises ValueError or TypeError if they are no valid list."""
    listed = tuple(groups)
    if not listed:
        raise ValueError("the list needs at least one group")
    if not all(isinstance(group, Group) for group in listed):
        raise TypeError("groups is a list of Group objects: write [Group('a', ['http://a1:8700'])]")
    words = [word for group in listed for word in (group.name, *set(group.coordinators))]
    if twice := next((word for word in words if words.count(word) > 1), None):
        raise ValueError(f"{twice} is listed twice: give each group its own name and nodes")
    return listed


def ranked(groups: Iterable[Group], key: str) -> list[Group]:
    """Returns the groups by falling score. The first owns the key."""
    return sorted(groups, key=lambda group: hashlib.sha256(f"{group.name}:{key}".encode()).digest(), reverse=True)


def placed(groups: Sequence[Group], group: Group, xid: str) -> str:
    """Returns the xid under which the group runs a request.

    Groups never share an xid. A leader that fails can leave a prepared branch, which its group aborts later. The
    participant would take that branch for the work of another group with the same xid.
    """
    if group is groups[0]:
        return xid
    stem = xid if len(xid) <= LONGEST_STEM else hashlib.sha256(xid.encode()).hexdigest()[:LONGEST_STEM]
    return f"{stem}._{group.name}"


def named_by(groups: Sequence[Group], xid: str) -> Group | None:
    """Returns the group in the xid's suffix, or None if there is no suffix or the list lacks that group."""
    suffix = SUFFIX.search(xid)
    return next((group for group in groups if suffix and group.name == suffix[1]), None)


def new_joined_xid(groups: Sequence[Group]) -> str:
    """Returns a new xid of a random group. The list may be empty."""
    xid = f"{time.time_ns() // 10**6:012x}{secrets.token_hex(10)}"  # uuid7() has only 32 bits that nobody can guess
    return placed(groups, ranked(groups, xid)[0], xid) if groups else xid


def joined_owner(groups: Sequence[Group], xid: str) -> Group:
    """Returns the group of a joined transaction."""
    return named_by(groups, xid) or groups[0]
