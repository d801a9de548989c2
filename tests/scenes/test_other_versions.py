"""Some scenes once more: with the oldest frameworks that docs/sdk promises, and with the last release's libraries.

Both meet the current schema and node. pytest collects the imported scenes, and gives them the `cast` of this file.
At the end each released store gets a replica with today's library.
"""

# ruff: noqa: F401

import contextlib

import pytest
import stage
import test_batches
import test_branches
import test_decisions
import test_escapes
import test_joining_callee
from branch_schedules import SEEDS
from pairs import Pair, ServiceSchedule, subject_of
from run_seed import generator
from stack import free_ports, wait_until
from stage import new_id
from test_batches import test_each_step_of_a_batch_has_its_own_answer_and_effect
from test_branches import (
    test_a_record_takes_effect_once,
    test_a_reservation_is_confirmed_or_released_once,
    test_an_event_is_published_with_the_commit_and_its_trace,
    test_payloads_and_results_have_the_types_of_the_application,
)
from test_decisions import test_a_ballot_counts_the_group_as_an_acceptor, test_a_lost_vote_is_repeated_past_a_full_pool
from test_errors import (
    test_a_connection_that_breaks_in_the_work_means_later,
    test_optimistic_locking_gives_a_conflict,
    test_the_sqlstate_gives_the_kind,
)
from test_escapes import (
    test_a_commit_in_the_work_commits_nothing,
    test_a_swallowed_error_is_no_success,
    test_repeated_calls_do_the_work_once,
    test_the_handle_ends_with_the_function,
    test_the_sql_text_commit_commits_nothing,
    test_work_goes_on_after_the_method_that_ends_it,
)
from test_held_locks import test_a_fence_refuses_an_older_token, test_a_lock_has_one_holder_and_rising_tokens
from test_hooks import (
    test_commit_hooks_of_the_orm_follow_the_outcome,
    test_what_the_orm_does_before_a_commit_is_prepared,
)
from test_joining_callee import test_a_joined_request_waits_for_the_decision
from test_joining_caller import test_a_caller_commits_its_work_with_its_calls, transaction
from test_saga_functions import run, test_a_function_sees_results_and_refusals_in_every_run

pytestmark = pytest.mark.timeout(func_only=True)

# The language, the variant and the stores of each service. Java's own tests cover the oldest Spring Boot.
SERVICES = (
    ("python", "oldest", ("sqlalchemy", "sqlalchemy-async", "django-unpooled")),
    ("python", "oldest-with-pool", ("django",)),
    ("typescript", "oldest", ("typeorm", "typeorm-mysql", "postgres")),
    ("go", "released-library", ("sql", "pgx", "sql-mysql")),
    ("java", "released-library", ("jdbc", "jdbc-mysql")),
    ("python", "released-library", ("psycopg", "asyncpg", "pymysql-mysql")),
    ("typescript", "released-library", ("pg", "mysql2-mysql")),
)


def drawn_services():
    """Under `--ci` one language runs its oldest frameworks, and one its released library."""
    for what, prefix in (("the oldest frameworks", "oldest"), ("the released library", "released")):
        services = [one for one in SERVICES if one[1].startswith(prefix) and one[0] in stage.declarations()]
        languages = stage.draw(f"scenes with {what}", dict.fromkeys(one[0] for one in services))
        yield from (one for one in services if one[0] in languages)


@pytest.fixture
def cast(versions):
    return versions


@pytest.fixture(scope="module")
def versions(server_of, group, node, tmp_path_factory):
    declarations, logs, everything = stage.declarations(), tmp_path_factory.mktemp("versions"), []
    with contextlib.ExitStack() as running:
        for language, variant, names in drawn_services():
            declared = declarations[language]
            chosen = {name: store for name, store in declared["stores"].items() if name in names}
            if not chosen:
                continue
            stores = [
                stage.Store(language, f"{name}-{variant}", store, port, server_of(stage.kind_of(store)), group)
                for (name, store), port in zip(chosen.items(), free_ports(len(chosen)), strict=True)
            ]
            arguments = declared | {"stores": chosen}, stores, [node.url], logs / f"{language}-{variant}.log"
            service = stage.scene_service(language, *arguments, variant=variant)
            for store in stores:
                store.dialect.create()
                node.register(store.participant, store.url)
            service.start()
            running.callback(service.kill)
            everything += stores
        for service in {store.service for store in everything}:
            service.wait_until_ready()
        yield everything


