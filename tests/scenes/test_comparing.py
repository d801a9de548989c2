"""A joined handler does what it does alone, or the transaction aborts and says why."""

import threading

import pytest
import stage
import surroundings
from comparison import UNTOUCHED, Comparison, Run, doubts
from handlers import (
    ABORTS,
    CACHED,
    DEBIT,
    ESCAPES,
    EVICT,
    FAIL,
    HANDLERS,
    MYSQL,
    MYSQL_READ_COMMITTED,
    NOTE,
    POSTGRES,
    READ,
    SAME,
    WITH_CACHES,
)
from retries import succeeds
from stack import call, wait_until
from test_joining_callee import receipts, rejection, request
from test_joining_caller import aborts, transaction  # noqa: F401 - fixtures

pytestmark = pytest.mark.timeout(func_only=True)

VARIANTS = {"postgresql": (POSTGRES,), "mysql": (MYSQL, MYSQL_READ_COMMITTED)}
# Callers of one handler queue for a row. If all stores play at once, these waits exceed their time limit.
CONTENDED_STORES_AT_A_TIME = 4


def compare(stores, node, peer, name, scene):
    """Calls `scene(store, comparison, variant)` wherever the handler applies, and reports all failures."""
    handler = HANDLERS[name]
    turn = threading.Semaphore(CONTENDED_STORES_AT_A_TIME if handler.callers > 1 else len(stores))

    def play(store):
        with turn:
            for variant in (one for one in VARIANTS[store.kind] if one in handler.on):
                scene(store, Comparison(store, node, peer, handler, variant), variant)

    def takes_part(store):
        return store.joins and handler.applies_to(store)

    # CI draws a sample of the stores, which may include none of the few that have the handler's actions.
    if any(store.joins and store.name.startswith(handler.stores) for store in stores):
        stage.play(filter(takes_part, stores), name, play)


def modes_of(name, store, comparison):
    is_function = HANDLERS[name].is_function and "function" not in store.declared.get("lacks", {})
    return {"joined": comparison.joined} | ({"function": comparison.as_function} if is_function else {})


def expect(run, store, kind, is_allowed, what):
    """A time limit can make any transaction abort. A wrong result never gets another attempt."""
    failures = []

    def attempt():
        before = doubts(store, kind) if kind else 0
        verdict = run(store)
        has_doubt = bool(kind) and doubts(store, kind) > before
        if is_allowed(verdict, has_doubt):
            return True
        failures.append(f"{what}: {verdict.word}, {has_doubt=}: {verdict.told}\n{store.service.log_tail(8)}")
        assert verdict.word == ABORTS, failures[-1]
        return False

    assert succeeds(store.name, attempt), failures[-1]


@pytest.mark.parametrize("name", HANDLERS)
def test_a_handler_does_what_it_does_alone(stores, node, peer, name):
    handler = HANDLERS[name]

    def scene(store, comparison, variant):
        kind = store.declared.get("refuses", {}).get(name) or (handler.doubt if variant in handler.doubt_on else "")
        for mode, run in modes_of(name, store, comparison).items():
            may_abort = handler.may_abort and handler.aborts_at(store.name, variant, mode)

            def is_allowed(verdict, has_doubt, may_abort=may_abort):
                says_why = has_doubt and f"{kind}:" in verdict.told
                if handler.is_refused or verdict.word == ABORTS:
                    return verdict.word == ABORTS and (says_why or (may_abort and not handler.is_refused))
                return verdict.word == SAME or (handler.limit and verdict.word != ESCAPES)

            expect(run, store, kind, is_allowed, f"{variant}, {mode}")

    compare(stores, node, peer, name, scene)


@pytest.fixture
def play(request, cast):
    """Only stores that can join take part."""
    name, able = request.node.originalname.removeprefix("test_"), [store for store in cast if store.joins]
    return lambda scene: stage.play(able, name, scene)


@pytest.mark.sample("databases")
def test_once_records_nothing_after_its_doubt(play, node, peer):
    @play
    def _(store):
        if "block" not in store.declared.get("lacks", {}):
            xid, run = node.open(), Run(store, peer, store.kind)
            actions = run.actions_of(HANDLERS["write_in_once"])
            assert rejection(request(store, xid, ["try", *actions], path="/handler")) == (409, "part-failed")
            assert request(store, None, *actions, path="/handler").member("value") == "ran"


@pytest.mark.sample("databases")
def test_a_computed_name_of_a_setting_is_refused(play, node, peer):
    """The library cannot reset it, so the next transaction of the request would still have it."""
    statements = (
        ["read", "SELECT set_config(lower('app.system'), 'on', true)"],
        ["write", "DO $$ BEGIN EXECUTE 'SET LOCAL ' || 'app.system = 1'; END $$"],
    )

    @play
    def _(store):
        if store.kind != POSTGRES or "block" in store.declared.get("lacks", {}):
            return
        for statement in statements:
            xid, run = node.open(), Run(store, peer, POSTGRES)
            block = run.block(statement, NOTE)
            answer = request(store, xid, *run.with_key([block, block]), path="/handler")
            node.abort(xid)
            assert (answer.status != 200, "unclear-setting:" in answer.text) == (True, True), (statement, answer.text)


