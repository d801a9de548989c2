"""The program behind scripts/test. It runs before any Python package is installed, so it imports none.

jobs.py       the table of jobs: what each runs, builds and needs
budgets.py    the processor time that each job may use in continuous integration
campaigns.py  the table of what only scripts/campaign runs
choice.py     the jobs that the arguments name
cpp_tests.py  the C++ tests that an argument names
changes.py    the jobs that a changed file concerns
failures.py   the jobs that --failed repeats
stress.py     the busy loops of --stress
plan.py       adds the builds to the chosen jobs
programs.py   the folder with a job's programs
seeds.py      the seed of a run, and the seeds that have failed
schedule.py   runs jobs side by side
commands.py   calls ninja, ctest and pytest
results.py    counts what they report
summary.py    the last lines of a run
"""
