"""Several groups as one. The nodes have no list of groups, so only the clients choose."""

import hashlib
import itertools
import json

import pytest
from secret_files import drawn_header
from stack import SOURCE, Cluster, Program, call, free_ports, program, wait_until
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)
VECTORS = json.loads((SOURCE / "participant-sdk/contract/group-vectors.json").read_text(encoding="utf-8"))
CLAIM = VECTORS["claim"] | {"metadata": {"moved_to_group": "c"}}
OLD, NEW = "a b", "a b c"


def order_of(key, names="abc"):
    return "".join(sorted(names, key=lambda name: hashlib.sha256(f"{name}:{key}".encode()).digest(), reverse=True))


def key_for(order):
    """A new xid or key, for which the first groups have this order."""
    return next(key for key in iter(new_id, None) if order_of(key).startswith(order))


def placed(xid, name):
    return xid if name == "a" else f"{xid}._{name}"


def note(text):
    return ["sql", f"INSERT INTO note VALUES ('{text}')"]


def post(store, groups, method, deadline_ms=60_000, **members):
    answer = store.post("/groups", groups=groups, method=method, deadline_ms=deadline_ms, **members)
    assert answer.status == 200, answer.text
    return answer.json


class Caller:
    """Calls the store's client with a list such as "a b c". Each transaction adds a note with its xid."""

    def __init__(self, store, nodes):
        self.store, self.nodes = store, nodes

    def call(self, names, method, **members):
        groups = [{"name": name, "coordinators": [self.nodes[name].url]} for name in names.split()]
        answer = post(self.store, groups, method, **members)
        return answer["result"], answer.get("xid")

    def submit(self, names, xid, **members):
        branches = [{"participant": self.store.participant, "payload": {"do": [note(xid[:16])]}}]
        return self.call(names, "submit", xid=xid, branches=branches, **members)

    def find(self, names, xid, **members):
        result, found = self.call(names, "find", xid=xid, **members)
        return result if result in ("not_found", "unknown") else (result, found)

    def effects(self, xid):
        return len(self.store.notes(xid[:16]))


@pytest.fixture
def play_callers(play_grouped, groups):
    return lambda scene: play_grouped(lambda store: scene(Caller(store, groups)))


def test_all_clients_choose_alike(play_grouped, nobody):
    keys = [case["key"] for case in VECTORS["keys"]]

    def listed(*names):
        return [{"name": name, "coordinators": [f"{nobody}/{name}"]} for name in names]

    def scene(store):
        for names in (*itertools.permutations(["a", "b", "eu-2"], 2), ("eu-2", "a", "b")):
            expected = [next(name for name in case["order"] if name in names) for case in VECTORS["keys"]]
            assert post(store, listed(*names), "owners", keys=keys)["owners"] == expected, names
        for case in VECTORS["xids"]:
            assert post(store, listed("a", "b"), "route", xid=case["xid"], key="order-2")["xid"] == case["placed"]
        for case in VECTORS["invalid"]:
            answer = post(store, case["groups"], "owners", keys=keys)
            assert case["error"] in answer.get("error", ""), (case["name"], answer)

    play_grouped(scene)


@pytest.mark.parametrize("previous", "ab")
def test_a_longer_list_finds_a_request_in_its_group(play_callers, previous):
    def scene(caller):
        xid = key_for("c" + previous)
        assert caller.find(NEW, xid) == "not_found"
        assert caller.submit(OLD, xid) == caller.find(NEW, xid) == ("committed", placed(xid, previous))

    play_callers(scene)


@pytest.mark.parametrize("previous", "ab")
def test_a_search_skips_a_claim(play_callers, groups, previous):
    def scene(caller):
        xid = key_for("c" + previous)
        call("PUT", f"{groups[previous].direct}/v1/transactions/{placed(xid, previous)}", CLAIM)
        for repeated in (xid, f"{xid}._c"):
            assert caller.submit(NEW, repeated) == caller.find(NEW, repeated) == ("committed", f"{xid}._c")
        assert caller.find(OLD, xid) == "unknown"  # and not "aborted", which the claim is
        assert caller.submit(OLD, f"{xid}._c")[0] == "not_begun"
        assert caller.effects(xid) == 1

    play_callers(scene)


def test_a_claim_is_recognized_after_its_record_is_dropped(play_grouped, groups, tmp_path):
    with Cluster(1, tmp_path, {"log.fsync": "false", "transactions.finished_retained": "1"}) as cluster:
        cluster.start()
        forgetful = cluster.nodes[0]

        def is_dropped(xid):
            call("PUT", f"{forgetful.url}/v1/transactions/{new_id()}", CLAIM)
            return "metadata" not in call("GET", f"{forgetful.url}/v1/transactions/{xid}").json

        def scene(store):
            caller, xid = Caller(store, groups | {"a": forgetful}), key_for("ca")
            call("PUT", f"{forgetful.url}/v1/transactions/{xid}", CLAIM)
            wait_until(lambda: is_dropped(xid), "only the outcome is known")
            assert caller.find(NEW, xid) == "unknown"
            assert caller.submit(NEW, xid) == ("committed", f"{xid}._c")

        play_grouped(scene)


