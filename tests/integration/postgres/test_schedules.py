"""The SQL functions and the C++ SDK follow one model, and the schedules notice each broken guard of the SQL."""

import guards
import psycopg
import pytest
from branch_schedules import SEEDS, Mismatch, Schedule
from corrected_sql import CorrectedSql
from modelled_subjects import Functions, Sdk, ThinFunctions

MODELLED_BUGS, OTHER_BUGS = guards.in_functions("postgresql")


@pytest.mark.parametrize("reserves", [False, True], ids=["prepared", "reserved"])
@pytest.mark.parametrize("kind", [Functions, Sdk])
def test_every_schedule_follows_the_model(database, kind, reserves):
    subject = kind(database, reserves)
    for seed in SEEDS:
        Schedule(subject, seed).run()
    assert (database.prepared(), subject.in_doubt()) == ([], [])


def test_another_payload_does_not_replace_that_of_an_ended_reservation(database):
    Schedule(Functions(database, reserves=True), 3952986930).run()


def test_the_thin_functions_follow_the_model(database):
    test_every_schedule_follows_the_model(database, ThinFunctions, reserves=False)


@pytest.mark.sampled("bug")
@pytest.mark.parametrize("bug", MODELLED_BUGS, ids=str)
def test_a_broken_guard_is_noticed(database, tmp_path, bug):
    subject = Functions(database, reserves=bug.last_parameter == "reserved")
    sources = CorrectedSql(tmp_path)
    database.execute(*sources.plant(bug).generate())
    # A call during the work must be told "later" at once. Without a guard, it waits for the work's claim.
    errors = psycopg.errors
    noticed = (Mismatch, errors.UniqueViolation, errors.InvalidTransactionState, errors.LockNotAvailable)
    with pytest.raises(noticed):
        for seed in range(300):
            Schedule(subject, seed).run(races=False)
    database.execute(*sources.revert().generate())
    Schedule(subject, seed).run(races=False)


@pytest.mark.sampled("bug", keep=2)
@pytest.mark.parametrize("bug", OTHER_BUGS, ids=str)
def test_another_test_notices_a_broken_guard(database, tmp_path, request, bug):
    (up,) = CorrectedSql(tmp_path).plant(bug).generate()
    database.execute(up)
    test = bug.bound_test(request)
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        test()
