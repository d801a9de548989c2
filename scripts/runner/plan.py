"""Turns the chosen jobs into everything that must run for them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from . import commands, libraries
from .jobs import STEPS
from .programs import with_only
from .schedule import Build, Job


def plan(chosen: Sequence[Job]) -> list[Job]:
    """The builds, the other steps, and then the jobs in their order."""
    builds = dict.fromkeys(job.targets.build for job in chosen if job.targets)
    samples = any(job.samples for job in chosen)
    steps = [replace(step, samples=samples) for step in STEPS if any(step.name in job.after for job in chosen)]
    return [*(_job_of(build, chosen) for build in builds), *steps, *map(_with_programs, chosen)]


def _with_programs(job: Job) -> Job:
    after = (job.targets.build.name, *job.after) if job.targets else job.after
    work = with_only(job.targets, commands.BUILD, job.work)
    if job.samples and job.name in libraries.JOBS and not job.is_partial:
        work = libraries.remembering(work, commands.CACHE / "passed" / job.name, is_whole=not job.only_failed)
    return replace(job, work=work, after=after)


def _job_of(build: Build, jobs: Sequence[Job]) -> Job:
    targets = [name for job in jobs if job.targets and job.targets.build == build for name in job.targets.names]
    work = commands.build(build.preset, *dict.fromkeys(targets))
    return Job(
        build.name, work, build.needs, behind=build.behind, background=not build.first, first=build.first, is_step=True
    )
