"""The SQL functions and the C++ SDK follow one model, and the schedules notice each broken guard of the SQL."""

import inspect

import psycopg
import pytest
import test_claims as claims
import test_fence as fence
import test_functions as functions
import test_guarded_work as guarded_work
import test_identity_functions as identity
import test_joining_functions as joining_functions
import test_proposer as proposer
import test_reservation_functions as reservation_functions
from branch_schedules import SEEDS, Mismatch, Schedule, some
from corrected_sql import CorrectedSql
from modelled_subjects import Functions, Sdk
from stack import SOURCE

# The file, a guard, and its broken form.
OF_PREPARED_BRANCHES = [
    ("prepare", "IF branch.epoch > wanted THEN", "IF false THEN"),
    ("prepare", "epoch = greatest(branch.epoch, wanted)", "epoch = branch.epoch"),
    ("prepare", "is_same := branch.payload IS NULL", "is_same := true"),
    ("prepare", "IF NOT pg_try_advisory_xact_lock(hashtextextended(gid, 0))", "IF false"),
    ("prepare", "(SELECT FROM concordat_outcome o WHERE", "(SELECT FROM concordat_outcome o WHERE false AND"),
    ("prepare", "DO NOTHING;\n    IF NOT FOUND THEN", "DO NOTHING;\n    IF false THEN"),
    ("prepare", "IF undoes IS NOT NULL THEN", "IF false THEN"),
    ("branch", "IF why IS NOT NULL AND pg_try", "IF why IS NOT NULL OR false AND pg_try"),
    ("branch", "IF why IS NOT NULL AND", "IF why IS NOT NULL AND operation = 'abort' AND"),
    ("branch", "IF why IS NOT NULL AND", "IF why IS NOT NULL AND operation <> 'abort' AND"),
    ("branch", "known.state IN (decided, 'read_only')", "known.state IN ('committed', 'aborted')"),
    ("branch", "known.state IN (decided, 'read_only')", "known.state IN (decided, 'unknown')"),
    ("branch", "AND expects <> '' AND", "AND false AND"),
    ("branch", "known.state = 'unknown' AND NOT is_free", "false"),
    ("branch", "operation IN ('promise', 'seal')", "operation = 'promise'"),
    ("branch", "operation IN ('promise', 'seal')", "operation = 'seal'"),
    ("branch", "AND call ->> 'value' = 'aborted'", ""),
    ("branch", "ELSIF known.state <> 'prepared' THEN", "ELSIF false THEN"),
    ("branch", "IF branch.promised_round = 0 THEN", "IF true THEN"),
    ("branch", "ELSIF branch.accepted_round IS DISTINCT FROM 0 THEN", "ELSE"),
    ("ballots", "boolean := state = 'prepared' AND", "boolean :="),
    ("ballots", "THEN (round, proposer) > (", "THEN (round, proposer) >= ("),
    ("ballots", "ELSE (round, proposer) >= (", "ELSE (9, 9) >= ("),
    ("ballots", "IF branch.accepted_value IS NOT NULL THEN", "IF false THEN"),
    ("ballots", "promised_proposer) = (round, proposer)", "promised_proposer) = (0, 0)"),
    ("recovery", "WHERE p.gid = concordat_gid(b.xid, b.branch)) LIMIT", "WHERE false) LIMIT"),
    ("recovery", "IF keep_days > 0 AND", "IF false AND"),
    ("recovery", "now() - keep_days * interval '1 day'", "now()"),
]
OF_RESERVATIONS = [
    ("prepare", "IF branch.payload IS NOT NULL AND concordat_is_one_phase", "IF false AND concordat_is_one_phase"),
    ("branch", "OR concordat_is_reserved(the_xid, the_branch);", ";"),
    ("branch", "AND concordat_is_one_phase(branch.context)", "AND false"),
    ("branch", "ELSIF known.state = 'prepared' OR operation", "ELSIF operation"),
    ("reservations", "0)) THEN\n        RETURN NULL;", "1)) THEN\n        RETURN NULL;"),
    ("reservations", "WHEN 'commit' THEN is_voted", "WHEN 'commit' THEN true"),
    ("reservations", "ELSE branch.reserved END", "ELSE true END"),
    ("reservations", "reserved = (operation = 'prepare')", "reserved = true"),
    ("recovery", "AND concordat_is_one_phase(r.context)", "AND false"),
    ("recovery", "AND concordat_is_one_phase(r.context)", ""),
    ("recovery", "AND NOT b.reserved", ""),
]
# What lies outside the model, with the test that notices it.
OF_OTHER_TESTS = {
    identity.test_the_stories_of_uses: [
        ("prepare", "IF right(stored, 16) <> right(its_use, 16) THEN", "IF false THEN"),
        ("prepare", "AND concordat_is_one_phase(call) AND known.state <> 'unknown'", "AND false"),
        ("prepare", "WHEN branch.context IS NULL THEN concordat_keep_use", "WHEN true THEN concordat_keep_use"),
        ("identity", "concordat_outcome ended WHERE", "concordat_outcome ended WHERE false AND"),
        ("identity", "THEN earlier ELSE told", "THEN told ELSE told"),
        ("identity", "THEN earlier ELSE told", "THEN earlier ELSE earlier"),
        ("identity", "IF concordat_use_of(call) IS NULL OR", "IF"),
        ("identity", "IF state NOT IN ('prepared', 'committed')", "IF false"),
        ("identity", "< 604800", "< 0"),
        ("identity", "< 604800", ">= 0"),
        ("identity", "AND step.outcome <> 'aborted'", ""),
        ("identity", "left(first_use, 33) <> left(its_use, 33)", "false"),
        ("identity", "left(first_use, 33) <> left(its_use, 33)", "first_use <> its_use"),
        ("identity", "AND first_use <> its_use", "AND false"),
        ("identity", "AND first_use <> its_use", ""),
    ],
    identity.test_a_use_lasts_as_long_as_its_outcome: [
        ("identity", "the_use) <> the_use THEN", "the_use) = '' THEN"),
        ("identity", "(o.xid, o.branch) = (u.xid, u.branch)", "false"),
        ("identity", "(b.xid, b.branch) = (u.xid, u.branch)", "false"),
        ("identity", "SET context = NULL, payload = NULL", "SET context = NULL"),
        ("prepare", "SELECT branch.context, NULL, NULL INTO told, work, here;", ""),
    ],
    identity.test_a_use_whose_work_was_never_done: [
        ("identity", "DO UPDATE SET first_use = excluded.first_use", "DO NOTHING"),
        ("identity", "ELSIF its_use IS NOT NULL THEN", "ELSIF false THEN"),
    ],
    identity.test_no_branch_is_prepared_after_the_check_of_an_abort: [
        ("identity", "AND NOT is_idle", "AND false"),
        ("identity", "ELSIF state = 'unknown' THEN", "ELSIF false THEN"),
    ],
    identity.test_replicas_that_start_together_get_one_id: [
        ("identity", "PERFORM pg_advisory_xact_lock(", "PERFORM ("),
        ("identity", "WHERE NOT EXISTS (SELECT FROM concordat_identity)", ""),
        ("identity", "nullif(earlier, '')", "NULL"),
    ],
    proposer.test_an_acceptor_counts_once_and_odd_answers_not_at_all: [
        ("ballots", "count(DISTINCT acceptor)", "count(acceptor)"),
        ("ballots", "ELSIF (granted >= (", "ELSIF (9 >= ("),
    ],
    proposer.test_the_highest_accepted_ballot_wins: [("ballots", "::bigint DESC NULLS LAST", "::bigint")],
    proposer.test_one_ballot_proposes_one_value: [("ballots", "OR (branch.accepted_round,", "OR (-1,")],
    proposer.test_participants_take_turns_and_two_phase_branches_never_propose: [("ballots", "= '3pc'", "<> ''")],
    joining_functions.test_a_part_votes_only_when_it_is_prepared_and_keeps_others_out: [
        ("joining", ":= pg_try_advisory_xact_lock(lock_key)", ":= true"),
        ("joining", "pg_try_advisory_xact_lock_shared(lock_key)", "true"),
        ("joining", "pg_try_advisory_xact_lock(hashtextextended(concordat_gid(the_xid, the_branch), 0))", "true"),
        ("joining", ".state = 'unknown'", ".state = ''"),
    ],
    joining_functions.test_a_part_cannot_claim_after_its_abort_or_outside_its_transaction: [
        ("joining", "IF EXISTS (SELECT FROM concordat_o", "IF false AND EXISTS (SELECT FROM concordat_o"),
        ("joining", "IF current_setting('concordat.claimed'", "IF false AND current_setting('concordat.claimed'"),
    ],
    fence.test_in_plain_sql: [("locks", "ELSIF newest IS DISTINCT FROM holder THEN", "ELSIF false THEN")],
    functions.test_work_that_ends_its_transaction_is_refused: [
        ("prepare", "IF current_setting('concordat.claimed'", "IF false AND current_setting('concordat.claimed'"),
        ("branch", "IF has_left THEN", "IF false THEN"),
    ],
    claims.test_serializable_branches_do_not_conflict_with_each_other: [("prepare", "<> 'serializable'", "<> ''")],
    claims.test_a_step_claims_only_a_new_branch_at_each_level: [
        ("prepare", "WHEN unique_violation THEN RETURN false", "WHEN unique_violation THEN NULL"),
        ("prepare", "WHERE b.reserved AND", "WHERE false AND"),
        ("prepare", "AND r.reserved)", "AND false)"),
    ],
    functions.test_other_isolation_levels_are_refused_where_they_could_judge_wrongly: [
        ("branch", "<> 'read committed' THEN", "= '' THEN"),
    ],
    functions.test_results_are_limited_and_passed_on_as_they_are: [("prepare", "> 16384", "> 99999")],
    functions.test_a_consumer_acts_on_a_record_once: [
        ("inbox", "DO NOTHING;\n    IF FOUND THEN", "DO NOTHING;\n    IF true THEN")
    ],
    guarded_work.test_a_claim_with_autocommit_fails_before_the_work: [
        (
            "prepare",
            "EXECUTE format('DECLARE concordat_guard NO SCROLL CURSOR WITH HOLD",
            "EXECUTE format('DECLARE concordat_guard NO SCROLL CURSOR",
        )
    ],
    guarded_work.test_outcomes_name_the_branches_that_have_ended: [("recovery", "WHERE p.gid IS NULL AND", "WHERE")],
    reservation_functions.test_no_other_call_refuses_a_reserved_branch: [
        ("branch", "WHERE NOT concordat_is_reserved(the_xid, the_branch)", ""),
    ],
    reservation_functions.test_an_old_snapshot_does_not_reserve_a_sealed_branch: [
        ("reservations", "<> 'read committed' THEN", "= '' THEN"),
    ],
    reservation_functions.test_a_reserved_branch_takes_no_other_work_and_has_no_outcome: [
        ("prepare", "AND b.reserved)\n    ON", "AND false)\n    ON"),
    ],
}
OTHERS = [(test, guard) for test, guards in OF_OTHER_TESTS.items() for guard in guards]