def test_a_setting_that_is_reset_stays_out_of_the_pool(play, node, peer):
    """The first transaction really commits its SET. The rollback of the part undoes the RESET."""

    @play
    def _(store):
        if store.kind != POSTGRES or "block" in store.declared.get("lacks", {}):
            return
        for middle, ending in ((READ, []), (NOTE, [FAIL])):
            xid, run = node.open(), Run(store, peer, POSTGRES)
            blocks = ["write", "SET app.leak = 'yes'"], middle, ["write", "RESET app.leak"]
            request_of = {"do": run.with_key([*map(run.block, blocks), *ending])}
            answer = call("POST", f"{store.url}/handler", request_of, 90, {"Concordat-Transaction": xid})
            assert answer.status == (500 if ending else 200), answer.text
            show = run.block(["read", "SELECT concat('<', current_setting('app.leak', true), '>')"])
            assert {store.post("/handler", do=[show]).member("value") for _ in range(stage.POOL)} == {"<>"}
            node.abort(xid)


@pytest.mark.parametrize("is_last", [True, False])
@pytest.mark.sample("databases")
def test_a_write_to_a_foreign_table_aborts(play, node, peer, is_last):
    """It takes no transaction id here, and PostgreSQL cannot prepare it."""

    @play
    def _(store):
        if store.kind != POSTGRES:
            return
        xid, run = node.open(), Run(store, peer, POSTGRES)
        with store.dialect.foreign_table():
            write = f"SELECT concat(write_abroad('{run.key}'))"
            if "block" in store.declared.get("lacks", {}):
                answer = request(store, xid, ["sql", write])
            else:
                blocks = [run.block(["read", write]), *[run.block(READ)] * (not is_last)]
                answer = request(store, xid, *run.with_key(blocks), path="/handler")
        assert (rejection(answer)[0] in (409, 500), "foreign table" in answer.text) == (True, True), answer.text
        assert run.data() == UNTOUCHED


@pytest.mark.sample("databases")
def test_a_doubt_is_logged_once_for_each_place(play, node, peer):
    @play
    def _(store):
        def doubt():
            xid, before = node.open(), doubts(store, "no-receipt")
            answer = request(store, xid, ["try", peer.call(lambda _: (500, {}), "GET")])
            assert rejection(answer) == (409, "part-failed")
            assert doubts(store, "no-receipt") > before

        for _ in range(30):
            doubt()
        assert 0 < store.service.log_tail(100_000).count("no-receipt:") < 30


@pytest.mark.sample("web")
def test_a_get_needs_a_receipt_and_the_context(play, peer, transaction, aborts):  # noqa: F811
    @play
    def _(store):
        failing, seen = peer.call(lambda _: (500, {}), "GET"), []
        assert "no-receipt:" in aborts(store, ["try", failing])["error"]
        aborts(store, ["no-context", peer.reads(seen.append)])
        assert (seen, transaction(store, ["outside", ["try", failing]])["result"]) == ([], "committed")


@pytest.mark.sample("databases")
def test_a_request_after_an_independent_write_is_a_doubt(play, node):
    @play
    def _(store):
        xid, before = node.open(), doubts(store, "unseen-write")
        steps = receipts(request(store, xid, ["insert", xid], path="/independent"))
        answer = request(store, xid, ["sql", "SELECT count(*) FROM item"], method="GET")
        assert (rejection(answer), "unseen-write:" in answer.text) == ((409, "part-failed"), True)
        assert (doubts(store, "unseen-write") > before, node.commit(xid, steps)) == (True, "committed")


def wait_for_value(service, action, value):
    wait_until(lambda: request(service, None, action, path="/handler").member("value") == value, f"it reads {value}")


def test_a_cache_follows_the_outcome(play, node, peer):
    """An ordinary request fills the cache again while the transaction waits for its decision."""

    @play
    def _(store):
        if not store.name.startswith(WITH_CACHES):
            return
        for commits in (True, False):
            xid, run = node.open(), Run(store, peer, store.kind)
            debit, cached = run.with_key([run.block(DEBIT, EVICT, CACHED), CACHED])
            steps = receipts(request(store, xid, debit, path="/handler"))
            assert request(store, None, cached, path="/handler").member("value") == "100"
            if commits:
                assert node.commit(xid, steps) == "committed"
            else:
                node.abort(xid)
            wait_for_value(store, cached, "90" if commits else "100")


def test_a_callback_runs_after_the_commit_and_outside_the_transaction(play, node, peer):
    @play
    def _(store):
        if store.has("block", "callback"):
            surroundings.callback_of_callee(store, node, peer)


def test_the_write_of_a_background_task_follows_the_outcome(play, node, peer):
    @play
    def _(store):
        if not store.has("block", "task"):
            return
        after_abort = sorted(UNTOUCHED + ["fact note"] * store.name.startswith(surroundings.TASK_IS_UNNOTICED))
        for is_late in (False, True):
            assert surroundings.task(store, node, peer, True, is_late) == surroundings.DEBITED_AND_NOTED, f"{is_late=}"
            assert surroundings.task(store, node, peer, False, is_late) == after_abort, f"{is_late=}"


@pytest.mark.sample("databases")
def test_a_transaction_inside_a_branch_is_not_begun(play, node, transaction):  # noqa: F811
    """An abort would not undo it."""

    @play
    def _(store):
        inner = stage.new_id()
        submit = ["submit", inner]
        told = [
            store.vote(stage.new_id(), submit).text,
            store.work("commit-one-phase", stage.new_id(), submit).text,
            transaction(store, submit)["error"],
        ]
        assert rejection(request(store, node.open(), submit))[0] >= 400
        assert node.ask("GET", inner).status == 404, told
        assert ["outside" in text.lower() for text in told] == [True] * len(told), told
