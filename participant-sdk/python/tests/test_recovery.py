"""Branches that voted yes and hear nothing."""

from __future__ import annotations

import logging
import os
import sys
import uuid
from types import SimpleNamespace

import psycopg
import pytest
from concordat_sdk import Participants
from concordat_sdk._internal.participant.registration import check_url
from concordat_sdk._internal.recovery.recovery import Recovery
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.store import run
from stack import wait_until
from support import Node, leave_branch_on_old_tables, orders_on, prepared, rows, send


def prepare(service: Participants, order: str, **context: object) -> str:
    xid = f"{order}-{uuid.uuid4()}"
    assert send(service, "prepare", xid, payload={"order": order, "quantity": 1}, **context).status == 200
    return xid


def answer_by_path(node: Node, answers: dict[str, tuple[int, dict]]) -> None:
    node.respond = lambda request: next((one for part, one in answers.items() if part in request.path), (404, {}))


def test_coordinators_and_then_participants_tell_the_outcome(url: str, database, node: Node) -> None:
    """A coordinator that is silent is asked once in a poll, however many branches wait."""
    service = orders_on(url, grace=0)
    answers = {"a": (200, {"outcome": "committed"}), "b": (200, {"outcome": "aborted"}), "c": (202, {})}
    answer_by_path(
        node,
        {f"/inquiry/{name}": one for name, one in answers.items()} | {"/branches/d": (200, {"state": "committed"})},
    )
    with Node() as silent:
        silent.frame = lambda _: (b"", {"Content-Length": 1})
        for order in "abc":
            waiting = prepare(service, order, coordinators=[silent.url, node.url])
        prepare(service, "d", coordinators=[silent.url], participants=[{"branch": 1, "base_url": node.url}])
        run(Recovery(service._runtime).poll())
    assert (rows(database), prepared(database)) == ([("a", 1), ("d", 1)], [f"concordat:{waiting}:0"])
    assert len(silent.requests) == 1
    assert 'concordat_branch_recovered_total{by="peers"} 1\n' in service.metrics()
    send(service, "abort", waiting)


def test_a_ballot_shows_the_token_only_to_coordinators(url: str, database, node: Node) -> None:
    service = orders_on(url, grace=0, token="of-the-group")
    answer_by_path(node, {"/ballots/": (200, {"granted": True})})
    peers = [{"branch": 1, "base_url": f"{node.url}/peer"}]
    members = {"protocol": "3pc", "quorum": 3, "coordinator_is_acceptor": True, "capability": "4f2a"}
    prepare(service, "a", coordinators=[f"{node.url}/group"], participants=peers, **members)
    run(Recovery(service._runtime).poll())
    assert prepared(database) == []
    tokens = {(one.path.split("/")[1], one.headers["Authorization"]) for one in node.requests}
    assert tokens == {("group", "Bearer of-the-group"), ("peer", None)}


def test_a_branch_that_cannot_be_ended_holds_up_no_other(url: str, database, node: Node, monkeypatch, caplog) -> None:
    """The reason is logged once."""
    service, node.answers = orders_on(url, grace=0), [(200, {"outcome": "committed"})]
    stuck = prepare(service, "a", coordinators=[node.url])
    prepare(service, "b", coordinators=[node.url])
    end_prepared = service._runtime.protocol.end_prepared

    async def refuse(call):
        if call.xid == stuck:
            raise PermissionError("permission denied to finish prepared transaction")
        return await end_prepared(call)

    monkeypatch.setattr(service._runtime.protocol, "end_prepared", refuse)
    recovery = Recovery(service._runtime)
    with caplog.at_level(logging.WARNING):
        for _ in range(2):
            run(recovery.poll())
    assert rows(database) == [("b", 1)]
    assert caplog.messages == [f"{stuck}/0: permission denied to finish prepared transaction"]
    monkeypatch.undo()
    run(recovery.poll())
    assert rows(database) == [("a", 1), ("b", 1)]


