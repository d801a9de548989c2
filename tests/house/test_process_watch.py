"""A wait of the harness fails at once when a process has ended that should still run."""

from __future__ import annotations

import multiprocessing
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

HARNESS = Path(__file__).resolve().parents[1] / "harness"

import process_watch
from process_watch import ProcessEnded, Watch
from stack import Program, StackFailure, wait_until

SECONDS = 20  # A wait that misses the exit ends after this time, with another error.
ENDS = "echo last words; exit 3"
STAYS = "exec sleep 600"


@pytest.fixture
def start(tmp_path):
    """start(script): a running Program, which is killed after the test."""
    programs = []

    def started(script, name="victim"):
        programs.append(Program(name, ["sh", "-c", script], tmp_path / f"{name}.log"))
        programs[-1].start()
        return programs[-1]

    yield started
    for program in programs:
        program.kill()


def wait_in_vain():
    wait_until(lambda: False, "nothing", SECONDS)


def wait_briefly():
    answers = iter((False, True))
    wait_until(lambda: next(answers), "the second poll")


def test_a_wait_reports_name_exit_code_and_log(start):
    start(ENDS)
    with pytest.raises(ProcessEnded, match=r"(?s)victim ended unexpectedly with exit code 3\n.*last words"):
        wait_in_vain()


def test_a_signal_from_elsewhere_is_named(start):
    os.kill(start(STAYS).pid, signal.SIGKILL)
    with pytest.raises(ProcessEnded, match=r"exit code -9 \(Killed\)"):
        wait_in_vain()


def test_the_exit_explains_an_error_of_the_condition(start):
    program = start(STAYS)

    def refused():
        os.kill(program.pid, signal.SIGKILL)
        program.process.wait()
        raise ConnectionRefusedError

    with pytest.raises(ProcessEnded):
        wait_until(refused, "an answer")


def test_the_wait_for_another_exit_fails_too(start):
    start(ENDS)
    with pytest.raises(ProcessEnded, match="victim"):
        start(STAYS, "other").wait_for_exit(SECONDS)


def test_every_waiting_thread_fails(start):
    with ThreadPoolExecutor(4) as pool:
        waits = [pool.submit(wait_in_vain) for _ in range(4)]
        start(ENDS)
    assert [type(wait.exception()) for wait in waits] == [ProcessEnded] * 4


@pytest.mark.parametrize(
    "end",
    [Program.kill, Program.terminate, lambda one: one.process.kill(), lambda one: one.send_signal(signal.SIGTERM)],
    ids=["kill", "terminate", "process.kill", "send_signal"],
)
def test_a_process_that_the_test_ends_is_no_failure(start, end):
    program = start(STAYS)
    end(program)
    program.process.wait()
    wait_briefly()


def test_a_signal_that_should_not_end_the_process_excuses_nothing(start):
    start(STAYS).send_signal(signal.SIGUSR1)
    with pytest.raises(ProcessEnded):
        wait_in_vain()


WITH_THREADS = """
import signal, threading
for _ in range(16):
    threading.Thread(target=signal.pause).start()
print("ready", flush=True)
signal.pause()
"""


def test_a_pause_returns_when_every_thread_has_stopped(start):
    program = start(f"exec {sys.executable} -c '{WITH_THREADS}'")
    wait_until(lambda: "ready" in program.log_tail(), "its threads", SECONDS)
    threads = list(Path(f"/proc/{program.pid}/task").iterdir())
    assert len(threads) == 17
    for _ in range(50):
        program.pause()
        assert all("T (stopped)" in (thread / "status").read_text() for thread in reversed(threads))
        program.resume()


def test_kill_and_restart_do_not_hide_an_earlier_exit(start):
    program = start(ENDS)
    os.waitid(os.P_PID, program.pid, os.WEXITED | os.WNOWAIT)
    program.kill()
    program.command[-1] = STAYS
    program.start()
    with pytest.raises(ProcessEnded, match="exit code 3"):
        wait_briefly()


