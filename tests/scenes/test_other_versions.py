"""Some scenes once more: with the oldest frameworks that docs/sdk promises, and with the libraries of version 0.5.0.

Both meet the current schema and node. pytest collects the imported scenes, and gives them the `cast` of this file.
"""

# ruff: noqa: F401

import contextlib

import pytest
import stage
from stack import free_ports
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
    ("go", "released-library", ("sql", "sql-mysql")),
    ("java", "released-library", ("jdbc", "jdbc-mysql")),
    ("python", "released-library", ("psycopg", "pymysql-mysql")),
    ("typescript", "released-library", ("pg", "mysql2-mysql")),
)


@pytest.fixture(scope="module")
def cast(server_of, group, node, tmp_path_factory):
    declarations, logs, everything = stage.declarations(), tmp_path_factory.mktemp("versions"), []
    with contextlib.ExitStack() as running:
        for language, variant, names in SERVICES:
            declared = declarations.get(language, {"stores": {}})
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
