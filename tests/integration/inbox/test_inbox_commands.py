"""`concordat inbox` with parked and unknown records."""

import json
import subprocess

from inbox_databases import DAY, NEW, REPEAT, UNKNOWN
from inbox_model import Record
from manual import blocks
from stack import program
from test_inbox_state import PARTITION, health, locate, park


def concordat(inbox, *arguments, output="json"):
    line = [program("concordat"), "--timeout", "90", "-o", output, "inbox", *arguments, "--database", inbox.url]
    return subprocess.run(line, capture_output=True, text=True, timeout=120, check=False)


def test_parked_records_are_listed_retried_and_discarded(inbox):
    name, checkpoints = "it's {where}?", {}
    for consumer in (name, "other"):
        checkpoints[consumer] = inbox.call("inbox_advance", consumer, "order", 0, 0, 9, None)
        for offset in (4, 7):
            payload = b"\0" if offset == 4 else None
            inbox.call("inbox_park", consumer, "order", 0, offset, 1, b"\xff", None, payload, "\x1b[2J北".encode())
    assert "Parked records: 4" in concordat(inbox, "status", output="table").stdout
    assert concordat(inbox, "parked", output="table").stdout.splitlines()[1].split()[-2:] == [r"\xff", r"\x1b[2J北"]
    listed = json.loads(concordat(inbox, "parked", "--consumer", name, "--limit=1").stdout)
    assert ([one["payload_hex"] for one in listed["records"]], listed["total"]) == (["00"], 2)
    assert json.loads(concordat(inbox, "parked").stdout)["records"][1]["payload_hex"] is None

    discard = ("discard", "--topic=order", "--partition=0", "--offset=4", "--consumer")
    assert [concordat(inbox, *discard, one).returncode == 0 for one in ("", name, name)] == [False, True, False]
    assert json.loads(concordat(inbox, "retry", "--consumer", name).stdout) == {"count": 1}
    answers = [inbox.call("inbox_resume", one, "order", 0, 10, text).split()[:2] for one, text in checkpoints.items()]
    assert answers == [["retry", "7"], ["same", "10"]]
    assert [inbox.receive(Record(offset, 1), name) for offset in (4, 7, 4)] == [REPEAT, NEW, REPEAT]


def test_an_operator_settles_what_a_released_consumer_has_passed(released):
    inbox = released
    unread, processed = (Record(offset, inbox.now - 30 * DAY, b"%d" % offset) for offset in (3, 200))
    assert inbox.receive_released(processed) == NEW
    inbox.maintain()
    for command in ("parked", "status"):
        assert "concordat schema apply" in concordat(inbox, command).stderr
    inbox.upgrade()
    inbox.run("BEGIN")
    assert [inbox.receive(unread), inbox.receive(processed)] == [UNKNOWN, UNKNOWN]
    inbox.run("ROLLBACK")
    assert concordat(inbox, "settle", "--consumer=shipping", "--topic=order", "--processed-from=200").returncode == 0
    assert [inbox.receive(record) for record in (unread, processed, unread)] == [NEW, REPEAT, REPEAT]


def test_status_counts_each_id_once(inbox):
    """Two ids are in both tables, as versions up to 0.9.0 have stored them."""
    inbox.set_clock(inbox.now - DAY)
    for offset, consumer in enumerate(("shipping", "shipping", "billing")):
        inbox.receive(Record(offset, inbox.now, b"%d" % offset), consumer)
    inbox.run(
        "INSERT INTO concordat_inbox (day, consumer, identity, message_id) "
        "SELECT day, consumer, identity, record_offset FROM concordat_inbox_id WHERE consumer = 'shipping'"
    )
    inbox.set_clock(inbox.now - DAY)
    inbox.receive(Record(3, inbox.now))
    inbox.receive(Record(4, 0))
    consumers = json.loads(concordat(inbox, "status").stdout)["consumers"]
    counts = [(one["consumer"], one["ids"], one["ids_without_time"], one["more"]) for one in consumers]
    assert counts == [("billing", 1, 0, False), ("shipping", 4, 1, False)]


