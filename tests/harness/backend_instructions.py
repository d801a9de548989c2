"""Counts the instructions that PostgreSQL needs for statements. The server runs as one process under Cachegrind."""

import os
import re
import subprocess

WARM_UP = 8  # PostgreSQL settles on a generic plan after five executions
COUNTED = 40


def _count(server, database, statements):
    script, counts = server.directory / "script.sql", server.directory / "counts"
    script.write_text("".join(f"{statement};\n\n" for statement in statements), encoding="utf-8")
    command = ["valgrind", "-q", "--tool=cachegrind", "--cache-sim=no", f"--cachegrind-out-file={counts}"]
    command += [
        server.binaries / "postgres",
        "--single",
        "-j",
        "-F",
        "-D",
        server.data,
        "-c",
        "exit_on_error=on",
        database,
    ]
    with script.open(encoding="utf-8") as lines:
        user = "postgres" if os.geteuid() == 0 else None
        done = subprocess.run(
            command, stdin=lines, user=user, cwd=server.directory, capture_output=True, text=True, check=False
        )
    assert done.returncode == 0, done.stderr
    return int(re.search(r"^summary: (\d+)", counts.read_text(encoding="utf-8"), re.MULTILINE)[1])


def prices(server, database, set_up, ways):
    """The instructions of one use of each way. A way takes a new name, and returns its statements.

    The server must be stopped. Each run begins with `set_up` and warms all ways up, and the first run does only that.
    """

    def run(number, counted):
        uses = [*ways.values()] * WARM_UP + counted
        return _count(
            server, database, [*set_up, *(one for at, way in enumerate(uses) for one in way(f"r{number}-{at}"))]
        )

    base = run(0, [])
    return {
        name: (run(number, [way] * COUNTED) - base) // COUNTED for number, (name, way) in enumerate(ways.items(), 1)
    }
