"""A service that cannot do three-phase commit must vote no. After a yes, the manual's repair ends the transaction."""

import json

import pytest
from checks import concordat
from stack import register_participant, wait_until
from stub import Stub

YES, NO = (200, {"vote": "yes"}), (200, {"vote": "no", "reason": "only two-phase commit"})


def two_phase_service(vote, more):
    """`vote` answers a prepare of three-phase commit. `more` has the answers to further operations."""

    def respond(method, path, _headers, body):
        if method == "GET":
            return 200, {"status": 200, "state": "unknown"}
        answers = {"prepare": vote if body.get("protocol") == "3pc" else YES, "commit": (200, {}), "abort": (200, {})}
        status, members = (answers | more).get(path.rpartition("/")[2], (404, {}))
        return status, {"status": status, **members}

    return Stub(respond)


@pytest.mark.parametrize(("vote", "is_right"), [(NO, True), ((409, {}), True), (YES, False), ((404, {}), False)])
def test_the_check_requires_a_no(cluster, vote, is_right):
    with two_phase_service(vote, {}) as service:
        options = ("--yes", "{}", "--no", "{}", "--only", "pre_commit")
        done = concordat(cluster.urls, "-o", "json", "participant", "check", service.url, *options)
    assert done.returncode == (0 if is_right else 1), done.stdout + done.stderr
    assert {finding["verdict"] for finding in json.loads(done.stdout)} == {"skipped" if is_right else "wrong"}
    assert ("must vote no" in done.stdout) != is_right


def test_an_answer_to_the_pre_commit_repairs_a_wrong_yes(cluster, api, make_participant, xid):
    more, path = {}, f"/v1/transactions/{xid}"
    with two_phase_service(YES, more) as service:
        names = ["two-phase-1", "two-phase-2"]
        for name in names:
            register_participant(cluster, name, service.url)
        branches = [{"participant": name, "payload": {}} for name in (*names, make_participant().name)]
        api("PUT", path, {"protocol": "3pc", "branches": branches, "timeout": "5s"}, headers={"Prefer": "wait=6"})
        concordat(cluster.urls, "--timeout", "2", "txn", "abort", xid, "--reason", "stuck", "--yes")
        assert api("GET", path).json["state"] == "precommitted"
        more["pre-commit"] = (200, {})
        wait_until(lambda: api("GET", path).json["state"] == "committed", "all branches commit")
