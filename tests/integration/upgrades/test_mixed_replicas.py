"""Replicas with the C++ SDK of the last release and of today serve one branch in turns."""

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


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_every_schedule_follows_the_model(postgres, style):
    earlier = released.program(released.LAST, "branch_service")
    with contextlib.closing(Database(postgres)) as database:
        subprocess.run([program("concordat"), "schema", "apply", "--database", database.url], check=True, timeout=60)
        subject = Sdk(database, reserves=style == "reservation")
        subject.send_released = over_http(database.service(executable=earlier, style=style).port)
        for seed in SEEDS:
            MixedSchedule(subject, seed).run()
        assert (database.prepared(), subject.in_doubt()) == ([], [])
