"""The example with which docs/guides/events.md begins: its SQL, a relay, Kafka and its consumer."""

from confluent_kafka import Producer
from conftest import Outbox
from guide_snippets import python_example, results, statement
from relay_process import probe, records
from stack import wait_until

TOPIC = "outbox.event.order"
PATIENCE = 120


def test_an_order_ships_once(outbox, postgres, kafka, tmp_path):
    shipping, place = Outbox(postgres, kafka, tmp_path), statement("events", "BEGIN")
    probe("create", kafka.bootstrap, f"{TOPIC}:1")
    outbox.execute("CREATE TABLE orders (id text PRIMARY KEY, quantity integer)")
    shipping.execute("CREATE TABLE shipment (order_id text)")
    settings = {"DATABASE_URL": shipping.url, "KAFKA_BROKERS": kafka.bootstrap}
    consumer = python_example("shipping", tmp_path / "consumer.log", **settings)

    def counts():
        outbox.wait_empty(seconds=PATIENCE)
        sent = len(records(kafka.bootstrap, TOPIC))
        position = "SELECT coalesce(max(next_offset), 0) FROM concordat_inbox_position"
        wait_until(lambda: shipping.execute(position) == [(sent,)], "all records are read", PATIENCE, consumer.log_tail)
        return [str(sent), str(len(shipping.execute("TABLE shipment")))]

    def send_again():
        (record,) = records(kafka.bootstrap, TOPIC)
        producer = Producer({"bootstrap.servers": kafka.bootstrap})
        producer.produce(TOPIC, record["value"], record["key"], headers=dict(record["headers"]))
        assert producer.flush(PATIENCE) == 0

    steps = (lambda: outbox.execute(place.replace("COMMIT", "ROLLBACK")), lambda: outbox.execute(place), send_again)
    consumer.start()
    try:
        with outbox.relay():
            for step, (_, *printed) in zip(steps, results("events"), strict=True):
                step()
                assert counts() == printed
    finally:
        consumer.kill()
        postgres.drop_database(shipping.database)
