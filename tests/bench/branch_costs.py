"""What one branch of a library costs PostgreSQL in instructions, from the record to the commit.

    build/venv/bin/python tests/bench/branch_costs.py [--released] [--wal]

The statements are those of the Go library, on the wire protocol. The server runs under Cachegrind, so load does not
change the figures. With --released, the functions and the statements are those of the last release.
--wal measures the log instead: the bytes that Concordat adds to a branch after a checkpoint, with both kinds of xids.
"""

from __future__ import annotations

import argparse
import itertools
import json
import re
import subprocess
import sys
import uuid
from collections.abc import Callable
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests/harness", "scripts")]

import psycopg
from postgres import PostgresCluster
from released import LAST
from stack import SOURCE, wait_until

EARLIER_BRANCHES, COUNTED, BATCH = 100_000, 64, 8
STAMP, WORK = "0e01f79c2a132ad2-dffa2d39ffa86836", "0a2ca841e4c20b16"
USE = f"{STAMP}.1a27f5cd74313802.0bec9ff8d7bda3c8"
PEER = {"branch": 1, "participant": "order", "base_url": "http://127.0.0.1:15003", "database": "c42615ca6aba8eb3"}
CALL = json.dumps(
    {
        "operation": "prepare",
        "epoch": 2,
        "attempt": 1,
        "protocol": "2pc",
        "participant": "inventory",
        "participants": [PEER],
        "capability": "947eb03923f930f51891cf4eb1bac8c8",
        "coordinators": [f"http://127.0.0.1:15001/v1/g/{STAMP}"],
        "use": USE,
    },
    separators=(",", ":"),
)
PAYLOAD = '{"sku":"a1","quantity":1}'
STOCK = """
    CREATE TABLE stock (sku text PRIMARY KEY, quantity bigint NOT NULL) WITH (fillfactor = 50);
    INSERT INTO stock SELECT n, 1000000 FROM generate_series(0, 9999) n"""
FILL = f"""{STOCK};
    CREATE TEMP TABLE earlier AS SELECT lpad(to_hex(n), 32, '0') xid FROM generate_series(1, {EARLIER_BRANCHES}) n;
    INSERT INTO concordat_branch (xid, branch, context, payload) SELECT xid, 0, '{CALL}', '{WORK}' FROM earlier;
    INSERT INTO concordat_outcome (xid, branch, outcome) SELECT xid, 0, 'committed' FROM earlier;
    INSERT INTO concordat_use (xid, branch, first_use) SELECT xid, 0, '{USE}' FROM earlier;
    ANALYZE"""
ENTER = "SELECT public.concordat_refuse_claim() WHERE public.concordat_{} IS NOT NULL"
CLAIM = "SELECT coalesce(public.concordat_{}(%s, 0, %s), public.concordat_refuse_claim())"
TAKE = "UPDATE stock SET quantity = quantity - 1 WHERE sku = %s AND quantity >= 1"


class Session:
    def __init__(self, url: str, is_released: bool) -> None:
        self.connection = psycopg.connect(url, autocommit=True)
        self.is_released = is_released

    def send(self, statement: str, *values: object) -> psycopg.Cursor:
        return self.connection.execute(statement, values, prepare=bool(values))

    def work(self, xid: str, *, is_claimed: bool) -> None:
        ending = f"PREPARE TRANSACTION 'concordat:{xid}:0'"
        if is_claimed:
            function, told = ("claim_call", CALL) if self.is_released else ("take", USE)
            [(claim,)] = self.send(CLAIM.format(function), xid, told)
            ending = json.loads(claim)["ending"].removesuffix("; BEGIN")
        self.send(TAKE, str(int(xid, 16) * 7 % 10_000))
        self.send(ending)
        self.send(f"COMMIT PREPARED 'concordat:{xid}:0'")

    def bare(self, xids: list[str]) -> None:
        for xid in xids:
            self.send("BEGIN")
            self.work(xid, is_claimed=False)

    def alone(self, xids: list[str]) -> None:
        for xid in xids:
            self.send("BEGIN")
            if self.is_released:
                self.send(ENTER.format("enter(%s, 0, %s, %s, %s)"), xid, CALL, PAYLOAD, WORK)
            else:
                self.send(ENTER.format("record(%s, 0, %s, %s, %s, %s)"), xid, CALL, WORK, 2, USE)
            self.send("COMMIT AND CHAIN")
            self.work(xid, is_claimed=True)

    def in_batches(self, xids: list[str]) -> None:
        for batch in itertools.batched(xids, BATCH, strict=True):
            entries = [[xid, 0, CALL, PAYLOAD if self.is_released else None, WORK] for xid in batch]
            self.send("SELECT public.concordat_enter_all(%s)", json.dumps(entries))
            for xid in batch:
                self.send("BEGIN")
                self.work(xid, is_claimed=True)


