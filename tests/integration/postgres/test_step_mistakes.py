"""`concordat participant check --steps` against a service that does steps of sagas and nothing else: each check notices its mistake."""

import json
import threading

import pytest
from stub import Stub
from test_contract_check import check

UNDO = 32768  # number of the first branch that undoes a step

# mistake -> the check that must find it
MISTAKES = {
    "no_outcome": "step",
    "no_status": "step",
    "large_result": "step",
    "works_again": "step_again",
    "new_result": "step_again",
    "forgets_a_no": "step_no",
    "no_without_reason": "step_no",
    "no_as_settled": "step_no",
    "one_run": "step_runs",
    "strict_members": "step_members",
    "short_ids": "step_ids",
    "broken_body_is_a_failure": "step_json",
    "seal_leaves_nothing": "seal_first",
    "seal_undoes": "seal_done",
    "seal_without_result": "seal_done",
    "seal_without_reason": "seal_reason",
    "no_seal": "seal_first",
    "undoes_again": "undo",
    "undoes_nothing": "undo",
}


class Steps(Stub):
    """Serves `commit-one-phase` and `seal` in memory; keeps to the contract but for one mistake."""

    def __init__(self, mistake=None):
        self.mistake = mistake
        self.branches = {}  # key -> answer
        self.effects = {}
        self.lock = threading.Lock()
        super().__init__(self.respond, raw=True, keep_alive=True)
        self.start()

    def respond(self, method, path, headers, text):
        if method == "GET":
            status = 200 if path.startswith("/effects/") else 404
            body = {"effects": self.effects.get(path.rsplit("/", 1)[1], 0)}
        else:
            assert headers["Concordat-Results"] == "1"
            status, body = self.call(path, text)
        return status, body if self.has("no_status") else {"status": status, **body}

    def has(self, *mistakes):
        return self.mistake in mistakes

    def call(self, path, text):
        _, _, _, xid, branch, operation = path.split("/")
        if operation != "commit-one-phase" and (operation != "seal" or self.has("no_seal")):
            return 404, {}
        try:
            body = json.loads(text)
        except ValueError:
            return (500 if self.has("broken_body_is_a_failure") else 400), {}
        if self.has("strict_members") and "shard" in body or self.has("short_ids") and len(xid) > 40:
            return 400, {}
        key = (xid, 0 if self.has("one_run") else int(branch))
        with self.lock:
            if operation == "commit-one-phase":
                return 200, self.step(key, body["payload"])
            return self.seal(key, body.get("reason"))

    def step(self, key, payload):
        known = self.branches.get(key)
        undoes = key[1] >= UNDO
        name = (payload["payload"] if undoes else payload)["name"]
        if known and not (self.has("works_again") or undoes and self.has("undoes_again")):
            return {**known, "result": len(self.effects) + 1000} if self.has("new_result") else known
        if not undoes and payload["quantity"] == 0:
            answer = {"outcome": "aborted"} if self.has("no_without_reason") else {"outcome": "aborted", "reason": "none are left"}
            if self.has("no_as_settled"):
                answer["kind"] = "settled"
            if not self.has("forgets_a_no"):
                self.branches[key] = answer
            return answer
        change = 0 if undoes and self.has("undoes_nothing") else -1 if undoes else 1
        self.effects[name] = self.effects.get(name, 0) + change
        answer = {"outcome": "committed", "result": {"of": name, "more": "x" * (16384 if self.has("large_result") else 1)}}
        self.branches[key] = answer
        return {} if self.has("no_outcome") else answer

    def seal(self, key, reason):
        known = self.branches.get(key)
        if known and known["outcome"] == "committed":
            if self.has("seal_undoes"):
                return 200, {"outcome": "aborted"}
            return 200, {"outcome": "committed"} if self.has("seal_without_result") else known
        sealed = known or {"outcome": "aborted", **({"reason": reason} if reason and not self.has("seal_without_reason") else {})}
        if not self.has("seal_leaves_nothing"):
            self.branches[key] = sealed
        return 200, sealed


@pytest.fixture
def steps(request):
    service = Steps(request.param)
    yield service
    service.close()


def examine(service, *options):
    count = f"""curl -s {service.url}/effects/$1 | sed 's/.*"effects": *//'"""
    done = check(service.url, '{"name": "$id", "quantity": 1}', '{"name": "$id", "quantity": 0}', "--steps", "--count", count, *options)
    return done, json.loads(done.stdout)


@pytest.mark.parametrize("steps", [None], indirect=True)
def test_a_service_that_does_steps_alone_is_right(steps):
    """It serves nothing else."""
    done, findings = examine(steps)
    assert done.returncode == 0, done.stdout
    skipped = {finding["check"] for finding in findings if finding["verdict"] == "skipped"}
    assert skipped == {"step_secret", "step_killed"}


@pytest.mark.parametrize("steps", MISTAKES, indirect=True)
def test_mistake_is_found(steps):
    """By the check that names it, with what came and what would be right."""
    name = MISTAKES[steps.mistake]
    done, findings = examine(steps, "--only", name)
    [finding] = [one for one in findings if one["check"] == name]
    assert (done.returncode, finding["verdict"]) == (1, "wrong"), done.stdout + done.stderr
    assert finding["why"]
