"""The routes and the recovery of docs/reference/contract.md, around the participant of the page for MySQL."""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import threading
from collections.abc import Iterator

from page_participant import Participant
from secret_files import TESTER, header_for
from stack import call
from stub import Stub

GRACE_MS = 300


def serve(participant: Participant, replicas: Iterator[str | None], method, path, headers, text) -> tuple[int, dict]:
    try:
        body = json.loads(text or "{}")
    except json.JSONDecodeError:
        return 400, {"status": 400}
    if replica := next(replicas):
        ours = {name: value for name, value in headers.items() if name.lower().startswith("concordat")}
        passed = call(method, replica + path, body or None, 60, ours | header_for(TESTER))
        return passed.status, passed.json
    xid, branch, *rest = path.split("/")[3:]
    body |= {"operation": rest[-1]} if rest else {"operation": "status"}
    if capability := headers.get("Concordat-Capability"):
        body.setdefault("capability", capability)
    body |= {"xid": xid, "branch": int(branch), "work": headers.get("Concordat-Work")}
    answer = participant.answer(**body)
    return answer.get("status", 200), answer


def by_ballot(participant: Participant, entry: dict) -> str | None:
    key = {"xid": entry["xid"], "branch": entry["branch"]}
    result = participant.call("propose", **key, overdue_ms=entry["age_ms"] - GRACE_MS)
    while "requests" in result:
        answers = []
        for request in result["requests"]:
            for url in [request["base_url"]] if "base_url" in request else entry["context"]["coordinators"]:
                answer = call("POST", url + request["path"], json.loads(request["body"]))
                if answer.status == 200:
                    answers.append({"acceptor": request["acceptor"], "answer": answer.json})
        result = participant.call("tally", **key, ballot=result["ballot"], answers=json.dumps(answers))
    return result.get("outcome")


def outcome_of(participant: Participant, entry: dict) -> str | None:
    xid, branch, context = entry["xid"], entry["branch"], entry["context"]

    def inquire(more):
        headers = {"Concordat-Branch": f"{branch} {context.get('participant')}"} | more
        answers = [call("GET", f"{url}/v1/inquiry/{xid}", headers=headers) for url in context.get("coordinators", [])]
        return {one.status: one.member("outcome") for one in answers}

    heard = inquire({})
    if heard.keys() & {200, 202}:
        return heard.get(200)
    capability = {"Concordat-Capability": context.get("capability", "")}
    states = {
        call("GET", f"{peer['base_url']}/v1/branches/{xid}/{peer['branch']}", headers=capability).member("state")
        for peer in context.get("participants", [])
        if peer["branch"] != branch
    }
    if outcomes := states & {"committed", "aborted"}:
        return outcomes.pop()
    if context.get("protocol") == "3pc":
        return by_ballot(participant, entry)
    return inquire({"Concordat-Peers": "undecided"}).get(200) if 404 in heard and None not in states else None


def recover(participant: Participant, stopped: threading.Event) -> None:
    while not stopped.wait(0.2):
        for entry in participant.in_doubt(GRACE_MS):
            if outcome := entry.get("outcome") or outcome_of(participant, entry):
                participant.answer("commit" if outcome == "committed" else "abort", entry["xid"], entry["branch"])


@contextlib.contextmanager
def page_service(participant: Participant, replica: str | None = None) -> Iterator[str]:
    """Serves the routes, and gives their URL. Every second call goes to the replica, if there is one."""
    stopped = threading.Event()
    with Stub(functools.partial(serve, participant, itertools.cycle((None, replica))), raw=True) as server:
        recovery = threading.Thread(target=recover, args=(participant, stopped))
        recovery.start()
        try:
            yield server.url
        finally:
            stopped.set()
            recovery.join()