def test_status_notices_that_ids_do_not_expire(inbox):
    inbox.set_clock(inbox.now - 30 * DAY)
    inbox.receive(Record(0, inbox.now))
    assert "The oldest id is 3" in concordat(inbox, "status", output="table").stdout
    assert [concordat(inbox, "retention", "--days", days).returncode for days in ("", "-1", "8d", "40")] == [2, 2, 2, 0]
    assert "The oldest id" not in concordat(inbox, "status", output="table").stdout
    assert concordat(inbox, "retention", "--days=0").returncode == 0
    assert health(inbox)["retention_days"] is None


def test_a_retry_goes_back_only_for_a_record_without_headers(inbox):
    park(inbox, 2)
    assert concordat(inbox, "retry", "--consumer=shipping").stderr == ""
    assert [locate(inbox, 9)[field] for field in ("offset", "has_retries")] == [9, True]
    inbox.call("inbox_park", *PARTITION, 5, 1, None, None, b"", b"a bug")
    assert "stay parked if Kafka has deleted them" in concordat(inbox, "retry", "--consumer=shipping").stderr
    assert locate(inbox, 9)["offset"] == 5


def test_a_retry_names_the_rewind_that_a_listener_needs(inbox):
    park(inbox, 2)
    for offset in (7, 5):
        inbox.call("inbox_park", *PARTITION, offset, 1, None, None, b"", b"in a listener: \xff")
    done = concordat(inbox, "retry", "--consumer=shipping")
    assert (done.returncode, done.stdout) == (1, "")
    assert "--topic order:0 --reset-offsets --to-offset 5 " in done.stderr
    assert [locate(inbox, 9)[field] for field in ("offset", "has_retries")] == [5, True]


def test_a_blocking_record_is_shown_and_discarded_while_its_handler_runs(inbox):
    inbox.receive(Record(0, inbox.now))
    locate(inbox, log=(4, 9))
    inbox.call("inbox_fail", *PARTITION, 4, inbox.now, b"timed out \x1b\xff")
    shown = concordat(inbox, "status", output="table").stdout
    for text in ("shipping on order[0] has been blocked at offset 4", r"timed out \x1b\xff", "3 of the offsets 1 to 3"):
        assert text in shown

    handler = inbox.connect()
    inbox.run("BEGIN", on=handler)
    inbox.call("inbox_advance", *PARTITION, 4, 4, None, on=handler)
    discard = ("discard", "--consumer=shipping", "--topic=order", "--partition=0", "--offset")
    assert [concordat(inbox, *discard, offset).returncode == 0 for offset in "544"] == [False, True, True]
    inbox.run("ROLLBACK", on=handler)
    locate(inbox, 4)
    assert [inbox.receive(Record(offset, inbox.now, b"%d" % offset)) for offset in (4, 5)] == [REPEAT, NEW]

    assert json.loads(concordat(inbox, "status").stdout)["problems"][0]["lost_to"] == 3
    assert json.loads(concordat(inbox, "acknowledge", "--consumer=shipping").stdout) == {"count": 1}
    assert json.loads(concordat(inbox, "status").stdout)["problems"] == []


def test_the_commands_of_the_guide_run(inbox):
    for offset in (40, 41):
        inbox.call("inbox_park_record", "shipping", "outbox.event.order", 0, offset, 1, None, None, b"", b"", 0, "[]")
    script = "".join(blocks("docs/guides/events.md", "sh")).replace("postgresql://db-1/shipping", f"'{inbox.url}'")
    subprocess.run(["bash", "-ec", 'concordat() { "$0" "$@"; }\n' + script, program("concordat")], check=True)
    assert inbox.run("SELECT record_offset FROM concordat_inbox_retry WHERE is_requested") == [(40,)]
    assert [health(inbox)[name] for name in ("parked", "retention_days")] == [1, 8]


def test_only_one_of_the_records_that_have_had_an_offset_is_discarded(inbox):
    park(inbox, 2)
    inbox.call("inbox_fail", *PARTITION, 2, 77, b"timed out")
    discard = ("discard", "--consumer=shipping", "--topic=order", "--partition=0", "--offset=2")
    assert "--time-ms 77" in concordat(inbox, *discard).stderr
    assert concordat(inbox, *discard, "--time-ms=77").returncode == 0
    assert inbox.run("SELECT time_ms FROM concordat_inbox_parked WHERE is_discarded") == [(77,)]