def test_an_alarm_is_not_repeated_when_its_branch_returns_to_a_full_list(url, monkeypatch, caplog):
    service, starts = orders_on(url), [0, 1, 0]

    async def in_doubt(_age):
        first = starts.pop()
        return [{"xid": "x", "branch": first + one, "age_ms": 61_000, "context": None} for one in range(100)]

    monkeypatch.setattr(service._runtime.database, "in_doubt", in_doubt)
    recovery = Recovery(service._runtime)
    while starts:
        run(recovery.poll())
    assert caplog.text.count("in_doubt_too_long") == 101


def test_a_stop_asks_for_its_branches_and_closes_its_connections(url: str, database, node: Node) -> None:
    service = orders_on(f"{url}?application_name=stopping", grace=3600, stop_timeout=60)
    node.answers = [(200, {"outcome": "committed"})]
    service.start()
    prepare(service, "a", coordinators=[node.url])
    service.stop()
    assert rows(database) == [("a", 1)]
    wait_until(
        lambda: not database.execute("SELECT FROM pg_stat_activity WHERE application_name = 'stopping'").rowcount,
        "the connections are closed",
    )


def test_polls_use_every_idle_connection(url: str) -> None:
    """A firewall silently drops a connection that stays idle, and a commit would then wait on it."""
    store = PsycopgStore(lambda: psycopg.connect(url))
    connections = Participants(store)._runtime.connections
    connections.keeps_idle, connections._idle = True, [store.open_decision_connection() for _ in range(3)]
    sessions = {run(connections.query("SELECT pg_backend_pid()", ())) for _ in range(3)}
    run(connections.close_idle())
    assert len(sessions) == 3


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_the_child_of_a_fork_recovers_on_connections_of_its_own(url: str) -> None:
    service = orders_on(url)
    service.start()
    assert service.problem() is None
    if (child := os.fork()) == 0:
        status = 1
        try:
            is_fresh = service._runtime.connections._idle == [] and service.problem() is None
            is_alive = all(thread.is_alive() for thread in service._recovery._jobs)
            status = 0 if is_fresh and is_alive else 1
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    assert service.problem() is None
    service.stop()


def test_a_worker_of_uwsgi_starts_anew_and_its_master_ends_no_reservation(url, monkeypatch):
    """uWSGI runs only its own hook after a fork."""
    uwsgi = SimpleNamespace(worker_id=lambda: 0, mule_id=lambda: 0)
    monkeypatch.setitem(sys.modules, "uwsgi", uwsgi)
    polled, service = [], orders_on(url)

    async def poll(recovery):
        polled.append(recovery)

    monkeypatch.setattr(Recovery, "_end_reservations", poll)
    service.reservation("seats", reserve=print, confirm=print, release=print)
    service.start()
    of_master = service._recovery
    run(of_master.poll_reservations())
    run(of_master.stop())
    assert polled == []
    uwsgi.worker_id, service._process = lambda: 1, 0
    uwsgi.post_fork_hook()
    wait_until(lambda: set(polled) - {of_master}, "the worker polls")
    assert service._runtime is not of_master._runtime
    service.stop()


@pytest.mark.parametrize("own", ["http://0.0.0.0:8080", "https://[::]:8080"])
def test_an_unspecified_address_needs_coordinators_on_this_machine(own: str) -> None:
    """No poll runs, so no coordinator is called."""
    check_url(own, ["http://localhost:1", "http://[::1]:1"])
    with pytest.raises(ValueError, match="set url"):
        check_url(own, ["http://127.0.0.1:1", "http://c1.invalid"])


def test_recovery_during_a_migration_ends_a_branch_on_old_tables(empty_url, node):
    service = orders_on(empty_url, coordinators=[node.url], grace=0)
    node.answers = [(200, {"outcome": "aborted"})]
    with psycopg.connect(empty_url, autocommit=True) as database:
        leave_branch_on_old_tables(database)
        assert (len(prepared(database)), "older than version 0.9.0" in service.problem()) == (1, True)
        with service.recovering():
            wait_until(lambda: not prepared(database), "recovery ends the branch")
