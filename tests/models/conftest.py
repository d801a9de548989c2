"""Limits the processor time of each test's own process. Its children have limits of their own."""

import signal

import pytest

PROCESSOR_SECONDS = 600


@pytest.fixture(autouse=True)
def limit_processor_time():
    def fail(*_):
        pytest.fail(f"the test used more than {PROCESSOR_SECONDS} s of processor time")

    before = signal.signal(signal.SIGPROF, fail)
    signal.setitimer(signal.ITIMER_PROF, PROCESSOR_SECONDS)
    yield
    signal.setitimer(signal.ITIMER_PROF, 0)
    signal.signal(signal.SIGPROF, before)
