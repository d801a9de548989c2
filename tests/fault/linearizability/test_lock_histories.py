"""Whatever happens to the nodes, no two clients believe in one lock, and a database takes no write of an earlier holder late."""

from __future__ import annotations

import os
import random
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from clients import FAST
from faults import Faults
from lock_history import LockClient, LockHistory
from machines import MachineCluster, in_own_network
from postgres import UNSYNCED, PostgresCluster
from stack import program

ROUNDS = int(os.environ.get("CONCORDAT_HISTORIES", "1"))
CLIENTS = 8
SECONDS = 25


@pytest.fixture(scope="module")
def database() -> Iterator[PostgresCluster]:
    """Outside of the test's network, which reaches it by its socket."""
    with PostgresCluster(settings=UNSYNCED) as server:
        subprocess.run([program("concordat"), "schema", "apply", "--database", server.url()], check=True, capture_output=True)
        server.directory.chmod(0o755)  # in its network the test is another user
        server.execute("postgres", "CREATE TABLE journal (number bigserial PRIMARY KEY, resource text NOT NULL, token bigint NOT NULL)")
        yield server


@in_own_network
def test_locks_have_one_holder(tmp_path: Path, database: PostgresCluster, rng: random.Random, count: int) -> None:
    with MachineCluster(count, tmp_path, FAST) as cluster:
        cluster.start()
        number = empty = 0
        while number < ROUNDS:
            history = LockHistory(cluster.urls, database.socket_url())
            faults = Faults(cluster, rng)
            is_over = threading.Event()
            clients = [LockClient(history, rng.randrange(2**32)) for _ in range(CLIENTS)]
            with ThreadPoolExecutor(CLIENTS) as pool:
                runs = [pool.submit(client.run, is_over) for client in clients]
                timer = threading.Timer(SECONDS, is_over.set)
                timer.start()
                try:
                    faults.run(is_over, longest_break=4)  # or hardly anybody gets a lock
                finally:
                    timer.cancel()
                    is_over.set()
                for run in runs:
                    run.result()
            print(f"{count} nodes, locks {number}: {len(history.holds)} holds, {history.late_writes} late writes refused", faults.done, flush=True)
            assert history.violations() == [], cluster.log_tails()
            # Each new leader gives abandoned sessions a whole lease. A history in which they kept all locks shows nothing.
            number, empty = (number + 1, 0) if history.holds else (number, empty + 1)
            assert empty < 3, "no client gets a lock any more"
