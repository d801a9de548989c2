"""Runs a real coordinator node for a test."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
import sysconfig
import tempfile
import time
from collections.abc import Mapping
from typing import Self

from concordat_sdk._internal.client.client import Client

# The system chooses the port. The node ends with its standard input, and so with this process.
ARGUMENTS = ("--dev", "--until-eof", "--listen", "127.0.0.1:0")
SETTINGS = {"log.fsync": "false", "node.drain_deadline": "1s"}
READY = re.compile(r"concordatd is ready for development on (\S+)\n")
START_SECONDS = 60
STOP_SECONDS = 10
REMEDY = (
    "unpack the archive of Concordat's programs or install the wheel concordat-programs, "
    "and put concordatd on the PATH or its path in CONCORDATD"
)


def _installed_program() -> str:
    """The wheel's commands are not on the PATH unless its environment is activated."""
    return shutil.which("concordatd") or shutil.which("concordatd", path=sysconfig.get_path("scripts")) or "concordatd"


class DevNode:
    """Starts `concordatd --dev` on a free port, and waits until it is ready. Use it with `with`, or call `stop()`.

    program: the path of concordatd. Default: the variable CONCORDATD, or else the PATH, or else the wheel.
    settings: settings of the node, such as `{"transactions.default_timeout": "5s"}`.

    `url` is the node's base URL, and `client` a Client for it. Raises FileNotFoundError without the program, and
    RuntimeError with the node's log if it does not start.
    """

    def __init__(
        self, program: str | os.PathLike[str] | None = None, *, settings: Mapping[str, str] | None = None
    ) -> None:
        program = program or os.environ.get("CONCORDATD") or _installed_program()
        sets = [f"--set={key}={value}" for key, value in {**SETTINGS, **(settings or {})}.items()]
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 - stop() closes it. A full pipe would block the node
        self._log = ""
        try:
            self._process = subprocess.Popen(
                [program, *ARGUMENTS, *sets], stdin=subprocess.PIPE, stdout=self._file, stderr=self._file
            )
        except OSError as error:
            self._file.close()
            raise type(error)(f"{os.fspath(program)} cannot be run ({error.strerror}): {REMEDY}") from None
        try:
            self.url = self._wait_for_url()
        except BaseException:
            self.stop()
            raise
        self.client = Client([self.url])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def log(self) -> str:
        """Returns what the node has logged, also after it has stopped."""
        if not self._file.closed:
            descriptor = self._file.fileno()
            self._log = os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")
        return self._log

    def stop(self) -> None:
        """Stops the node, which deletes its data. Further calls do nothing."""
        if self._process.stdin:
            self._process.stdin.close()
        self._process.terminate()  # a forked child may still hold the pipe
        if not self._ends_within(STOP_SECONDS):
            self._process.kill()
            self._process.wait()
        self.log()
        self._file.close()

    def _wait_for_url(self) -> str:
        end = time.monotonic() + START_SECONDS
        while not (ready := READY.search(self.log())):
            if self._ends_within(0.01):
                raise RuntimeError(f"concordatd has ended with the status {self._process.returncode}:\n{self.log()}")
            if time.monotonic() > end:
                raise RuntimeError(f"concordatd is not ready after {START_SECONDS} s:\n{self.log()}")
        return ready[1]

    def _ends_within(self, seconds: float) -> bool:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(seconds)
        return self._process.returncode is not None
