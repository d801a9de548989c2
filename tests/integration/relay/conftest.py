"""Fixtures of the relay tests: one PostgreSQL and one Kafka for all; a database and topics for each test.

"All" are the tests of one process: every worker of pytest-xdist has servers of its own.
"""

import itertools
import math
import os
import subprocess
from pathlib import Path

import psycopg
import pytest

from certificates import Certificates
from deliveries import assert_in_order, first_deliveries, values_by_key  # noqa: F401 - for the tests
from identity_provider import IdentityProvider
from kafka import KafkaBroker
from kafka_tls import TlsListeners
from kerberos import REALM, KerberosRealm
from postgres import UNSYNCED, PostgresCluster
from relay_process import Relay, Worker, probe, records
from stack import DEADLINE_SECONDS, SOURCE, program, wait_until
from victims import SOON_BACK

NUMBERS = itertools.count(1)
# Everybody may do everything, except where kafka_probe permits less.
PERMISSIONS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
               "allow.everyone.if.no.acl.found": "true"}
LOGINS = "org.apache.kafka.common.security.oauthbearer"
MIGRATIONS = SOURCE / "migrations/participant"
# Fixtures that start servers for a few tests.
RARE_SERVERS = ("two_brokers", "mortal_kafka", "generous_kafka", "world", "oldest")


def pytest_collection_modifyitems(items):
    """Keeps the tests of each rare server together, so that only one worker starts it.

    Each worker gets a stretch of the list, and an idle worker takes tests from the end of another's. So these tests
    begin the stretches.
    """
    ours = [item for item in items if item.path.parent == Path(__file__).parent]
    stretches = [[] for _ in range(int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))]
    for stretch, server in zip(itertools.cycle(stretches), RARE_SERVERS):
        stretch += [item for item in ours if server in item.fixturenames]
        ours = [item for item in ours if server not in item.fixturenames]
    rare = set(itertools.chain(*stretches))
    others = iter([item for item in items if item not in rare])
    share = math.ceil(len(items) / len(stretches))
    for stretch in stretches:
        stretch += itertools.islice(others, max(0, share - len(stretch)))
    items[:] = itertools.chain(*stretches)


@pytest.fixture(scope="session")
def postgres():
    with PostgresCluster(settings=UNSYNCED) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def kafka():
    with KafkaBroker(PERMISSIONS) as broker:
        yield broker


@pytest.fixture(scope="session")
def mortal_kafka():
    """For tests that kill the broker: it takes work again as soon as it is back. It forgets old producers at once."""
    with KafkaBroker({**SOON_BACK, "producer.id.expiration.check.interval.ms": "100"}) as broker:
        yield broker


@pytest.fixture(scope="session")
def world(tmp_path_factory):
    """A broker that accepts each login of the manual, with its identity provider and its Kerberos realm."""
    folder = tmp_path_factory.mktemp("logins")
    made = Certificates(folder / "certificates")
    with (IdentityProvider(folder / "provider", {"relay": "a+b%c:d"}, tls=made.served()) as provider,
          KerberosRealm(folder / "realm") as realm):
        provider.authority = made.authority
        service = f"kafka/127.0.0.1@{REALM}"
        settings = {
            "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER,GSSAPI",
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{provider.keys}",
            "sasl.oauthbearer.expected.issuer": "test",
            "sasl.oauthbearer.expected.audience": "kafka",
            "listener.name.client.oauthbearer.sasl.jaas.config": f"{LOGINS}.OAuthBearerLoginModule required;",
            "listener.name.client.oauthbearer.sasl.server.callback.handler.class": f"{LOGINS}.OAuthBearerValidatorCallbackHandler",
            "listener.name.client.gssapi.sasl.jaas.config":
                "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
                f'keyTab="{realm.keytab(service)}" principal="{service}";',
            "sasl.kerberos.service.name": "kafka",
            "auto.create.topics.enable": "true",
        }
        java = {"org.apache.kafka.sasl.oauthbearer.allowed.urls": f"file://{provider.keys}",
                "java.security.krb5.conf": realm.configuration}
        with KafkaBroker(settings, sasl_users={"relay": "secret"}, system_properties=java, tls=TlsListeners(made)) as broker:
            yield broker, provider, realm


@pytest.fixture(scope="session")
def guarded_kafka(world):
    """It asks for a password."""
    return world[0]


def database_with_tables(postgres):
    """What the databases of the tests are copies of; made once a day, for the inbox has a partition for each."""
    name, = postgres.execute("postgres", "SELECT 'tables_of_' || to_char(now() AT TIME ZONE 'UTC', 'YYYYMMDD')")[0]
    if not postgres.execute("postgres", f"SELECT 1 FROM pg_database WHERE datname = '{name}'"):
        postgres.create_database(name)
        for script in sorted(MIGRATIONS.glob("*.up.sql")):
            postgres.execute(name, script.read_text(encoding="utf-8"))
    return name