WAYS: dict[str, Callable[[Session, list[str]], None]] = {
    "bare statements": Session.bare,
    "a branch alone": Session.alone,
    f"a branch in a batch of {BATCH}": Session.in_batches,
}
numbers = itertools.count(EARLIER_BRANCHES + 1)


def instructions(server: PostgresCluster, is_released: bool, way: str, branches: int) -> int:
    session = Session(server.url("costs"), is_released)
    counts = server.directory / f"counts.{session.connection.info.backend_pid}"
    with session.connection:
        WAYS[way](session, [f"{next(numbers):032x}" for _ in range(branches)])

    def total() -> re.Match[str] | None:
        return re.search(r"^summary: (\d+)\n", counts.read_text(), re.MULTILINE) if counts.exists() else None

    return int(wait_until(total, "the server has written its counts")[1])


def start_counting(server: PostgresCluster) -> None:
    counting = server.directory / "counting"
    valgrind = f"valgrind -q --tool=cachegrind --cache-sim=no --cachegrind-out-file={server.directory}/counts.%p"
    counting.write_text(f'#!/bin/sh\nexec {valgrind} {server.binaries}/postgres "$@"\n')
    counting.chmod(0o755)
    server.start("-p", counting)


def wal_bytes(server: PostgresCluster, schema: str, is_released: bool, new_xid: Callable[[], uuid.UUID]) -> int:
    """Clean-up keeps the outcomes for 30 days, and the other rows of a branch for one."""
    database, outcomes, counted = new_xid.__name__, 600_000, 1000
    server.create_database(database)
    server.execute(database, f"{schema}; {STOCK}")
    session = Session(server.url(database), is_released)
    with session.connection.cursor().copy("COPY concordat_outcome (xid, branch, outcome) FROM STDIN") as rows:
        for _ in range(outcomes):
            rows.write_row((new_xid().hex, 0, "committed"))
    session.send(f"INSERT INTO concordat_use (xid, branch, first_use) SELECT xid, 0, '{USE}' FROM concordat_outcome")
    session.send(f"INSERT INTO concordat_branch (xid, branch) SELECT xid, 0 FROM concordat_use LIMIT {outcomes // 30}")

    def written_by(way: Callable[[list[str]], None]) -> int:
        session.send("ANALYZE; CHECKPOINT")
        [(before,)] = session.send("SELECT pg_current_wal_insert_lsn()")
        way([new_xid().hex for _ in range(counted)])
        [(written,)] = session.send("SELECT pg_current_wal_insert_lsn() - %s::pg_lsn", before)
        return int(written)

    return (written_by(session.alone) - written_by(session.bare)) // counted


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--released", action="store_true", help="measure the last release")
    parser.add_argument("--wal", action="store_true", help="measure the bytes of the log")
    chosen = parser.parse_args()
    is_released = chosen.released
    schema = (SOURCE / "migrations/participant.sql").read_text(encoding="utf-8")
    if is_released:
        schema = subprocess.check_output(["git", "show", f"{LAST}:migrations/participant.sql"], cwd=SOURCE, text=True)
    if chosen.wal:
        with PostgresCluster(settings={"fsync": "off", "autovacuum": "off", "full_page_writes": "on"}) as server:
            for title, new_xid in (("random xids", uuid.uuid4), ("xids that begin with the time", uuid.uuid7)):
                print(f"{wal_bytes(server, schema, is_released, new_xid):>12,}  {title}", flush=True)
        return
    settings = {"fsync": "off", "autovacuum": "off", "full_page_writes": "off", "jit": "off"}
    with PostgresCluster(max_connections=20, settings=settings) as server:
        server.create_database("costs")
        server.execute("costs", f"{schema}; {FILL}")
        server.stop()
        start_counting(server)
        warm = 6 * BATCH  # PostgreSQL settles on a generic plan after five executions
        instructions(server, is_released, "a branch alone", warm)  # the first session also fills a file of caches
        for way in WAYS:
            before, after = (instructions(server, is_released, way, count) for count in (warm, warm + COUNTED))
            print(f"{(after - before) // COUNTED:>12,}  {way}", flush=True)


if __name__ == "__main__":
    main()
