"""Registers a participant, and checks from then on that the group still knows it."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable

from concordat_sdk._internal.participant.secret import REMEDY
from concordat_sdk._internal.shared.http_calls import Response, address_of
from concordat_sdk._internal.shared.stores.identity import database_header
from concordat_sdk.options import Settings

LONGEST_PAUSE = 5  # polls between two attempts
MOST_SECRETS = 256  # that failed attempts may add up to
NO_SECRET = "has no secret from its cluster yet: start and upgrade all nodes, or set secret_file"
NO_KEYS = "has not declared its metadata keys yet: start and upgrade all nodes"


def check_url(url: str | None, coordinators: list[str]) -> None:
    """Raises ValueError for 0.0.0.0 or [::], unless all coordinators run on this machine."""
    own = address_of(url or "")
    are_here = all(one is not None and (one.is_loopback or one.is_unspecified) for one in map(address_of, coordinators))
    if own is not None and own.is_unspecified and not are_here:
        raise ValueError(
            f"coordinators on other machines cannot call {url}: set url to this service's host or load balancer"
        )


class Registration:
    """The first registration replaces what the group has. Renewals never undo what an operator has done."""

    def __init__(self, name: str, coordinators: list[str], settings: Settings) -> None:
        # Why the service is not ready. None while the group is down, because ballots must still reach the service.
        self.problem: str | None = f"{name} is not registered yet"
        self._failure: dict[str, object] | None = None  # of the last attempt, for the facts
        self._name = name
        self.secrets: list[str] = []  # one for each shard. Other threads read the list, so it is only replaced.
        self._wants_secret, self._keys = settings.secret_file is None, settings.metadata
        members = {"base_url": settings.url, "wants_secret": self._wants_secret, "metadata_keys": self._keys}
        self._body = json.dumps({name: value for name, value in members.items() if value})
        self._coordinators = coordinators
        self._token = settings._token
        self._ids = ""  # of the database
        self._is_registered = False
        self._pause = 1
        self._polls_left = 0

    def is_due(self) -> bool:
        """Tells whether an attempt is due. Call it once in each poll."""
        self._polls_left -= 1
        if self._polls_left > 0:
            return False
        self._polls_left, self._pause = self._pause, min(2 * self._pause, LONGEST_PAUSE)
        return True

    async def attempt(self, request: Callable[..., Awaitable[Response]]) -> None:
        """Registers or renews at the first coordinator that accepts it. Raises an error if none does."""
        why = refusal = ""
        status = 0  # of the refusal, or else of any answer
        is_known = self._is_registered
        headers = {**self._token.header(), **database_header(self._ids)}
        for coordinator in self._coordinators:
            url = f"{coordinator}/v1/participants/{self._name}"
            response = await request("PUT", url + ("?renew=true" if self._is_registered else ""), headers, self._body)
            self._take_secrets(response)
            if 200 <= response.status < 300:
                self._is_registered, self._failure = True, None
                self.problem = f"{self._name} {NO_SECRET}" if self._lacks_secret() else None
                return
            if self._is_registered and response.body.get("code") == "participant-not-found":
                self.problem, self._failure = None, None
                raise LookupError(f"an operator has removed {self._name}: restart the service to register it")
            why = response.body.get("detail") or response.body.get("title") or response.why
            if 0 < response.status < 500 and response.status not in (408, 429):
                status, refusal = response.status, f"{coordinator} answers {response.status}: {why}"
            status = status or response.status
            if response.body.get("code") == "database-mismatch":  # another database has the name
                is_known = False
            # An operator may have registered the participant, but only a registration brings a secret.
            if response.status == 403 and not is_known and not self._wants_secret:
                is_known = (await request("GET", url, self._token.header())).status == 200
        if self._keys and not self._is_registered and status not in (0, 403):  # after 403 an operator declares them
            self.problem = f"{self._name} {NO_KEYS} ({refusal or why})"
        else:
            self.problem = self._problem_after(status, refusal, is_known) if refusal else None
        self._failure = {"status": status, "error": str(refusal or why)}
        verb = "renews" if self._is_registered else "registers"
        raise ConnectionError(f"no coordinator {verb} this participant: {refusal or why}")

    def _lacks_secret(self) -> bool:
        return self._wants_secret and not self.secrets

    def _take_secrets(self, response: Response) -> None:
        """A success names the secrets of all shards. A failure may lack those of the shards that are down."""
        listed = response.body.get("secrets")
        drawn = [one for one in listed if one and isinstance(one, str)] if isinstance(listed, list) else []
        if drawn and 200 <= response.status < 300:
            self.secrets = drawn
        elif drawn:
            self.secrets = list(dict.fromkeys([*drawn, *self.secrets]))[:MOST_SECRETS]

    def _problem_after(self, status: int, refusal: str, is_known: bool) -> str | None:
        if self._lacks_secret() and (is_known or status == 400):  # a node of 0.9.0 rejects wants_secret
            return f"{self._name} {NO_SECRET} ({refusal})"
        if is_known:
            return None
        if self._wants_secret and status == 403:
            refusal += f". If an operator registers the name, the service needs secret_file: {REMEDY}"
        return f"{self._name} is not registered: {refusal}"
