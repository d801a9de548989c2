"""A @KafkaListener without an error handler loses no record, and repeats none after a retry topic."""

import re
import subprocess
import time
from contextlib import closing

import matrix
import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaBroker
from language import Language
from postgres import UNSYNCED, PostgresCluster
from stack import SOURCE, Program, program, wait_until

LISTENERS = ("batch", "joined", "kafka", "plain")
SPRINGS_ATTEMPTS = 10
PATIENCE = 300


class Shop:
    """Runs tests/languages/java/src/listeners."""

    def __init__(self, java, cluster, broker, log):
        self.cluster, self.log = cluster, log
        self.bootstrap = broker.bootstrap
        self.producer = Producer({"bootstrap.servers": broker.bootstrap})
        admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        admin.create_topics([NewTopic("split", 2)])["split"].result(PATIENCE)
        cluster.create_database("shop")
        self.sql((SOURCE / "migrations/participant.sql").read_text())
        self.sql("CREATE TABLE effect (consumer text, topic text, value text)")
        self.sql("ALTER TABLE effect ADD CONSTRAINT sound CHECK (value <> 'poison')")
        self.sql("ALTER TABLE effect ADD CONSTRAINT late CHECK (topic NOT IN ('payment', 'payment-retry-0'))")
        command = [
            "env",
            "UNREADABLE=odd",
            *java.command("consumer")[:-1],
            "listeners.Listeners",
            f"--KAFKA_BROKERS={broker.bootstrap}",
            f"--spring.datasource.url=jdbc:postgresql://127.0.0.1:{cluster.port}/shop?user={cluster.user}",
        ]
        self.program = Program("listeners", command, log)

    def sql(self, text):
        return self.cluster.execute("shop", text)

    def send(self, topic, value, age=0, partition=0, **headers):
        self.producer.produce(
            topic, value, partition=partition, headers=headers, timestamp=int((time.time() - age) * 1000)
        )
        self.producer.flush(PATIENCE)

    def wait(self, condition, what):
        wait_until(condition, what, PATIENCE, self.program.log_tail)

    def printed(self, line):
        return self.log.read_text().count(line)

    def parked(self, value):
        rows = self.sql(f"SELECT consumer FROM concordat_inbox_parked WHERE payload = '{value}' ORDER BY 1")
        return tuple(consumer for (consumer,) in rows)

    def inbox(self, *arguments):
        line = [program("concordat"), "--timeout", "90", "inbox", *arguments, "--database", self.cluster.url("shop")]
        return subprocess.check_output(line, text=True, timeout=PATIENCE)

    def blocked(self):
        return dict(
            self.sql("SELECT consumer, error_offset FROM concordat_inbox_state WHERE failing_since IS NOT NULL")
        )

    def rewind(self, group, offset):
        """Does what kafka-consumer-groups.sh --reset-offsets does."""

        def is_accepted():
            try:
                return client.commit(offsets=[TopicPartition("order", 0, offset)], asynchronous=False)
            except KafkaException:  # the group still has a member
                return False

        with closing(Consumer({"bootstrap.servers": self.bootstrap, "group.id": group})) as client:
            self.wait(is_accepted, "Kafka takes the offset")

    def applied(self, value):
        return len(self.sql(f"SELECT 1 FROM effect WHERE value = '{value}'"))


@pytest.fixture(
    scope="module", params=["current", *matrix.draw("Spring versions of the Kafka listeners", ["oldest"], 0)]
)
def shop(request, tmp_path_factory):
    java = Language("java", request.param)
    java.install()
    properties = {"num.partitions": "1", "auto.create.topics.enable": "true"}
    properties |= {f"transaction.state.log.{name}": "1" for name in ("replication.factor", "min.isr", "num.partitions")}
    with PostgresCluster(settings=UNSYNCED) as cluster, KafkaBroker(properties) as broker:
        made = Shop(java, cluster, broker, tmp_path_factory.mktemp("listeners") / "log")
        try:
            made.program.start()
            yield made
        finally:
            made.program.kill()
            made.producer = None


def test_a_listener_waits_for_the_database_and_blocks_at_poison(shop):
    def have_tried(count):
        return all(shop.printed(f"attempt of {name}") >= count for name in LISTENERS)

    shop.cluster.reload(default_transaction_read_only="on")
    shop.send("order", "first")
    shop.wait(lambda: have_tried(SPRINGS_ATTEMPTS + 1), "all listeners go on trying")
    shop.cluster.reload(default_transaction_read_only="off")
    shop.wait(lambda: shop.applied("first") == len(LISTENERS), "all listeners apply the order")

    earlier = max(shop.printed(f"attempt of {name}") for name in LISTENERS)
    shop.send("order", "poison")
    shop.send("order", "second")
    shop.wait(lambda: have_tried(earlier + SPRINGS_ATTEMPTS + 1), "all listeners repeat the poison")
    assert (shop.blocked(), shop.applied("second")) == (dict.fromkeys(LISTENERS, 1), 0)
    assert "plain on order[0] has been blocked at offset 1" in shop.inbox("status")
    assert shop.sql("SELECT concordat_inbox_health(NULL)::json ->> 'blocked_seconds'") != [("0",)]
    for name in LISTENERS[:3]:
        shop.inbox("discard", f"--consumer={name}", "--topic=order", "--partition=0", "--offset=1")
    shop.wait(lambda: shop.applied("second") == 3, "three listeners skip the discarded record")
    shop.sql("ALTER TABLE effect DROP CONSTRAINT sound")
    shop.wait(lambda: shop.applied("poison") == 1, "the fourth applies it after the repair")
    shop.wait(lambda: not shop.blocked(), "the failures end")
    shop.wait(lambda: shop.applied("second") == len(LISTENERS), "all listeners go on")


