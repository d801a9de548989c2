"""Runs `concordat snapshot`, and reads its snapshots from this process."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import psycopg
from stack import StackFailure, program

PATIENT = ("--limit", "2s", "--attempts", "60")  # a stalled machine breaks cuts


@dataclass(frozen=True)
class Snapshots:
    ids: dict[str, str]  # by participant
    sagas: set[str]


def database_options(urls: dict[str, str]) -> list[str]:
    return [f"--database={participant}={url}" for participant, url in urls.items()]


@contextmanager
def cut_snapshots(
    servers: Sequence[str], urls: dict[str, str], *options: str, attempts: int = 60
) -> Iterator[Snapshots]:
    """The snapshots of one cut, which last until the block ends. `urls` has the databases by participant."""
    variables = " ".join(f"$CONCORDAT_SNAPSHOT_{name.upper().replace('-', '_')}" for name in urls)
    command = [
        program("concordat"),
        "--server",
        ",".join(servers),
        *options,
        "snapshot",
        "--with-sagas",
        *PATIENT[:-1],
        str(attempts),
        *database_options(urls),
    ]
    command += ["--", "sh", "-c", f"echo $CONCORDAT_CUT_SAGAS_FILE {variables}; read end"]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        if not (line := process.stdout.readline()):
            raise StackFailure(f"concordat snapshot failed:\n{process.stderr.read()}")
        sagas, *ids = line.split()
        yield Snapshots(dict(zip(urls, ids, strict=True)), set(Path(sagas).read_text().split()))


def read_snapshot(
    session: psycopg.Connection, snapshot: str, query: str, parameters: Sequence | None = None
) -> list[tuple]:
    """Runs the query in an exported snapshot of the session's database."""
    with session.transaction():
        session.execute(f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'")
        return session.execute(query, parameters).fetchall()