def test_a_key_chooses_the_group_and_locks_stay_with_the_first(play_callers, groups):
    def scene(caller):
        xid, locked = key_for("a"), key_for("cb")
        assert caller.submit(NEW, xid, key=key_for("b")) == caller.find(NEW, xid) == ("committed", f"{xid}._b")
        assert caller.call(NEW, "route", xid=f"{xid}._b.2") == ("routed", f"{xid}._b.2")
        assert caller.submit(NEW, locked, locks=[{"name": locked}]) == ("committed", locked)
        assert caller.find(NEW, locked) == ("committed", locked)
        assert [one.method for one in groups["b"].requests[f"{locked}._b"]] == ["GET"]

    play_callers(scene)


def test_joined_transactions_use_all_groups(play_grouped, grouped_stores, groups):
    """The callee is the service of the next language."""

    def owner_of(xid):
        name = xid.partition("._")[2] or "a"
        assert groups[name].outcome(xid) == "committed"
        return name

    def scene(store):
        callee = grouped_stores[grouped_stores.index(store) - 1]

        def with_database():
            text = new_id()
            actions = [note(text), ["call", "POST", f"{callee.url}/joined", [note(text)]]]
            answer = store.post("/transaction", do=actions[: 1 if callee is store else 2]).json
            assert answer["result"] == "committed", answer
            owner = owner_of(answer["xid"])
            assert store.notes(text) == callee.notes(text) == [""]
            return owner

        def without_database():
            return owner_of(Caller(store, groups).call(NEW, "transaction")[1])

        for run in (with_database, without_database):
            owners = set()
            for _ in range(60):
                owners.add(run())
                if len(owners) == 3:
                    break
            assert owners == {"a", "b", "c"}

    play_grouped(scene)


def asks_only_the_named_group(groups, prepare, prepared):
    """A group that is asked about another group's branch would abort it."""
    unnamed, named = new_id(), new_id()
    prepare(unnamed, [])
    prepare(named, [groups["b"].stamped_url()])
    wait_until(lambda: named not in str(prepared()), "the younger branch has asked its group")
    assert unnamed in str(prepared())
    assert [call("GET", f"{one.direct}/v1/transactions/{unnamed}").status for one in groups.values()] == [404] * 3
    return unnamed


def test_a_branch_asks_only_the_group_that_it_names(play_grouped, groups):
    def scene(store):
        def prepare(xid, coordinators):
            store.prepare(xid, note(xid), coordinators=coordinators)

        store.end("abort", asks_only_the_named_group(groups, prepare, store.prepared))

    play_grouped(scene)


def test_the_service_of_the_cpp_sdk_takes_part_in_each_group(groups, postgres, tmp_path):
    """The scene service in C++ does not use the class Service."""
    postgres.create_database("inventory")
    [port], (a, b, c) = free_ports(1), (one.url for one in groups.values())
    url = f"http://127.0.0.1:{port}"
    command = [program("inventory-service"), "--listen", f"127.0.0.1:{port}", "--database", postgres.url("inventory")]
    command += ["--group", f"a={a},{a}/,b={b}", "--group", f"c={c}"]
    command += ["--recovery-grace-ms", "100", "--recovery-interval-ms", "100"]
    service = Program("inventory-service", command, tmp_path / "log")

    def prepare(xid, coordinators):
        postgres.execute("inventory", f"INSERT INTO stock VALUES ('{xid}', 1)")
        body = {"operation": "prepare", "epoch": 1, "attempt": 1, "participant": "inventory", "capability": "4f2a"}
        body |= {"coordinators": coordinators, "payload": {"sku": xid, "quantity": 1}}
        answer = call("POST", f"{url}/v1/branches/{xid}/0/prepare", body, headers=secret)
        assert answer.member("vote") == "yes", answer.text

    service.start()
    try:
        service.wait_for_url(f"{url}/readyz")
        for group in groups.values():
            service.wait_for_url(f"{group.direct}/v1/participants/inventory")
        [(database_id,)] = postgres.execute("inventory", "SELECT id FROM concordat_identity")
        secret = drawn_header(groups["c"].direct, "inventory", url, database_id)
        repeat(lambda: call("GET", f"{url}/v1/branches/facts", headers=secret))
        xid = asks_only_the_named_group(groups, prepare, lambda: postgres.prepared_transactions("inventory"))
        call("POST", f"{url}/v1/branches/{xid}/0/abort", {"operation": "abort", "epoch": 1, "attempt": 1}, 30, secret)
    finally:
        service.kill()
