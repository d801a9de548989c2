"""Runs a command that later chapters need while the story goes on."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from voice import DemoFailure, say

PROGRESS_SECONDS = 30.0


@contextmanager
def in_background(what: str, *command: str | Path, may_stop: bool) -> Iterator[Callable[[], None]]:
    """Yields a function that waits for the command, and raises DemoFailure with its output if it has failed.

    The command never outlives the block. It is terminated if `may_stop` is set, and otherwise awaited.
    """
    with (
        tempfile.TemporaryFile("w+", errors="replace") as output,
        subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=not may_stop
        ) as process,
    ):

        def wait() -> None:
            while process.poll() is None:
                say(f"   waiting for {what}")
                try:
                    process.wait(PROGRESS_SECONDS)
                except subprocess.TimeoutExpired:
                    continue
            if process.returncode != 0:
                output.seek(0)
                raise DemoFailure(f"{what} failed\n{output.read()}")

        try:
            yield wait
        finally:
            if may_stop:
                process.terminate()
            elif process.poll() is None:
                say(f"   waiting for {what}, which must not be interrupted")
            process.wait()
