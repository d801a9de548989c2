"""Replicas with the C++ SDK of 0.5.0 and of today serve one branch in turns. The libraries do so in tests/scenes."""

import contextlib
import subprocess

import pytest
import released
from branch_process import Database
from branch_schedules import SEEDS, MixedSchedule, over_http
from modelled_subjects import Sdk
from postgres import UNSYNCED, PostgresCluster
from stack import program


@pytest.fixture(scope="module")
def postgres():
    with PostgresCluster(settings=UNSYNCED) as cluster:
        yield cluster


class ReservationSchedule(MixedSchedule):
    """The SDK of 0.5.0 takes a reserved step for a prepare, also without other replicas, and stores it as one."""

    def needs_today(self, call):
        """These calls belong to another transaction with the same xid."""
        return (self.branch.state, call.operation) in (("prepared", "commit-one-phase"), ("confirming", "prepare"))

    def draw_alone(self):
        return self.draw() if self.is_step and self.may_be_released_work else super().draw_alone()

    def ask(self, call, send=None):
        """A seal between the two transactions of such a step gets 409, and its repetition gets the outcome."""
        answers, route = [], send or self.route(call)
        said = super().ask(call, lambda *request: answers.append(route(*request)) or answers[0])
        meets_released = self.may_be_released_work or answers[0]["replica"] == "0.5.0"
        return "later" if self.is_step and meets_released and (call.operation, said) == ("seal", "refused") else said

    def check_list(self):
        if self.branch.state == "confirming" and self.may_be_released_work:
            self.expect("the list for recovery", self.listed(), [["committed"], [None]])
        else:
            super().check_list()


@pytest.mark.parametrize(("style", "schedule"), [("prepared", MixedSchedule), ("reservation", ReservationSchedule)])
@pytest.mark.programs_of(released.commit_of("0.5.0"))
def test_every_schedule_follows_the_model(postgres, style, schedule):
    earlier = released.program(released.commit_of("0.5.0"), "branch_service")
    with contextlib.closing(Database(postgres)) as database:
        subprocess.run([program("concordat"), "schema", "apply", "--database", database.url], check=True, timeout=60)
        subject = Sdk(database, reserves=style == "reservation")
        subject.send_released = over_http(database.service(executable=earlier, style=style).port)
        for seed in SEEDS:
            schedule(subject, seed).run()
        assert (database.prepared(), subject.in_doubt()) == ([], [])
