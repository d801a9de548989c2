"""Seeded schedules of calls for one branch on a real database. Each answer and each effect must fit branch_model.py.

A subject stands for a participant and its database:

    reserves                              whether its branches are reservations
    send(operation, xid, branch, body)    the answer as a dict
    sql(statement)                        rows
    table                                 where the work books, with the columns `name` and `value`
    set_fault(name)                       makes `SELECT fault(phase)` fail, or break its connection
    age(xid, days, is_leap)               lets days pass for the branch, and then forgets what is old
    in_doubt()                            the entries that recovery gets
    meanwhile                             only if it runs the SQL itself: a list of functions to call during the work

The subject of a MixedSchedule also has `send_released`, which reaches a released replica on the same database.
"""

import itertools
import os
import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from branch_model import ENDED, Branch, Call, allowed
from branch_process import exchange
from run_seed import SEED
from stack import wait_until
from use_stories import STAMP

SEEDS = range(SEED, SEED + int(os.environ.get("CONCORDAT_SCHEDULES", "10")))
FIRST_UNDO = 32768
TWO_PHASES = ("prepare",) * 5 + ("promise", "accept") * 3 + ("pre-commit",) * 2 + ("commit", "abort", "seal", "status")
ONE_PHASE = ("commit-one-phase",) * 4 + ("seal", "seal", "abort", "learn", "status")
WITH_USE = ("prepare", "commit-one-phase", "seal", "abort")
_NUMBERS = itertools.count()


class Mismatch(AssertionError):
    """The subject differs from the model."""


def over_http(port, headers=None):
    """The `send` of a service."""

    def send(operation, xid, branch, body):
        path = f"/v1/branches/{xid}/{branch}"
        if operation == "status":
            answer = exchange(port, "GET", path, headers={"Concordat-Capability": body["capability"]})
        else:
            answer = exchange(port, "POST", f"{path}/{'ballots/' * ('ballot' in body)}{operation}", body, headers)
        return answer.body | {"status": answer.status}

    return send


def _meaning(answer):
    status = answer.get("status", 200)
    if status != 200:
        return {403: "forbidden", 409: "refused", 500: "later", 503: "later"}[status]
    if answer.get("granted"):
        return "granted", answer.get("accepted_value") and (
            answer["accepted_ballot"]["round"],
            answer["accepted_value"],
        )
    otherwise = "denied" if "granted" in answer else "done"
    return answer.get("vote") or answer.get("outcome") or answer.get("state") or otherwise


