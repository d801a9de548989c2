"""A branch keeps the use of its xid under which it first did its work, and an undo must find its step."""

import re

import pytest
import use_stories as stories
from stack import call, wait_until
from stage import new_id
from stub import Stub
from use_stories import COMMITTED, FIRST, FIRST_UNDO, OTHER_STAMP, PREPARED, RESTORED, STAMP, STEP

pytestmark = pytest.mark.timeout(func_only=True)
on_each_database = pytest.mark.sample("databases")


def story_at(store, reserves=False):
    def send(operation, xid, branch, body):
        if operation == "status":
            return {"state": store.state(xid)}
        del body["operation"]
        if operation != "prepare":
            del body["capability"]
        if reserves:
            body["participant"] = f"{store.participant}-seats"
        return store.until_answered(operation, xid, branch=branch, headers={"Concordat-Results": "1"}, **body).json

    def work(statement):
        return {"reserve" if reserves else "do": [["sql", statement]]}

    notes = "INSERT INTO note VALUES ('{}')", "SELECT count(*) FROM note WHERE id = '{}'"
    return stories.Story(send, store.sql, work, *notes)


@pytest.mark.parametrize("story", stories.OF_ALL_BRANCHES + stories.OF_STEPS)
def test_work_keeps_its_first_use(play, story):
    play(lambda store: story(story_at(store)))


@on_each_database
@pytest.mark.parametrize("story", stories.OF_ALL_BRANCHES)
def test_a_reservation_keeps_its_first_use(play, story):
    play(lambda store: story(story_at(store, reserves=True)))


@on_each_database
def test_an_undo_finds_a_step_that_has_reserved_or_only_read(play):
    @play
    def _(store):
        for participant in (store.participant, f"{store.participant}-seats"):
            story = story_at(store)
            story.expect(STEP, FIRST, COMMITTED, participant=participant, payload={"do": []})
            story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO, step_age=5)


@on_each_database
def test_the_abort_of_another_use_counts_no_alarm(play):
    @play
    def _(store):
        def alarms():
            text = call("GET", f"{store.url}/metrics").text
            return sum(map(float, re.findall(r"^concordat_\w*alarms\S* (\S+)", text, re.MULTILINE)))

        before = alarms()
        stories.only_its_own_stamp_aborts_a_branch(story_at(store))
        stories.the_commit_of_another_use_is_no_alarm(story_at(store))
        assert alarms() == before + 1


@on_each_database
def test_joined_work_gets_its_use_at_the_first_vote(play, node):
    @play
    def _(store):
        story = story_at(store)
        node.scripts[story.xid] = lambda _: (202, {"outcome": "undecided"})
        store.dialect.prepare_joined(story.xid, store.participant, story.insert.format(story.xid))
        story.expect("prepare", FIRST, PREPARED | {"vote": "yes"}, joined=True)
        story.expect("prepare", RESTORED, PREPARED | {"vote": "yes"}, joined=True, epoch=2)
        story.expect("abort", RESTORED, PREPARED | {"status": 409}, epoch=2)
        story.expect("commit", None, {}, epoch=2)
        story.expect("seal", RESTORED, COMMITTED, epoch=2)


@on_each_database
@pytest.mark.parametrize("has_url", [True, False])
def test_a_branch_asks_under_its_first_stamp(play, node, nobody, has_url):
    """Only the second prepare names the peer. So a question to the peer follows an inquiry with the new context."""

    @play
    def _(store):
        xid = new_id()
        node.scripts[xid] = lambda _: (503, {"code": "no-leader"})
        store.prepare(xid, ["insert", xid], use=FIRST, coordinators=[f"{nobody}/v1/g/{STAMP}"] * has_url)
        with Stub(lambda *_: (200, {"state": "committed"})) as peer:
            later = {"coordinators": [f"{nobody}/v1/g/{OTHER_STAMP}"], "use": RESTORED, "epoch": 2}
            peers = [{"branch": 1, "participant": "p", "base_url": peer.url}]
            store.prepare(xid, ["insert", xid], participants=peers, **later)
            wait_until(lambda: store.items(xid), "the peer's outcome commits the branch")
        assert {request.path for request in node.requests[xid]} == {f"/v1/g/{STAMP}/v1/inquiry/{xid}"}
