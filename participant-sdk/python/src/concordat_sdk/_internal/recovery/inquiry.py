"""Finds the outcome of a branch in doubt: from a coordinator, from another participant, or by a ballot."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.http_calls import TIMEOUT, Response, base_urls
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk._internal.shared.stores.identity import database_header
from concordat_sdk.options import Settings

OUTCOMES = ("committed", "aborted")
_REGISTRATION_TIMEOUT = 5.0  # the node may first ask the holder of the name for 3 s
_STAMP_PATH = re.compile(r"/v1/g/[^/]+$")


class Inquiry:
    """Serves one poll of recovery. It asks a silent host only once, so that host costs one time-out."""

    def __init__(self, database: Database, settings: Settings, scheduler: Scheduler, counters: metrics.Metrics) -> None:
        self._database = database
        self._settings = settings
        self._scheduler = scheduler
        self._metrics = counters
        self._silent: set[str] = set()
        self._silent_peers: list[str] = []  # the base URLs that did not answer about the latest branch

    async def request(self, method: str, url: str, headers: Mapping[str, str], body: str | None = None) -> Response:
        """Sends a request, unless the host has been silent in this poll."""
        host = urlsplit(url).netloc
        if not host or host in self._silent:  # a step on hold has a peer without an address
            return Response(0, why=f"{host} does not answer")
        timeout = _REGISTRATION_TIMEOUT if method == "PUT" else TIMEOUT
        response = await self._scheduler.request(method, url, headers, body, timeout=timeout, tls=self._settings.tls)
        if response.status == 0:
            self._silent.add(host)
        return response

    async def outcome_of(self, branch: Mapping[str, Any]) -> tuple[str, str] | None:
        """Returns the outcome and its source, or None. `branch` is an entry of concordat_in_doubt()."""
        self._silent_peers = []
        overdue_ms = branch["age_ms"] - int(self._settings.grace * 1000)
        answer = await self._query_coordinators(branch, {})
        if not branch["context"]:  # joined work that has not voted cannot be part of a commit
            return (answer, "coordinator") if answer == "aborted" else None
        if answer in ("unknown", "silent") and overdue_ms >= 0:
            states = await self._query_peers(branch)
            if states and states[-1] in OUTCOMES:
                return states[-1], "peers"
            if branch["context"].get("protocol") == "3pc":
                outcome = await self._run_ballot(branch, overdue_ms)
                return (outcome, "ballot") if outcome else None
            if answer == "unknown" and None not in states:
                answer = await self._query_coordinators(branch, {"Concordat-Peers": "undecided"})
        return (answer, "coordinator") if answer in OUTCOMES else None

    def _coordinators(self, branch: Mapping[str, Any]) -> list[str]:
        """The group may have moved to the configured nodes. Only a stamp keeps another group there from answering."""
        stored = base_urls(branch["context"].get("coordinators") or ())
        configured = base_urls(self._settings.coordinators)
        if stored and (stamp := _STAMP_PATH.search(stored[0])):
            return list(dict.fromkeys(stored + [node + stamp[0] for node in configured]))
        if not stored and (use := branch["context"].get("use")):
            return [f"{node}/v1/g/{use.partition('.')[0]}" for node in configured]
        return stored or configured

    def _group_headers(self, branch: Mapping[str, Any]) -> dict[str, str]:
        """The age keeps the group from presuming the abort of a transaction that it has forgotten."""
        return {**self._settings._token.header(), "Concordat-Branch-Age": str(max(0, branch["age_ms"] // 1000))}

    async def _query_coordinators(self, branch: Mapping[str, Any], more: Mapping[str, str]) -> str:
        """Returns committed, aborted, undecided, unknown (the group was restored, or has forgotten) or silent."""
        headers = {**self._group_headers(branch), **more}
        if branch["context"]:
            headers["Concordat-Branch"] = f"{branch['branch']} {branch['context']['participant']}"
        self._metrics.record(metrics.INQUIRIES)
        answer = "silent"
        for coordinator in self._coordinators(branch):
            response = await self.request("GET", f"{coordinator}/v1/inquiry/{branch['xid']}", headers)
            if response.status in (200, 202):
                return str(response.body.get("outcome", "undecided"))
            if response.status == 404:
                answer = "unknown"
        return answer

    async def _query_peers(self, branch: Mapping[str, Any]) -> list[Any]:
        """Returns the states of the participants, up to the first outcome. A silent participant has None."""
        headers, states = {"Concordat-Capability": branch["context"].get("capability", "")}, []
        for peer in branch["context"].get("participants", []):
            url = f"{peer['base_url'].rstrip('/')}/v1/branches/{branch['xid']}/{peer['branch']}"
            response = await self.request("GET", url, headers | database_header(peer.get("database")))
            states.append(response.body.get("state"))
            if states[-1] in OUTCOMES:
                break
            if states[-1] is None and peer["base_url"]:
                self._silent_peers.append(peer["base_url"])
        return states

    async def _run_ballot(self, branch: Mapping[str, Any], overdue_ms: int) -> str | None:
        """Carries the messages of a ballot. The SQL functions make its decisions."""
        step = await self._database.propose(branch["xid"], branch["branch"], overdue_ms)
        if "requests" in step:
            self._metrics.record(metrics.BALLOTS)
        while "requests" in step:
            answers = [answer for one in step["requests"] if (answer := await self._query_acceptor(branch, one))]
            step = await self._database.tally(branch["xid"], branch["branch"], step["ballot"], answers)
        return step.get("outcome")  # type: ignore[no-any-return]

    async def _query_acceptor(self, branch: Mapping[str, Any], request: Mapping[str, Any]) -> dict[str, Any] | None:
        peer = request.get("base_url")
        # Participants must not see the token.
        headers = database_header(request.get("database")) if peer else self._group_headers(branch)
        for base_url in [peer] if peer else self._coordinators(branch):
            response = await self.request("POST", base_url + request["path"], headers, request["body"])
            if response.status == 200:
                return {"acceptor": request["acceptor"], "answer": response.body}
        return None
