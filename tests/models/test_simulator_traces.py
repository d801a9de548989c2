"""What the simulator does is what the models were checked for."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import check_traces
import processor_time

SEEDS = 25
PROCESSOR_SECONDS = 600


def test_the_simulator_takes_every_row_and_nothing_else(capsys):
    """What the code does in many faulty runs is what the models were checked for, all of it."""
    program = Path(os.environ["CONCORDAT_BUILD_DIR"]) / "bin" / "simulation_trace"
    replay = check_traces.Replay()
    with processor_time.limited([program, "1", str(SEEDS)], PROCESSOR_SECONDS, stdout=subprocess.PIPE) as running:
        for run in check_traces.split_runs(running.stdout):
            replay.run(run)
    assert running.returncode == 0
    with capsys.disabled():
        print("\n" + replay.summary())
    assert replay.runs == SEEDS
    assert replay.missing() == []
