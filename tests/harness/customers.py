"""Customers who keep ordering from the example shop, and remember what they were told."""

import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from stack import call

CUSTOMERS = {"ada": "2pc", "ben": "3pc", "cleo": "2pc", "dan": "3pc"}  # Each buys goods of the same name.
PLENTY = 1_000_000


def place_by_route(url, order, key):
    """Sends the order to the C++ order service. Returns "committed", "aborted" or "unknown"."""
    answer = call("POST", f"{url}/orders", order, 60, {"Idempotency-Key": key})
    assert answer.status in (0, 201, 202, 409, 500, 503), answer
    return {201: "committed", 409: "aborted"}.get(answer.status, "unknown")


class Customers:
    """Each sends one order at a time, and repeats it with its key until it knows the outcome, unless told not to.

    `site` has the methods place(), has_ended() and wait(). Used as a context manager, the customers stop at its end.
    """

    def __init__(self, site):
        self.site, self.retries = site, True
        self.outcomes = {}
        self.commits = {name: [] for name in CUSTOMERS}  # when each was answered
        self.ends = threading.Event()
        self.threads = ThreadPoolExecutor(len(CUSTOMERS))
        self.work = [self.threads.submit(self._keep_ordering, name) for name in CUSTOMERS]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def _keep_ordering(self, name):
        order = {"customer": name, "sku": name, "quantity": 1, "amount": 1, "protocol": CUSTOMERS[name]}
        number = 0
        while not self.ends.wait(0.2):
            outcome = self.outcomes[f"order-{name}-{number}"] = self.site.place(order, f"{name}-{number}")
            if outcome == "committed":
                self.commits[name].append(time.monotonic())
            number += outcome != "unknown" or not self.retries

    def wait_for_orders(self):
        """Returns the seconds until each customer has two more orders, of which the second began after this call."""
        began, before = time.monotonic(), {name: len(times) for name, times in self.commits.items()}
        self.site.wait(
            lambda: all(len(self.commits[name]) > count + 1 for name, count in before.items()), "all order again"
        )
        return max(self.commits[name][count + 1] for name, count in before.items()) - began

    def longest_pause(self):
        return max(later - earlier for times in self.commits.values() for earlier, later in itertools.pairwise(times))

    def stop(self):
        self.ends.set()
        self.threads.shutdown()
        for customer in self.work:
            customer.result()

    def wait_for_unknown_outcomes(self):
        for xid in (key for key, outcome in self.outcomes.items() if outcome == "unknown"):
            self.site.wait(partial(self.site.has_ended, xid), f"{xid} has ended, or has never begun")

    def left_after(self, orders):
        """Checks the ids of the stored orders against the answers. Returns what each customer must have left."""
        told = {key for key, outcome in self.outcomes.items() if outcome == "committed"}
        assert told <= orders <= {key for key, outcome in self.outcomes.items() if outcome != "aborted"}
        return {name: PLENTY - sum(order.startswith(f"order-{name}-") for order in orders) for name in CUSTOMERS}