class Outbox:
    """A database with the tables of a participant, and Kafka topics that only this test uses."""

    def __init__(self, postgres, kafka, folder):
        self.postgres = postgres
        self.kafka = kafka
        self.folder = folder
        self.number = next(NUMBERS)
        self.database = f"relay_{self.number}"
        postgres.create_database(self.database, database_with_tables(postgres))
        self.url = postgres.url(self.database)

    def topic(self, name="orders", partitions=4, **configuration):
        """Makes the Kafka topic for the outbox topic and returns the outbox topic."""
        topic = f"t{self.number}.{name}"
        settings = "".join(f":{key.replace('_', '.')}={value}" for key, value in configuration.items())
        probe("create", self.kafka.bootstrap, f"outbox.event.{topic}:{partitions}{settings}")
        return topic

    def relay(self, **options):
        return Relay(self.folder, self.url, options.pop("bootstrap", self.kafka.bootstrap), **options)

    def worker(self, topic, *arguments):
        """Its consumer group is this test's own: members that another test has killed are still in theirs."""
        if "--consumer" not in arguments:
            arguments = (*arguments, "--consumer", f"worker-{self.number}")
        return Worker(self.folder, self.kafka.bootstrap, self.url, f"outbox.event.{topic}", *arguments)

    def make_effect_table(self):
        """What inbox_worker writes to."""
        self.execute("CREATE TABLE effect (consumer text, message_id text, topic text, part int, off bigint, key text, "
                     "value text, at timestamptz DEFAULT clock_timestamp(), n bigserial)")

    def records(self, *topics):
        return records(self.kafka.bootstrap, *(f"outbox.event.{topic}" for topic in topics))

    # -------------------------------------------------------------- the database

    def connect(self, autocommit=True):
        return psycopg.connect(self.url, autocommit=autocommit)

    def execute(self, sql, parameters=None):
        return self.postgres.sessions.execute(self.url, sql, parameters)

    def publish(self, topic, key, payload, connection=None):
        """Writes a row as a service would without the SDK; its id."""
        sql = ("INSERT INTO concordat_outbox (topic, key, type, payload) VALUES (%s, %s, 'test', %s) "
               "RETURNING id")
        values = (topic, key.encode() if key is not None else None,
                  payload.encode() if isinstance(payload, str) else payload)
        if connection is not None:
            return connection.execute(sql, values).fetchone()[0]
        return self.execute(sql, values)[0][0]

    def publish_many(self, topic, count, keys=10, start=0, size=0):
        """Rows "0", "1", ... spread over keys, in one transaction."""
        self.execute(
            "INSERT INTO concordat_outbox (topic, key, type, payload) "
            "SELECT %s, convert_to('key-' || i %% %s, 'UTF8'), 'test', convert_to(rpad(i::text, "
            "greatest(length(i::text), %s), '.'), 'UTF8') FROM generate_series(%s::int, %s::int) i ORDER BY i",
            (topic, keys, size, start, start + count - 1))

    def end_leases(self):
        """Of a relay that was killed: the next one need not wait for their time to pass."""
        self.execute("UPDATE concordat_outbox_lease SET expires_at = '-infinity'")
        self.execute("DELETE FROM concordat_outbox_relay")

    def outstanding(self):
        return self.execute("SELECT count(*) FROM concordat_outbox")[0][0]

    def wait_empty(self, what=None, seconds=DEADLINE_SECONDS):
        wait_until(lambda: self.outstanding() == 0, what or (lambda: f"{self.outstanding()} rows left"), seconds)


@pytest.fixture
def outbox(postgres, kafka, tmp_path):
    made = Outbox(postgres, kafka, tmp_path)
    yield made
    postgres.drop_database(made.database)


@pytest.fixture
def outbox_of_mortal_kafka(postgres, mortal_kafka, tmp_path):
    made = Outbox(postgres, mortal_kafka, tmp_path)
    yield made
    postgres.drop_database(made.database)


def backends(outbox):
    """Process ids of the relay's connections to the database of this test."""
    return [pid for (pid,) in outbox.execute(
        "SELECT pid FROM pg_stat_activity WHERE application_name = 'concordat-relay' AND datname = current_database()")]


def write_events(outbox, topic, *arguments):
    """Events through the SDK, as outbox_writer writes them."""
    outbox.execute("CREATE TABLE IF NOT EXISTS relay_key (key text PRIMARY KEY, seq bigint NOT NULL DEFAULT 0)")
    outbox.execute("CREATE TABLE IF NOT EXISTS relay_ledger (event_id uuid PRIMARY KEY, key text, seq bigint)")
    outbox.execute("INSERT INTO relay_key (key) SELECT 'key-' || n FROM generate_series(0, 9) n ON CONFLICT DO NOTHING")
    subprocess.run([program("outbox_writer"), "--url", outbox.url, "--topic", topic, "--keys", "10", *arguments],
                   check=True, stdout=subprocess.DEVNULL, timeout=60)


def murmur2(data):
    """Kafka's hash of keys, as its Java client computes it."""
    mask, m = 0xFFFFFFFF, 0x5BD1E995
    value = 0x9747B28C ^ len(data)
    whole = len(data) // 4 * 4
    for at in range(0, whole, 4):
        k = int.from_bytes(data[at:at + 4], "little") * m & mask
        k = (k ^ k >> 24) * m & mask
        value = value * m & mask ^ k
    rest = data[whole:]
    if rest:
        value = (value ^ int.from_bytes(rest, "little")) * m & mask
    value = (value ^ value >> 13) * m & mask
    return value ^ value >> 15
