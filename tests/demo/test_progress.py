"""What the demo prints while it compiles, with a ninja that stays in one step until its input ends."""

import importlib
import os
import subprocess
import sys

import pytest
from needs import SOURCE

SCRIPT = "import programs; programs.PROGRESS_SECONDS = 0.05; programs.compile_programs('demo', ('concordatd',))"


@pytest.mark.timeout(120)
def test_a_log_gets_lines_during_a_long_step_and_memory_limits_the_compilers(tmp_path):
    # scripts/compile-jobs prints the answer of awk, and this ninja shows its -j as the number of steps.
    for name, text in {"awk": "echo 77", "ninja": 'echo "[1/$4] Building"; exec cat'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    with subprocess.Popen(
        [sys.executable, "-B", "-c", SCRIPT],
        cwd=SOURCE / "scripts/story",
        env=os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as demo:
        steps = (line.partition(",")[0].strip() for line in demo.stdout if "step" in line)
        assert [next(steps), next(steps)] == ["step 1 of 77"] * 2
        demo.stdin.close()
        assert "Compiled in" in demo.stdout.read()


@pytest.fixture
def background(monkeypatch):
    monkeypatch.syspath_prepend(SOURCE / "scripts/story")
    return importlib.import_module("background")


def test_a_failed_command_in_the_background_shows_its_output(background):
    with (
        background.in_background("the build", "sh", "-c", "echo no space; false", may_stop=True) as wait,
        pytest.raises(background.DemoFailure, match="the build failed\nno space"),
    ):
        wait()


def test_an_interrupt_lets_an_installation_finish(background, tmp_path, monkeypatch):
    os.mkfifo(tmp_path / "said")
    monkeypatch.setattr(background, "say", (tmp_path / "said").write_text)
    command = ("cp", tmp_path / "said", tmp_path / "copy")
    with pytest.raises(KeyboardInterrupt), background.in_background("the installation", *command, may_stop=False):
        raise KeyboardInterrupt
    assert "waiting for the installation" in (tmp_path / "copy").read_text()
