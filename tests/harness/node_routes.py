"""Calls every route of a node, without credentials and with those of a caller that owns nothing.

The routes come from openapi.yaml, which the job `house` compares with the node's route table. So a new route is called
too, and must refuse unless one of the two lists here explains why it answers.
"""

from __future__ import annotations

import http.client
import json
import ssl
from urllib.parse import urlsplit

from openapi import Specification

PUBLIC = {
    "Probes have no credentials, and learn only whether the node works": [
        "GET /livez",
        "GET /readyz",
        "GET /healthz",
    ],
    "Nodes have no tokens, and check each other's settings": ["GET /v1/node/facts"],
    "A webhook has its credential in its address": ["POST /v1/hooks/{xid}", "PUT /v1/hooks/{xid}"],
}
FOR_ANY_SERVICE = {
    "It begins its own transactions, and reads only the state and the outcome of the others": [
        "POST /v1/transactions",
        "PUT /v1/transactions/{xid}",
        "GET /v1/transactions/{xid}",
        "GET /v1/groups/lookup",
        "GET /v1/inquiry/{xid}",
        "GET /v1/g/{stamp}/v1/inquiry/{xid}",
    ],
    "A ballot counts only with the transaction's capability": [
        "POST /v1/transactions/{xid}/ballots/promise",
        "POST /v1/transactions/{xid}/ballots/accept",
        "POST /v1/g/{stamp}/v1/transactions/{xid}/ballots/promise",
        "POST /v1/g/{stamp}/v1/transactions/{xid}/ballots/accept",
    ],
    "Locks are shared on purpose, and the id of a session or claim is its credential": [
        "POST /v1/sessions",
        "POST /v1/sessions/{session}/renew",
        "POST /v1/sessions/{session}/metadata",
        "DELETE /v1/sessions/{session}",
        "DELETE /v1/claims/{claim}",
        "POST /v1/locks",
        "GET /v1/locks",
        "GET /v1/locks/{lock}",
        "GET /v1/locks/{lock}/done",
        "POST /v1/locks/{lock}/done",
    ],
    "It learns its own name, and whom it can call": [
        "GET /v1/caller",
        "GET /v1/groups",
        "GET /v1/participants",
        "GET /v1/participants/{name}",
    ],
}


def routes_of(*lists: dict[str, list[str]]) -> set[str]:
    return {route for reasons in lists for routes in reasons.values() for route in routes}


def _example_of(specification: Specification, operation: dict) -> str | None:
    content = specification.resolve(operation.get("requestBody", {})).get("content", {})
    examples = content.get("application/json", {}).get("examples", {})
    return next((json.dumps(one["value"]) for one in examples.values()), None)


def answers(url: str, token: str | None, tls: ssl.SSLContext | None = None, **parameters: str) -> dict[str, str]:
    """The body of each answer that is neither 401 nor 403, by "METHOD /path". Each request has its example's body.

    `parameters` name the objects of other callers, such as `xid`.
    """
    specification, found = Specification(), {}
    address = urlsplit(url).netloc
    headers = {"Prefer": "wait=0", "Content-Type": "application/json"}
    headers |= {"Authorization": f"Bearer {token}"} if token else {}
    for method, path, operation in specification.operations():
        if operation["tags"] == ["participant"]:
            continue
        target = "/".join(parameters.get(part[1:-1], "1") if "{" in part else part for part in path.split("/"))
        connection = (
            http.client.HTTPSConnection(address, timeout=30, context=tls)
            if tls
            else http.client.HTTPConnection(address, timeout=30)
        )
        try:
            connection.request(method.upper(), target, _example_of(specification, operation), headers)
            answer = connection.getresponse()
            if answer.status not in (401, 403):
                found[f"{method.upper()} {path}"] = "" if answer.length is None else answer.read().decode()
        finally:
            connection.close()
    return found
