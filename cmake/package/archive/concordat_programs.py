"""The commands concordatd, concordat and concordat-relay. Each replaces the interpreter by its program."""

import os
import signal
import sys


def _run(name: str) -> None:
    # Python ignores these signals, and the program would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    program = os.path.join(os.path.dirname(__file__), "bin", name)
    os.execv(program, [program, *sys.argv[1:]])


def concordatd() -> None:
    _run("concordatd")


def concordat() -> None:
    _run("concordat")


def concordat_relay() -> None:
    _run("concordat-relay")
