"""The C++ SDK keeps ids and first uses in the rows of the procedures."""

import itertools

import pytest
import use_stories as stories
from branch_process import exchange
from branch_schedules import over_http
from mysql_subjects import Procedures
from stack import wait_until


def story_of(database, *senders):
    """The senders take turns."""
    turns = itertools.cycle(senders)

    def send(operation, xid, branch, body):
        if branch:  # without a function for undos, the work reads the outer payload
            body["payload"] |= body["payload"]["payload"]
        return next(turns)(operation, xid, branch, body | {"participant": "model"})

    return stories.Story(send, database.execute, lambda statement: {"steps": [statement]})


@pytest.mark.parametrize("confirms", [False, True])
def test_the_stories_of_uses(database, confirms):
    own = over_http(database.service(confirms=confirms).port, {"Concordat-Results": "1"})
    for play in stories.OF_ALL_BRANCHES + stories.OF_STEPS:
        play(story_of(database, own))
    with Procedures(database) as procedures:
        stories.a_branch_keeps_its_stamp(story_of(database, own), procedures.in_doubt)
        for senders in itertools.permutations((own, procedures.send)):
            stories.the_commit_of_another_use_is_no_alarm(story_of(database, *senders))
            stories.a_repeated_step_names_its_first_use(story_of(database, *senders))


@pytest.mark.parametrize("has_procedures", [False, True])
def test_replicas_share_one_id_and_refill_its_table(database, pool, has_procedures):
    def ids():
        return database.execute("SELECT id FROM concordat_identity")

    def ask(service, wanted):
        return exchange(service.port, "GET", "/v1/branches/x/0", headers={"Concordat-Database": wanted})

    if has_procedures:
        database.server.apply_schema(database.name)
    replicas = list(pool.map(lambda _: database.service(interval_ms=100), range(3)))
    [(first,)] = wait_until(ids, "the database has an id")
    wait_until(lambda: all(ask(one, first).status == 200 for one in replicas), "all replicas know it")
    assert ask(replicas[0], "a" * 16).status == 421
    database.execute("DELETE FROM concordat_identity")
    assert wait_until(ids, "the table is filled again") == [(first,)]
    database.execute("DROP TABLE concordat_identity")
    wait_until(lambda: ask(replicas[0], first).status == 503, "the replica has noticed")
