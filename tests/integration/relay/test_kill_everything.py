"""kill -9 of relay, broker and PostgreSQL at random times, and stalls: nothing lost, invented or out of order.

CONCORDAT_RELAY_EVENTS (default 4000), CONCORDAT_RELAY_KILLS (default 6), CONCORDAT_SEED and CONCORDAT_RELAY_DATABASE
choose: CONCORDAT_RELAY_EVENTS=100000 CONCORDAT_RELAY_KILLS=200 is the long campaign (scripts/campaign relay-kills), by
its own pace at least ten minutes. During every other kill and the restart after it, one of the others stands still (SIGSTOP).
The victim is ready again before the next kill; the others may still be recovering from its absence.
"""

import json
import os
import subprocess
import time

import pytest

from conftest import MIGRATIONS, Outbox
from deliveries import first_deliveries, out_of_order
from run_seed import SEED, generator, generator_for
from stack import program, wait_until
from victims import Victims

EVENTS = int(os.environ.get("CONCORDAT_RELAY_EVENTS", "4000"))
KILLS = int(os.environ.get("CONCORDAT_RELAY_KILLS", "6"))
# Databases as they are found; what is read of them must not depend on it.
FORMS = {"plain": "", "german": "", "ascii": "SQL_ASCII", "latin1": "LATIN1"}  # -> encoding
FORM = os.environ.get("CONCORDAT_RELAY_DATABASE") or generator_for("database").choice(sorted(FORMS))
KEYS = 50
WINDOW_ROWS = 16_000  # pipeline.window_rows
# A kill, the restart and the pause before it take about three seconds. The writers go on until both are through.
RATE = max(100, EVENTS // (3 * KILLS))


@pytest.fixture
def outbox(postgres, mortal_kafka, tmp_path):
    """In one of the forms that databases have."""
    made = Outbox(postgres, mortal_kafka, tmp_path)
    if encoding := FORMS[FORM]:
        postgres.drop_database(made.database)
        postgres.execute("postgres", f"CREATE DATABASE {made.database} TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'")
        for script in sorted(MIGRATIONS.glob("*.up.sql")):
            postgres.execute(made.database, script.read_text(encoding="utf-8"))
    if FORM == "german":
        for setting in ("datestyle = 'German, DMY'", "intervalstyle = 'sql_standard'", "timezone = 'Europe/Berlin'",
                        "bytea_output = 'escape'"):
            postgres.execute("postgres", f"ALTER DATABASE {made.database} SET {setting}")
    yield made
    postgres.drop_database(made.database)


def test_nothing_is_lost_invented_or_reordered_when_everything_is_killed(outbox, request):
    """Two relays, one broker, one database, writers that prepare, commit and abort; then the books are compared."""
    print(f"database: {FORM}")
    chance = generator(request.node.name)
    topic = outbox.topic("stress")
    outbox.execute("CREATE TABLE relay_key (key text PRIMARY KEY, seq bigint NOT NULL DEFAULT 0)")
    outbox.execute("CREATE TABLE relay_ledger (event_id uuid PRIMARY KEY, key text, seq bigint)")
    outbox.execute("INSERT INTO relay_key (key) SELECT 'key-' || n FROM generate_series(0, %s) n", (KEYS - 1,))
    outbox.make_effect_table()
    through = outbox.folder / "killing-is-through"
    victims = Victims(outbox, outbox.postgres, chance)
    worker = outbox.worker(topic)
    writer = subprocess.Popen(
        [program("outbox_writer"), "--url", outbox.url, "--topic", topic, "--events", str(EVENTS), "--keys", str(KEYS),
         "--rate", str(RATE), "--seed", str(SEED % 2**32), "--until", through],
        stdout=subprocess.PIPE, text=True)

    def let_events_flow():
        assert writer.poll() is None, "the writers were through before the killing was"
        pause = time.monotonic() + chance.uniform(0.2, 2.0)
        wait_until(lambda: time.monotonic() > pause, "pause")

    try:
        killed, stalled = victims.kill_in_turn(KILLS, let_events_flow)
        through.touch()
        output, _ = writer.communicate(timeout=300 + EVENTS / 50)
        counts = json.loads(output)
        assert outbox.postgres.prepared_transactions(outbox.database) == []
        outbox.wait_empty()
        ledger = {str(event): (key, seq) for event, key, seq in
                  outbox.execute("SELECT event_id, key, seq FROM relay_ledger")}
        found = outbox.records(topic)
        delivered = first_deliveries(found)
        repeats = len(found) - len(delivered)
        lost = set(ledger) - set(delivered)
        ghosts = set(delivered) - set(ledger)
        print(f"killed {dict(killed)}, stalled {dict(stalled)}; writers {counts}; {len(ledger)} committed, "
              f"{len(lost)} lost, {len(ghosts)} ghosts, {repeats} repeats", flush=True)
        disorder = out_of_order(delivered, found)
        if disorder:
            # Every delivery of these rows, and the relays' logs beside them: the topic is gone when this is read.
            kept = outbox.folder / "out-of-order.json"
            kept.write_text(json.dumps(disorder, indent=1), encoding="utf-8")
            raise AssertionError(f"{sorted(disorder)} are out of order: {kept}")
        # Each death of the database interrupted it: it has its own pace to catch up at.
        wait_until(lambda: outbox.execute("SELECT count(*) FROM effect")[0][0] >= len(ledger),
                   lambda: f"{outbox.execute('SELECT count(*) FROM effect')} of {len(ledger)} effects, {worker.log()[-2000:]}",
                   60 + EVENTS / 200)
        print(f"inbox {worker.terminate()}")
    finally:
        writer.kill()
        worker.kill()
        for relay in victims.relays:
            relay.kill()
    assert (lost, ghosts) == (set(), set())
    # What the sweep finds was passed by: it comes too late for the order of its key.
    assert victims.events("row_found_by_sweep") == []
    assert repeats <= killed.total() * WINDOW_ROWS
    assert len(ledger) >= EVENTS and counts["aborted"] > 0 and counts["prepared"] > 0
    effects = outbox.execute("SELECT count(*), count(DISTINCT message_id) FROM effect")
    assert effects == [(len(ledger), len(ledger))], "the inbox let a repeat through, or lost one"
