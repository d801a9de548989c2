"""Tables that are there, and yet nothing can be published: the relay mends them, or is not ready and says why."""

import re

import pytest
from conftest import MIGRATIONS, first_deliveries
from relay_process import Relay, pause
from rights import printed_grants
from stack import wait_until

TABLES = re.findall(r"CREATE TABLE (concordat_outbox\w*)", (MIGRATIONS / "000002_outbox.up.sql").read_text(encoding="utf-8"))
NEVER = "1h"  # a sweep would find the rows as well, later


@pytest.fixture
def login(outbox):
    """The documented login of a relay."""
    for role in ("shop", "relay"):
        outbox.execute(f"CREATE ROLE {role} LOGIN")
    outbox.execute(printed_grants())
    yield outbox.url.replace("concordat@", "relay@")
    for role in ("shop", "relay"):
        outbox.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


@pytest.mark.parametrize("identity", ["CONTINUE", "RESTART"])
def test_truncated_tables_are_filled_again(outbox, login, identity):
    """Tests of services truncate all tables, while a relay runs and while none does."""
    topic = outbox.topic()
    truncate = f"TRUNCATE {', '.join(TABLES)} {identity} IDENTITY"
    with Relay(outbox.folder, login, outbox.kafka.bootstrap, pipeline__sweep_interval=NEVER) as relay:
        outbox.publish_many(topic, 100)
        outbox.wait_empty(relay.log)
        relay.wait_deleted(100)
        outbox.execute(truncate)
        outbox.publish_many(topic, 10)
        outbox.wait_empty(relay.log)
        assert relay.told("leases_made")["rows"] == 64
        assert relay.terminate() == 0
    outbox.execute(truncate)
    outbox.publish_many(topic, 10)
    with Relay(outbox.folder, login, outbox.kafka.bootstrap, pipeline__sweep_interval=NEVER) as relay:
        outbox.wait_empty(relay.log)
    # What is on its way when a lease is lost may come twice.
    assert len(first_deliveries(outbox.records(topic))) == 120


def test_missing_leases_that_may_not_be_made_are_told(outbox, login):
    """A login that was made for an older relay."""
    outbox.execute("REVOKE INSERT ON concordat_outbox_lease FROM relay; DELETE FROM concordat_outbox_lease WHERE bucket < 40")
    topic = outbox.topic()
    with Relay(outbox.folder, login, outbox.kafka.bootstrap) as relay:
        wait_until(lambda: re.search("40 of the 64 rows of concordat_outbox_lease are missing.*permission denied",
                                     relay.reasons().get("database", "")), relay.log)
        assert "INSERT on concordat_outbox_lease" in relay.told("rights")["message"]
        outbox.publish_many(topic, 100)
        outbox.execute("GRANT INSERT ON concordat_outbox_lease TO relay")
        outbox.wait_empty(relay.log)
        relay.wait_ready()


@pytest.mark.parametrize("table", ["concordat_outbox", "concordat_outbox_lease", "concordat_outbox_parked"])
def test_row_security_that_hides_rows_is_told(outbox, login, table):
    """Statements succeed and see nothing. What the relay names as the cure is one, and events go on."""
    topic = outbox.topic()
    with Relay(outbox.folder, login, outbox.kafka.bootstrap) as relay:
        relay.wait_ready()
        outbox.execute(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
        outbox.publish(topic, "key", "payload")
        wait_until(lambda: f"row security hides rows of {table} from the role relay" in relay.reasons().get("database", ""), relay.log)
        outbox.execute(re.search(r"CREATE POLICY.*", relay.reasons()["database"]).group())
        outbox.wait_empty(relay.log)
        relay.wait_ready()
    assert len(first_deliveries(outbox.records(topic))) == 1


def assert_never_ready(relay, cause, every=0):
    """Each new connection succeeds, and its first statement fails. `every` is far shorter than that statement."""
    wait_until(lambda: relay.event("database_error"), relay.log)
    while len(relay.events("database_error")) < 4:
        assert cause in relay.reasons()["database"]
        pause(every)


def test_locked_outbox_is_told_until_it_is_free(outbox):
    """By a migration that takes long, for instance."""
    topic = outbox.topic()
    with outbox.relay(database__timeout="1s") as relay, outbox.connect(autocommit=False) as other:
        relay.wait_ready()
        other.execute("LOCK TABLE concordat_outbox")
        assert_never_ready(relay, "timeout", every=0.05)
        other.rollback()
        outbox.publish(topic, "key", "payload")
        outbox.wait_empty(relay.log)
        relay.wait_ready()


def test_events_that_cannot_be_deleted_are_told_and_sent_once(outbox):
    """Somebody's trigger forbids it."""
    topic = outbox.topic()
    outbox.execute("CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'nobody deletes here'; END $$; "
                   "CREATE TRIGGER keep BEFORE DELETE ON concordat_outbox FOR EACH ROW EXECUTE FUNCTION keep()")
    outbox.publish(topic, "key", "payload")
    with outbox.relay() as relay:
        assert_never_ready(relay, "nobody deletes here")
        outbox.execute("DROP TRIGGER keep ON concordat_outbox")
        outbox.wait_empty(relay.log)
        relay.wait_ready()
    assert len(outbox.records(topic)) == 1
