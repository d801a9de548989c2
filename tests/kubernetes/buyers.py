"""Orders from the example shop at a steady rate, and repeats nothing. It runs in a pod, with the standard library only.

    buyers.py NAMESPACE NAME RATE      until there is a file /tmp/NAME.stop; prints the answer to each order

Order N costs N, so its row can be found even if no answer came. Customers and articles are NAME-0 to NAME-9.
"""

from __future__ import annotations

import http.client
import json
import select
import ssl
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

KINDS = 10
own = threading.local()


def order(host: str, trust: ssl.SSLContext | None, name: str, number: int) -> dict[str, object]:
    """Half of the orders keep their thread's connection. Like common clients, they first look whether it was closed."""
    keeps = number % 2 == 1
    connection = getattr(own, "connection", None) if keeps else None
    if connection is None or connection.sock is None or select.select([connection.sock], [], [], 0)[0]:
        connect = partial(http.client.HTTPSConnection, context=trust) if trust else http.client.HTTPConnection
        connection = connect(host, 8080, timeout=90)
    if keeps:
        own.connection = connection
    kind = f"{name}-{number % KINDS}"
    try:
        body = json.dumps({"customer": kind, "sku": kind, "quantity": 1, "amount": number})
        connection.request("POST", "/orders", body, {"Content-Type": "application/json"})
        answer = connection.getresponse()
        said = {"status": answer.status, **json.loads(answer.read())}
    except (OSError, http.client.HTTPException, ValueError) as error:
        said, keeps = {"status": 0, "error": repr(error)}, False
    if not keeps:
        connection.close()
    return {"amount": number, **said}


def main(namespace: str, name: str, rate: str) -> None:
    authority = Path("/certificates/ca.crt")  # an open release has none
    trust = ssl.create_default_context(cafile=authority) if authority.exists() else None
    orders = []
    start = time.monotonic()
    with ThreadPoolExecutor(100) as pool:
        while not Path(f"/tmp/{name}.stop").exists():
            orders.append(pool.submit(order, f"shop-order.{namespace}.svc", trust, name, len(orders) + 1))
            time.sleep(max(0.0, start + len(orders) / float(rate) - time.monotonic()))
        pool.shutdown(cancel_futures=True)  # orders that still wait for a thread were never sent
    print(json.dumps([placed.result() for placed in orders if not placed.cancelled()]))


if __name__ == "__main__":
    main(*sys.argv[1:])
