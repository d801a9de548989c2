"""A store with a replica of the last release and one of today, for the scenes and for branch_schedules.py."""

import contextlib
import functools
import hashlib
import random
import threading
from types import SimpleNamespace

import modelled_subjects
import mysql_subjects
from branch_model import Call
from branch_schedules import MixedSchedule, over_http
from stack import wait_until
from stage import Store

TABLE = "booking"


class Pair(Store):
    """Each use of `url` names one of the replicas. Both get one of every two calls, in an order that `seed` chooses."""

    def __init__(self, released, today, seed):
        vars(self).update(vars(released))
        self.released, self.today = released, today
        self._choices, self._next, self._lock = random.Random(seed), [], threading.Lock()

    @property
    def url(self):
        with self._lock:
            self._next = self._next or self._choices.sample([self.released.url, self.today.url], 2)
            return self._next.pop()

    def services(self):
        return [self.released.service, self.today.service]


class ServiceSchedule(MixedSchedule):
    """A scene service recovers branches during the schedule, and releases a reservation once it has begun."""

    def play(self, call):
        super().play(call)
        if self.branch.state == "confirming":  # recovery may confirm it at any time
            super().play(Call("commit-one-phase"))

    def check_list(self):
        if self.branch.reserves and self.branch.state == "aborted":
            wait_until(lambda: self.listed() == [], "recovery releases what has begun", explain=self.story)
        elif self.branch.reserves and self.branch.state == "unknown":
            self.expect("the list for recovery", self.listed(), [[], [None]])
        else:
            super().check_list()


def _actions(work, xid, reserves):
    """A reservation that has only begun has booked nothing, so its release does nothing."""

    def running(*statements):
        return [["sql", statement] for statement in statements]

    first = running(*work["steps"], f"SELECT '{work['work']}'")
    if not reserves:
        return {"do": first}
    booked = f"FROM {TABLE} WHERE name = '{xid}' AND value = 1"
    release = running(f"INSERT INTO {TABLE} SELECT name, -1 {booked}", f"SELECT fault(2) {booked}")
    return {"reserve": first, "confirm": running(*work["confirm"]), "release": release}


def _send(store, subject, operation, xid, branch, body):
    store.group.in_one_phase.add(xid)  # the real node would presume an abort
    body = body | ({"participant": subject.participant} if "participant" in body else {})
    if "payload" in body and branch:
        body["payload"] = body["payload"] | {"payload": _actions(body["payload"]["payload"], xid, False)}
    elif "payload" in body:
        body["payload"] = _actions(body["payload"], xid, subject.reserves)
    digest = hashlib.sha256(repr(body.get("payload")).encode()).hexdigest()[:16]
    headers = store.credentials | ({"Concordat-Work": digest} if "payload" in body else {})
    return over_http(store.port, headers)(operation, xid, branch, body)


@contextlib.contextmanager
def subject_of(pair, reserves):
    dialect, style = pair.dialect, "reservations" if reserves else "xa"
    pair.sql(f"CREATE TABLE IF NOT EXISTS {TABLE} (name varchar(100), value integer)")
    database = SimpleNamespace(server=dialect.server, name=dialect.name, url=dialect.url, execute=pair.sql, style=style)
    with contextlib.ExitStack() as stack:
        if pair.kind == "postgresql":
            subject = modelled_subjects.Subject(database, reserves)
            stack.callback(subject.calls.connection.close)
        else:
            subject = stack.enter_context(mysql_subjects.Subject(database))
        subject.table, subject.participant = TABLE, pair.participant + "-seats" * reserves
        subject.kind = pair.kind
        subject.send = functools.partial(_send, pair.today, subject)
        subject.send_released = functools.partial(_send, pair.released, subject)
        yield subject
