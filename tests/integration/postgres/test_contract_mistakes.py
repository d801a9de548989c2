"""Each check of `concordat participant check` notices the mistake that it is there for."""

import contextlib
import itertools
import json
import threading

import pytest
from stack import call
from stub import Stub
from test_contract_check import check

# mistake -> the check that must find it
MISTAKES = {
    "works_when_preparing": "yes",
    "no_without_reason": "no",
    "forgets_a_no": "no_again",
    "works_again": "repeat",
    "one_prepare_at_all": "newer_epoch",
    "ignores_epochs": "older_epoch",
    "epochs_for_commits": "old_commit",
    "payload_as_text": "spelling",
    "payload_not_compared": "other_work",
    "strict_members": "unknown_member",
    "needs_all_members": "few_members",
    "breaks_on_odd_payloads": "odd_payload",
    "short_ids": "long_id",
    "says_so_before_it_is_done": "commit",
    "second_commit_refused": "commit_again",
    "acknowledges_lost_branches": "commit_unknown",
    "commits_what_was_aborted": "commit_aborted",
    "prepares_after_commit": "late_prepare",
    "does_not_roll_back": "abort",
    "second_abort_refused": "abort_again",
    "no_tombstone": "abort_first",
    "no_seal": "seal_branch",
    "aborts_what_was_committed": "abort_committed",
    "key_without_branch": "apart",
    "one_phase_twice": "one_again",
    "one_phase_refusal_is_done": "one_no",
    "capability_not_compared": "capability",
    "question_leaves_a_tombstone": "ask_first",
    "broken_body_is_a_failure": "bad_json",
    "any_operation": "unknown_operation",
    "no_status_member": "status_member",
}
# These participants vote yes in three-phase commit.
BALLOT_MISTAKES = {
    "ignores_accepted_values": "propose_commit",
    "aborts_without_a_ballot": "propose_abort",
    "counts_no_promises": "propose_few_promises",
    "counts_no_accepts": "propose_few_accepts",
}
MISTAKES |= BALLOT_MISTAKES


