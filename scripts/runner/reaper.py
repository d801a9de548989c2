"""Runs a command, and adopts the processes that it detaches.

Linux adds a process's time to that of the parent that waits for it. pg_ctl detaches PostgreSQL, so without this
program the server's time would be missing from its job.
"""

import ctypes
import os
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def main() -> int:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    # Python ignores these two signals, and the command must not inherit that.
    child = os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    for number in (signal.SIGINT, signal.SIGHUP):  # they reach the whole process group, and the command cleans up
        signal.signal(number, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda number, _: os.kill(child, number))
    while True:
        ended, status = os.wait()
        if ended == child:
            return int(status != 0)


if __name__ == "__main__":
    sys.exit(main())
