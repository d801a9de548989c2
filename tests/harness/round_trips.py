"""An address before a PostgreSQL server that notes what its clients send, one list of statements for each round trip.

    with RoundTrips(cluster) as heard:
        heard.url("orders")
        heard.trips           # [["BEGIN", "UPDATE …"], ["COMMIT"]]

Source: "Frontend/Backend Protocol" in PostgreSQL's manual. Connections must not be encrypted.
"""

from __future__ import annotations

import struct
from collections import defaultdict
from typing import Self

from movable_address import MovableAddress
from postgres import PostgresCluster

NOT_YET_STARTED = (80877103, 80877104)  # a client may ask for encryption first


class _Client:
    def __init__(self) -> None:
        self.received = b""
        self.has_started = False
        self.names: dict[bytes, str] = {}
        self.present: list[str] = []


class RoundTrips:
    def __init__(self, cluster: PostgresCluster) -> None:
        self.cluster = cluster
        self.trips: list[list[str]] = []
        self.prepared: list[str] = []  # what a server had to read, check and plan
        self._clients: dict[int, _Client] = defaultdict(_Client)
        self._address = MovableAddress(cluster.port, hear=self._hear)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._address.close()

    def url(self, database: str) -> str:
        return self.cluster.url(database).replace(f":{self.cluster.port}/", f":{self._address.port}/")

    def create_database(self, name: str) -> None:
        self.cluster.create_database(name)

    def prepared_transactions(self) -> list[str]:
        return self.cluster.prepared_transactions()

    def _hear(self, number: int, received: bytes) -> None:
        client = self._clients[number]
        client.received += received
        while True:
            head = 1 if client.has_started else 0  # the first message has no letter
            if len(client.received) < head + 4:
                return
            length, = struct.unpack_from("!i", client.received, head)
            if len(client.received) < head + length:
                return
            letter, body = client.received[:head], client.received[head + 4:head + length]
            client.received = client.received[head + length:]
            if client.has_started:
                self._take(client, letter, body)
            else:
                client.has_started = struct.unpack_from("!i", body)[0] not in NOT_YET_STARTED

    def _take(self, client: _Client, letter: bytes, body: bytes) -> None:
        if letter == b"Q":
            text = body.rstrip(b"\0").decode()
            self.prepared.append(text)
            self.trips.append([part.strip() for part in text.split(";") if part.strip()])
        elif letter == b"P":
            name, text, _ = body.split(b"\0", 2)
            client.names[name] = text.decode()
            self.prepared.append(text.decode())
        elif letter == b"B":
            client.present.append(client.names[body.split(b"\0", 2)[1]])
        elif letter == b"S":
            self.trips.append(client.present)
            client.present = []
