"""The program behind scripts/test. It runs before any Python package is installed, so it imports none.

jobs.py       the table of jobs: what each runs, builds and needs
changes.py    the jobs that a changed file concerns
plan.py       adds the builds to the chosen jobs
seeds.py      the seed of a run, and the seeds that have failed
schedule.py   runs jobs side by side
commands.py   calls ninja, ctest and pytest
results.py    counts what they report
summary.py    the last lines of a run
"""
