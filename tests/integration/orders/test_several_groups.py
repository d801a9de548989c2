"""Three clients repeat each transfer at once, while a group is added, leaders are killed and cuts are taken.

CONCORDAT_TRANSFERS=5000 makes it a campaign, with one cut for 25 transfers.
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import released
from installation import Installation
from run_seed import generator_for
from snapshots import PATIENT, cut_snapshots, database_options
from stack import QUICK, SOURCE, StackFailure, call, wait_until
from stock_bank import BALANCED, FIRST_UNDO, NAMES, RUN_BITS, StockBank, transfer_body

TRANSFERS = int(os.environ.get("CONCORDAT_TRANSFERS", "150"))
WORKERS, TRANSFERS_PER_CUT, KILLS = 4, 25, max(3, TRANSFERS // 250)
LIBRARY = "participant-sdk/python/src"


class Library:
    """A client in a process of its own."""

    def __init__(self, stack, folder):
        command = [sys.executable, "-B", Path(__file__).with_name("groups_client.py")]
        self.process = stack.enter_context(
            subprocess.Popen(
                command, env={"PYTHONPATH": str(folder)}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
            )
        )

    def submit(self, **order):
        print(json.dumps(order), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, "the client has ended"
        return line.strip()


def curl(url, xid, body):
    command = ["curl", "-s", "-m", "20", "-X", "PUT", "--json", json.dumps(body), f"{url}/v1/transactions/{xid}"]
    answer = json.loads(subprocess.run(command, capture_output=True, text=True, check=False).stdout or "{}")
    assert answer.get("status", 503) >= 500, answer
    return answer.get("outcome")


class Campaign:
    def __init__(self, stack, groups, bank, old_library):
        self.stack, self.groups, self.bank, self.old_library = stack, groups, bank, old_library
        self.names, self.outcomes, self.numbers = "ab", {}, itertools.count()
        self.is_over = threading.Event()

    def listed(self, names):
        return [{"name": name, "coordinators": self.groups[name].urls} for name in names]

    def urls(self):
        return [url for name in self.names for url in self.groups[name].urls]

    def transfers(self, row):
        choices = generator_for(("groups", row))
        old, new = Library(self.stack, self.old_library), Library(self.stack, SOURCE / LIBRARY)

        def wrong_list():
            return self.listed(choices.sample(self.names, choices.randint(1, len(self.names))))

        with ThreadPoolExecutor(3) as pool:
            while (number := next(self.numbers)) < TRANSFERS and not self.is_over.is_set():
                kind = choices.choice(("2pc", "3pc", "saga"))
                stem, body = f"p0-{number}-{kind}", transfer_body(kind, *choices.sample(NAMES, 2), row)
                # Some repeat an early transfer, whose home may have changed since.
                if self.outcomes and number % 10 == 0:
                    earlier = choices.choice(list(self.outcomes))
                    self.repeat(pool, earlier, self.outcomes[earlier][0], old, new, wrong_list, choices)
                self.repeat(pool, stem, body, old, new, wrong_list, choices)

    def repeat(self, pool, stem, body, old, new, wrong_list, choices):
        callers = (
            lambda: curl(choices.choice(self.urls()), stem, body),
            lambda: old.submit(groups=wrong_list(), xid=stem, key=choices.choice((None, "tenant")), body=body),
            lambda: new.submit(groups=self.listed(self.names), xid=stem, key=None, body=body),
        )
        heard = set(
            pool.map(lambda caller: wait_until(caller, f"{stem} is decided", 120, self.groups.log_tails), callers)
        )
        assert heard == {self.outcomes.setdefault(stem, (body, min(heard)))[1]}, stem

    def wait_for(self, count):
        wait_until(lambda: len(self.outcomes) >= count or self.is_over.is_set(), f"{count} transfers are decided", 600)

    def kills(self):
        for kill in range(KILLS):
            self.wait_for(TRANSFERS * (kill + 1) // (KILLS + 2))
            cluster = self.groups[self.names[kill % len(self.names)]]
            cluster.wait_for_leader().kill()
            cluster.wait_for_leader()
            cluster.restart_the_dead()

    def adding(self):
        self.wait_for(TRANSFERS * 2 // 5)
        command = ("group", "add", "c", *self.groups["c"].urls)
        wait_until(lambda: self.groups.command(*command).returncode == 0, "c is added", 120, self.groups.log_tails)
        self.names = "abc"

    def cuts(self):
        results = Counter()
        for cut in range(TRANSFERS // TRANSFERS_PER_CUT):
            self.wait_for(cut * TRANSFERS_PER_CUT)
            servers = self.groups[self.names[cut % len(self.names)]].urls
            try:
                with cut_snapshots(servers, self.bank.urls, attempts=1) as snapshots:
                    books = self.bank.books(snapshots)
            except StackFailure:
                results["broken"] += 1
                continue
            assert books.halves <= snapshots.sagas and books.missing == len(books.halves), (books, snapshots)
            results["added up"] += 1
        return results

    def run(self):
        def ending_all(job, *arguments):
            try:
                return job(*arguments)
            except BaseException:
                self.is_over.set()
                raise

        jobs = [(self.cuts,), (self.adding,), *((self.transfers, row) for row in range(WORKERS))]
        with ThreadPoolExecutor(len(jobs)) as pool:
            running = pool.map(lambda job: ending_all(*job), jobs)
            ending_all(self.kills)  # a process ends with the thread that has started it
            cuts, *_ = running
        return cuts


def effects(bank):
    """How often each transfer has taken stock, and has not put it back."""
    rows = bank.everywhere("SELECT xid, branch FROM concordat_outcome WHERE outcome = 'committed'")
    done = {(xid, branch & ~RUN_BITS) for xid, branch in rows}
    return Counter(xid.partition("._")[0] for xid, branch in done if branch == 0 and (xid, FIRST_UNDO) not in done)


@pytest.fixture
def old_library(tmp_path):
    commit = released.RELEASES[-1].commit
    for path in released.paths(commit, LIBRARY):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(released.text(commit, path), encoding="utf-8")
    return tmp_path / LIBRARY


@pytest.mark.timeout(120 + TRANSFERS)
def test_each_transfer_takes_effect_once(tmp_path, old_library):
    with Installation(tmp_path, nodes=3, settings=QUICK) as groups, ExitStack() as stack:
        bank = StockBank(stack, groups["a"], tmp_path)  # its services know only the first group
        groups.add("b")
        campaign = Campaign(stack, groups, bank, old_library)
        cuts = campaign.run()
        wait_until(lambda: bank.books() == BALANCED and not bank.prepared(), "the books add up", 120, bank.log_tails)
        committed = {stem for stem, (_, outcome) in campaign.outcomes.items() if outcome == "committed"}
        wait_until(lambda: effects(bank) == Counter(committed), "each committed transfer has one effect")
        homes = Counter(
            xid.partition("._")[2] or "a" for (xid,) in bank.everywhere("SELECT xid FROM concordat_outcome")
        )
        print(f"{len(committed)} of {len(campaign.outcomes)} committed; branches {dict(homes)}; cuts {dict(cuts)}")
        assert len(committed) > TRANSFERS * 0.9 and set(homes) == set("abc") and cuts["added up"] and not bank.alarms()


def test_a_restore_point_has_one_name_and_the_state_of_each_group(tmp_path):
    with Installation(tmp_path, names="ab") as groups, ExitStack() as stack:
        bank = StockBank(stack, groups["a"], tmp_path)
        groups.add("b")
        xids = [bank.transfer("2pc", "orders", "payments") for _ in range(8)]
        state = tmp_path / "point"
        words = ("restore-point", "nightly", *PATIENT, *database_options(bank.urls), "--state", state)
        done = groups.command(*words, at="b")
        assert done.returncode == 0, done.stderr
        point = done.stdout.strip()
        assert {call("GET", f"{groups.url(name)}/v1/restore-point").json["name"] for name in "ab"} == {point}
        for shard in ("", ".b"):
            shutil.copy(f"{state}{shard}", f"{state}-20000101T000000Z{shard}")
        assert groups.command(*words, "--keep=1").returncode == 0
        first, second = sorted(file.name for file in tmp_path.glob("point-*"))
        assert second == f"{first}.b" and not first.startswith("point-2000")
        for name, file in (("a", state), ("b", f"{state}.b")):
            [node] = groups[name].nodes
            node.kill()
            shutil.rmtree(node.data)
            subprocess.run([*map(str, node.command), "--restore", file, "--point", point], check=True)
            groups[name].start()
        assert {call("GET", f"{groups.url('a')}/v1/transactions/{xid}").member("outcome") for xid in xids} == {
            "committed"
        }
        # A restored group repeats its unfinished commits, and would refuse the cut for them before b is asked.
        urls = [f"{groups.url('a')}/v1/transactions/{xid}" for xid in xids]
        wait_until(lambda: all(call("GET", url).json.get("finished_at") for url in urls), "all commits are delivered")
        groups["b"].close()
        state.unlink()
        failed = groups.command(
            "restore-point", "nightly", *database_options(bank.urls), "--state", state, "--limit=2s", "--attempts=1"
        )
        assert (failed.returncode, "group b" in failed.stderr, state.exists()) == (7, True, False), failed.stderr