@pytest.mark.parametrize("expect", [Program.wait_for_exit, lambda one: one.watch.expect_exit()], ids=["wait", "expect"])
def test_an_expected_exit_covers_one_run(start, expect):
    program = start(ENDS)
    program.process.wait()
    expect(program)
    wait_briefly()
    program.start()
    with pytest.raises(ProcessEnded):
        wait_in_vain()


def test_allowed_exit_codes_cover_all_runs_and_no_other_code(start):
    program = start(STAYS)
    program.watch.allow_exits(-signal.SIGKILL)
    for _ in range(2):
        os.kill(program.pid, signal.SIGKILL)
        program.process.wait()
        wait_briefly()
        program.start()
    os.kill(program.pid, signal.SIGUSR1)
    with pytest.raises(ProcessEnded):
        wait_in_vain()


def test_a_server_that_is_no_child_is_watched_by_its_id():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as server:
        Watch("server", lambda: "its log").follow(server.pid)
        wait_briefly()
        server.stdin.close()
        with pytest.raises(ProcessEnded, match="server ended unexpectedly with exit code unknown\nits log"):
            wait_in_vain()


def test_a_separate_thread_keeps_its_exits_to_itself(start):
    has_failed, may_leave = threading.Event(), threading.Event()

    def lane():
        with process_watch.separately():
            try:
                start(ENDS)
                wait_in_vain()
            finally:
                has_failed.set()
                may_leave.wait(SECONDS)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(lane)
        has_failed.wait()
        wait_briefly()
        may_leave.set()
    assert isinstance(running.exception(), ProcessEnded)


def test_a_forked_test_ignores_the_processes_of_its_parent(start):
    start(ENDS).process.wait()
    child = multiprocessing.get_context("fork").Process(target=wait_briefly)
    child.start()
    child.join()
    assert child.exitcode == 0


def test_a_deadline_is_still_reported(start):
    start(STAYS)
    with pytest.raises(StackFailure, match="in vain: nothing"):
        wait_until(lambda: False, "nothing", 0)


TESTS_IN_A_ROW = """
import os, signal
import pytest
from stack import Program, wait_until

def started(name, folder):
    program = Program(name, ["sleep", "600"], folder / name)
    program.start()
    return program

def crash(program):
    os.kill(program.pid, signal.SIGKILL)
    os.waitid(os.P_PID, program.pid, os.WEXITED | os.WNOWAIT)

def wait():
    wait_until(lambda: True, "nothing")

@pytest.fixture(scope="session")
def shared(tmp_path_factory):
    return started("shared", tmp_path_factory.mktemp("shared"))

@pytest.fixture
def repaired(shared):
    yield shared
    shared.start()
    wait()

@pytest.fixture
def own(tmp_path):
    program = started("own", tmp_path)
    yield program
    program.kill()

forgotten = []

def test_fails_for_a_shared_process(repaired): crash(repaired); wait()
def test_passes_after_that(shared): wait()
def test_passes_without_a_wait(own): crash(own)
def test_passes_after_an_exit_that_no_wait_saw(): wait()
def test_passes_and_leaves_a_process(tmp_path): forgotten.append(started("forgotten", tmp_path))
def test_passes_when_that_process_ends(): crash(forgotten[0]); wait()
def test_passes_and_restarts_the_shared_process(shared): shared.kill(); shared.start()
def test_fails_for_the_restarted_process(shared): crash(shared); wait()
"""


def test_an_exit_fails_one_test_only(tmp_path):
    (tmp_path / "test_row.py").write_text(TESTS_IN_A_ROW, encoding="ascii")
    command = [sys.executable, "-m", "pytest", "-q", "-rfE", "-p", "no:cacheprovider"]
    command += ["-o", f"pythonpath='{HARNESS}'"]
    command.append(f"--basetemp={tmp_path / 'temporary'}")
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
    failed = [line.split()[1] for line in output.splitlines() if line.startswith(("FAILED", "ERROR"))]
    assert failed == [
        "test_row.py::test_fails_for_a_shared_process",
        "test_row.py::test_fails_for_the_restarted_process",
    ], output
    assert "2 failed, 6 passed" in output
