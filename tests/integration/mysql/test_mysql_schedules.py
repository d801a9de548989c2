"""The procedures and the C++ SDK follow one model, and the schedules notice each broken guard of the SQL."""

import inspect

import pytest
import test_mysql_identity as identity
import test_mysql_procedures as procedures
from branch_schedules import SEEDS, Mismatch, Schedule, some
from corrected_sql import CorrectedSql
from mysql_subjects import Procedures, Sdk
from stack import SOURCE
from test_mysql_schema import run_whole

# The file, a guard, and its broken form. What both styles share runs on MariaDB, which is faster.
GUARDS = {
    "xa_on_mysql": [
        ("prepare", "IF undoes IS NOT NULL THEN", "IF FALSE THEN"),
        ("prepare", "waits; SELECT NULL AS answer;", "waits; SELECT '{}' AS answer;"),
        ("state", "IF(attempt = earlier AND is_released AND", "IF(attempt = earlier OR"),
        ("state", "SELECT GREATEST(epoch, its_epoch),", "SELECT its_epoch,"),
        ("ballots", "IF granted AND known = 'prepared' THEN", "IF FALSE THEN"),
        ("recovery", "WHERE decided_at BETWEEN a_half AND a_quarter", ""),
    ],
    "reservations_on_mariadb": [
        ("reservations", "AND state = 'new' AND (one_phase", "AND (one_phase"),
        ("reservations", "is_open = FALSE, payload = NULL,", ""),
        ("branch", "IF its_epoch > wanted AND NOT one_phase THEN", "IF FALSE THEN"),
        ("branch", "IF wanted > its_epoch OR its_context IS NULL THEN", "IF FALSE THEN"),
        ("branch", "(its_work = '' OR the_work IN ('', its_work))", "TRUE"),
        ("branch", "is_same AND is_one_phase = one_phase", "is_same"),
        ("branch", "IF(known = 'reserved' AND is_one_phase,", "IF(FALSE,"),
        ("branch", "AND payload IS NULL;", ";"),
        ("branch", "known IN (decided, 'read_only')", "known IN ('committed', 'aborted')"),
        ("branch", "CALL concordat_refuse(the_xid, the_branch, why);", ""),
        ("branch", "AND expected <> ''", "AND FALSE"),
        ("branch", "operation IN ('promise', 'seal')", "operation = 'promise'"),
        ("branch", "operation IN ('promise', 'seal')", "operation = 'seal'"),
        ("ballots", "granted = known IN ('prepared', 'reserved') AND", "granted ="),
        ("ballots", "(the_round, proposer) > (", "(the_round, proposer) >= ("),
        ("ballots", "(the_round, proposer) >= (", "(9, 9) >= ("),
        ("ballots", "IF proposal IS NOT NULL THEN", "IF FALSE THEN"),
        ("recovery", "IF(state = 'reserved' AND is_one_phase,", "IF(FALSE,"),
        ("recovery", "INTERVAL keep_days DAY", "INTERVAL 1 DAY"),
    ],
}
# What lies outside the model, with the test that notices it.
OF_OTHER_TESTS = {
    identity.test_the_stories_of_uses: [
        ("branch", "IF RIGHT(first_use, 16) <> RIGHT(its_use, 16)", "IF FALSE"),
        ("identity", "IF LEFT(first_use, 33) <> LEFT(its_use, 33)", "IF FALSE"),
        ("identity", "IF LEFT(first_use, 33) <> LEFT(its_use, 33)", "IF TRUE"),
        ("identity", "'$.first_use', first_use)", "'$.first_use', its_use)"),
        ("identity", "AND JSON_VALUE(body, '$.use') IS NOT NULL", ""),
        ("identity", "AND known IN ('prepared', 'reserved', 'committed')", ""),
        ("identity", "AND LEFT(its_use, 33) <> LEFT(first_use, 33)", "AND FALSE"),
        ("identity", "AND its_use <> first_use", "AND FALSE"),
        ("identity", "AND its_use <> first_use", ""),
        ("reservations", "<> LEFT(its_use, 33)", "= ''"),
        ("reservations", "<> LEFT(its_use, 33)", "<> its_use"),
        ("prepare", "< 604800", "< 0"),
        ("prepare", "< 604800", ">= 0"),
        ("prepare", "AND state IN ('committed', 'read_only')", "AND FALSE"),
        ("prepare", "AND outcome <> 'aborted'", ""),
    ],
    identity.test_replicas_that_start_together_get_one_id: [
        ("identity", "SET digest = turn,", "SET digest = fresh,"),
        ("identity", "IF ids IS NULL THEN", "IF TRUE THEN"),
        ("identity", "AND CONCAT(@@read_only) IN ('0', 'OFF')", ""),
        ("identity", "IF(earlier <> '',", "IF(FALSE,"),
    ],
    procedures.test_the_number_of_an_error_gives_its_kind_and_no_text_is_a_mark: [
        ("branch", "CONCAT('refused: ', why)", "why")
    ],
    procedures.test_work_that_leaves_its_transaction_is_not_done: [("prepare", "RELEASE SAVEPOINT concordat;", "")],
    procedures.test_a_ballot_proposes_the_highest_accepted_value_once: [
        ("ballots", "COALESCE(highest, 'aborted')", "'aborted'"),
        ("ballots", "AND NOT (a_round <=> p_round AND a_proposer <=> p_proposer)", ""),
        ("ballots", "AND grants >= JSON_VALUE(its_context, '$.quorum')", ""),
    ],
    procedures.test_a_fence_rejects_older_tokens: [("locks", "IF newest > holder THEN", "IF FALSE THEN")],
}
OTHERS = [(test, guard) for test, guards in OF_OTHER_TESTS.items() for guard in guards]


@pytest.mark.parametrize("style", [*GUARDS, "reservations_on_mysql"])
@pytest.mark.parametrize("kind", [Procedures, Sdk])
def test_every_schedule_follows_the_model(database, kind):
    with kind(database) as subject:
        for seed in SEEDS:
            Schedule(subject, seed).run()
    assert database.undecided() == []


@pytest.mark.parametrize(
    ("style", "file", "right", "broken"), some([(key, *one) for key in GUARDS for one in GUARDS[key]])
)
def test_a_broken_guard_is_noticed(database, tmp_path, file, right, broken):
    up, down = CorrectedSql(tmp_path).edit(f"mysql/{file}.sql", right, broken).generate()
    run_whole(database, up)
    with Procedures(database) as subject, pytest.raises(Mismatch):
        for seed in range(300):
            Schedule(subject, seed).run(races=False)
    run_whole(database, down)
    with Procedures(database) as subject:
        Schedule(subject, seed).run(races=False)


@pytest.mark.parametrize("style", ["reservations_on_mariadb"])
@pytest.mark.parametrize(("test", "guard"), some(OTHERS))
def test_another_test_notices_a_broken_guard(database, tmp_path, request, test, guard):
    up, _ = CorrectedSql(tmp_path).edit(f"mysql/{guard[0]}.sql", *guard[1:]).generate()
    run_whole(database, up)
    fixtures = [request.getfixturevalue(name) for name in inspect.signature(test).parameters]
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        test(*fixtures)


def test_each_listed_guard_is_in_the_sources():
    for file, right, _ in (one for listed in (GUARDS | OF_OTHER_TESTS).values() for one in listed):
        assert (SOURCE / f"migrations/functions/mysql/{file}.sql").read_text(encoding="utf-8").count(right) == 1, right
