"""A consumer whose database has lost commits reads again from the database's position."""

import re

import pytest
from relay_process import probe
from stack import SOURCE, wait_until
from test_inbox_memory import acted_on, make_again, send

TABLES = ("effect", *(f"concordat_inbox{end}" for end in ("", "_position", "_id", "_cursor", "_legacy")))
PAGE = (SOURCE / "docs/operating/restore.md").read_text(encoding="utf-8").split("## A consumer's database")[1]
POSITIONS = PAGE.split("```sql")[1].split("```")[0]


class Shipping:
    """A consumer of one partition. The value of each record is one character."""

    def __init__(self, outbox):
        outbox.make_effect_table()
        self.outbox, self.topic = outbox, outbox.topic(partitions=1)

    def send(self, values):
        send(self.outbox, self.topic, *values)

    def probe(self, verb, *arguments):
        probe(verb, self.outbox.kafka.bootstrap, f"outbox.event.{self.topic}", *arguments)

    def reset(self, offset):
        self.probe("reset", f"worker-{self.outbox.number}", offset)

    def back_up(self):
        self.outbox.execute(";".join(f"CREATE TABLE saved_{table} AS TABLE {table}" for table in TABLES))

    def restore(self):
        """The consumer keeps its connection, as it does behind a pooler."""
        self.outbox.execute(";".join(f"DELETE FROM {name}; INSERT INTO {name} TABLE saved_{name}" for name in TABLES))

    def expect(self, worker, values):
        wait_until(lambda: values[-1] in acted_on(self.outbox), worker.log)
        assert "".join(acted_on(self.outbox)) == values, worker.log()

    def run(self, new, expected, *arguments):
        """Sends records and runs a consumer. Returns the number of its rewinds, and its log."""
        self.send(new)
        with self.outbox.worker(self.topic, *arguments) as worker:
            self.expect(worker, expected)
            return worker.terminate()["rewinds"], worker.log()


@pytest.fixture
def shipping(outbox):
    return Shipping(outbox)


def test_restored_database_gets_what_kafka_still_has(shipping):
    """No new record is needed. A position before Kafka's first record does not lead to auto.offset.reset."""
    shipping.run("012", "012")
    shipping.back_up()
    assert shipping.run("3456", "0123456")[0] == 0
    shipping.restore()
    rewinds, log = shipping.run("", "0123456")
    assert rewinds >= 1 and re.search("offset 3, because .* lost commits", log)
    shipping.restore()
    shipping.probe("trim", 5)
    _, log = shipping.run("7", "012567", "--property", "auto.offset.reset=latest")
    assert "offsets 3 to 4: Kafka has deleted them" in log


def test_failover_under_a_running_consumer(shipping):
    """The next transaction finds the gap. In an idle partition the periodic check does."""
    shipping.send("01")
    with shipping.outbox.worker(shipping.topic) as worker:
        shipping.expect(worker, "01")
        shipping.back_up()
        shipping.send("23")
        shipping.expect(worker, "0123")
        for new in ("4", ""):
            shipping.restore()
            shipping.send(new)
            shipping.expect(worker, "01234")


def test_backup_without_a_position_goes_back_to_the_first_effect(shipping):
    """The group had read two records before it used the inbox."""
    shipping.send("01")
    shipping.reset(2)
    shipping.back_up()
    assert shipping.run("23", "23")[0] == 0
    shipping.restore()
    shipping.run("4", "234")


def test_backup_with_the_position_of_a_deleted_topic(shipping):
    """That position is higher than the group's offset."""
    shipping.run("0123", "0123")
    shipping.back_up()
    make_again(shipping.outbox, shipping.topic)
    assert shipping.run("ab", "0123ab")[0] == 0
    shipping.restore()
    shipping.run("c", "0123abc")


def test_operator_skips_records_by_resetting_the_offset(shipping):
    """The offset may keep its value. A second reset takes the skip back."""
    shipping.run("0", "0")
    shipping.back_up()
    shipping.run("12", "012")
    shipping.restore()
    lines = shipping.outbox.execute(POSITIONS.replace("shipping", f"worker-{shipping.outbox.number}"))
    assert lines == [(f"outbox.event.{shipping.topic},0,1",)]
    shipping.reset(3)
    rewinds, log = shipping.run("3", "03")
    assert rewinds == 0 and "offset 3, because another program" in log
    shipping.reset(1)
    assert shipping.run("4", "03124")[0] == 0
