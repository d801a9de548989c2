"""What a branch does when several transactions use its xid. The scenes and the tests of the SQL play these stories."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

STAMP, OTHER_STAMP = "00000000000000a1-00000000000000b2", "00000000000000a1-00000000000000c3"
FIRST = f"{STAMP}.{'1' * 16}.{'d' * 16}"
REPEATED = f"{STAMP}.{'2' * 16}.{'d' * 16}"
RESTORED = f"{OTHER_STAMP}.{'3' * 16}.{'d' * 16}"
OTHER_REQUEST = f"{STAMP}.{'4' * 16}.{'e' * 16}"
STEP, FIRST_UNDO, DAY = "commit-one-phase", 32768, 86400
NO_USE = {"use": None, "state": None}
PREPARED, COMMITTED = ({"use": FIRST, "state": state} for state in ("prepared", "committed"))


@dataclass
class Story:
    """Plays the coordinator of one xid. `work` turns a statement into a payload, and `insert` adds a row for `{}`."""

    send: Callable[[str, str, int, dict], dict]
    sql: Callable[[str], Any]
    work: Callable[[str], dict]
    insert: str = "INSERT INTO item (name, value) VALUES ('{}', 1)"
    count: str = "SELECT count(*) FROM item WHERE name = '{}'"
    xid: str = field(default_factory=lambda: uuid.uuid4().hex)

    def expect(self, operation: str, use: str | None, wanted: dict, branch: int = 0, **members: Any) -> dict:
        """Sends a call, and compares the `wanted` members of its answer. The status is 200 unless they name another."""
        body = {"operation": operation, "epoch": 1, "attempt": 1, "capability": "4f2a"} | ({"use": use} if use else {})
        if operation in ("prepare", STEP) and "joined" not in members:
            work = self.work(self.insert.format(self.xid))
            body["payload"] = {"compensates": "a", "branch": 0, "payload": work, "result": None} if branch else work
        answer = {"status": 200} | self.send(operation, self.xid, branch, body | members)
        wanted = {"status": 200} | wanted
        assert {name: answer.get(name) for name in wanted} == wanted, f"{operation} {use} {members}: {answer}"
        return answer

    def effects(self) -> int:
        return self.sql(self.count.format(self.xid))[0][0]

    def alarms(self) -> int:
        return self.sql(f"SELECT count(*) FROM concordat_alarm WHERE xid = '{self.xid}'")[0][0]


def each_answer_names_the_first_use(story: Story) -> None:
    story.expect("prepare", FIRST, PREPARED | {"vote": "yes"})
    story.expect("prepare", None, NO_USE | {"vote": "yes"})
    story.expect("prepare", RESTORED, PREPARED | {"vote": "yes"}, epoch=3)
    story.expect("prepare", REPEATED, PREPARED | {"status": 409}, epoch=2)
    story.expect("seal", REPEATED, PREPARED | {"status": 409}, epoch=3)
    story.expect("commit", None, NO_USE | {"outcome": "committed"}, epoch=3)
    story.expect("prepare", REPEATED, COMMITTED | {"vote": "yes"}, epoch=4)
    story.expect("seal", REPEATED, COMMITTED | {"outcome": "committed"}, epoch=4)
    assert story.effects() == 1


def another_digest_is_other_work(story: Story) -> None:
    story.expect("prepare", FIRST, PREPARED)
    story.expect("prepare", OTHER_REQUEST, PREPARED | {"status": 409}, epoch=2, capability="07e4")
    story.expect("status", None, {"state": "prepared"})
    story.expect("commit", None, {}, epoch=2)
    story.expect("prepare", OTHER_REQUEST, COMMITTED | {"status": 409, "outcome": "committed"}, epoch=2)


def work_without_a_use_never_gets_one(story: Story) -> None:
    story.expect("prepare", None, NO_USE | {"vote": "yes"})
    story.expect("prepare", FIRST, NO_USE | {"vote": "yes"}, epoch=2)
    story.expect("commit", None, {}, epoch=2)
    story.expect("seal", FIRST, NO_USE | {"outcome": "committed"}, epoch=2)


def only_its_own_stamp_aborts_a_branch(story: Story) -> None:
    story.expect("prepare", FIRST, PREPARED)
    reason = story.expect("abort", RESTORED, PREPARED | {"status": 409, "outcome": None})["reason"]
    assert (STAMP in reason, OTHER_STAMP in reason, story.alarms()) == (True, True, 0)
    story.expect("status", None, {"state": "prepared"})
    story.expect("abort", REPEATED, NO_USE | {"outcome": "aborted"})
    story.expect("prepare", FIRST, NO_USE | {"vote": "no"})


def the_commit_of_another_use_is_no_alarm(story: Story) -> None:
    story.expect("prepare", FIRST, PREPARED)
    story.expect("commit", None, {})
    for use, alarms in ((RESTORED, 0), (REPEATED, 0), (FIRST, 1)):
        story.expect("abort", use, COMMITTED | {"status": 409, "outcome": "committed"})
        assert story.alarms() == alarms


def a_repeated_step_names_its_first_use(story: Story) -> None:
    for use in (FIRST, RESTORED, OTHER_REQUEST):
        story.expect(STEP, use, COMMITTED | {"outcome": "committed"})
    story.expect(STEP, None, NO_USE | {"outcome": "committed"})
    story.expect("seal", REPEATED, COMMITTED)
    story.expect("prepare", OTHER_REQUEST, COMMITTED | {"status": 409})
    assert story.effects() == 1


def a_step_without_a_use_never_gets_one(story: Story) -> None:
    story.expect(STEP, None, NO_USE | {"outcome": "committed"})
    story.expect(STEP, FIRST, NO_USE | {"outcome": "committed"})
    story.expect("prepare", FIRST, NO_USE)


def an_undo_needs_its_step(story: Story) -> None:
    refused = {"outcome": "aborted", "kind": "service"}
    assert "no record of the step" in story.expect(STEP, None, refused, FIRST_UNDO, step_age=0)["reason"]
    story.expect("seal", None, {"outcome": "aborted"})
    story.expect(STEP, FIRST, refused | NO_USE, FIRST_UNDO + 1, step_age=5 * DAY)
    assert story.effects() == 0
    story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO + 2, step_age=40 * DAY)
    story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO + 3)
    assert story.effects() == 2


def an_undo_finds_its_step(story: Story) -> None:
    story.expect(STEP, FIRST, COMMITTED)
    for _ in range(2):
        story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO, step_age=5)
    story.expect("seal", FIRST, NO_USE | {"kind": "undone"})
    assert story.effects() == 2


def an_undo_finds_a_step_that_was_on_hold(story: Story) -> None:
    story.expect("prepare", FIRST, PREPARED)
    story.expect("commit", None, {})
    story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO, step_age=5)


def a_branch_keeps_its_stamp(story: Story, in_doubt: Callable[[], list[dict]]) -> None:
    for epoch, (use, told, kept) in enumerate([(FIRST, "a", "a"), (REPEATED, "b", "b"), (RESTORED, "c", "b")], 1):
        story.expect("prepare", use, PREPARED, epoch=epoch, coordinators=[told], capability=told)
        [context] = [one["context"] for one in in_doubt() if one["xid"] == story.xid]
        assert (context["coordinators"], context["use"], context["capability"]) == ([kept], FIRST, told)
    story.expect("abort", None, {"outcome": "aborted"})


OF_ALL_BRANCHES = [
    each_answer_names_the_first_use,
    another_digest_is_other_work,
    work_without_a_use_never_gets_one,
    only_its_own_stamp_aborts_a_branch,
    the_commit_of_another_use_is_no_alarm,
    a_repeated_step_names_its_first_use,
]
OF_STEPS = [
    a_step_without_a_use_never_gets_one,
    an_undo_needs_its_step,
    an_undo_finds_its_step,
    an_undo_finds_a_step_that_was_on_hold,
]
