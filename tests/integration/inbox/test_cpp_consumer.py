"""The C++ consumer with real Kafka, on each database."""

import json
import subprocess
from collections import Counter, defaultdict
from contextlib import closing, contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from urllib.request import urlopen

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from inbox_databases import DAY, NEW, REPEAT, OnPostgres
from inbox_model import Model, Record, Topics
from kafka import KafkaBroker
from mysql_server import PASSWORD
from relay_process import Worker, probe
from released import commit_of, release_of
from run_seed import generator
from stack import DEADLINE_SECONDS, SOURCE, free_ports, program, wait_until
from test_inbox_commands import concordat
from test_inbox_old_rows import last_migration

VECTORS = json.loads((SOURCE / "participant-sdk/contract/event-vectors.json").read_text(encoding="utf-8"))


class Shipping:
    """A consumer with its own topics. In Kafka, their names begin with that of the database."""

    def __init__(self, inbox, kafka, folder):
        self.inbox, self.brokers, self.folder = inbox, kafka.bootstrap, folder
        self.producer = Producer({"bootstrap.servers": self.brokers, "enable.idempotence": True})
        self.group = Consumer({"bootstrap.servers": self.brokers, "group.id": inbox.name})
        self.ends, self.topics = Counter(), []
        key = "key" if isinstance(inbox, OnPostgres) else "`key`"
        inbox.run(
            f"CREATE TABLE effect (consumer text, message_id text, topic text, part int, off bigint, {key} text, "
            "value text, n serial, CONSTRAINT edible CHECK (value <> 'poison'))"
        )

    def close(self):
        self.group.close()
        self.producer = None

    def create(self, *topics, partitions=1):
        self.topics += [self.inbox.name + topic for topic in topics]
        probe("create", self.brokers, *(f"{self.inbox.name}{topic}:{partitions}:retention.ms=-1" for topic in topics))

    def send(self, value, topic="order", partition=0, **more):
        self.producer.produce(self.inbox.name + topic, value, partition=partition, **more)
        self.ends[topic, partition] += 1

    def places(self, offsets):
        return [TopicPartition(self.inbox.name + topic, part, offset) for (topic, part), offset in offsets.items()]

    def reset(self, offsets):
        assert self.producer.flush(DEADLINE_SECONDS) == 0
        self.group.commit(offsets=self.places(offsets), asynchronous=False)

    @contextmanager
    def worker(self, *arguments):
        assert self.producer.flush(DEADLINE_SECONDS) == 0
        names = ("--consumer", "shipping", "--group", self.inbox.name)
        with Worker(self.folder, self.brokers, self.inbox.url, *self.topics, *names, *arguments) as worker:
            yield worker

    def finish(self, worker):
        def offsets():
            return [one.offset for one in self.group.committed(self.places(self.ends), DEADLINE_SECONDS)]

        assert self.producer.flush(DEADLINE_SECONDS) == 0
        wait_until(lambda: offsets() == list(self.ends.values()), worker.log)
        return worker.terminate()

    def read_all(self, *arguments):
        with self.worker(*arguments) as worker:
            return self.finish(worker)

    def effects(self):
        return [value for (value,) in self.inbox.run("SELECT value FROM effect ORDER BY n")]


@pytest.fixture(scope="session")
def kafka():
    with KafkaBroker() as broker:
        yield broker


@pytest.fixture
def shipping(inbox, kafka, tmp_path):
    with closing(Shipping(inbox, kafka, tmp_path)) as made:
        yield made


