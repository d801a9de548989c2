"""This replica of a service: its own address, and the secret with which it signs tickets."""

from __future__ import annotations

import hmac
import os
import ssl
from pathlib import Path
from urllib.parse import urlsplit

from concordat_sdk._internal.participant.secret import REMEDY
from concordat_sdk._internal.shared.coordinators.scope import PartFailed
from concordat_sdk._internal.shared.http_calls import address_of
from concordat_sdk._internal.shared.tickets import OWNER, Ticket

OWN_PORTS = (
    "instance_url must lead to one process. Run one worker for each port, or add "
    "`from concordat_sdk.gunicorn import post_fork` to gunicorn.conf.py. In place of `uvicorn --workers`, run "
    "gunicorn with that line and uvicorn's worker class"
)

worker_ports: dict[int, int] = {}  # by process, so that a child does not take its parent's port for its own


def checked_instance_url(url: str | None, secret_file: str | None) -> str | None:
    """Returns the option without a final slash. Raises ValueError."""
    if not url:
        return None
    url = url.removesuffix("/")
    if not (OWNER.fullmatch(url) and _has_host_and_port(url)):
        raise ValueError(f"instance_url must have only a scheme, a host and a port, as in http://orders-0:80: {url!r}")
    if (address := address_of(url)) is not None and address.is_unspecified:
        raise ValueError(f"other replicas cannot call the wildcard address {url}: set instance_url to this one's host")
    if not secret_file:
        raise ValueError(f"instance_url needs a secret, which signs the tickets of open parts: {REMEDY}")
    return url


def _has_host_and_port(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


class Instance:
    """Any thread may call it. It reads the secret file for each ticket, so a new secret needs no restart."""

    def __init__(
        self, option: str | None, secret_file: str | None, url: str | None, tls: ssl.SSLContext | None
    ) -> None:
        self.option = option
        self.tls = tls
        self.certified_host = urlsplit(url).hostname if url else None  # that all replicas must prove
        self._secret_file = secret_file

    @property
    def url(self) -> str | None:
        """The address of this process. A worker with a port of its own has that in place of the option's."""
        port = worker_ports.get(os.getpid())
        if port is None or self.option is None:
            return self.option
        base = self.option.rpartition(":")[0] if urlsplit(self.option).port else self.option.removesuffix(":")
        return f"{base}:{port}"

    def signed(self, xid: str, ticket: Ticket) -> Ticket:
        """Adds the MAC. Raises PartFailed."""
        return ticket._replace(mac=_mac(self._secrets()[0], xid, ticket))

    def check(self, xid: str, ticket: Ticket) -> None:
        """Raises PartFailed unless a secret of this service has signed the ticket."""
        secrets = self._secrets() if self._secret_file else []
        if not sum(hmac.compare_digest(_mac(secret, xid, ticket), ticket.mac) for secret in secrets):
            raise PartFailed("invalid-ticket", f"no secret of {ticket.participant} has signed this ticket")

    def _secrets(self) -> list[bytes]:
        try:
            secrets = Path(self._secret_file or "").read_bytes().split()
        except OSError:
            secrets = []
        if not secrets:
            raise PartFailed("unavailable", "the secret file is empty, or cannot be read")
        return secrets


def _mac(secret: bytes, xid: str, ticket: Ticket) -> str:
    key = hmac.digest(secret, b"concordat-ticket", "sha256")
    return hmac.digest(key, "~".join(map(str, (xid, *ticket[:-1]))).encode(), "sha256").hex()[:32]
