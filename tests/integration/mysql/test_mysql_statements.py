"""What the work may send: values arrive as they are, and bad input is a no with its cause and never half the work."""

import json
import re

from mysql_branches import insert, new_name, work
from stack import SOURCE

REFUSED = [
    ("COMMIT", "COMMIT is not allowed in a branch"),
    ("/* x */ create table t (a int)", "CREATE is not allowed"),
    ("CREATE TEMPORARY TABLE t (a int)", "CREATE is not allowed"),
    ("TRUNCATE item", "TRUNCATE is not allowed"),
    ("SET autocommit = 0", "SET is not allowed"),
    ("DO 1; COMMIT", "several statements"),
    ({"swallow": "ROLLBACK"}, "ROLLBACK is not allowed"),
    ({"add": "DO ?, ?", "values": [1]}, "2 ? and 1 values"),
    ({"require": "SELECT 1"}, "require() takes an INSERT"),
    ({"require": "UPDATE stock SET quantity = 0 WHERE sku = 'none'"}, "nothing matched"),
    ({"add": "INSERT INTO item (name) VALUES (?)", "values": [{"size": 81}]}, "error 1406: Data too long for column 'name'"),
    ({"add": "INSERT INTO item (value) VALUES (?)", "values": [2**63]}, "error 1264: Out of range value for column 'value'"),
    ({"add": "INSERT INTO item (note) VALUES (?)", "values": [{"bytes": [255]}]}, "error 1366: Incorrect string value"),
    ({"add": "INSERT INTO item (note) VALUES (?)", "values": [{"size": 200_000}]}, "exceeds the server's max_allowed_packet"),
    ({"swallow": "INSERT INTO stock VALUES ('LAMP', 1)"}, "error 1062: Duplicate entry for key"),  # the collation takes it for 'lamp'
    ({"add": "INSERT INTO ?", "values": ["LAMP"]}, "error 1064: the statement has a syntax error"),
    ({"run": "SELECT REPEAT('x', 100000) FROM many a, many b"}, "more than 64 MiB"),
    ({"throw": "first line\nLAMP"}, "first line"),
]


def test_bad_input_is_a_no_with_its_cause(database):
    """The first statement has reached the server before each of them. No reason quotes a value."""
    database.execute("CREATE TABLE many (a int)", "INSERT INTO many VALUES " + ", ".join(["(1)"] * 26))
    service = database.service()
    for step, cause in REFUSED:
        for operation in ("prepare", "commit-one-phase"):
            answer = service.ask(operation, new_name(), {"steps": [{"run": insert("half")}, step]})
            assert (answer.vote or answer.outcome) in ("no", "aborted"), (step, answer)
            assert cause in answer.reason and "LAMP" not in answer.reason, (step, answer)
    assert (database.count("half"), database.undecided()) == (0, [])


def test_the_errors_that_the_contract_lists_are_conflicts(database):
    contract = (SOURCE / "docs/reference/contract.md").read_text(encoding="utf-8")
    conflicts = re.search(r"\| conflict \| (1020[\d, ]+) \|", contract)[1].split(", ")
    database.execute("CREATE FUNCTION fail(code int) RETURNS int DETERMINISTIC "
                     "BEGIN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = code; RETURN 0; END")
    service = database.service()
    for code in (*conflicts, "1644"):
        answer = service.ask("prepare", new_name(), {"steps": [{"run": f"SELECT fail({code})"}]})
        assert answer.reason.startswith("retryable: " * (code in conflicts) + f"error {code}"), answer


def test_a_payload_above_max_allowed_packet(database):
    """Only a reservation stores it."""
    for settings in ({}, {"release_when_begun": True}):
        answer = database.service(**settings).ask("prepare", new_name(), work("a", padding="x" * 200_000))
        if database.style == "xa":
            assert answer.vote == "yes"
        else:
            assert answer.vote == "no" and "max_allowed_packet" in answer.reason
    assert database.count("a") == 0


def test_statements_that_do_not_fit_one_packet_take_several(database):
    large = {"require": "INSERT INTO item (name, note) VALUES ('a', ?)", "values": [{"size": 60_000}]}
    assert database.service().ask("commit-one-phase", "a", {"steps": [large] * 7}).outcome == "committed"
    assert database.execute("SELECT sum(length(note)) FROM item") == [(7 * 60_000,)]


def test_values_arrive_as_they_are(database):
    """Whatever the server's sql_mode and character set, and after an error has reset the session."""
    service = database.service()
    text = "'); DROP TABLE item; -- \\' \\ \" ? \0 \n é 🙂"
    values = {"show": "SELECT ?, ? - ?, ? + ?, HEX(?), ?, ? = 1e-1, 'a\\'?', @@time_zone -- ?",
              "values": [text, 2**53 + 1, 2, {"decimal": "0.10"}, {"decimal": "0.20"}, {"bytes": [0, 39, 255]}, None, 0.1]}
    for _ in range(2):
        assert json.loads(service.ask("prepare", new_name(), {"steps": [values]}).reason) == [
            text, str(2**53 - 1), "0.30", "0027FF", None, "1", "a'?", "+00:00"]


def test_the_url_chooses_the_time_zone_of_the_work(database):
    """The zone also holds after a no has reset the session. The SDK's own rows stay in UTC."""
    url = database.server.url(database.name)
    offset = {"steps": [{"show": "SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW())"}]}
    database.execute("SET GLOBAL time_zone = '-05:00'")
    try:
        for parameter, hours in (("", 0), ("?time_zone=server", -5), ("?time_zone=+08:00", 8)):
            service = database.service(url=url + parameter)
            assert [service.ask("prepare", new_name(), offset).reason for _ in range(2)] == [f'["{hours}"]'] * 2
    finally:
        database.execute("SET GLOBAL time_zone = DEFAULT")
    written = "decided_at FROM concordat_outcome" if database.style == "xa" else "changed_at FROM concordat_reservation"
    assert database.execute(f"SELECT DISTINCT UTC_TIMESTAMP() - INTERVAL 1 HOUR < {written}") == [(1,)]
    assert database.execute(f"SELECT DISTINCT UTC_TIMESTAMP() + INTERVAL 1 HOUR > {written}") == [(1,)]
    said = database.service(start=False, url=f"{url}?time_zone=Nowhere").run_to_its_end()
    assert said.startswith("refused: Unknown or incorrect time zone")


def test_an_update_to_the_same_value_matches_its_row(database):
    same = {"require": "UPDATE stock SET quantity = quantity WHERE sku = 'lamp' -- and no line feed"}
    assert database.service().ask("commit-one-phase", "a", {"steps": [same]}).outcome == "committed"


def test_a_procedure_cannot_commit_half_the_work(database):
    """In XA the server refuses its COMMIT. In a local transaction it would obey."""
    database.execute(f"CREATE PROCEDURE talks() BEGIN SELECT 1; {insert('called')}; SELECT 2; END",
                     "CREATE PROCEDURE commits() COMMIT")
    service = database.service()
    answer = service.ask("commit-one-phase", "a", work("a", "CALL commits()"))
    assert (answer.outcome, database.count("a")) == ("aborted", 0)
    assert ("error 1399" if database.style == "xa" else "CALL is not allowed") in answer.reason
    if database.style == "xa":
        assert service.ask("prepare", "b", {"steps": ["CALL talks()", {"show": "SELECT 3"}]}).reason == '["3"]'
        assert service.ask("commit-one-phase", "c", {"steps": ["CALL talks()"]}).outcome == "committed"
        assert database.count("called") == 1