def test_the_vectors(shipping):
    """Each run of the consumer reads the next record of all cases. Other records fill the gaps between offsets."""
    logs, steps, expected = defaultdict(dict), defaultdict(dict), []
    for number, case in enumerate(VECTORS["once"]):
        for step, (record, is_applied) in enumerate(zip(case["records"], case["applied"], strict=True)):
            topic, value = f"{number}{record['topic']}", f"{case['name']} {step}"
            prefix = f"{shipping.inbox.name}{number}".encode()
            headers = [
                (name, prefix * name.endswith("-topic") + bytes.fromhex(data)) for name, data in record["headers"]
            ]
            sent = {"value": value, "headers": headers, "timestamp": record.get("time_ms", 1766476800000)}
            logs[topic][record["offset"]] = sent
            steps[step][topic, 0] = record["offset"]
            expected += [value] * is_applied
    shipping.create(*logs)
    for starts in steps.values():
        for (topic, _), start in starts.items():
            for offset in range(shipping.ends[topic, 0], start + 1):
                shipping.send(topic=topic, **logs[topic].get(offset, {"value": ""}))
        shipping.reset(starts)
        shipping.read_all()
    assert sorted(filter(None, shipping.effects())) == sorted(expected)


def test_the_vectors_of_failures(shipping, inbox):
    def statement(number, case):
        if isinstance(inbox, OnPostgres):
            return case["postgresql"]
        inbox.run(f"CREATE FUNCTION fail_{number}() RETURNS int NO SQL BEGIN {case['mysql']}; RETURN 1; END")
        return f"SELECT fail_{number}()"  # a handler may not send SIGNAL itself

    waits = {case.get("thrown") or statement(n, case): case["waits"] for n, case in enumerate(VECTORS["failures"])}
    waits |= {"409 participant-paused": True, "422 xid-reused": False}  # tests/unit/client has all answers
    shipping.create("order")
    for value in waits:
        shipping.send(value)
    shipping.read_all("--obey", "--park", "--attempts", 1, "--batch", 1)
    assert shipping.effects() == [value for value in waits if waits[value]]


class RealTopics(Topics):
    """The value of a record is its index in `records`."""

    def __init__(self, chance, shipping):
        super().__init__(chance)
        self.shipping = shipping
        shipping.create("order", "refund", "retry", partitions=2)

    def append(self, record):
        record = replace(record, offset=self.shipping.ends[record.topic, record.partition])
        headers = {"id": record.id, "ce_source": record.source}
        if record.origin:
            headers["kafka_original-topic"] = self.shipping.inbox.name + record.origin[0]
            for name, size, number in zip(
                ("partition", "offset", "timestamp"), (4, 8, 8), record.origin[1:], strict=True
            ):
                headers[f"kafka_original-{name}"] = number.to_bytes(size)
        value = str(len(self.records))
        self.shipping.send(value, record.topic, record.partition, timestamp=record.time_ms, headers=headers)
        self.records.append(record)


def test_the_consumer_agrees_with_the_model(shipping, inbox):
    """Each run starts at any offsets. Between two runs a month passes, so the consumer expires all ids."""
    chance = generator("C++ consumer")
    model, topics, repeats = Model(), RealTopics(chance, shipping), 0
    for months in (4, 3, 2, 1):
        now = inbox.now - months * 30 * DAY
        for step in range(100):
            topics.produce(now + step)
        starts = {place: chance.randrange(end) if months > 1 else 0 for place, end in shipping.ends.items()}
        shipping.reset(starts)
        inbox.run("DELETE FROM effect")
        inbox.run("UPDATE concordat_inbox_id SET day = %s", f"2020-01-0{months}")
        faults = ("--fail-prefix", chance.randint(1, 9), "--fail-times", 3)
        with shipping.worker("--batch", chance.choice((7, 500)), *faults) as worker:
            wait_until(lambda: not inbox.run("SELECT 1 FROM concordat_inbox_id WHERE day < '2021-01-01'"), worker.log)
            shipping.finish(worker)
        applied = [topics.records[int(value)] for value in shipping.effects()]
        skipped = [
            one for one in topics.records if one.offset >= starts[one.topic, one.partition] and one not in applied
        ]
        for answer, records in ((NEW, applied), (REPEAT, skipped)):
            for record in records:
                assert answer in model.answers(record, now), record
                model.commit(record, answer, now)
        repeats += len(skipped)
    assert inbox.run("SELECT sum(skipped), sum(next_offset) FROM concordat_inbox_position") == [(repeats, 400)]


