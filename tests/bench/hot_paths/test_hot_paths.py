"""Counts what hot_paths needs for a transaction: instructions of each stage, allocations, misses of a simulated cache, and buffers
for each payload.

Unlike times they are the same in each run and on a busy machine. Compilers and processors differ by some per cent, so each count may
exceed its record by a margin. UPDATE_COSTS=1 records what is counted now: review the difference.
"""

from __future__ import annotations

import json
import os
import re
from pathlib import Path

import processor_time
import pytest

PROGRAM = Path(os.environ.get("CONCORDAT_BUILD_DIR", "build/release")).resolve() / "bin" / "hot_paths"
RECORDED = Path(__file__).with_name("costs.json")
TRANSACTIONS = 640
LARGE_PAYLOAD = 1 << 16
PROCESSOR_SECONDS = 120  # of each process
REMEMBERED = 20_000
CACHE = ("--cache-sim=yes", "--I1=32768,8,64", "--D1=32768,8,64", "--LL=1048576,16,64")
STAGE = re.compile(r"^ *([\d,]+) .*\bstages::(\w+)[\[(]", re.MULTILINE)


def output_of(*command: str | Path) -> str:
    done = processor_time.run(command, PROCESSOR_SECONDS)
    done.check_returncode()
    return done.stdout


def count_by_stage(event: str, protocol: str, folder: Path, *options: str, remembered: int = 0) -> dict[str, int]:
    """An event of Callgrind for a transaction, by stage: with what it calls."""
    profile = folder / "callgrind.out"
    output_of("valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}", *options,
              PROGRAM, protocol, str(TRANSACTIONS), "200", str(remembered))
    report = output_of("callgrind_annotate", "--inclusive=yes", "--auto=no", "--threshold=100", f"--show={event}", f"--sort={event}", profile)
    costs: dict[str, int] = {}
    for count, stage in STAGE.findall(report):
        # Code from another file is a line of its own; the largest is the whole.
        costs[stage] = max(costs.get(stage, 0), int(count.replace(",", "")) // TRANSACTIONS)
    return costs


def compare(name: str, counted: dict[str, int], most: float) -> None:
    recorded = json.loads(RECORDED.read_text())
    if "UPDATE_COSTS" in os.environ:
        recorded[name] = dict(sorted(counted.items()))
        RECORDED.write_text(json.dumps(recorded, indent=2) + "\n")
        return
    assert counted.keys() == recorded[name].keys()
    too_many = {part: f"{count}, recorded are {recorded[name][part]}" for part, count in counted.items()
                if count > most * recorded[name][part]}
    assert not too_many, "if this is worth it, run again with UPDATE_COSTS=1"


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_a_transaction_needs_no_more_instructions(protocol: str, tmp_path: Path) -> None:
    compare(f"instructions, {protocol}", count_by_stage("Ir", protocol, tmp_path), 1.25)


def test_remembered_transactions_cause_no_more_cache_misses(tmp_path: Path) -> None:
    """The tables of these transactions are far larger than the simulated cache."""
    misses = count_by_stage("DLmr", "2pc", tmp_path, *CACHE, remembered=REMEMBERED)
    compare("reads that miss the cache", {"run_core": misses["run_core"]}, 1.25)


def test_a_transaction_needs_no_more_allocations() -> None:
    _, allocations = output_of(PROGRAM, "2pc", str(TRANSACTIONS), "200").split()
    compare("allocations", {"all stages": int(allocations)}, 1.05)


def test_a_payload_is_copied_no_more_often() -> None:
    buffers, _ = output_of(PROGRAM, "2pc", str(TRANSACTIONS), str(LARGE_PAYLOAD)).split()
    compare("buffers for each payload", {"all stages": round(float(buffers))}, 1)
