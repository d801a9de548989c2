"""Recognizes servers that load the application in a master, whose workers inherit all that it has opened."""

from __future__ import annotations

import os
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any

_SETTINGS_OF_SERVERS = {"uvicorn.server": "config", "gunicorn.workers.base": "cfg"}  # the attribute, by module
_gunicorn_masters: set[int] = set()


def is_master() -> bool:
    """Tells whether this process forks the workers. Under gunicorn, `start_in_workers` must have run."""
    return os.getpid() in _gunicorn_masters or _uwsgi_master() is not None


def start_in_workers(start: Callable[[], None]) -> bool:
    """If a master is loading the application, lets each worker call `start`, and returns True."""
    master = os.getpid()

    def spawn() -> None:  # a worker handles no signals yet, so it must not wait for the database
        threading.Thread(target=start, name="concordat-start", daemon=True).start()

    def after_any_fork() -> None:
        if os.getppid() == master and _is_in_gunicorn("spawn_worker"):
            spawn()

    if _is_in_gunicorn("setup"):
        _gunicorn_masters.add(master)
        os.register_at_fork(after_in_child=after_any_fork)
        return True
    if uwsgi := _uwsgi_master():
        earlier = getattr(uwsgi, "post_fork_hook", lambda: None)

        def after_fork() -> None:
            earlier()
            spawn()

        uwsgi.post_fork_hook = after_fork
    return uwsgi is not None


def has_other_workers() -> bool:
    """Tells whether the caller runs on the main thread of one of several workers of uvicorn or gunicorn."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if settings := _SETTINGS_OF_SERVERS.get(frame.f_globals.get("__name__", "")):
            return getattr(getattr(frame.f_locals.get("self"), settings, None), "workers", 1) > 1
    return False


def _is_in_gunicorn(function: str) -> bool:
    callers = (
        (frame.f_globals.get("__name__"), frame.f_code.co_name) for frame, _ in traceback.walk_stack(sys._getframe())
    )
    return ("gunicorn.arbiter", function) in callers


def _uwsgi_master() -> Any:
    uwsgi: Any = sys.modules.get("uwsgi")
    return uwsgi if hasattr(uwsgi, "worker_id") and uwsgi.worker_id() == uwsgi.mule_id() == 0 else None
