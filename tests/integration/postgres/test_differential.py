"""Generated handlers commit the same rows through the C++ SDK as on a bare connection: see programs/differential.cpp.

CONCORDAT_HANDLERS sets their number. Half of them run through a transaction pool. Further ones run as steps in batches.
"""

import json
import os
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import run_seed
from pgbouncer import PgBouncer
from postgres import UNSYNCED, PostgresCluster
from stack import program

HANDLERS = int(os.environ.get("CONCORDAT_HANDLERS", "400"))
IN_A_ROUND, PROCESSES = 200, 2


@pytest.mark.timeout(120 + HANDLERS // 5)
def test_handlers_commit_what_plain_execution_commits():
    rounds = -(-HANDLERS // IN_A_ROUND // PROCESSES)
    first = run_seed.generator("the differential test").randrange(2**32)

    def play(number):
        # Half of the handlers fail on purpose, and their errors would fill the log.
        settings = {"log_min_messages": "fatal", "timezone": ("UTC", "America/St_Johns")[number % 2]}
        settings["extra_float_digits"] = "0"
        with PostgresCluster(settings=UNSYNCED | settings) as server, PgBouncer(server, "transaction") as pooler:
            command = [program("differential"), server.url(), str(first + number * rounds), str(rounds)]
            command += [pooler.url("postgres")] * (number % 2)
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return Counter(json.loads(done.stdout))

    with ThreadPoolExecutor(PROCESSES) as pool:
        counts = sum(pool.map(play, range(PROCESSES)), Counter())
    print(dict(counts))
    assert counts.pop("steps that shared a commit") > counts.pop("steps in batches") / 10
    assert counts.total() >= HANDLERS
    assert min(counts["committed"], counts["refused"]) > HANDLERS / 10 > counts["refused by the SDK alone"]
