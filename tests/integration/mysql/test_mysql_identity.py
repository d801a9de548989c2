"""The procedures keep the database's ids, and the first use of each branch."""

import re

import use_stories as stories
from mysql_subjects import Procedures
from stack import wait_until


def test_the_stories_of_uses(database):
    def story(function):
        return stories.Story(subject.send, subject.sql, lambda statement: {function: [statement]})

    with Procedures(database) as subject:
        for play in stories.OF_ALL_BRANCHES + stories.OF_STEPS:
            play(story("steps"))
        if subject.reserves:
            stories.a_repeated_step_names_its_first_use(story("confirm"))
        stories.a_branch_keeps_its_stamp(story("steps"), subject.in_doubt)


def test_replicas_that_start_together_get_one_id(database, page, pool):
    def identify(earlier=""):
        return database.execute(f"CALL concordat_identify_{page.revisions['identify']}('{earlier}')")[0][0]

    waiting = (
        "SELECT 1 FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'INSERT INTO concordat%'"
    )
    with database.server.connect(database.name) as connection:
        connection.begin()
        connection.cursor().execute("SELECT id FROM concordat_identity FOR UPDATE")
        replicas = [pool.submit(identify) for _ in range(2)]
        wait_until(lambda: len(database.execute(waiting)) == 2, "both have found the table empty")
    first, second = (one.result() for one in replicas)
    assert re.fullmatch("[0-9a-f]{16}", first)
    assert first == second
    database.execute("DELETE FROM concordat_identity", "SET GLOBAL read_only = ON")
    try:
        assert identify(first) == ""
    finally:
        database.execute("SET GLOBAL read_only = OFF")
    assert identify(first) == first
