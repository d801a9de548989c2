"""Tests with real processes take their choices from CONCORDAT_SEED."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
HARNESS = TESTS / "harness"
FOLDERS = ("harness", "integration", "fault", "package/services", "languages", "../participant-sdk/python/tests")
# The global generator, a generator without a seed, and hash(), which differs from process to process.
UNSEEDED = re.compile(r"(?<![\w.])(random\.([a-z_]+\(|SystemRandom|Random\(\))|hash\()")
# run_seed.py draws the seed. Ports must differ between runs that have the same seed.
EXEMPT = (HARNESS / "run_seed.py", HARNESS / "ports.py")


def choices(seed):
    source = "from run_seed import *; print(generator('a test').random(), generator_for('a client').random())"
    environment = {**os.environ, "CONCORDAT_SEED": seed, "PYTHONPATH": str(HARNESS)}
    return subprocess.check_output([sys.executable, "-c", source], env=environment, text=True).splitlines()


def test_a_seed_repeats_the_choices_and_is_printed():
    announcement, drawn = choices("7")
    assert "CONCORDAT_SEED=7 " in announcement
    assert choices("7")[1] == drawn
    assert set(choices("8")[1].split()).isdisjoint(drawn.split())


def test_no_test_chooses_without_the_seed():
    files = [path for folder in FOLDERS for path in (TESTS / folder).rglob("*.py") if path not in EXEMPT]
    assert [str(path) for path in files if UNSEEDED.search(path.read_text(encoding="utf-8"))] == []
