"""A transaction calls a service several times: docs/internals/open-parts.md."""

import contextlib
import http.client
import itertools
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
import stage
import surroundings
from accounts import account, assert_rolled_back, books, debit, is_free, look
from comparison import Run
from handlers import CHAINS, POSTGRES
from language import FOLDER
from owners import GROUP_SECRET, Chain, listed, running_owners, signed
from partners import Peer, ProxiedNode, Request
from stack import Cluster, call, free_ports, wait_until
from stage import new_id
from stub import Stub
from test_joining_callee import receipts, rejection, request

pytestmark = pytest.mark.timeout(func_only=True)

PLACES = 4
FOREIGN = f"elsewhere~{'a' * 32}~7~http://127.0.0.1:1~{'0' * 32}"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("open")
    (folder / "group").write_text(GROUP_SECRET, encoding="ascii")
    return folder


@pytest.fixture(scope="module")
def node(group, folder):
    with Cluster(1, folder, {"log.fsync": "false", "participants.secret_file": str(folder / "group")}) as cluster:
        cluster.start()
        with ProxiedNode(cluster, group) as node:
            yield node


@pytest.fixture(scope="module")
def peer(node):
    with Peer(node) as peer:
        yield peer


@pytest.fixture(scope="module")
def owners(server_of, group, node, folder):
    """On MySQL they work at READ COMMITTED, as the guide asks."""
    kinds = {stage.kind_of(one) for declared in stage.declarations().values() for one in declared["stores"].values()}

    def set_level(level):
        if "mysql" in kinds:
            server_of("mysql").execute("mysql", f"SET GLOBAL transaction_isolation = '{level}'")

    set_level("READ-COMMITTED")
    try:
        with running_owners(server_of, group, node, folder) as owners:
            yield owners
    finally:
        set_level("REPEATABLE-READ")


@pytest.fixture
def cast(request, owners):
    mark = request.node.get_closest_marker("sample")
    return stage.sample(owners, *mark.args) if mark else owners


# --------------------------------------------------------------------------------------------------------- each store


def test_later_calls_see_earlier_writes_and_make_one_step(play, node):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key), ["insert", f"{key}-1"], ["hooks", f"{key}-1"])
        chain.send(store, look(key), method="GET")
        chain.send(store, debit(key), ["insert", f"{key}-2"], ["hooks", f"{key}-2"])
        answer = chain.send(store, look(key))
        [step] = node.steps(chain.xid)
        assert (chain.steps, step.get("open"), store.prepared()) == ([step["step"]], True, [])
        assert answer.headers["concordat-open"] == signed(store, chain.xid, step["step"], 4, store.url)
        assert (books(store, key), store.items(key), store.notes(key)) == ((100, []), [], [])
        assert (chain.commit(), books(store, key)) == ("committed", (80, [90, 80]))
        assert store.items(key) == [f"{key}-1", f"{key}-2"]
        wait_until(lambda: store.notes(key) == ["-1:commit", "-2:commit"], "the hooks of both requests run")


def test_a_failed_request_rolls_the_whole_part_back(play, node):
    @play
    def _(store):
        for failure in (["fail", "text", "no"], ["answer", 422, 3]):
            chain, key = Chain(node), account(store)
            chain.send(store, debit(key), ["hooks", key])
            assert rejection(chain.attempt(store, look(key), failure))[0] >= 400
            assert_rolled_back(store, node, chain, key)
            assert rejection(chain.attempt(store, debit(key))) == (409, "part-lost")
            wait_until(lambda: store.notes(key) == [":abort"], "the abort hook runs")  # noqa: B023


