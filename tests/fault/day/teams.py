"""Three teams that send their requests at steady rates, whatever the answers, and note what they were told."""

import heapq
import itertools
import ssl
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from customers import PLENTY
from kept_connections import KeptConnections
from reference_installation import NODES

ROWS = 2000  # of each stream, so that its requests meet on no row during an outage
LONGEST_PAUSE = 4  # seconds before a client repeats a request without an outcome
MOST_REPEATS = 32  # at a time


@dataclass(frozen=True)
class Stream:
    """Each committed request takes one item from a row of its own at each of the `services`."""

    team: str
    name: str
    services: tuple[str, ...]
    send: Callable[[Teams, Request], str | None] | None = None  # returns the outcome, if it is known
    rate: float = 0  # requests a second
    rows: int = ROWS
    outcome: str = "committed"  # that its requests should have


@dataclass
class Request:
    stream: Stream
    number: int
    sent: float
    answered: float | None = None
    outcome: str | None = None

    @property
    def id(self):
        return f"{self.stream.name}-{self.number}"

    @property
    def row(self):
        return f"{self.stream.name}-{self.number % self.stream.rows}"


def order(protocol):
    def send(teams, request):
        body = {"customer": request.row, "sku": request.row, "quantity": 1, "amount": 1, "protocol": protocol}
        answer = teams.shop.call("POST", "/orders", body, {"Idempotency-Key": request.id})
        return {201: "committed", 409: "aborted"}.get(answer.status)

    return send


def open_account(teams, request):
    answer = teams.shop.call("PUT", f"/balances/{request.id}", {"balance": 0})
    return "committed" if answer.status == 200 else None


def branches_of(request):
    return [{"participant": name, "payload": {"sku": request.row, "quantity": 1}} for name in request.stream.services]


def transaction(**options):
    return lambda teams, request, **how: teams.submit(request, {"branches": branches_of(request), **options}, **how)


def saga(teams, request):
    first, last = branches_of(request)
    steps = [first | {"name": "first", "compensation": {}}, last | {"name": "last", "pivot": True}]
    return teams.submit(request, {"protocol": "saga", "steps": steps})


def held_saga(teams, request, **how):
    first, last = branches_of(request)
    steps = [first | {"name": "first", "hold": True}, last | {"name": "last", "pivot": True}]
    return teams.submit(request, {"protocol": "saga", "steps": steps, "timeout": "1h"}, **how)


def failing_saga(teams, request, **how):
    """The delay lets the first steps of a whole batch finish before any is undone."""
    first, last = branches_of(request)
    last["payload"]["quantity"] = PLENTY + 1
    steps = [first | {"name": "first", "compensation": {}}, last | {"name": "last", "compensation": {}, "delay": "20s"}]
    return teams.submit(request, {"protocol": "saga", "steps": steps}, **how)


# The inventory is the service that all teams share.
ORDERS = (
    Stream("shop", "orders-2pc", ("inventory", "order"), order("2pc"), 2),
    Stream("shop", "orders-3pc", ("inventory", "order"), order("3pc"), 1),
)
ACCOUNTS = Stream("shop", "accounts", ("order",), open_account, 1)  # local transactions
STEADY = (
    *ORDERS,
    ACCOUNTS,
    Stream("logistics", "transfers-2pc", ("inventory", "warehouse"), transaction(), 1),
    Stream("logistics", "transfers-3pc", ("inventory", "warehouse"), transaction(protocol="3pc"), 1),
    Stream("logistics", "warehouse-sagas", ("warehouse", "warehouse"), saga, 1),
    Stream("purchasing", "single-branches", ("inventory",), transaction(), 1),
    Stream("purchasing", "inventory-sagas", ("inventory", "inventory"), saga, 1),
)
# Events start these. A trigger makes their statements slow.
JOB = Stream("purchasing", "job", ("inventory",), transaction())
BATCH = Stream("purchasing", "batch", ("inventory", "warehouse"), transaction(timeout="1h"))
SALE = Stream("logistics", "sale", ("inventory", "warehouse"), transaction(locks=[{"name": "sku:sale"}]), rows=1)
HOLDS = Stream("purchasing", "holds", ("inventory", "warehouse"), held_saga)
UNDOS = Stream("purchasing", "undos", ("inventory", "warehouse"), failing_saga, outcome="aborted")
LOADS = (JOB, BATCH, SALE, HOLDS, UNDOS)
STREAMS = (*STEADY, *LOADS)
# The event of an order counts as a request that is sent with the order's answer, and answered by its shipment.
EVENTS = Stream("shop", "events", ("order",))
TEAMS = tuple(dict.fromkeys(stream.team for stream in STEADY))


