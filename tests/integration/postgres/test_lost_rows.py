"""A crash of PostgreSQL can lose the row of a branch before its work begins, because that row is not flushed."""

from branch_process import exchange

INSERT = "INSERT INTO item VALUES ('a', 1)"


def test_branches_of_a_batch_store_their_rows_again_if_a_crash_has_lost_them(database):
    """The trigger drops the rows that a batch stores together, as a crash before the work would."""
    service = database.service(batch_patience_ms=60_000)
    database.execute("CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
    database.execute(
        "CREATE TRIGGER lose BEFORE INSERT ON concordat_branch FOR EACH ROW "
        "WHEN (strpos(current_query(), 'unnest') > 0) EXECUTE FUNCTION lose()"
    )
    orders = [
        {
            "xid": xid,
            "branch": 0,
            "operation": "prepare",
            "epoch": 7,
            "attempt": 1,
            "capability": "secret",
            "payload": {"steps": [INSERT], "vote": "yes"},
        }
        for xid in "abcd"
    ]
    answer = exchange(service.port, "POST", "/v1/branches:batch", {"operations": orders})
    assert [one.get("vote") for one in answer.body["answers"]] == ["yes"] * 4
    stored = database.execute("SELECT context::jsonb ->> 'capability' FROM concordat_branch")
    for xid in "abcd":
        assert service.commit(xid).status == 200
    assert (stored, database.count()) == ([("secret",)] * 4, 4)