def test_a_record_is_parked_and_retried(shipping, inbox):
    """The handler hides the error of its statement."""
    shipping.create("order")
    for value in ("one", "poison", "two"):
        shipping.send(value, headers={"id": value})
    with shipping.worker("--park", "--attempts", 2, "--swallow") as worker:
        wait_until(lambda: shipping.effects() == ["one", "two"], worker.log)
        assert inbox.run("SELECT record_offset, id, payload FROM concordat_inbox_parked") == [(1, b"poison", b"poison")]
        inbox.run("ALTER TABLE effect DROP CONSTRAINT edible")
        inbox.run("UPDATE concordat_inbox_cursor SET retry_from = 1")
        wait_until(lambda: shipping.effects() == ["one", "two", "poison"], worker.log)
        counts = shipping.finish(worker)
    assert (counts["handled"], counts["parked"], counts["rewinds"]) == (3, 1, 0)
    assert not inbox.run("SELECT 1 FROM concordat_inbox_parked")


def wait_for_metric(worker, port, name, condition):
    def holds():
        with urlopen(f"http://127.0.0.1:{port}/metrics", timeout=DEADLINE_SECONDS) as answer:
            samples = dict(line.rsplit(" ", 1) for line in answer.read().decode().splitlines())
        value = samples.get(f'concordat_inbox_{name}{{consumer="shipping"}}')
        return value is not None and condition(float(value))

    wait_until(lambda: "assigned" in worker.log() and holds(), worker.log)


def test_a_blocking_record_is_discarded_and_deleted_ones_are_reported(shipping, inbox):
    """The key is the id, so `id_of` throws for the record without one."""
    shipping.create("order")
    for key, value in (("a", "one"), ("a", "conflict"), (None, "keyless"), ("b", "two"), ("c", "poison"), ("d", "x")):
        shipping.send(value, key=key, headers={"id": "shared"})
    shipping.send("three", key="")
    [port], [topic] = free_ports(1), shipping.topics
    with shipping.worker("--id-is-key", "--metrics-port", port) as worker:
        errors = "SELECT error_offset, error FROM concordat_inbox_state"
        wait_until(lambda: inbox.run(errors) == [(2, b"the record has no key")], worker.log)
        wait_for_metric(worker, port, "id_conflicts_total", lambda count: count == 1)
        wait_for_metric(worker, port, "blocked_seconds", lambda seconds: seconds > 0)
        done = concordat(inbox, "discard", "--consumer=shipping", f"--topic={topic}", "--partition=0", "--offset=2")
        assert done.returncode == 0, done.stderr
        wait_until(lambda: shipping.effects() == ["one", "two"], worker.log)
        probe("trim", shipping.brokers, topic, 6)
        wait_for_metric(worker, port, "lost_offsets", lambda count: count == 2)
        shipping.finish(worker)
        assert "cannot read offsets 4 to 5" in worker.log()
    assert shipping.effects() == ["one", "two", "three"]


def test_a_parked_record_is_applied_after_kafka_has_deleted_it(shipping, inbox):
    shipping.create("order")
    shipping.send("poison", key="key", headers=[("null", None), ("empty", b""), ("id", b"late")])
    [port] = free_ports(1)
    with shipping.worker("--park", "--attempts", 1, "--metrics-port", port) as worker:
        wait_for_metric(worker, port, "parked_records", lambda count: count == 1)
        probe("trim", shipping.brokers, shipping.topics[0], 1)
        inbox.run("ALTER TABLE effect DROP CONSTRAINT edible")
        inbox.run("UPDATE concordat_inbox_retry SET is_requested = TRUE")
        wait_until(shipping.effects, worker.log)
    assert inbox.run("SELECT message_id, off, effect.key, value FROM effect") == [("late", 0, "key", "poison")]
    assert not inbox.run("SELECT 1 FROM concordat_inbox_parked")