class Teams:
    """A request is repeated with its id until its outcome is known. Used as a context manager, it stops at the end."""

    def __init__(self, site):
        tls = ssl.create_default_context(cafile=site.files / "ca/ca.pem")
        # Some systems prefer P-384, with which the handshakes of waiting clients would fill the cores.
        tls.set_ecdh_curve("prime256v1")
        self.site, self.shop = site, KeptConnections(site.address("order"), 8080, tls)
        self.factor = 1  # of all steady rates
        self.requests = []
        self._numbers = {stream: itertools.count() for stream in STREAMS}
        self._nodes = itertools.cycle([KeptConnections(node, 8700, tls) for node in NODES])
        self._stops_sending, self._gives_up = threading.Event(), threading.Event()
        self._threads = ThreadPoolExecutor(4000)
        self._work, self._repeats = [], []
        self._timer = self._threads.submit(self._keep_repeating)
        for stream in STEADY:
            self.start(self._keep_sending, stream)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stops_sending.set()
        self._gives_up.set()
        self._threads.shutdown()

    def _keep_sending(self, stream):
        due = time.time()
        while not self._stops_sending.wait(max(0, due - time.time())):
            self.start(self._attempt, self.new_request(stream))
            due += 1 / (stream.rate * self.factor)

    def _attempt(self, request, pause=0.1):
        """A request that waits for its repetition holds no thread, because a thousand would convoy at Python's lock."""
        if not self._send(request):
            heapq.heappush(self._repeats, (time.time() + pause, request.id, request, min(2 * pause, LONGEST_PAUSE)))

    def _keep_repeating(self):
        running = []
        while not self._gives_up.wait(0.002):
            is_due = self._repeats and self._repeats[0][0] <= time.time()
            # A repetition that has taken a second waits at the coordinator, and costs nothing.
            running = [(at, one) for at, one in running if not one.done() and time.time() < at + 1]
            if is_due and len(running) < MOST_REPEATS:
                running.append((time.time(), self.start(self._attempt, *heapq.heappop(self._repeats)[2:])))

    def _send(self, request):
        if outcome := request.stream.send(self, request):
            request.outcome, request.answered = outcome, time.time()
        return outcome

    def start(self, function, *arguments):
        self._work.append(work := self._threads.submit(function, *arguments))
        return work

    def new_request(self, stream):
        self.requests.append(request := Request(stream, next(self._numbers[stream]), time.time()))
        return request

    def finish(self, request):
        pause = 0.1
        while not self._send(request):
            if self._gives_up.wait(pause):
                return
            pause = min(2 * pause, LONGEST_PAUSE)

    def submit(self, request, body, waits=True):
        headers = {"Authorization": f"Bearer {self.site.token_of(request.stream.team)}"}
        headers |= {} if waits else {"Prefer": "respond-async"}
        return next(self._nodes).call("PUT", f"/v1/transactions/{request.id}", body, headers).member("outcome")

    def raise_errors(self):
        """A client that has failed sends nothing, so its team would seem to have noticed nothing."""
        for work in (one for one in (*self._work, self._timer) if one.done()):
            work.result()

    def stop(self):
        """Returns when each request has its outcome."""
        self._stops_sending.set()
        self.site.wait(lambda: all(one.answered for one in self.requests), "each request has an outcome")
        self.raise_errors()