@pytest.mark.parametrize("reserves", [False, True], ids=["prepared", "reserved"])
@pytest.mark.parametrize("kind", [Functions, Sdk])
def test_every_schedule_follows_the_model(database, kind, reserves):
    subject = kind(database, reserves)
    for seed in SEEDS:
        Schedule(subject, seed).run()
    assert (database.prepared(), subject.in_doubt()) == ([], [])


@pytest.mark.parametrize("guard", some(OF_PREPARED_BRANCHES + OF_RESERVATIONS), ids=lambda guard: guard[1][:40])
def test_a_broken_guard_is_noticed(database, tmp_path, guard):
    file, right, broken = guard
    subject = Functions(database, reserves=guard in OF_RESERVATIONS)
    up, down = CorrectedSql(tmp_path).edit(f"postgresql/{file}.sql", right, broken).generate()
    database.execute(up)
    # A call during the work must be told "later" at once. Without a guard, it waits for the work's claim.
    errors = psycopg.errors
    noticed = (Mismatch, errors.UniqueViolation, errors.InvalidTransactionState, errors.LockNotAvailable)
    with pytest.raises(noticed):
        for seed in range(300):
            Schedule(subject, seed).run(races=False)
    database.execute(down)
    Schedule(subject, seed).run(races=False)


@pytest.mark.parametrize(("test", "guard"), some(OTHERS))
def test_another_test_notices_a_broken_guard(database, tmp_path, request, test, guard):
    up, _ = CorrectedSql(tmp_path).edit(f"postgresql/{guard[0]}.sql", *guard[1:]).generate()
    database.execute(up)
    fixtures = [request.getfixturevalue(name) for name in inspect.signature(test).parameters]
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        test(*fixtures)


def test_each_listed_guard_is_in_the_sources():
    for file, right, _ in OF_PREPARED_BRANCHES + OF_RESERVATIONS + [guard for _, guard in OTHERS]:
        assert (SOURCE / f"migrations/functions/postgresql/{file}.sql").read_text(encoding="utf-8").count(right) == 1, (
            right
        )
