"""The SQL functions keep the result of the attempt that is prepared, and of no other."""

import json

CALL = json.dumps({"operation": "prepare", "epoch": 1, "wants_result": True})


def claim(work, call=CALL):
    assert work.call("enter", "x", 0, call, "1", None) is None
    work.connection.execute("BEGIN")
    return json.loads(work.call("claim_call", "x", 0, call))


def prepare(work, claimed):
    work.connection.execute(claimed["ending"])
    work.connection.execute("ROLLBACK")


def vote(calls):
    return json.loads(calls.call("answer_call", "prepare", "x", 0, None, "", CALL))


def test_the_result_of_a_dead_attempt_never_counts(calls, work):
    """The second attempt is that of a replica of 0.9.0, which stores none."""
    follow_a_dead_attempt(calls, work, None)


def test_a_second_attempt_gives_its_own_result(calls, work):
    follow_a_dead_attempt(calls, work, '{"number":  2}')


def follow_a_dead_attempt(calls, work, result):
    dead = claim(work)
    assert calls.call("keep_result", "x", 0, '{"number": 1}', dead["attempt"])
    work.connection.execute("ROLLBACK")
    assert not calls.call("keep_result", "x", 0, '{"number": 1}', dead["attempt"])
    claimed = claim(work)
    if result:
        assert calls.call("keep_result", "x", 0, result, claimed["attempt"])
    prepare(work, claimed)
    right = {"status": 200, "vote": "yes"} | ({"result": json.loads(result)} if result else {})
    assert vote(calls) == right
    calls.connection.execute("COMMIT PREPARED 'concordat:x:0'")
    calls.connection.execute("VACUUM (FULL, FREEZE) concordat_outcome")
    assert vote(calls) == right


def test_a_result_lasts_as_long_as_its_branch(database, calls, work):
    claimed = claim(work)
    calls.call("keep_result", "x", 0, "1", claimed["attempt"])
    prepare(work, claimed)
    database.execute("UPDATE concordat_result SET stored_at = now() - interval '40 days'")
    calls.call("forget", 0)
    assert vote(calls)["result"] == 1
    calls.connection.execute("COMMIT PREPARED 'concordat:x:0'")
    calls.call("forget", 30)
    assert vote(calls)["result"] == 1
    database.execute("UPDATE concordat_branch SET created_at = now() - interval '2 days'")
    calls.call("forget", 0)
    assert database.execute("TABLE concordat_result") == []


def test_a_refusal_keeps_the_bytes_of_its_details(calls):
    details = '{"price":\n12345678901234567890.10}'
    call = json.dumps({"operation": "prepare", "epoch": 1, "code": "no_stock", "details": details})
    first = calls.call("answer_call", "prepare", "x", 0, "sold out\nsecond line", "", call)
    for answer in (first, calls.call("answer", "prepare", "x", 0), calls.call("serve", "seal", "x", 0)):
        assert json.loads(answer)["reason"] == "sold out"
        assert answer.endswith(f', "code": "no_stock", "details": {details}}}')