@pytest.mark.parametrize("name", CHAINS)
def test_a_chain_of_requests_does_what_it_does_alone(cast, node, peer, name):
    handler = CHAINS[name]

    def scene(store):
        def actions_of(run):
            return [run.with_key(actions) for actions in handler.actions(run)]

        alone, joined, chain = Run(store, peer, store.kind), Run(store, peer, store.kind), Chain(node)
        expected = [store.post("/handler", do=actions) for actions in actions_of(alone)]
        assert [answer.status for answer in expected] == [200] * len(expected), expected
        values = []
        for actions in actions_of(joined):
            answer = chain.attempt(store, *actions, path="/handler")
            if handler.doubt and answer.status != 200:
                assert (f"{handler.doubt}:" in answer.text, node.outcome(chain.xid)) == (True, "aborted"), answer.text
                return
            receipts(answer)
            chain.learn(answer)
            values.append(answer.member("value"))
        assert (chain.commit(), handler.is_refused) == ("committed", False)
        assert (values, joined.data()) == ([answer.member("value") for answer in expected], alone.data())

    # CI draws a sample of the stores, which may include none of the few that have the handler's actions.
    if any(store.name.startswith(handler.stores) for store in cast):
        stage.play((one for one in cast if one.kind in handler.on and handler.applies_to(one)), name, scene)


@pytest.mark.parametrize("scene", [surroundings.loader, surroundings.audit])
def test_middleware_before_the_handler(play, node, peer, scene):
    play(lambda store: store.has("block", "middleware") and scene(store, node, peer))


# ------------------------------------------------------------------------------------------------------------ tickets


@pytest.mark.sample("web")
def test_another_replica_forwards_to_the_owner(play, node):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key))
        answer = chain.send(store.other, debit(key), ["answer", 201, 70_000], ["echo", "ü" * 20_000])
        assert (answer.status, answer.headers["x-scene"], answer.member("value")) == (201, "yes", "ü" * 20_000)
        assert (len(answer.member("padding")), "no-store" in answer.headers["cache-control"]) == (70_000, True)
        assert chain.send(store.other, look(key), ["echo", "a&b=%2F +"], method="GET").member("value") == "a&b=%2F +"
        assert (chain.commit(), books(store, key)) == ("committed", (80, [80]))


@pytest.mark.sample("web")
def test_a_forwarded_request_is_the_same_request(play, node):
    @play
    def _(store):
        seen, xid = [], new_id()

        def owner(method, path, headers, body):
            seen.append((method, path, headers, body))
            return 307, b"moved", {"Location": "/elsewhere", "X-Answer": "1"}

        with Stub(owner, raw=True) as stub:
            headers = {"Concordat-Transaction": xid, "Concordat-Open": signed(store, xid, "a" * 32, 1, stub.url)}
            headers |= {"Authorization": "Bearer customer", "Host": "tenant.localhost"}
            answer = call("POST", f"{store.url}/joined?x=%2F+y", {"do": []}, 90, headers)
            assert (answer.status, answer.text, answer.headers.get("x-answer")) == (307, "moved", "1")
            [(method, path, got, body)] = seen
            assert (method, path, body, got["Concordat-Forwarded"]) == ("POST", "/joined?x=%2F+y", b'{"do": []}', "1")
            assert {name: got[name] for name in headers} == headers
            again = call("POST", f"{store.url}/joined", {"do": []}, 90, headers | {"Concordat-Forwarded": "1"})
            assert (rejection(again), len(seen)) == ((409, "part-lost"), 1)
        assert rejection(call("POST", f"{store.url}/joined", {"do": []}, 90, headers)) == (503, "unavailable")


@pytest.mark.sample("web")
def test_the_header_connection_takes_no_request_out_of_its_transaction(play):
    @play
    def _(store):
        seen, xid = [], new_id()
        with Stub(lambda *sent: seen.append(sent[2]) or (200, {})) as owner:
            headers = {"Concordat-Transaction": xid, "Concordat-Open": signed(store, xid, "a" * 32, 1, owner.url)}
            named = {"Connection": ", ".join(headers), "Content-Type": "application/json"}
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", store.port, timeout=90)) as connection:
                connection.request("POST", "/joined", b'{"do": []}', headers | named)
                assert connection.getresponse().status == 200
        assert [{name: got[name] for name in headers} for got in seen] == [headers]