def test_a_released_library_that_is_asked_for_a_result_causes_an_abort_with_advice(versions, node):
    def scene(store):
        xid = new_id()
        work = [{"participant": store.participant, "payload": {"do": [["insert", f"{xid}{one}"]]}} for one in "ab"]
        answer = node.ask("PUT", xid, branches=[work[0], work[1] | {"result": True}])
        assert node.outcome(xid) == "aborted", answer.text
        assert "Upgrade all replicas" in node.ask("GET", xid).member("detail")
        wait_until(lambda: store.prepared() == [], "both branches are released")
        assert store.items(xid) == []

    stage.play([one for one in versions if one.name.endswith("-released-library")], "results of 0.9.0", scene)


def todays_replicas(language, released, node, log):
    """Returns a second process for these stores of one language. It is not started yet."""
    replicas = [store.replica(port) for store, port in zip(released, free_ports(len(released)), strict=True)]
    names = (store.name.partition("/")[2].removesuffix("-released-library") for store in released)
    declared = stage.declarations()[language] | {"stores": dict.fromkeys(names)}
    return stage.scene_service(language, declared, replicas, [node.url], log)


class TestMixedReplicas:
    """The seed sends each call to one of two replicas. These scenes need nothing that only one process remembers."""

    @pytest.fixture(scope="class")
    @classmethod
    def replicas(cls, versions, node, tmp_path_factory):
        """Maps each released store to today's."""
        logs, found = tmp_path_factory.mktemp("replicas"), {}
        with contextlib.ExitStack() as running:
            for released in dict.fromkeys(one.service for one in versions if one.name.endswith("-released-library")):
                language = released.stores[0].name.partition("/")[0]
                service = todays_replicas(language, released.stores, node, logs / f"{language}.log")
                service.start()
                running.callback(service.kill)
                found |= zip(released.stores, service.stores, strict=True)
            for service in {store.service for store in found.values()}:
                service.wait_until_ready()
            yield found

    @pytest.fixture
    def cast(self, request, replicas, node):
        choices = generator(request.node.name)
        pairs = [Pair(released, today, choices.random()) for released, today in replicas.items()]
        for pair in pairs:
            node.register(pair.participant, pair.url)
        return pairs

    @pytest.fixture
    def play(self, request, cast):
        name = request.node.originalname.removeprefix("test_")
        return lambda scene, is_chosen=lambda _: True: stage.play(filter(is_chosen, cast), name, scene)

    @pytest.mark.parametrize("reserves", [False, True], ids=["prepared", "reserved"])
    def test_every_schedule_follows_the_model(self, play, cast, reserves):
        """Each store takes half of the seeds. Only odd seeds have uses, so both halves have some."""
        half = (len(SEEDS) + 1) // 2

        def scene(pair):
            with subject_of(pair, reserves) as subject:
                for seed in SEEDS[half:] if cast.index(pair) % 2 else SEEDS[:half]:
                    ServiceSchedule(subject, seed).run()
            assert pair.prepared() == []

        play(scene, lambda pair: pair.prepares)


MIXED_SCENES = (
    test_batches.test_each_decision_of_a_batch_has_its_own_answer_and_effect,
    test_batches.test_each_prepare_of_a_batch_has_its_own_vote_and_effect,
    test_branches.test_a_confirmation_that_fails_is_repeated,
    test_branches.test_a_record_takes_effect_once,
    test_branches.test_a_reservation_is_confirmed_or_released_once,
    test_branches.test_a_reservation_is_released_after_a_refusal_and_by_recovery,
    test_branches.test_an_event_is_published_with_the_commit_and_its_trace,
    test_branches.test_recovery_keeps_a_reservation_that_commits_in_one_phase,
    test_decisions.test_a_ballot_counts_the_group_as_an_acceptor,
    test_decisions.test_three_phase_commit_ends_without_the_group,
    test_escapes.test_a_commit_in_the_work_commits_nothing,
    test_escapes.test_a_swallowed_error_is_no_success,
    test_escapes.test_repeated_calls_do_the_work_once,
    test_joining_callee.test_a_joined_request_waits_for_the_decision,
    test_joining_callee.test_a_service_is_read_first_and_written_once,
    test_a_caller_commits_its_work_with_its_calls,
)
for mixed_scene in MIXED_SCENES:
    setattr(TestMixedReplicas, mixed_scene.__name__, staticmethod(mixed_scene))