def test_no_id_expires_before_the_stored_retention(shipping, inbox):
    """The consumer owns the tables, and its own `keep` is eight days."""
    shipping.create("order")
    for offset, age in enumerate((40, 20)):
        inbox.receive(Record(offset, inbox.now))
        day = datetime.now(UTC).date() - timedelta(days=age)
        inbox.run("UPDATE concordat_inbox_id SET day = %s WHERE record_offset = %s", day, offset)
    assert concordat(inbox, "retention", "--days=30").returncode == 0
    shipping.send("one")
    shipping.read_all()
    assert inbox.run("SELECT record_offset FROM concordat_inbox_id WHERE topic = 'order'") == [(1,)]


def test_a_dead_letter_is_replayed_as_the_manual_says(shipping, inbox):
    shipping.create("order")
    probe("create", shipping.brokers, f"{inbox.name}dead:1")
    for name in ("replayed", "copied"):
        shipping.send("poison", headers={"id": name, "ce_source": "till"}, timestamp=inbox.now)
    assert shipping.read_all("--dead-letter", f"{inbox.name}dead", "--attempts", 1)["dead_lettered"] == 2
    inbox.run("DELETE FROM concordat_inbox WHERE message_id = 'replayed'")
    for name in ("replayed", "copied"):
        shipping.send(name, headers={"id": name, "ce_source": "till"}, timestamp=inbox.now)
    shipping.read_all()
    assert shipping.effects() == ["replayed"]


def test_an_unknown_record_stops_its_partition_until_it_is_settled(shipping, inbox):
    shipping.create("order")
    then = inbox.now - 20 * DAY
    inbox.receive_released(Record(2, then, topic=shipping.topics[0]))
    inbox.maintain()
    for value in "0123":
        shipping.send(value, timestamp=then)
    with shipping.worker("--park", "--attempts", 1) as worker:
        wait_until(lambda: worker.log().count("concordat inbox settle") > 2, worker.log)
        settled = concordat(
            inbox, "settle", "--consumer=shipping", f"--topic={shipping.topics[0]}", "--processed-from=2"
        )
        assert settled.returncode == 0, settled.stderr
        assert shipping.finish(worker)["unknown"] > 2
    assert shipping.effects() == ["0", "1", "3"]