@pytest.mark.sample("web")
def test_a_forged_ticket_is_neither_run_nor_forwarded(play, node):
    @play
    def _(store):
        chain, key, reached = Chain(node), account(store), []
        chain.send(store, debit(key))
        [(part, ticket)] = chain.tickets.items()
        with Stub(lambda *sent: reached.append(sent) or (200, {})) as stranger:
            for forged in (
                ticket.replace(store.url, stranger.url),
                ticket.replace("~1~", "~2~"),
                signed(store, chain.xid, part, 1, stranger.url, "another secret, long enough"),
                signed(store, new_id(), part, 1, store.url),
                f"{ticket},{signed(store, chain.xid, 'b' * 32, 1, store.url)}",
                ticket[:-1],
                "~~~~",
            ):
                for replica in (store, store.other):
                    answer = chain.attempt(replica, debit(key), headers={"Concordat-Open": forged})
                    assert rejection(answer) == (400, "invalid-ticket"), forged
        assert (reached, chain.commit(), books(store, key)) == ([], "committed", (90, []))


@pytest.mark.sample("web")
def test_a_copy_is_out_of_turn_and_does_no_harm(play, node, peer):
    @play
    def _(store):
        chain, key, meanwhile = Chain(node), account(store), []
        chain.send(store, debit(key))
        first = chain.header
        chain.send(store, debit(key), peer.reads(lambda _: meanwhile.append(chain.attempt(store.other, debit(key)))))
        copies = [*meanwhile, chain.attempt(store, debit(key), headers=first)]
        assert [rejection(one) for one in copies] == [(409, "out-of-turn")] * 2
        assert rejection(chain.attempt(store.other, headers={"Concordat-Open": "-"})) == (409, "already-joined")
        assert (chain.commit(), books(store, key)) == ("committed", (80, []))
        assert (rejection(chain.attempt(store, debit(key))), books(store, key)) == ((409, "part-lost"), (80, []))


@pytest.mark.sample("databases")
def test_a_request_that_the_caller_has_not_seen_aborts(play, node):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key))
        receipts(chain.attempt(store, debit(key)))
        assert chain.commit() == "aborted"
        assert_rolled_back(store, node, chain, key)


@pytest.mark.sample("databases")
def test_a_commit_during_a_request_aborts(play, node, peer):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key))
        commit = {"steps": chain.steps, "counts": dict.fromkeys(chain.steps, 2)}
        answer = chain.attempt(
            store, peer.reads(lambda _: node.ask("POST", f"{chain.xid}/commit", **commit)), look(key)
        )
        assert rejection(answer)[0] >= 400
        assert_rolled_back(store, node, chain, key)


@pytest.mark.sample("web")
def test_a_get_that_finds_nothing_continues_the_part(play, node):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key))
        answer = chain.attempt(store.other, ["sql", "SELECT 1"], ["answer", 404, 3], method="GET")
        assert answer.status == 404
        chain.learn(answer)
        chain.send(store, look(key))
        assert (chain.commit(), books(store, key)) == ("committed", (90, [90]))


@pytest.mark.sample("web")
def test_a_gateway_that_finds_nothing_returns_the_new_ticket(play, node, peer):
    @play
    def _(store):
        chain, later = Chain(node), FOREIGN.replace("~7~", "~8~")
        reads = peer.call(lambda _: (200, {"value": 1}, {"Concordat-Steps": "a" * 32, "Concordat-Open": later}), "GET")
        answer = chain.attempt(store, reads, ["answer", 404, 3], method="GET", headers={"Concordat-Open": FOREIGN})
        assert (answer.status, listed(answer.headers.get("concordat-open"))) == (404, [later])
        assert listed(answer.headers["concordat-steps"]) == ["a" * 32]
        node.abort(chain.xid)


@pytest.mark.sample("web")
def test_a_further_redirect_needs_a_write(play, node):
    """Without one it may lead to a login page."""

    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, debit(key))
        chain.send(store, debit(key), ["answer", 303, 3])
        rejection(chain.attempt(store, ["sql", "SELECT 1"], ["answer", 303, 3]))
        assert_rolled_back(store, node, chain, key)


