"""The travel agency of the examples: hotels, flights and payments, each a service with a database of its own.

What: starts the three beside a Cluster and a PostgresCluster, books trips, and says what is left.
Why here: the demo and the tests of sagas tell the same story.
"""

from __future__ import annotations

from pathlib import Path

from certificates import Certificates
from postgres import PostgresCluster
from stack import Answer, Cluster, Program, call, free_ports, program, wait_until


class Agency:
    """start() needs a cluster that runs."""

    NAMES = ("hotels", "flights", "payments")  # services, participants and databases

    def __init__(self, cluster: Cluster, postgres: PostgresCluster, folder: Path,
                 certificates: Certificates | None = None) -> None:
        self.cluster, self.postgres = cluster, postgres
        scheme = "https" if certificates else "http"
        self.urls: dict[str, str] = {}
        self.services: dict[str, Program] = {}
        for name, port in zip(self.NAMES, free_ports(len(self.NAMES)), strict=True):
            command = [program("trip-service"), "--name", name, "--listen", f"127.0.0.1:{port}",
                       "--database", postgres.url(name), *(certificates.options() if certificates else [])]
            for url in cluster.urls:
                command += ["--coordinator", url]
            self.urls[name] = f"{scheme}://127.0.0.1:{port}"
            self.services[name] = Program(f"{name} service", command, folder / f"{name}-service.log")

    def start(self, places: dict[str, tuple[str, int]], balances: dict[str, int]) -> None:
        """`places`: what is free, by name, at whom."""
        for name, service in self.services.items():
            self.postgres.create_database(name)
            service.start()
            service.wait_for_url(f"{self.urls[name]}/readyz")
            wait_until(lambda name=name: call("GET", f"{self.cluster.nodes[0].url}/v1/participants/{name}").status == 200,
                       f"{name} has registered itself", explain=self.log_tails)
        for place, (owner, free) in places.items():
            call("PUT", f"{self.urls[owner]}/places/{place}", {"free": free})
        for customer, balance in balances.items():
            call("PUT", f"{self.urls['payments']}/accounts/{customer}", {"balance": balance})

    def close(self) -> None:
        for service in self.services.values():
            service.resume()
            service.kill()

    def book(self, customer: str, hotel: str, flight: str, amount: int, timeout: float = 60) -> Answer:
        return call("POST", f"{self.urls['payments']}/trips",
                    {"customer": customer, "hotel": hotel, "flight": flight, "amount": amount}, timeout=timeout)

    def bookings(self) -> list[str]:
        """Rooms and seats that are taken."""
        return [place for name in self.NAMES[:2] for (place,) in self.postgres.execute(name, "SELECT place FROM booking")]

    def left(self) -> dict[str, int]:
        """Free places and balances."""
        return dict(row for name, table in zip(self.NAMES, ("place", "place", "account"), strict=True)
                    for row in self.postgres.execute(name, f"SELECT * FROM {table}"))

    def log_tails(self) -> str:
        return "\n".join([service.log_tail() for service in self.services.values()] + [self.cluster.log_tails()])
