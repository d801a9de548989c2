"""Turns the names of jobs into everything that must run for them."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from . import commands
from .schedule import Build, Job


def plan(table: Sequence[Job], names: Collection[str]) -> list[Job]:
    """The named jobs with their steps and builds, in the table's order. A build stands before its first job."""
    steps = {step for job in table if job.name in names for step in job.after}
    chosen = [job for job in table if job.name in names or job.name in steps]
    table_names = {job.name for job in table}
    planned: dict[str, Job] = {}
    for job in chosen:
        if job.targets is None:
            planned[job.name] = job
            continue
        build = job.targets.build
        planned.setdefault(build.name, _job_of(build, chosen))
        planned[job.name] = replace(job, after=(build.name, *job.after))
    # All quick jobs that test a program wait for the build in the foreground, so it starts at once.
    return sorted(planned.values(), key=lambda job: job.name in table_names or job.background)


def _job_of(build: Build, jobs: Sequence[Job]) -> Job:
    targets = [name for job in jobs if job.targets and job.targets.build == build for name in job.targets.names]
    work = commands.build(build.preset, *dict.fromkeys(targets))
    return Job(build.name, work, build.needs, behind=build.behind, background=build.background, is_step=True)
