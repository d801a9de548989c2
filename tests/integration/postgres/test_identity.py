"""The C++ SDK keeps ids and first uses in the rows of the SQL functions."""

import itertools

import pytest
import use_stories as stories
from branch_process import exchange
from branch_schedules import over_http
from modelled_subjects import Functions
from stack import wait_until
from use_stories import COMMITTED, FIRST, FIRST_UNDO, NO_USE, OTHER_REQUEST, PREPARED, REPEATED, RESTORED, STEP

STYLES = ["prepared", "reservation"]


def story_of(database, *senders):
    """The senders take turns."""
    turns = itertools.cycle(senders)

    def send(operation, xid, branch, body):
        if branch:  # without a function for undos, the work reads the outer payload
            body["payload"] |= body["payload"]["payload"]
        return next(turns)(operation, xid, branch, body | {"participant": "model"})

    return stories.Story(send, database.execute, lambda statement: {"steps": [statement]})


def sdk(database, **options):
    return over_http(database.service(**options).port, {"Concordat-Results": "1"})


@pytest.mark.parametrize("style", STYLES)
def test_the_stories_of_uses(database, style):
    own, functions = sdk(database, style=style), Functions(database, reserves=style == "reservation")
    for play in stories.OF_ALL_BRANCHES + stories.OF_STEPS:
        play(story_of(database, own))
    stories.a_branch_keeps_its_stamp(story_of(database, own), functions.in_doubt)
    for senders in itertools.permutations((own, functions.send)):
        stories.a_repeated_step_names_its_first_use(story_of(database, *senders))
        stories.the_commit_of_another_use_is_no_alarm(story_of(database, *senders))


@pytest.mark.parametrize("style", STYLES)
def test_branches_that_only_read(database, style):
    own = sdk(database, style=style)
    story = story_of(database, own)
    story.expect("prepare", FIRST, NO_USE | {"vote": "read_only"}, payload={"vote": "read_only"})
    story.expect("seal", FIRST, NO_USE | {"status": 409, "outcome": None})
    story.expect(STEP, FIRST, COMMITTED, FIRST_UNDO, step_age=0)
    story = story_of(database, own)
    for use in (FIRST, REPEATED):
        story.expect(STEP, use, COMMITTED, payload={"vote": "read_only"})


def test_a_batch_stores_the_uses_of_its_new_branches(database):
    service = database.service()
    service.operation(STEP, "d", payload={})
    for xids in ("abc", "def"):
        call = {"branch": 0, "operation": "prepare", "epoch": 1, "attempt": 1, "payload": {}, "use": FIRST}
        exchange(service.port, "POST", "/v1/branches:batch", {"operations": [call | {"xid": xid} for xid in xids]})
    for xid in "abcdef":  # the batch may have put some off
        answer = service.until_done(lambda xid=xid: service.operation("prepare", xid, payload={}, use=FIRST))
        assert answer.body.get("use") == (None if xid == "d" else FIRST)


def test_a_use_lasts_as_long_as_its_outcome(database):
    story = story_of(database, sdk(database, interval_ms=5))
    story.expect("prepare", FIRST, PREPARED)
    story.expect("commit", None, {})
    database.execute("DELETE FROM concordat_branch; INSERT INTO concordat_use VALUES ('forgotten', 0, '')")
    database.execute("UPDATE concordat_use SET stored_at = now() - interval '31 days'")
    wait_until(lambda: len(database.execute("TABLE concordat_use")) == 1, "the service has deleted the other use")
    story.expect("prepare", OTHER_REQUEST, COMMITTED | {"status": 409}, payload={})
    story.expect("prepare", RESTORED, COMMITTED | {"vote": "yes"})
