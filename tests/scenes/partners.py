"""What a store talks to in the scenes of joined transactions, sagas and locks."""

import re
from collections import defaultdict
from dataclasses import dataclass

from stack import call, register_participant, wait_until
from stage import new_id
from stub import Stub

LOST = (0, None)


@dataclass
class Request:
    method: str
    path: str
    headers: dict
    body: dict

    @property
    def xid(self):
        return self.headers.get("Concordat-Transaction")

    def send_to(self, url):
        """Passes the request on, and returns the answer as a stub gives it."""
        passed = ("concordat", "prefer", "authorization")
        headers = {name: value for name, value in self.headers.items() if name.lower().startswith(passed)}
        answer = call(self.method, url + self.path, self.body or None, 90, headers)
        kept = {name: value for name, value in answer.headers.items() if name.startswith(("concordat", "retry-after"))}
        try:
            return answer.status, answer.json, kept
        except ValueError:
            return answer.status, answer.text, kept


class ProxiedNode(Stub):
    """`scripts[xid]` sees each request about that xid first. It returns an answer, or None to pass the request on."""

    def __init__(self, cluster, group):
        super().__init__(self._respond)
        self.cluster, self.direct, self.group = cluster, cluster.urls[0], group
        self.scripts, self.requests, self.rejects_openings = {}, defaultdict(list), False

    def _respond(self, *parts):
        request = Request(*parts)
        route = re.sub(r"^/v1/g/[^/]+", "", request.path)
        xid = [*route.partition("?")[0].split("/"), "", ""][3]
        self.requests[xid].append(request)
        if xid in self.group.in_one_phase:
            return self.group.respond(*parts)
        if self.rejects_openings and request.method == "PUT":
            return 403, {"code": "forbidden", "title": "Forbidden", "status": 403, "effect": "none", "retryable": False}
        return self.scripts.get(xid, lambda _: None)(request) or request.send_to(self.direct)

    def stamped_url(self):
        """The URL as a prepare names it."""
        return f"{self.url}/v1/g/{call('GET', f'{self.direct}/v1/cluster').json['stamp']}"

    def register(self, name, url):
        register_participant(self.cluster, name, url)

    def register_store(self, store, url=None):
        store.register(self.direct, url)

    def ask(self, method, path, **body):
        return call(method, f"{self.direct}/v1/transactions/{path}", body or None, 90)

    def open(self, **members):
        xid = new_id()
        joined = {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "5m"}
        assert self.ask("PUT", xid, **joined | members).status == 201
        return xid

    def commit(self, xid, steps):
        self.ask("POST", f"{xid}/commit", steps=steps, wait_for="completion")
        return self.outcome(xid)

    def abort(self, xid):
        assert self.ask("POST", f"{xid}/abort", wait_for="completion").member("outcome") == "aborted"
        self.outcome(xid)

    def steps(self, xid):
        return self.ask("GET", xid).member("branches")

    def outcome(self, xid):
        """Waits until all participants have it. If a caller's abort is lost, that takes its timeout of 60 s."""
        ends = {"committed": "committed", "aborted": "aborted"}
        return wait_until(
            lambda: ends.get(self.ask("GET", xid).member("state")),
            "the end",
            120,
            explain=lambda: self.ask("GET", xid).text,
        )


class Peer(Stub):
    """The participant `peer`, with endpoints that scenes write. Work returns its payload, and a step refuses "no"."""

    def __init__(self, node):
        super().__init__(self._respond)
        self.node, self.calls, self.postponed, self._endpoints = node, defaultdict(list), set(), {}
        node.register("peer", self.url)

    def _respond(self, *parts):
        request = Request(*parts)
        segments = request.path.partition("?")[0].split("/")
        if segments[1] != "v1":
            return self._endpoints[segments[1]](request)
        xid, operation, payload = segments[3], segments[5], request.body.get("payload")
        if xid in self.postponed and operation == "commit-one-phase":
            return 503, {"status": 503, "retry_after_ms": 100}
        if (operation, payload) not in self.calls[xid]:
            self.calls[xid].append((operation, payload))
        if operation == "prepare":
            return 200, {"status": 200, "vote": "yes"} | (
                {"result": payload} if request.body.get("wants_result") else {}
            )
        if operation in ("abort", "seal") or payload == "no":
            refusal = {"reason": "sold out", "code": "no_stock", "details": {"left": 2}}
            return 200, {"status": 200, "outcome": "aborted"} | refusal
        return 200, {"status": 200, "outcome": "committed"} | ({"result": payload} if payload else {})

    def call(self, handler, method="POST"):
        """The action that calls a new endpoint with this handler."""
        name = new_id()
        self._endpoints[name] = handler
        return ["call", method, f"{self.url}/{name}", []]

    def writes(self, request):
        """A handler that adds a step, as a joined endpoint does."""
        name, callers = new_id(), request.headers.get("Concordat-Callers", "").replace(",", " ").split()
        step = self.node.ask("POST", f"{request.xid}/steps", name=name, participant="peer", joined={"callers": callers})
        return (200, {"value": 42}, {"Concordat-Steps": name}) if step.member("phase") == "prepared" else (409, {})

    def reads(self, effect):
        """The action that calls `effect(request)` by a GET."""

        def handler(request):
            effect(request)
            return 200, {"value": None}, {"Concordat-Steps": "-"}

        return self.call(handler, "GET")