class Careless(Stub):
    """A participant in memory that keeps to the contract but for one mistake. It has no recovery but a single ballot."""

    def __init__(self, mistake=None):
        self.mistake = mistake
        self.branches = {}  # key -> dict(state, work, epoch)
        self.effects = {}
        self.questions = itertools.count()
        self.lock = threading.Lock()
        super().__init__(self.respond, raw=True, keep_alive=True)
        self.start()

    def respond(self, method, path, headers, text):
        if method == "GET" and path.startswith("/effects/"):
            status, body = 200, {"effects": self.effects.get(path.rsplit("/", 1)[1], 0)}
        elif method == "GET":
            status, body = self.state(path, headers.get("Concordat-Capability"))
        elif headers.get_all("Content-Type") != ["application/json"]:  # as strict as gunicorn
            status, body = 400, {"reason": "one Content-Type is needed"}
        else:
            status, body = self.order(path, text)
        return status, body if self.has("no_status_member") else {"status": status, **body}

    def has(self, mistake):
        return self.mistake == mistake

    def key(self, path):
        _, _, _, xid, branch = path.split("/")[:5]
        return (xid, "" if self.has("key_without_branch") else branch)

    def state(self, path, capability):
        with self.lock:
            branch = self.branches.get(self.key(path))
            if branch and self.has("often_busy") and next(self.questions) % 3 == 0:
                return 503, {"retry_after_ms": 50}
            if branch and capability != "4f2a" and not self.has("capability_not_compared"):
                return 403, {}
            if not branch and self.has("question_leaves_a_tombstone"):
                self.branches[self.key(path)] = {"state": "aborted"}
            return 200, {"state": branch["state"] if branch else "unknown"}

    def order(self, path, text):
        operation = path.rsplit("/", 1)[1]
        try:
            body = json.loads(text)
        except ValueError:
            return (500 if self.has("broken_body_is_a_failure") else 400), {}
        known = {"prepare": self.prepare, "commit": self.commit, "abort": self.abort, "commit-one-phase": self.one_phase}
        if not self.has("no_seal"):
            known["seal"] = self.seal
        if operation not in known:
            return (200 if self.has("any_operation") else 404), {}
        with self.lock:
            return known[operation](self.key(path), body, text)

    @staticmethod
    def work(payload):
        """The name of what is done, or nothing for what is refused."""
        wanted = isinstance(payload, dict) and isinstance(payload.get("name"), str) and payload.get("quantity", 0) > 0
        return payload["name"] if wanted else None

    def prepare(self, key, body, text):
        members = {"operation", "epoch", "attempt", "protocol", "participant", "payload", "capability", "participants", "coordinators", "quorum"}
        if (self.has("strict_members") and set(body) - members or self.has("needs_all_members") and "protocol" not in body
                or self.has("short_ids") and len(key[0]) > 40):
            return 400, {}
        payload = body.get("payload")
        if self.has("breaks_on_odd_payloads") and not isinstance(payload, dict):
            return 500, {}
        if body.get("protocol") == "3pc" and self.mistake not in (*BALLOT_MISTAKES, "never_proposes"):
            return 200, {"vote": "no", "reason": "two phases only"}
        digest = text.split(b'"payload":')[1] if self.has("payload_as_text") else json.dumps(payload, sort_keys=True)
        branch = self.branches.get(key)
        if branch is None:
            name = self.work(payload)
            if name is None:
                if not self.has("forgets_a_no"):
                    self.branches[key] = {"state": "aborted"}
                return 200, {"vote": "no"} if self.has("no_without_reason") else {"vote": "no", "reason": "out of stock"}
            self.branches[key] = {"state": "prepared", "name": name, "times": 1, "epoch": body["epoch"], "digest": digest}
            if self.has("works_when_preparing"):
                self.effects[name] = 1
            if self.mistake in BALLOT_MISTAKES and body["participants"]:
                self.propose(key, body)
            return 200, {"vote": "yes"}
        if branch["state"] == "aborted":
            return 200, {"vote": "no", "reason": "aborted before"}
        if branch["state"] == "committed" and self.has("prepares_after_commit"):
            branch["state"] = "prepared"
        if branch["state"] == "prepared":
            if self.has("one_prepare_at_all") or body["epoch"] < branch["epoch"] and not self.has("ignores_epochs"):
                return 409, {"reason": "an older epoch"}
            if branch["digest"] != digest and not self.has("payload_not_compared"):
                return 409, {"reason": "another payload"}
            branch["epoch"] = body["epoch"]
            branch["times"] += self.has("works_again")
        return 200, {"vote": "yes"}

    def propose(self, key, body):
        """One ballot, whose quorum is this branch and branch 1."""
        url = f"{body['participants'][1]['base_url']}/v1/branches/{key[0]}/1/ballots/"
        ballot = {"ballot": {"round": 1, "proposer": 1}, "capability": body["capability"]}
        if self.has("aborts_without_a_ballot"):
            self.abort(key, body, None)
            return
        promise = call("POST", url + "promise", ballot).json
        value = "aborted" if self.has("ignores_accepted_values") else promise.get("accepted_value", "aborted")
        if promise["granted"] or self.has("counts_no_promises"):
            accept = call("POST", url + "accept", ballot | {"value": value}).json
            if accept["granted"] or self.has("counts_no_accepts"):
                (self.commit if value == "committed" else self.abort)(key, body, None)

    def commit(self, key, body, _):
        branch = self.branches.get(key)
        if branch is None:
            return (200, {}) if self.has("acknowledges_lost_branches") else (409, {"reason": "no such branch"})
        if branch["state"] == "aborted":
            return (200, {}) if self.has("commits_what_was_aborted") else (409, {"outcome": "aborted"})
        if branch["state"] == "committed":
            return (409, {}) if self.has("second_commit_refused") else (200, {"outcome": "committed"})
        if self.has("epochs_for_commits") and body["epoch"] < branch["epoch"]:
            return 409, {"reason": "an older epoch"}
        if not self.has("says_so_before_it_is_done"):
            branch["state"] = "committed"
            self.effects[branch["name"]] = self.effects.get(branch["name"], 0) + branch["times"]
        return 200, {"outcome": "committed"}

    def abort(self, key, _, __):
        branch = self.branches.get(key)
        if branch is None:
            if not self.has("no_tombstone"):
                self.branches[key] = {"state": "aborted"}
            return 200, {}
        if branch["state"] == "committed":
            return (200, {}) if self.has("aborts_what_was_committed") else (409, {"outcome": "committed"})
        if branch["state"] == "aborted" and self.has("second_abort_refused"):
            return 409, {}
        if not self.has("does_not_roll_back"):
            branch["state"] = "aborted"
        return 200, {"outcome": "aborted"}

    def seal(self, key, _, __):
        state = self.branches.setdefault(key, {"state": "aborted"})["state"]
        return (409, {"reason": "prepared"}) if state == "prepared" else (200, {"outcome": state})

    def one_phase(self, key, body, text):
        branch = self.branches.get(key)
        if branch and branch["state"] == "committed":
            self.effects[branch["name"]] += self.has("one_phase_twice")
            return 200, {"outcome": "committed"}
        if branch and branch["state"] == "prepared":
            return 409, {"reason": "it is prepared"}
        _, vote = self.prepare(key, body, text)
        if vote.get("vote") != "yes":
            return 200, {"outcome": "committed" if self.has("one_phase_refusal_is_done") else "aborted", "reason": "refused"}
        return self.commit(key, body, text)


