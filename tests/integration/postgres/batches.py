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


def commits_for_batch(database, service, payloads=inserts, **call):
    """Commits eight new steps. Returns their xids, and the number of their transactions."""
    xids = new_xids(8)
    assert [answer.get("outcome") for answer in batch(service, payloads(xids), **call)] == ["committed"] * len(xids)
    return xids, commits_of(database, xids)


def shares(database, service, payloads=inserts, **call):
    xids, commits = commits_for_batch(database, service, payloads, **call)
    return commits < len(xids)


def wait_until_shared(database, service, payloads=inserts):
    """Returns the xids of a batch that had one commit."""

    def attempt():
        xids, commits = commits_for_batch(database, service, payloads)
        return commits == 1 and xids

    return wait_until(attempt, "all steps of a batch share a commit")