@pytest.mark.sample("databases")
def test_a_post_with_only_hooks_stays_open(play, node):
    @play
    def _(store):
        chain, key = Chain(node), account(store)
        chain.send(store, ["hooks", key])
        chain.send(store, debit(key))
        assert (len(chain.steps), chain.commit(), books(store, key)) == (1, "committed", (90, []))
        assert wait_until(lambda: store.notes(key), "the hook runs") == [":commit"]


@pytest.mark.sample("web")
def test_a_callee_passes_tickets_both_ways(play, node, peer):
    @play
    def _(store):
        chain, sent, later = Chain(node), [], FOREIGN.replace("~7~", "~8~")

        def continues(one):
            sent.append(one.headers)
            return 200, {"value": None}, {"Concordat-Steps": "a" * 32, "Concordat-Open": later}

        def is_behind(one):
            sent.append(one.headers)
            return 200, {"value": None}, {"Concordat-Steps": "-", "Concordat-Open": FOREIGN}

        answer = chain.send(store, peer.call(continues), peer.call(is_behind), headers={"Concordat-Open": FOREIGN})
        assert [listed(one["Concordat-Open"]) for one in sent] == [[FOREIGN], [later]]
        assert (listed(answer.headers["concordat-open"]), receipts(answer)) == ([later], ["a" * 32])
        garbled = peer.call(lambda _: (200, {"value": None}, {"Concordat-Steps": "-", "Concordat-Open": "a~b"}))
        assert rejection(chain.attempt(store, ["try", garbled]))[0] >= 400
        node.abort(chain.xid)


# ----------------------------------------------------------------------------------------------------- other versions


@pytest.mark.sample("web")
def test_a_caller_without_open_parts_gets_a_prepared_part(play, node, peer):
    @play
    def _(store):
        xid, key, sent = node.open(), account(store), []
        answer = request(store, xid, debit(key), peer.reads(sent.append))
        assert (listed(answer.headers.get("concordat-open")), sent[0].headers.get("Concordat-Open")) == ([], None)
        assert (len(store.prepared()), node.commit(xid, receipts(answer))) == (1, "committed")


@pytest.fixture
def released(server_of, group, node, folder):
    """A service with the Python library of the last release, whatever stores are chosen."""
    declared = json.loads((FOLDER / "python/scenes.json").read_text(encoding="utf-8"))
    declared["stores"] = {"psycopg": declared["stores"]["psycopg"]}
    store = stage.Store("python", "psycopg-released", {}, free_ports(1)[0], server_of("postgresql"), group)
    store.dialect.create()
    node.register(store.participant, store.url)
    service = stage.scene_service(
        "python", declared, [store], [node.url], folder / "released.log", variant="released-library"
    )
    service.start()
    try:
        service.wait_until_ready()
        yield store
    finally:
        service.kill()


@pytest.mark.sample("databases")
def test_a_released_library_calls_and_is_called(cast, node, released):
    for store in cast:  # in turn, because the released service has few places
        key, old = account(store), account(released)
        to_new, to_old = (
            ["call", "POST", f"{one.url}/joined", [debit(row)]] for one, row in ((store, key), (released, old))
        )
        for caller, actions in ((released, [debit(old), to_new]), (store, [debit(key), to_old])):
            told = caller.post("/transaction", do=actions).json
            assert (told["result"], node.outcome(told["xid"])) == ("committed", "committed"), told
        assert (books(store, key)[0], books(released, old)[0]) == (80, 80)


@pytest.mark.sample("databases")
def test_a_node_that_ignores_the_preference_gets_a_prepared_part(play, node):
    def ignore_the_preference(sent):
        preferences = re.sub(r",? *stay-open", "", sent.headers.get("Prefer", ""))
        return Request(sent.method, sent.path, {"Prefer": preferences}, sent.body).send_to(node.direct)

    @play
    def _(store):
        chain, key = Chain(node), account(store)
        node.scripts[chain.xid] = ignore_the_preference
        chain.send(store, debit(key))
        assert (chain.tickets, len(store.prepared()), chain.commit()) == ({}, 1, "committed")