class Schedule:
    def __init__(self, subject, seed):
        self.subject, self.random = subject, random.Random(seed)
        self.xid, self.branch = f"x{next(_NUMBERS)}", Branch(subject.reserves)
        self.is_step = self.random.random() < 0.35
        self.history = [f"seed {seed}"]
        self.has_uses, self.reported_uses, self.last_answer = seed % 2 == 1, set(), {}

    def run(self, races=True):
        """Without `races` a seed always gives the same run."""
        try:
            for _ in range(12):
                choice = self.random.random()
                if choice < 0.1:
                    self.age(*self.random.choice([(2, False), (31, True), (31, self.branch.state in ENDED)]))
                elif choice < 0.25 and races:
                    self.race([replace(self.draw(), fault="", is_stranger=False) for _ in range(3)])
                else:
                    self.play(self.draw_alone())
                self.check_database()
            self.play(Call(self.random.choice(["commit", "abort"])))
            self.check_database()
            self.age(31, is_leap=False)
            self.expect("a forgotten branch", self.ask(Call("status")), ["unknown"])
        finally:
            self.subject.set_fault("")

    def draw(self):
        pick = self.random.choice
        is_early = self.branch.state == "unknown" and not self.is_step and self.random.random() < 0.5
        call = Call("prepare" if is_early else pick(ONE_PHASE if self.is_step else TWO_PHASES))
        if call.operation == "prepare":
            return replace(call, epoch=pick([1, 2, 2, 3]), work=pick("aaab"), fault=pick([""] * 5 + ["fail", "break"]))
        if call.operation in ("commit-one-phase", "commit", "abort"):
            return replace(call, fault=pick(["", "", "fail", "break", "second", "second"]))
        may_be_stranger = self.branch.state == "prepared" and call.operation in ("status", "promise", "accept")
        is_stranger = may_be_stranger and self.random.random() < 0.15
        return replace(
            call, work=self.branch.work or "a", ballot=pick([1, 2, 3]), value=pick(ENDED), is_stranger=is_stranger
        )

    def draw_alone(self):
        """Also an undo, or a call of another transaction that has the same xid."""
        rare = {"prepared": Call("commit-one-phase", 3, self.branch.work), "confirming": Call("prepare")}
        if self.is_step and not self.branch.reserves:
            rare["committed"] = Call("undo")
        if self.branch.state not in rare or self.random.random() > 0.15:
            return self.draw()
        if self.branch.state == "prepared":
            self.branch = replace(self.branch, prepares=self.branch.prepares | {(3, self.branch.work)})
        return rare[self.branch.state]

    def route(self, _call):
        """Returns the function that sends one call and its repetitions. Only the schedule's own thread calls this."""
        return self.subject.send

    def ask(self, call, send=None):
        def books(phase, amount):
            insert = f"INSERT INTO {self.subject.table} (name, value) VALUES ('{self.xid}', {amount})"
            return [insert, f"SELECT fault({phase})"]

        operation, branch = ("commit-one-phase", FIRST_UNDO) if call.operation == "undo" else (call.operation, 0)
        body = {"operation": operation, "epoch": call.epoch, "attempt": 1, "participant": "model"}
        if operation in ("promise", "accept"):
            body = {"ballot": {"round": call.ballot, "proposer": 1}} | (
                {"value": call.value} if operation == "accept" else {}
            )
        if operation in ("prepare", "commit-one-phase"):
            work = {"steps": books(1, -1 if branch else 1), "vote": "yes", "work": call.work}
            work |= {"confirm": books(2, 10), "release": books(2, -1)} if self.branch.reserves else {}
            body["payload"] = {"compensates": "step", "branch": 0, "payload": work, "result": None} if branch else work
        if operation != "commit-one-phase":
            body["capability"] = "bad" if call.is_stranger else f"4f2{call.work}"
        if self.has_uses and call.operation in WITH_USE:
            body["use"] = f"{STAMP}.{len(self.history):016x}.{call.work * 16}"
        answer = self.last_answer = (send or self.route(call))(operation, self.xid, branch, body)
        if "use" in answer:
            self.reported_uses.add(answer["use"])
        self.history.append(f"{call}: {answer}")
        return _meaning(answer)

    def ask_until_answered(self, call, send=None):
        send = send or self.route(call)
        return wait_until(lambda: (said := self.ask(call, send)) != "later" and said, "an answer", explain=self.story)

    def allowed(self, call):
        return allowed(self.branch, call)

    def play(self, call):
        answers = self.allowed(call)
        meanwhile = getattr(self.subject, "meanwhile", None)
        if meanwhile is not None and self.branch.state == "unknown":
            other = Call(self.random.choice(["abort", "seal", "promise"]), work=call.work, ballot=1)
            meanwhile.append(lambda: self.expect("a call during the work", self.ask(other), ["later"]))
        elif meanwhile is not None and self.branch.state in ENDED and call.operation != "undo":
            meanwhile.append(lambda: self.expect("the state in which work runs", self.branch.state, ["unknown"]))
        self.subject.set_fault(call.fault)
        may_pause = meanwhile is None and "later" not in answers  # a service pauses after a failure
        answer = self.ask_until_answered(call) if may_pause else self.ask(call)
        self.subject.set_fault("")
        if meanwhile:
            meanwhile.clear()
        self.expect("the answer", answer, answers)
        self.branch = answers[answer]
        if call.operation in WITH_USE and answer != "later":
            states = {"prepared": "prepared", "confirming": "prepared", "committed": "committed"}
            right = states.get(self.branch.state) if self.has_uses else None
            self.expect("the state beside the use", self.last_answer.get("state"), [right])

    def race(self, calls):
        """Sends the calls at once. Some order of them must explain the answers. Two acceptances could hide theirs."""
        calls = [call for call in calls if call.operation not in ("accept", "pre-commit")] * 2
        calls = [replace(call, epoch=1 if self.is_step else 3, work=self.branch.work or "a") for call in calls[:4]]
        if self.branch.state == "confirming":
            calls.append(Call("commit-one-phase"))
        earlier_uses = set(self.reported_uses)
        with ThreadPoolExecutor(5) as pool:
            answers = list(pool.map(self.ask_until_answered, calls, [self.route(call) for call in calls]))
        # A prepared transaction locks its outcome's row, so the abort can only be stored after the rollback.
        has_gap = not self.branch.reserves and any(call.operation == "abort" for call in calls)
        for order in itertools.permutations(zip(calls, answers, strict=True)):
            branch = self.branch
            for call, answer in order:
                if branch and self.is_step and (call.operation, answer) == ("status", "prepared") and branch.reserves:
                    continue  # between the two transactions of a step
                is_in_gap = has_gap and branch and (self.branch.state, branch.state) == ("prepared", "aborted")
                if is_in_gap and (call.operation, answer) == ("status", "unknown"):
                    continue
                branch = branch and allowed(branch, call).get(answer)
            if branch:
                # A prepare in the gap does the work anew, for its own use. The abort rolls that back too.
                if has_gap and (self.branch.state, branch.state) == ("prepared", "aborted"):
                    self.reported_uses = earlier_uses
                self.branch = branch
                return
        raise Mismatch(f"no order explains the last answers: {self.story()}")

    def age(self, days, is_leap):
        self.history.append(f"the clock leaps {days} days" if is_leap else f"{days} days pass")
        self.subject.age(self.xid, days, is_leap)
        self.branch = replace(self.branch, has_only_outcome=self.branch.state in ENDED)

    def check_database(self):
        self.expect("the number of reported uses", len(self.reported_uses), [0, 1])
        rows = f"{self.subject.table} WHERE name = '{self.xid}'"
        [(booked,)] = self.subject.sql(f"SELECT coalesce(sum(value), 0) FROM {rows}")
        self.expect("the effect", booked, [self.branch.effect()])
        self.check_list()

    def listed(self):
        return [one.get("outcome") for one in self.subject.in_doubt() if one["xid"] == self.xid]

    def check_list(self):
        right = {"prepared": [None], "confirming": ["committed"]}.get(self.branch.state, [])
        self.expect("the list for recovery", self.listed(), [right])

    def expect(self, what, found, right):
        if found not in right:
            raise Mismatch(f"{what} is {found}, and not one of {list(right)}: {self.story()}")

    def story(self):
        return "\n".join([str(self.branch), *self.history])


class MixedSchedule(Schedule):
    """The seed sends each call, and each repetition, to today's replica or to one of the last release."""

    def __init__(self, subject, seed):
        super().__init__(subject, seed)
        self.routes = random.Random(f"replicas {seed}")
        self.yes_votes = set()

    def route(self, call):
        choices = random.Random(self.routes.random())

        def send(*request):
            if choices.random() < 0.5:
                return self.subject.send(*request) | {"replica": "today"}
            return self.subject.send_released(*request) | {"replica": "released"}

        return send

    def allowed(self, call):
        """A replica may repeat its vote from memory, and so miss that the other one has seen a later epoch."""
        answers = super().allowed(call)
        is_repeated = call.operation == "prepare" and (call.epoch, call.work) in self.yes_votes
        return {"yes": self.branch} | answers if is_repeated and self.branch.state == "prepared" else answers

    def ask(self, call, send=None):
        said = super().ask(call, send)
        if (call.operation, said) == ("prepare", "yes"):
            self.yes_votes.add((call.epoch, call.work))
        return said