@pytest.fixture
def careless(request):
    participant = Careless(request.param)
    yield participant
    participant.close()


def examine(participant, *options):
    count = f"""curl -s {participant.url}/effects/$1 | sed 's/.*"effects": *//'"""
    done = check(participant.url, '{"name": "$id", "quantity": 1}', '{"name": "$id", "quantity": 0}', "--count", count, *options)
    return done, json.loads(done.stdout)


@pytest.mark.parametrize("careless", [None], indirect=True)
def test_who_makes_none_is_right(careless, pool):
    """But for what it leaves out on purpose: three phases and branches in doubt.

    A participant that votes yes in three-phase commit and never proposes is checked meanwhile, because both take 25 s.
    """
    with contextlib.closing(Careless("never_proposes")) as idle:
        ballots = pool.submit(examine, idle, "--only", "propose")
        done, findings = examine(careless)
        hints = [(one["verdict"], "must start ballots" in one["why"]) for one in ballots.result()[1]]
        assert hints == [("wrong", True)] * 4
        assert "prepared" not in {branch["state"] for branch in idle.branches.values()}
    wrong = {finding["check"] for finding in findings if finding["verdict"] == "wrong"}
    assert done.returncode == 1 and wrong == {"inquiry", "peer"}, done.stdout


@pytest.mark.parametrize("careless", ["often_busy"], indirect=True)
@pytest.mark.parametrize("name", ["apart", "capability", "undecided"])
def test_a_busy_branch_is_no_mistake(careless, name):
    """MySQL's procedures answer a question with 503 while another call is at work on the branch."""
    done, findings = examine(careless, "--only", name)
    assert [one["verdict"] for one in findings if one["check"] == name] == ["right"], done.stdout


@pytest.mark.parametrize("careless", MISTAKES, indirect=True)
def test_mistake_is_found(careless):
    """By the check that names it, with what came and what would be right."""
    name = MISTAKES[careless.mistake]
    done, findings = examine(careless, "--only", name)
    [finding] = [one for one in findings if one["check"] == name]
    assert (done.returncode, finding["verdict"]) == (1, "wrong"), done.stdout + done.stderr
    assert finding["why"]
