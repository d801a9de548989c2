"""Runs one of the handlers at a store, alone and joined, and says how the results differ."""

import contextlib
import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from handlers import ABORTS, ESCAPES, MYSQL_READ_COMMITTED, SAME, WRONG
from stack import call
from stage import new_id, repeat

UNTOUCHED = ["account 100", "ledger 100"]
MEETING_SECONDS = 20


@dataclass
class Verdict:
    word: str
    told: str = ""  # the answers of the requests that failed, and the data


class Run:
    """The rows of one run, and the actions that depend on them."""

    def __init__(self, store, peer, variant, callers=1):
        self.store, self.variant, self.key = store, variant, new_id()
        self._peer = peer
        self._level = "read committed" if variant == MYSQL_READ_COMMITTED else None
        self._meeting, self._mutex = threading.Barrier(callers), threading.Semaphore()
        store.sql(f"INSERT INTO account VALUES ('{self.key}', 100), ('{self.key}-other', 100)")
        store.sql(f"INSERT INTO ledger VALUES ('{self.key}', 100)")

    def block(self, *actions):
        return ["block", self._level, *actions]

    def second(self, *actions):
        return ["second", self._level, *actions]

    def call(self):
        """Gives other threads and tasks time to run."""
        return self._peer.reads(lambda _: None)

    def meanwhile(self, statement):
        return self._peer.reads(lambda _: self.store.sql(statement.replace("{k}", self.key)))

    def meet(self):
        """Waits until all callers have come this far, or one has failed."""

        def wait(_):
            with contextlib.suppress(threading.BrokenBarrierError):
                self._meeting.wait(MEETING_SECONDS)

        return self._peer.reads(wait)

    def give_up(self):
        self._meeting.abort()
        self._mutex.release()

    def under_mutex(self, action):
        take = self._peer.reads(lambda _: self._mutex.acquire(timeout=MEETING_SECONDS))
        return take, action, self._peer.reads(lambda _: self._mutex.release())

    def actions_of(self, handler):
        return self.with_key(handler.actions(self))

    def with_key(self, actions):
        return json.loads(json.dumps(actions).replace("{k}", self.key))

    def data(self):
        tables = ("account", "ledger", "fact")
        query = " UNION ALL ".join(f"SELECT concat('{one} ', v) FROM {one} WHERE k = '{self.key}'" for one in tables)
        return sorted(row for (row,) in self.store.sql(query))


def doubts(store, kind):
    found = re.search(rf'^concordat_doubts_total{{kind="{kind}",?}} (\S+)', metrics(store), re.MULTILINE)
    return float(found[1]) if found else 0


def metrics(store):
    return repeat(lambda: call("GET", f"{store.url}/metrics")).text


class Comparison:
    """One handler on one database."""

    def __init__(self, store, node, peer, handler, variant):
        self._store, self._node, self._peer, self._handler, self._variant = store, node, peer, handler, variant
        self._alone = {}

    def alone(self, times):
        """The last answer and the data after so many runs without a transaction, one after the other."""
        if times not in self._alone:
            run = Run(self._store, self._peer, self._variant)
            answers = [self._store.post("/handler", do=run.actions_of(self._handler)) for _ in range(times)]
            assert all(one.status == 200 for one in answers), f"it fails alone: {answers}"
            self._alone[times] = answers[-1].member("value"), run.data()
        return self._alone[times]

    def joined(self, store):
        run = Run(store, self._peer, self._variant, self._handler.callers)
        actions = run.actions_of(self._handler)
        with ThreadPoolExecutor(self._handler.callers) as threads:
            ends = list(threads.map(lambda _: self._request(run, actions), range(self._handler.callers)))
        values = [answer.member("value") for answer, has_committed, _ in ends if has_committed]
        data = run.data()
        told = " ".join(f"{answer.status} {answer.text[:600]}" for answer, ok, _ in ends if not ok) + f" {data}"
        if any(has_escaped for *_, has_escaped in ends) or (not values and data != UNTOUCHED):
            return Verdict(ESCAPES, told)
        if not values:
            return Verdict(ABORTS, told)
        value, expected = self.alone(len(values))
        if data != expected or (len(ends) == 1 and values != [value]):
            return Verdict(WRONG, f"{told} {values}, and alone {expected} {value!r}")
        return Verdict(SAME if len(values) == len(ends) or self._handler.has_conflicts else ABORTS, told)

    def as_function(self, store):
        run, xid = Run(store, self._peer, self._variant), new_id()
        vote = repeat(
            lambda: store.send("prepare", xid, payload={"do": run.actions_of(self._handler)}),
            lambda answer: answer.status != 503,
        )
        has_escaped, commits = run.data() != UNTOUCHED, vote.status == 200 and vote.member("vote") == "yes"
        store.end("commit" if commits else "abort", xid)
        if has_escaped or not commits:
            return Verdict(ESCAPES if has_escaped else ABORTS, vote.text)
        return Verdict(SAME if run.data() == self.alone(1)[1] else WRONG, f"{run.data()}, and alone {self.alone(1)}")

    def _request(self, run, actions):
        """Returns the answer, whether the transaction has committed, and whether a write was visible before that."""
        xid = self._node.open()
        answer = call("POST", run.store.url + self._handler.route, {"do": actions}, 90, {"Concordat-Transaction": xid})
        has_escaped = self._handler.callers == 1 and run.data() != UNTOUCHED
        if answer.status != 200 or "concordat-steps" not in answer.headers:
            run.give_up()
            self._node.abort(xid)
            return answer, False, has_escaped
        steps = [name for name in answer.headers["concordat-steps"].replace(",", " ").split() if name != "-"]
        return answer, self._node.commit(xid, steps) == "committed", has_escaped
