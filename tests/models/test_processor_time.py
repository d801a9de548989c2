"""The limits that keep a search or a count from running forever."""

import sys
from subprocess import PIPE

import processor_time
import pytest


def test_a_process_that_computes_too_long_is_ended():
    with pytest.raises(processor_time.LimitExceeded, match="more than 1 s"):
        processor_time.run([sys.executable, "-c", "import time\nwhile time.process_time() < 10: pass"], 1)


def test_time_spent_waiting_does_not_count():
    assert processor_time.run(["sh", "-c", "sleep 1.5; echo awake"], 1).stdout == "awake\n"


def test_a_process_that_blocks_is_ended_with_its_children():
    with (
        pytest.raises(processor_time.LimitExceeded, match="no processor time"),
        processor_time.limited(["sh", "-c", "(sleep 30; echo alive); true"], 1, 0.2, stdout=PIPE) as process,
    ):
        output = process.stdout.read()
    assert output == ""
