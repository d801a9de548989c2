"""Sends the steps of sagas in batches, as a node does, and sees which of them have shared a commit."""

import itertools

from branch_process import exchange
from stack import wait_until
from use_stories import FIRST

INSERT = "INSERT INTO item VALUES ($1, 1)"
AS_STEPS = {"Concordat-Results": "1"}
_NUMBERS = itertools.count()


def new_xids(count):
    return [f"step-{next(_NUMBERS)}" for _ in range(count)]


def insert(name):
    return {"add": INSERT, "values": [name]}


def inserts(xids):
    return {xid: {"steps": [insert(xid)]} for xid in xids}


def batch(service, payloads, headers=AS_STEPS, **members):
    """Returns the answers to the payloads, which are keyed by their xids."""
    call = {"operation": "commit-one-phase", "epoch": 1, "attempt": 1, "branch": 0, "use": FIRST} | members
    operations = [call | {"xid": xid, "payload": payload} for xid, payload in payloads.items()]
    return exchange(service.port, "POST", "/v1/branches:batch", {"operations": operations}, headers).body["answers"]


def commits_of(database, xids):
    query = f"SELECT count(DISTINCT xmin::text) FROM concordat_outcome WHERE xid = ANY (ARRAY{list(xids)})"
    return database.execute(query)[0][0]


def shares(database, service, payloads=inserts, **call):
    """Commits eight new steps. Returns their xids if some have shared a commit."""
    xids = new_xids(8)
    assert [answer.get("outcome") for answer in batch(service, payloads(xids), **call)] == ["committed"] * len(xids)
    return commits_of(database, xids) < len(xids) and xids


def wait_until_shared(database, service, payloads=inserts):
    return wait_until(lambda: shares(database, service, payloads), "steps of a batch share a commit")