def as_new_role(inbox, lacks):
    """Gives the consumer a role that owns nothing, and has no privileges on the table `lacks`. Returns its name."""
    role = inbox.name[:20]
    if isinstance(inbox, OnPostgres):
        inbox.run(f"CREATE ROLE {role} LOGIN; GRANT ALL ON effect_n_seq TO {role}")
        tables = inbox.run("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
        inbox.url = inbox.url.replace("concordat@", f"{role}@")
    else:
        inbox.server.create_user(role, "EXECUTE")
        tables = inbox.run("SHOW TABLES")
        inbox.url = inbox.server.url(inbox.name, login=f"{role}:{PASSWORD}")
    for table in {name for (name,) in tables} - {lacks}:
        inbox.run(f"GRANT SELECT, INSERT, UPDATE, DELETE ON {table} TO {role}")
    return role


@pytest.mark.parametrize(("version", "lacks"), [("0.5.0", ""), ("0.8.0", ""), ("0.9.0", "concordat_inbox_state")])
def test_the_consumer_waits_for_newer_tables_and_privileges(empty, kafka, tmp_path, version, lacks):
    inbox = empty
    inbox.install(last=last_migration(inbox, release_of(commit_of(version))))
    owner = inbox.url if isinstance(inbox, OnPostgres) else inbox.server.root_url(inbox.name)
    with closing(Shipping(inbox, kafka, tmp_path)) as shipping:
        role = as_new_role(inbox, lacks)
        shipping.create("order")
        shipping.send("one")
        with shipping.worker("--park", "--attempts", 1) as worker:
            wait_until(lambda: "retrying" in worker.log(), worker.log)
            assert (
                "older than version 0.9.0. As the tables' owner, run: concordat schema apply --database URL --grant"
                in worker.log()
            )
            assert (shipping.effects(), inbox.run("SELECT * FROM concordat_inbox_position")) == ([], [])
            command = [program("concordat"), "schema", "apply", "--database", owner, "--grant", f"service={role}"]
            subprocess.run(command, check=True, timeout=120)
            assert shipping.finish(worker)["handled"] == 1


def test_the_consumer_works_on_the_schema_of_0_9_0_and_through_its_migration(empty, kafka, tmp_path):
    inbox, last = empty, last_migration(empty, release_of(commit_of("0.9.0")))
    inbox.install(last=last)
    with closing(Shipping(inbox, kafka, tmp_path)) as shipping:
        as_new_role(inbox, "")
        shipping.create("order")
        shipping.send("one", headers={"id": "1"})
        with shipping.worker() as worker:
            wait_until(shipping.effects, worker.log)
            inbox.install(first=last + 1)
            shipping.send("again", headers={"id": "1"})
            shipping.send("two", headers={"id": "2"})
            shipping.finish(worker)
        assert shipping.effects() == ["one", "two"]


def test_a_checkpoint_of_0_5_0_shows_lost_commits(shipping, inbox):
    """The group had reached offset 3, and the database is from a backup that has only the first record."""
    shipping.create("order")
    for value in "0123":
        shipping.send(value, timestamp=inbox.now)
    inbox.receive_released(Record(0, inbox.now, topic=shipping.topics[0]))
    checkpoint = f"concordat-inbox-1 0 {inbox.now} {inbox.now} 3 shipping"
    probe("reset", shipping.brokers, shipping.topics[0], inbox.name, 3, checkpoint)  # Python's client appends a NUL.
    assert shipping.read_all()["rewinds"] == 1
    assert shipping.effects() == ["1", "2", "3"]


def test_an_emptied_database_gets_all_records_again(shipping, inbox):
    shipping.create("order")
    shipping.send("one")
    shipping.read_all()
    for table in ("effect", *(f"concordat_inbox{end}" for end in ("", "_id", "_position", "_cursor", "_legacy"))):
        inbox.run(f"DELETE FROM {table}")
    shipping.send("two")
    assert shipping.read_all()["rewinds"] >= 1
    assert shipping.effects() == ["one", "two"]


@pytest.mark.parametrize("server", ["mariadb"], indirect=True, ids="on_{}".format)
def test_faults_of_mysql_park_no_record(released, kafka, tmp_path):
    """The consumer also installs the migrations that 0.5.0 lacks."""
    with closing(Shipping(released, kafka, tmp_path)) as shipping:
        shipping.create("order")
        released.run("CREATE SEQUENCE attempt")
        released.run(
            "CREATE TRIGGER fail BEFORE INSERT ON effect FOR EACH ROW BEGIN "
            "DECLARE code int DEFAULT ELT(NEXTVAL(attempt), 1205, 1213, 1290, 1114, 1317, 1792); "
            "IF code THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = code; END IF; END"
        )
        shipping.send("one")
        with shipping.worker("--park", "--catch", "--retry-ms", 1) as worker:
            assert shipping.finish(worker)["handled"] == 1
            assert worker.log().count("retrying") == 6


@pytest.mark.parametrize("server", ["postgresql"], indirect=True)
def test_the_consumer_stops_before_a_damaged_batch(shipping, kafka):
    shipping.create("order")
    for value in ("first", "damaged", "last"):
        shipping.send(value)
        assert shipping.producer.flush(DEADLINE_SECONDS) == 0
    with next(kafka.directory.rglob(f"{shipping.topics[0]}-0/*.log")).open("r+b") as segment:
        segment.seek(segment.read().index(b"damaged"))
        segment.write(b"D")
    with shipping.worker("--property", "check.crcs=true") as worker:
        worker.watch.expect_exit()
        assert worker.process.wait(DEADLINE_SECONDS) != 0
        assert "cannot be read" in worker.log()
    assert shipping.effects() in ([], ["first"])
