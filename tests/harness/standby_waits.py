"""Cancels PostgreSQL's waits for a synchronous standby, as a job does that ends hanging statements."""

from concurrent.futures import ThreadPoolExecutor

from stack import wait_until

_WAITS = """SELECT pid, query_start, backend_xid::text FROM pg_stat_activity
             WHERE wait_event = 'SyncRep' AND datname = current_database()"""
_MOST_WAITS = 20  # A service may repeat its write instead of answering.


class Canceller:
    """Sends calls to a service whose database lacks its standby. Calls that still run at the end are left alone."""

    def __init__(self, postgres, database):
        self._postgres, self._database = postgres, database
        self._threads = ThreadPoolExecutor(32)
        self._cancelled = set()
        self._calls = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._threads.shutdown(wait=False)

    def during(self, task):
        """Runs the task on a thread. Returns its future, and the number of waits that were cancelled meanwhile."""
        before, future = len(self._cancelled), self._threads.submit(task)
        wait_until(lambda: future.done() or self._cancel() >= before + _MOST_WAITS, "the call ends")
        return future, len(self._cancelled) - before

    def withholds(self, send, what):
        """Repeats `send` until a wait was cancelled during it. Fails unless each call gets 500 or 503."""

        def has_waited():
            answer, waits = self.during(send)
            self._calls.append((what, answer))
            for name, earlier in self._calls:
                assert not earlier.done() or earlier.result().status in (500, 503), f"{name}: {earlier.result().text}"
            return waits

        wait_until(has_waited, f"{what} waits for the standby")

    def _cancel(self):
        """Signals each wait once, because a second signal could hit the next statement. Returns the total."""
        for wait in set(self._postgres.execute(self._database, _WAITS)) - self._cancelled:
            self._postgres.execute(self._database, f"SELECT pg_cancel_backend({wait[0]})")
            self._cancelled.add(wait)
        return len(self._cancelled)
