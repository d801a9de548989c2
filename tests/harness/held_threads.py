"""Single threads of a process of one's own that stand still while the others go on.

By ptrace: a signal would stop all of them. Threading: the thread that holds one lets it go.
"""

import contextlib
import ctypes
import os
from pathlib import Path

_LIBC = ctypes.CDLL(None, use_errno=True)
_PTRACE_ATTACH, _PTRACE_DETACH, _WALL = 16, 17, 0x40000000  # sys/ptrace.h, sys/wait.h


def _trace(request, thread):
    """ptrace(2) without address and data."""
    if _LIBC.ptrace(ctypes.c_long(request), ctypes.c_long(thread), None, None) == -1:
        raise OSError(ctypes.get_errno(), f"ptrace request {request} of {thread}")


def threads_named(process, name):
    """Ids of the threads whose name begins so."""
    names = {int(task.name): (task / "comm").read_text().strip() for task in Path(f"/proc/{process}/task").iterdir()}
    found = [thread for thread, known in names.items() if known.startswith(name)]
    assert found, f"no thread is called {name}: {names}"
    return found


@contextlib.contextmanager
def held(threads):
    taken = []
    try:
        for thread in threads:
            _trace(_PTRACE_ATTACH, thread)
            taken.append(thread)
            os.waitpid(thread, _WALL)
        yield
    finally:
        for thread in taken:
            _trace(_PTRACE_DETACH, thread)
