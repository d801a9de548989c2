"""A consumer that ships each order once: confluent-kafka and psycopg."""

import json
import os
import signal

from concordat_sdk.kafka import Consumer
from concordat_sdk.psycopg import PsycopgStore
from confluent_kafka import Message
from psycopg import Connection
from psycopg_pool import ConnectionPool


def ship(connection: Connection, record: Message) -> None:
    order = json.loads(record.value() or b"")["order"]
    if not isinstance(order, str):
        raise TypeError("the order is no text")
    connection.execute("INSERT INTO shipment (order_id) VALUES (%s)", [order])


config = {
    "bootstrap.servers": os.environ["KAFKA_BROKERS"],
    "group.id": os.environ.get("CONSUMER", "shipping"),
    "auto.offset.reset": os.environ.get("START", "earliest"),
    "session.timeout.ms": 10_000,
}
max_attempts = int(os.environ["MAX_ATTEMPTS"]) if os.environ.get("MAX_ATTEMPTS") else None  # None parks nothing
batch_records = int(os.environ.get("BATCH_RECORDS", "1"))  # that may share a transaction
# docs/operating/silent-machines.md explains the options that DATABASE_URL needs for a failover.
with ConnectionPool(os.environ["DATABASE_URL"], min_size=1, timeout=5, reconnect_timeout=5) as pool:
    consumer = Consumer(PsycopgStore(pool.connection), config, max_attempts=max_attempts, batch_records=batch_records)
    signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
    consumer.run(["outbox.event.order"], ship)