def test_a_failure_outside_once_blocks_only_its_partition_until_it_is_discarded(shop):
    def status():
        return shop.inbox("status")

    shop.send("split", "odd", partition=0)
    shop.wait(lambda: "split on split[0] has been blocked at offset 0" in status(), "the partition shows as blocked")
    shop.send("split", "behind", partition=0)
    shop.send("split", "beside", partition=1)
    shop.wait(lambda: shop.applied("beside"), "the other partition goes on")
    earlier = shop.printed("attempt of split")
    shop.wait(lambda: shop.printed("attempt of split") > earlier + SPRINGS_ATTEMPTS, "the listener repeats the record")
    assert (shop.applied("behind"), shop.parked("odd")) == (0, ())
    assert shop.printed("split repeats the records") == 1
    assert shop.printed("IllegalArgumentException: the order is unreadable")
    shop.inbox("discard", "--consumer=split", "--topic=split", "--partition=0", "--offset=0")
    shop.wait(lambda: shop.applied("behind") and not shop.blocked(), "the listener skips the discarded record")


def test_a_processor_of_the_factory_gets_the_failed_record(shop):
    shop.send("letter", "lost")
    shop.wait(lambda: shop.printed("dead letter lost"), "the recoverer gets the record")


def test_a_listener_skips_the_records_of_an_aborted_kafka_transaction(shop):
    producer = Producer({"bootstrap.servers": shop.bootstrap, "transactional.id": "aborting"})
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    producer.produce("split", "aborted", partition=1)
    producer.flush(PATIENCE)
    producer.abort_transaction(PATIENCE)
    shop.send("split", "after", partition=1)
    shop.wait(lambda: shop.applied("after"), "the listener passes the transaction")
    assert shop.applied("aborted") == 0


def test_a_record_from_the_second_retry_topic_is_not_applied_again(shop):
    shop.send("payment", "paid", id="7")
    shop.send("payment", "paid")
    shop.wait(lambda: shop.applied("paid") == 2, "the second retries succeed")
    shop.sql("ALTER TABLE effect DROP CONSTRAINT late")
    shop.send("rewind", "now")
    shop.wait(lambda: shop.printed("read again") >= 2, "the payments are read again")
    assert shop.applied("paid") == len(shop.sql("SELECT 1 FROM effect WHERE topic = 'payment-retry-1'")) == 2


def test_with_a_limit_a_record_is_parked_and_applied_after_a_rewind(shop):
    shop.program.terminate(PATIENCE)
    shop.program.command.append("--concordat.listener.max-attempts=3")
    shop.program.start()
    shop.sql("ALTER TABLE effect ADD CONSTRAINT clean CHECK (value <> 'dirty')")
    earlier = [shop.printed(f"attempt of {name}") + 3 for name in LISTENERS]
    shop.send("order", "dirty")
    shop.wait(lambda: shop.parked("dirty") == LISTENERS, "the failures of once() count as attempts")
    assert [shop.printed(f"attempt of {name}") for name in LISTENERS] == earlier
    shop.send("order", "odd")
    shop.wait(lambda: shop.parked("odd") == LISTENERS, "all listeners park the order")
    assert not shop.sql("SELECT 1 FROM concordat_inbox_parked WHERE position('in a listener: ' IN reason) <> 1")
    shop.send("order", "later", age=2 * 3600)  # its id will expire, which that of a young record cannot
    shop.wait(lambda: shop.applied("later") == len(LISTENERS), "all listeners go on")
    shop.program.terminate(PATIENCE)

    advice = dict(re.findall(r"--group (\w+) --topic order:0 --reset-offsets --to-offset (\d+)", shop.log.read_text()))
    for group in LISTENERS:
        shop.rewind(group, int(advice[group]))
    shop.sql("UPDATE concordat_inbox_id SET day = day - 30 WHERE topic = 'order'")
    shop.sql("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 8)")
    shop.program.command.remove("UNREADABLE=odd")
    shop.program.start()
    shop.send("order", "last")
    shop.wait(lambda: shop.applied("last") == len(LISTENERS), "all listeners reach the end")
    assert (shop.applied("odd"), shop.applied("later"), shop.parked("odd")) == (len(LISTENERS), len(LISTENERS), ())
    old_ids = "SELECT 1 FROM concordat_inbox_id WHERE day < current_date - 20"
    shop.wait(lambda: not shop.sql(old_ids), "once() expires the old ids")