@pytest.mark.sample("databases")
def test_a_receipt_without_its_ticket_stands_for_one_request(play, node):
    """A service without open parts between caller and callee drops the ticket."""

    @play
    def _(store):
        for requests, outcome in ((1, "committed"), (2, "aborted")):
            chain, key = Chain(node), account(store)
            for _ in range(requests):
                chain.send(store, debit(key))
            assert (node.commit(chain.xid, chain.steps), books(store, key)[0]) == (
                outcome,
                90 if requests == 1 else 100,
            )


# ------------------------------------------------------------------------------------------------------------ callers

WRITE, READ_BY_POST, WRITE_BY_GET = ("POST", debit), ("POST", lambda _: ["sql", "SELECT 1"]), ("GET", debit)
# The kinds of methods with `@GlobalTransactional` in public repositories, and the balance and reads that they leave.
METHODS = {
    "one write": ([WRITE], (90, [])),
    "reading post": ([READ_BY_POST, WRITE], (90, [])),
    "writing get": ([WRITE_BY_GET], (90, [])),
    "second write": ([WRITE_BY_GET, WRITE], (80, [])),
    "get after write": ([WRITE, ("GET", look)], (90, [90])),
    "loop": ([READ_BY_POST, WRITE] * 5, (50, [])),
}


@pytest.mark.parametrize("kind", METHODS)
@pytest.mark.sample("web")
def test_a_caller_reaches_a_service_as_often_as_it_likes(play, cast, node, kind):
    """Each store calls the next one, through a balancer that alternates between its replicas."""
    calls, expected = METHODS[kind]

    @play
    def _(store):
        callee = cast[(cast.index(store) + 1) % len(cast)]
        key, replicas, has_database = account(callee), itertools.cycle((callee, callee.other)), callee is not store
        with Stub(lambda *sent: Request(*sent).send_to(next(replicas).url)) as balancer:
            actions = [["call", method, f"{balancer.url}/joined", [action(key)]] for method, action in calls]
            own = [["insert", key]] * has_database
            told = store.post("/transaction", do=[*own, *actions], database=has_database).json
        assert (told["result"], node.outcome(told["xid"]), books(callee, key)) == ("committed", "committed", expected)
        assert (len(node.steps(told["xid"])), store.items(key)) == (1 + has_database, [key] * has_database)


@pytest.mark.sample("databases")
def test_a_caller_closes_the_parts_with_its_step_and_its_commit(play, node, peer):
    @play
    def _(store):
        def stays_open(sent):
            [name] = listed(peer.writes(sent)[2]["Concordat-Steps"])
            assert sent.headers["Concordat-Open"] == "-"
            ticket = FOREIGN.replace("a" * 32, name)
            return 200, {"value": name}, {"Concordat-Steps": name, "Concordat-Open": ticket}

        told = store.post("/transaction", do=[["insert", new_id()], peer.call(stays_open)]).json
        sent = [one for one in node.requests[told["xid"]] if one.method == "POST"]
        assert told["result"] == "committed", told
        assert [one.body["counts"] for one in (sent[0], sent[-1])] == [{told["value"]: 7}] * 2


# ------------------------------------------------------------------------------------------------------------- owners


@pytest.mark.sample("databases")
def test_an_owner_needs_no_call_of_the_node(play, node, nobody):
    @play
    def _(store):
        node.register_store(store, nobody)
        try:
            aborted, key = Chain(node), account(store)
            aborted.send(store, debit(key))
            node.ask("POST", f"{aborted.xid}/abort")
            wait_until(lambda: is_free(store, key), "the owner hears of the abort")
        finally:
            node.register_store(store)
        assert_rolled_back(store, node, aborted, key)


@pytest.mark.sample("databases")
def test_a_full_service_refuses_and_serves_its_open_parts(play, node):
    @play
    def _(store):
        chains = {account(store): Chain(node) for _ in range(PLACES)}
        for key, chain in chains.items():
            chain.send(store, debit(key))
        late = Chain(node)
        headers = {"Concordat-Transaction": late.xid} | late.header
        refused = call("POST", f"{store.url}/joined", {"do": [["insert", late.xid]]}, 90, headers)
        assert (rejection(refused), "open" in refused.member("detail")) == ((503, "unavailable"), True)
        for key, chain in chains.items():
            chain.send(store, debit(key))
        assert [(chain.commit(), books(store, key)[0]) for key, chain in chains.items()] == [("committed", 80)] * PLACES
        late.send(store, ["insert", late.xid])
        assert late.commit() == "committed"


