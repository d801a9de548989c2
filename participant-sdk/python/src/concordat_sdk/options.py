"""What Participants and AsyncParticipants can be told. All of it has a default that serves."""

from __future__ import annotations

import ssl
from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypedDict


class Options(TypedDict, total=False):
    """As arguments by name."""

    coordinators: Iterable[str]
    url: str | None
    secret_file: str | None
    token: str | None
    tls: ssl.SSLContext | None
    max_prepares: int
    grace: float


@dataclass(frozen=True)
class Settings:
    # base URLs of all nodes
    coordinators: Iterable[str] = ()
    # where coordinators and other participants reach this service; None: somebody else registers it
    url: str | None = None
    # what `concordat participant secret NAME` printed, a line each; None: whoever reaches the service is obeyed
    secret_file: str | None = None
    # for coordinators with an access file
    token: str | None = None
    # towards coordinators and participants behind https://
    tls: ssl.SSLContext | None = None
    # branches that are prepared at a time, fewer than connections of the pool and threads of the server
    max_prepares: int = 8
    # seconds after which a prepared branch is inquired about
    grace: float = 5
