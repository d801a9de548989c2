"""The procedures and the C++ SDK follow one model, and the schedules notice each broken guard of the SQL."""

import guards
import pytest
from branch_schedules import SEEDS, Mismatch, Schedule
from corrected_sql import CorrectedSql
from mysql_branches import EVERY_STYLE
from mysql_subjects import Procedures, Sdk
from test_mysql_schema import run_whole

MODELLED_BUGS, OTHER_BUGS = guards.in_functions("mysql")


@pytest.mark.parametrize("style", EVERY_STYLE)
@pytest.mark.parametrize("kind", [Procedures, Sdk])
def test_every_schedule_follows_the_model(database, kind):
    with kind(database) as subject:
        for seed in SEEDS:
            Schedule(subject, seed).run()
    assert database.undecided() == []


@pytest.mark.sampled("style", "bug")
@pytest.mark.parametrize(("style", "bug"), [(bug.last_parameter, bug) for bug in MODELLED_BUGS], ids=str)
def test_a_broken_guard_is_noticed(database, tmp_path, bug):
    sources = CorrectedSql(tmp_path)
    run_whole(database, *sources.plant(bug).generate())
    with Procedures(database) as subject, pytest.raises(Mismatch):
        for seed in range(300):
            Schedule(subject, seed).run(races=False)
    run_whole(database, *sources.revert().generate())
    with Procedures(database) as subject:
        Schedule(subject, seed).run(races=False)


@pytest.mark.parametrize("style", ["reservations_on_mariadb"])
@pytest.mark.sampled("bug", keep=2)
@pytest.mark.parametrize("bug", OTHER_BUGS, ids=str)
def test_another_test_notices_a_broken_guard(database, tmp_path, request, bug):
    (up,) = CorrectedSql(tmp_path).plant(bug).generate()
    run_whole(database, up)
    test = bug.bound_test(request)
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        test()
