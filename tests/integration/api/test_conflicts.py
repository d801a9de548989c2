"""The member `conflict` of an aborted transaction."""

from api_client import Api, transaction
from fake_participant import answer
from stack import Cluster


def test_only_the_kind_of_the_refusal_makes_a_conflict(tmp_path, specification, make_participant):
    with Cluster(1, tmp_path, {"transactions.finished_retained": "1"}) as node:
        node.start()
        api = Api(node.nodes[0].url, specification)
        sane = make_participant(node)
        for number, (reason, conflict) in enumerate(
            [("retryable: locked", True), ("declined, not retryable: stolen card", None), ("a: retryable: b", None)]
        ):
            refusing = make_participant(node)
            refusing.script("prepare", answer(200, vote="no", reason=reason))
            refusing.script("commit-one-phase", *[answer(200, outcome="aborted", reason=reason)] * 5)
            step = {"name": "pay", "participant": refusing.name, "payload": 1, "compensation": {}}
            for form, body in {
                "two-phases": transaction(sane, refusing, wait_for="completion"),
                "one-phase": transaction(refusing, wait_for="completion"),
                "saga": {"protocol": "saga", "steps": [step], "wait_for": "completion"},
            }.items():
                aborted = api("PUT", f"/v1/transactions/{form}-{number}", body).json
                assert (aborted["detail"], aborted.get("conflict")) == (f"{refusing.name}: {reason}", conflict), form

        # The C++ client recognises a forgotten record by its lack of branches.
        forgotten = api("GET", "/v1/transactions/two-phases-0").json
        assert (forgotten["reason"], forgotten["branches"]) == ("participant_refused", [])
        assert "conflict" not in forgotten