@pytest.mark.sample("databases")
def test_the_limit_for_idle_sessions_stays_out_of_the_pool(play, node):
    @play
    def _(store):
        limit = "current_setting('idle_in_transaction_session_timeout')" if store.kind == POSTGRES else "@@wait_timeout"
        key = account(store)
        for commits in (True, False):
            chain = Chain(node)
            chain.send(store, debit(key))
            chain.send(store, debit(key))
            chain.commit() if commits else node.abort(chain.xid)
            wait_until(lambda: is_free(store, key), "the part ends")
        for _ in range(stage.POOL):
            assert store.post("/sql", sql=f"INSERT INTO fact VALUES ('{key}', concat({limit}))").status == 200
        assert set(store.sql(f"SELECT v FROM fact WHERE k = '{key}'")) == set(store.sql(f"SELECT concat({limit})"))


def open_everywhere(play, node, **members):
    """Returns a chain with an open part, and its locked row, for each store."""
    opened = {}

    def scene(store):
        opened[store] = chain, key = Chain(node, **members), account(store)
        chain.send(store, debit(key))
        assert chain.tickets

    play(scene, leaves_transactions_open=True)
    return opened


@pytest.mark.sample("databases")
def test_open_parts_outlive_a_leader(play, node):
    opened = open_everywhere(play, node)
    node.cluster.nodes[0].kill()
    node.cluster.restart_the_dead()
    node.cluster.wait_for_leader()

    @play
    def _(store):
        chain, key = opened[store]
        chain.send(store.other, debit(key))
        assert (chain.commit(), books(store, key)) == ("committed", (80, []))


@pytest.mark.sample("databases")
def test_a_frozen_owner_loses_its_rows_at_the_deadline(play, node):
    opened = open_everywhere(play, node, timeout="10s")
    services = {store.service for store in opened}
    for service in services:
        service.pause()
    try:
        wait_until(lambda: all(is_free(store, key) for store, (_, key) in opened.items()), "all rows are free")
    finally:
        for service in services:
            service.resume()

    @play
    def _(store):
        chain, key = opened[store]
        assert rejection(chain.attempt(store, debit(key)))[0] >= 400
        assert_rolled_back(store, node, chain, key)
        again = Chain(node)
        again.send(store, debit(key))
        assert again.commit() == "committed"


@pytest.mark.sample("databases")
def test_a_stopping_owner_serves_its_open_parts(play, node):
    @play
    def _(store):
        chain, key, owner = Chain(node), account(store), store.other
        chain.send(owner, debit(key))
        with ThreadPoolExecutor(1) as threads:
            stopped = threads.submit(owner.post, "/stop")
            headers = {"Concordat-Transaction": node.open(timeout="10s"), "Concordat-Open": "-"}
            wait_until(lambda: call("POST", f"{owner.url}/joined", {"do": []}, 90, headers).status == 503, "a refusal")
            chain.send(store, debit(key))
            assert (stopped.done(), chain.commit(), books(store, key)) == (False, "committed", (80, []))
        assert stopped.result().status == 200


@pytest.mark.sample("databases")
def test_a_dead_owner_aborts_its_transaction(play, node):
    """This scene is the last one, because it ends the owners."""
    opened = open_everywhere(play, node)
    for service in {store.service for store in opened}:
        service.kill()

    def scene(store):
        chain, key = opened[store]
        assert rejection(chain.attempt(store.other, debit(key))) == (503, "unavailable")
        told = node.ask("POST", f"{chain.xid}/commit", steps=chain.steps, counts=chain.counts)
        detail = wait_until(lambda: node.ask("GET", chain.xid).member("detail"), f"the abort after {told.status}")
        assert (f"the work at {store.participant}" in detail, books(store, key)) == (True, (100, []))

    with ThreadPoolExecutor(len(opened)) as threads:
        list(threads.map(scene, opened))
