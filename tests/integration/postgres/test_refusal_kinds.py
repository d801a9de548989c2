"""A service's reason is never taken for a mark, with the C++ SDK and with the SQL functions."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from branch_process import Answer, Database, exchange
from secret_files import node_settings
from sql_service import SqlService
from stack import Cluster, call, register_participant, wait_until

LIKE_MARKS = ["settled payments cannot be voided", "settled", "undone", "the transaction was aborted"]
STYLES = ["prepared", "reservation", "functions"]
UNDO = 32768
YES = {"steps": [], "vote": "yes"}


@contextmanager
def serving(database: Database, style: str) -> Iterator[int]:
    """Yields the port of a participant."""
    if style == "functions":
        with SqlService(database.url) as service:
            yield service.port
    else:
        yield database.service(style=style, participant=style).port


def refusal(style: str, reason: str) -> dict:
    """A payload that the work refuses."""
    can_be_thrown = style != "functions" and not reason.startswith("retryable: ")
    return {"steps": [], "vote": "no", "reason": reason} if not can_be_thrown else {"steps": [{"throw": reason}]}


def send(port: int, operation: str, xid: str, branch: int = 0, of_saga: bool = True, **members: object) -> Answer:
    body = {"operation": operation, "epoch": 1, "attempt": 1, **members}
    headers = {"Concordat-Results": "1"} if of_saga else {}
    return exchange(port, "POST", f"/v1/branches/{xid}/{branch}/{operation}", body, headers)


def undo_of(payload: dict) -> dict:
    return {"compensates": "a", "branch": 0, "payload": payload, "result": None}


def reason_and_kind(answer: Answer) -> tuple[str, str | None]:
    return answer.reason, answer.body.get("kind")


def test_a_refused_undo_needs_attention_whatever_its_reason(tmp_path: Path, databases: list[Database]) -> None:
    with (
        Cluster(1, tmp_path, node_settings()) as cluster,
        serving(databases[0], STYLES[0]) as first,
        serving(databases[1], STYLES[1]) as second,
        serving(databases[2], STYLES[2]) as third,
    ):
        cluster.start()
        urls = {}
        for style, port in zip(STYLES, (first, second, third), strict=True):
            register_participant(cluster, style, f"http://127.0.0.1:{port}")
            for number, reason in enumerate(LIKE_MARKS):
                undo = {"payload": refusal(style, reason)}
                steps = [
                    {"name": "pay", "participant": style, "payload": YES, "compensation": undo},
                    {"name": "ship", "participant": style, "payload": refusal(style, "sold out"), "compensation": {}},
                ]
                urls[style, reason] = f"{cluster.nodes[0].url}/v1/transactions/{style}-{number}"
                begun = call("PUT", urls[style, reason], {"protocol": "saga", "steps": steps, "wait_for": "begun"})
                assert begun.status < 300, begun

        def at_rest(url: str) -> dict | None:
            saga = call("GET", url).json
            return saga if saga["needs_attention"] or saga["state"] == "aborted" else None

        for (style, reason), url in urls.items():
            saga = wait_until(lambda url=url: at_rest(url), "the saga ends or needs attention")
            assert (saga["state"], saga["needs_attention"]) == ("aborting", True), (style, reason)


@pytest.mark.parametrize("style", STYLES)
def test_answers_name_the_kind_of_the_stored_reason(database: Database, style: str) -> None:
    cases = [(reason, f"refused: {reason}", "service") for reason in LIKE_MARKS]
    cases += [("undone by hand", "undone by hand", "service"), ("retryable: busy", "retryable: busy", "conflict")]
    with serving(database, style) as port:
        for number, (reason, stored, kind) in enumerate(cases):
            for operation in ("prepare", "commit-one-phase"):
                xid = f"{operation}-{number}"
                refused = send(port, operation, xid, of_saga=False, payload=refusal(style, reason))
                has_kind = (style, operation) != ("functions", "prepare")  # There the mark gives the kind.
                assert reason_and_kind(refused) == (stored, kind if has_kind else None)
            assert reason_and_kind(send(port, "seal", xid)) == (stored, kind)
            refused = send(port, "commit-one-phase", xid, UNDO, payload=undo_of(refusal(style, reason)))
            assert reason_and_kind(refused) == (stored, kind)

        assert reason_and_kind(send(port, "seal", "by-hand", reason="settled")) == ("settled", "settled")
        send(port, "abort", "without-seal")
        send(port, "commit-one-phase", "step", payload=YES)
        assert send(port, "commit-one-phase", "step", UNDO, payload=undo_of(YES)).outcome == "committed"
        database.execute("INSERT INTO concordat_outcome VALUES ('of-0.4.0', 0, 'aborted', 'settled long ago')")
        for xid, expected in {
            "by-hand": ("settled", "settled"),
            "without-seal": ("the transaction was aborted", "settled"),
            "step": ("undone", "undone"),
            "of-0.4.0": ("refused: settled long ago", "service"),
        }.items():
            assert reason_and_kind(send(port, "seal", xid)) == expected


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_the_reason_of_require_is_no_mark(database: Database, style: str) -> None:
    """The statement fails after the work has returned."""
    service = database.service(style=style)
    payload = {"steps": [{"require": "DELETE FROM item", "reason": "settled"}]}
    for operation in ("prepare", "commit-one-phase"):
        refused = send(service.port, operation, operation, payload=payload)
        assert reason_and_kind(refused) == ("refused: settled", "service")
