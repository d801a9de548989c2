"""Any node of any group takes any request, and a repetition never runs a second time."""

import hashlib
import json
import shutil
import subprocess

import pytest
from api_client import Api
from fake_participant import FakeParticipant
from installation import Installation, placed, ranking, stem_for
from plain_service import PlainService
from stack import call, register_participant, wait_until
from stub import Stub

CLAIM = {"protocol": "3pc", "mode": "interactive", "timeout": "1ms", "metadata": {"moved_to_group": "c"}}
LONG = "order-" + "x" * 40 + "-{}"
FORGETFUL = {"transactions.finished_retained": "1", "transactions.remembered": "16"}


def hashed(xid):
    return hashlib.sha256(xid.encode()).hexdigest()[:42]


class Shop:
    """Groups with one participant. Each xid that the participant has committed is one run of its request."""

    def __init__(self, groups, stock, specification):
        self.groups, self.stock = groups, stock
        self.api = {name: Api(groups.url(name), specification) for name in groups.groups}
        register_participant(groups["a"], "stock", stock.url)

    def body(self, what, **members):
        return {"branches": [{"participant": "stock", "payload": what}], "wait_for": "completion", **members}

    def put(self, at, xid, what=None, headers=None, **members):
        return self.api[at]("PUT", f"/v1/transactions/{xid}", self.body(what or xid, **members), headers)

    def post(self, at, key, **members):
        return self.api[at]("POST", "/v1/transactions", self.body(key, **members), {"Idempotency-Key": key})

    def get(self, at, xid):
        return self.api[at]("GET", f"/v1/transactions/{xid}")

    def runs(self, what):
        return sorted({one.xid for one in self.stock.calls if one.body.get("payload") == what})


@pytest.fixture
def make_shop(tmp_path, specification):
    with FakeParticipant() as stock:
        made = []

        def make(**options):
            made.append(Installation(tmp_path, **options))
            return Shop(made[0], stock, specification)

        yield make
        made[0].close()


@pytest.fixture(scope="module")
def shop(tmp_path_factory, specification):
    """Three groups that were empty when they were joined."""
    with Installation(tmp_path_factory.mktemp("groups")) as groups, FakeParticipant() as stock:
        one = Shop(groups, stock, specification)
        groups.add("b", "c")
        yield one


def refusal(got):
    return got.status, got.member("code"), got.member("effect")


@pytest.mark.parametrize("order", ["abc", "bca", "cab"])
def test_each_spelling_at_each_group_is_one_transaction(shop, order):
    stem = stem_for(order)
    for at in "abc":
        for xid in (stem, f"{stem}._a", f"{stem}._b", f"{stem}._c._b"):
            for got in (shop.put(at, xid, stem), shop.get(at, xid)):
                assert (got.json["outcome"], got.json["xid"]) == ("committed", placed(stem, order[0]))
                assert got.headers["concordat-group"] == order[0]
        assert refusal(shop.put(at, stem, "another body")) == (422, "xid-reused", "none")
    assert shop.runs(stem) == [placed(stem, order[0])]


def test_a_long_xid_and_its_hash_are_one_transaction(shop):
    for xid in map(LONG.format, range(6)):
        names = {shop.put(at, form, xid).json["xid"] for at in "ac" for form in (xid, f"{hashed(xid)}._b")}
        assert names == set(shop.runs(xid)) == {placed(hashed(xid), ranking(hashed(xid), "abc")[0])}


def test_nodes_rank_keys_of_any_length_as_the_libraries_do(shop):
    for key in ("k" * length for length in (1, *range(50, 66), 255)):
        assert shop.post("a", key).headers["concordat-group"] == ranking(key, "abc")[0]


def test_the_number_of_a_run_stays_at_the_end(shop):
    """A library takes the next run's xid from this one."""
    run = stem_for("bac", "order-{}.2")
    base = run.removesuffix(".2")
    assert {shop.put("a", xid, run).json["xid"] for xid in (run, f"{base}._c.2", f"{run}._c")} == {f"{base}._b.2"}
    assert len(shop.runs(run)) == 1


@pytest.mark.parametrize("is_hash_first", [False, True])
def test_a_long_xid_that_ends_like_a_run_has_two_names(shop, is_hash_first):
    base = LONG.format(f"run-{is_hash_first}")
    whole, as_run, as_xid = f"{base}.2", f"{hashed(base)}._b.2", f"{hashed(base + '.2')}._b"
    first, *others = (as_xid, whole) if is_hash_first else (whole, as_run)
    names = {shop.put("a", xid, whole).json["xid"] for xid in (first, *others, first)}
    assert shop.put("c", as_xid, whole).status == (200 if is_hash_first else 422)
    assert names == set(shop.runs(whole)) == {shop.get("b", whole).json["xid"]}


def test_a_key_has_a_home_too(shop):
    key = stem_for("cab")
    [xid] = {shop.post(at, key).json["xid"] for at in "abc"}
    for at in "abc":
        assert shop.get(at, xid).headers["concordat-group"] == "c"
        assert shop.put(at, xid, key).json["xid"] == shop.put(at, xid, key, {"Idempotency-Key": key}).json["xid"] == xid
    assert shop.runs(key) == [xid]


def test_a_key_beside_an_xid_is_refused_with_another_xid(shop):
    key, first, second = stem_for("cab"), stem_for("abc"), stem_for("bac")
    assert [shop.put(at, first, key, {"Idempotency-Key": key}).status for at in "abc"] == [200] * 3
    assert shop.put("a", second, key, {"Idempotency-Key": key}).member("code") == "idempotency-key-reused"
    assert shop.runs(key) == [first]


def test_an_xid_that_a_leader_makes_stays_there_and_is_found_everywhere(shop):
    xid = shop.api["b"]("POST", "/v1/transactions", {"mode": "interactive"}).json["xid"]
    assert (
        shop.api["a"]("POST", f"/v1/transactions/{xid}/branches", {"participant": "stock", "payload": xid}).status
        == 201
    )
    done = shop.api["c"]("POST", f"/v1/transactions/{xid}/commit", {})
    assert (done.json["outcome"], done.headers["concordat-group"]) == ("committed", "b")
    assert shop.api["a"]("PUT", f"/v1/transactions/{xid}", {"mode": "interactive"}).json["outcome"] == "committed"


def test_a_joined_transaction_keeps_its_xid(shop):
    opening = {"protocol": "saga", "mode": "interactive", "joined": True}
    for xid, group in ((stem_for("cba"), "a"), (stem_for("cab") + "._b", "b")):
        got = shop.api["c"]("PUT", f"/v1/transactions/{xid}", opening)
        assert (got.json["xid"], got.headers["concordat-group"]) == (xid, group)
        assert shop.api["c"]("POST", f"/v1/transactions/{xid}/abort", {}).json["xid"] == xid


def test_locks_are_the_first_group_s_and_their_transactions_keep_their_names(shop):
    locked, unlocked, locks = stem_for("cba"), stem_for("cba"), [{"name": "till"}]
    for at in "abc":
        for got in (shop.put(at, f"{locked}._b", locked, locks=locks), shop.get(at, f"{locked}._c")):
            assert (got.json["outcome"], got.json["xid"]) == ("committed", locked)
    shop.put("a", unlocked)
    assert shop.put("a", locked).member("code") == shop.put("a", unlocked, locks=locks).member("code") == "xid-reused"
    assert (shop.runs(locked), shop.runs(unlocked)) == ([locked], [f"{unlocked}._c"])
    listed = shop.api["b"]("GET", f"/v1/transactions?search={locked}").json["transactions"]
    assert [one["outcome"] for one in listed if one["xid"].partition("._")[0] == locked] == ["committed"]
    session = shop.api["c"]("POST", "/v1/sessions", {"key": "one-session", "owner": "shop"})
    assert (session.status, session.headers["concordat-group"]) == (201, "a")


def test_an_xid_of_an_unlisted_group_is_refused(shop):
    assert refusal(shop.put("a", "order-1._z")) == (503, "not-ready", "none")
    assert not shop.runs("order-1._z")


def test_only_its_own_group_aborts_an_unknown_branch(shop):
    """A released service asks its configured nodes without a stamp."""
    stem = stem_for("bac")
    shop.put("a", stem)
    headers = {"Concordat-Branch": "0 stock", "Concordat-Peers": "undecided"}
    assert call("GET", f"{shop.groups.url('a')}/v1/inquiry/{stem}._b", headers=headers).status == 404


def test_an_inquiry_about_unvoted_work_goes_to_the_group_of_its_xid(shop):
    stem, key_xid = stem_for("bac"), "k-" + "0" * 40
    shop.put("a", stem)
    for xid, outcome, group in (
        (f"{stem}._b", "committed", "b"),
        ("lost._b", "aborted", "b"),
        (stem, "aborted", "a"),
    ):
        got = call("GET", f"{shop.groups.url('c')}/v1/inquiry/{xid}")
        assert (got.member("outcome"), got.headers["concordat-group"]) == (outcome, group)
    assert call("GET", f"{shop.groups.url('c')}/v1/inquiry/{key_xid}").status == 404


def test_own_xids_that_look_suffixed_stay_known_from_before_the_list(make_shop):
    shop = make_shop(names="ab")
    xids = [stem_for("ab") + "._b", stem_for("ba") + "._b", "file._tmp"]
    assert [shop.put("a", xid).status for xid in xids] == [200] * 3
    shop.groups.add("b")
    assert [shop.put("b", xid).json["xid"] for xid in xids] == [shop.get("b", xid).json["xid"] for xid in xids] == xids


def test_a_hook_reaches_the_group_of_its_saga(shop):
    with PlainService() as cards:
        plain = {"do": {"path": "/do", "answers": {"202": "wait"}, "body": {"hook": {"$": "/hook"}}}}
        register_participant(shop.groups["a"], "cards", cards.url, plain=plain | {"hooks_url": shop.groups.url("a")})
        saga = {"protocol": "saga", "steps": [{"name": "pay", "participant": "cards", "payload": {}, "pivot": True}]}
        for calls, (method, path) in enumerate((("PUT", f"/{stem_for('bac')}"), ("POST", ""))):
            cards.script(202)
            xid = shop.api["b"](method, f"/v1/transactions{path}", saga, {"Prefer": "respond-async"}).json["xid"]
            wait_until(lambda calls=calls: len(cards.calls) > calls, "the service is called")
            assert call("POST", json.loads(cards.calls[calls].body)["hook"], {"done": True}).status == 200
            wait_until(lambda xid=xid: shop.get("c", xid).member("outcome") == "committed", "the saga has its answer")


def test_a_new_group_repeats_what_its_former_homes_have_run(make_shop):
    shop = make_shop()
    alone, long, key = stem_for("cba"), LONG.format(1), stem_for("cba")
    first = [shop.put("a", alone), shop.put("a", long), shop.post("a", key)]
    shop.groups.add("b")
    second = stem_for("cba")
    first.append(shop.put("a", second))
    shop.groups.add("c")
    for at in "abc":
        again = [shop.put(at, f"{alone}._c", alone), shop.put(at, long), shop.post(at, key), shop.put(at, second)]
        assert [got.json["xid"] for got in again] == [got.json["xid"] for got in first]
    assert [len(shop.runs(what)) for what in (alone, long, key, second)] == [1] * 4
    # A library with the flag `adding` sends a long xid as a hash only after this claim.
    assert shop.api["a"]("PUT", f"/v1/transactions/{long}", CLAIM).member("code") == "xid-reused"
    fresh = stem_for("abc")
    assert shop.api["a"]("PUT", f"/v1/transactions/{fresh}", CLAIM).json["metadata"] == CLAIM["metadata"]
    assert shop.put("c", f"{fresh}._c", fresh).json["xid"] == fresh


def test_groups_that_clients_have_used_without_a_list_keep_their_requests(make_shop):
    """A key could place a request anywhere."""
    shop = make_shop(names="ab")
    register_participant(shop.groups["b"], "stock", shop.stock.url)
    by_key, by_hand, run = stem_for("ab"), stem_for("ab"), stem_for("ab", "order-{}.2")
    xids = {by_key: f"{by_key}._b", by_hand: by_hand, run: f"{run}._b"}
    for stem, xid in xids.items():
        shop.put("b", xid, stem)
    shop.groups.add("b")
    assert {stem: shop.put("a", stem).json["xid"] for stem in xids} == xids
    assert [len(shop.runs(stem)) for stem in xids] == [1] * 3
    assert call("GET", f"{shop.groups.url('b')}/v1/inquiry/lost").headers["concordat-group"] == "b"


def test_no_group_takes_over_from_a_silent_one(make_shop):
    shop = make_shop()
    old = stem_for("bac")
    shop.groups.add("b")
    shop.put("a", old)
    shop.groups.add("c")
    shop.groups["b"].close()
    homeless, moved = stem_for("bac"), stem_for("cba")
    for got in (shop.put("a", homeless), shop.put("c", old), shop.put("c", moved), shop.get("a", old)):
        assert refusal(got) == (503, "not-ready", "none")
        assert "group b" in got.json["detail"]
    assert not shop.runs(homeless) and not shop.runs(moved)
    assert [shop.put("c", stem_for(order)).status for order in ("abc", "cab")] == [200, 200]


def test_a_service_registers_with_the_groups_that_answer(make_shop):
    """The error makes a library repeat its registration, and does not make it unready."""
    shop = make_shop(names="ab")
    shop.groups.add("b")
    shop.groups["a"].close()
    with FakeParticipant() as deployed:
        assert shop.api["b"]("PUT", "/v1/participants/stock", {"base_url": deployed.url}).status >= 500
        assert shop.api["b"]("GET", "/v1/participants/stock").json["base_url"] == deployed.url


def test_a_proxy_s_page_is_no_answer_of_a_group(make_shop):
    shop = make_shop(names="ab")
    shop.put("a", stem_for("ab"))
    shop.groups.add("b")
    with Stub(lambda *_: (200, {"found": "nothing"})) as proxy:
        body = {"groups": [shop.groups.entry("a") | {"urls": [proxy.url]}, shop.groups.entry("b")]}
        assert shop.api["b"]("PUT", "/v1/groups", body).status == 200
        wait_until(lambda: shop.put("b", stem_for("ba")).status == 503, "the lookup fails")
        assert refusal(shop.put("b", stem_for("ab"))) == (504, "outcome-unknown", "unknown")


def test_only_a_repeatable_request_goes_on_to_the_next_node(make_shop):
    shop = make_shop(names="ab")
    shop.groups.add("b")
    with Stub(lambda *_: (502, {})) as proxy:
        urls = [proxy.url, proxy.url, shop.groups.url("a")]
        body = {"groups": [shop.groups.entry("a") | {"urls": urls}, shop.groups.entry("b")]}
        assert shop.api["b"]("PUT", "/v1/groups", body).status == 200
        assert shop.api["b"]("GET", "/v1/groups").json["groups"][0]["urls"] == urls
        order = shop.body("nameless", locks=[{"name": "report"}])
        nameless = call("POST", f"{shop.groups.url('b')}/v1/transactions", order)
        assert (refusal(nameless), shop.runs("nameless")) == ((504, "outcome-unknown", "unknown"), [])
        assert shop.put("b", stem_for("ab")).json["outcome"] == "committed"


def test_lists_that_differ_refuse_until_the_command_is_repeated(make_shop):
    shop = make_shop()
    shop.groups.add("b")
    shop.put("a", stem_for("bac"))
    register_participant(shop.groups["c"], "stock", shop.stock.url)
    shop.groups.store_list("abc", at="ac")
    moved = stem_for("cba")
    assert refusal(shop.put("a", moved)) == refusal(shop.put("b", stem_for("abc"))) == (503, "not-ready", "none")
    assert shop.put("b", moved).json["xid"] == f"{moved}._b"
    listed = shop.groups.command("group", "list")
    assert (listed.returncode, "different lists" in listed.stdout) == (7, True)
    shop.groups.add("c")
    assert shop.put("c", moved).json["xid"] == f"{moved}._b"
    assert (len(shop.runs(moved)), shop.groups.command("group", "list").returncode) == (1, 0)


def test_a_tombstone_at_a_former_home_says_nothing_about_the_repetition(make_shop):
    """The branch of a lost BEGIN asks its group, which aborts that xid."""
    shop = make_shop()
    early, late = stem_for("bca"), stem_for("bca")
    inquiry = "{}/v1/g/{stamp}/v1/inquiry/".format(shop.groups.url("a"), **shop.api["a"]("GET", "/v1/cluster").json)
    assert call("GET", inquiry + early).member("outcome") == "aborted"
    shop.groups.add("b")
    assert call("GET", inquiry + late).member("outcome") == "aborted"
    assert shop.get("a", late).status == 404
    assert [shop.put("a", stem).json["outcome"] for stem in (early, late)] == ["aborted", "committed"]
    shop.groups.add("c")
    assert [shop.get("a", stem).json["outcome"] for stem in (early, late)] == ["aborted", "committed"]


def test_lookups_end_when_the_former_home_has_forgotten(make_shop):
    shop = make_shop(names="ab", settings=FORGETFUL)
    running = stem_for("ba")
    shop.api["a"]("PUT", f"/v1/transactions/{running}", {"mode": "interactive", "timeout": "5m"})
    shop.groups.add("b")

    def is_known_to_have_forgotten():
        assert [shop.put("a", stem_for(order)).status for order in ("ab", "ba")] == [200, 200]
        return shop.api["b"]("GET", "/v1/groups").json["groups"][0]["remembers_from"] == 2

    assert not any(is_known_to_have_forgotten() for _ in range(40))
    assert shop.api["b"]("POST", f"/v1/transactions/{running}/commit", {}).json["xid"] == running
    while shop.get("b", running).status == 200:
        assert not is_known_to_have_forgotten() or shop.get("b", running).status == 404
    wait_until(is_known_to_have_forgotten, "b need not ask any more")
    for cluster in shop.groups.groups.values():
        cluster.close()
    shop.groups["b"].start()
    assert shop.put("b", stem_for("ba")).status == 200


def test_a_restored_group_admits_nothing_by_its_old_list(make_shop, tmp_path):
    shop = make_shop()
    shop.groups.add("b")
    assert shop.groups.command("--group", "b", "cluster", "save", tmp_path / "b.state").returncode == 0
    shop.groups.add("c")
    moved = stem_for("cba")
    shop.put("a", moved)
    [node] = shop.groups["b"].nodes
    node.kill()
    shutil.rmtree(node.data)
    subprocess.run([*map(str, node.command), "--restore", tmp_path / "b.state"], check=True, capture_output=True)
    shop.groups["b"].start()
    assert refusal(shop.put("b", moved)) == (503, "not-ready", "none")
    shop.groups.add("c")
    assert shop.put("b", moved).json["xid"] == f"{moved}._c"
    assert len(shop.runs(moved)) == 1


def test_a_search_finds_a_long_xid_and_the_metadata_that_names_it(shop):
    xid = LONG.format("searched")
    wanted = [shop.put("a", xid).json["xid"]]
    wanted += [shop.put("a", other, metadata={"of": xid}).json["xid"] for other in (f"{xid}.2", "refund-1")]
    seen, cursor = [], ""
    while cursor is not None:
        page = shop.api["b"]("GET", f"/v1/transactions?search={xid}&limit=1{cursor}").json
        seen += [one["xid"] for one in page["transactions"]]
        cursor = page.get("next_cursor") and f"&cursor={page['next_cursor']}"
    assert sorted(seen) == sorted(wanted)


def test_the_event_stream_of_another_group_is_refused(shop):
    got = call("GET", f"{shop.groups.url('a')}/v1/events", timeout=10, headers={"Concordat-Group": "b"})
    assert (got.status, "ask a node of that shard" in got.text) == (400, True)


def test_a_search_pages_through_all_groups(shop):
    xids = [shop.put("a", f"found-{number}").json["xid"] for number in range(9)]
    opened = shop.api["a"]("PUT", f"/v1/transactions/{stem_for('cab', 'found-x{}')}", {"mode": "interactive"})
    for order in ("newest", "xid"):
        seen, cursor = [], ""
        while cursor is not None:
            page = shop.api["b"]("GET", f"/v1/transactions?search=found-&limit=2&order={order}{cursor}").json
            assert len(page["transactions"]) <= 2
            seen += page["transactions"]
            cursor = page.get("next_cursor") and f"&cursor={page['next_cursor']}"
        keys = [one["xid"] if order == "xid" else one.get("finished_at", "unfinished") for one in seen]
        assert sorted(one["xid"] for one in seen) == sorted([*xids, opened.json["xid"]])
        assert keys == sorted(keys, reverse=order == "newest")
    listed = shop.groups.command("txn", "list", "found-", at="c").stdout
    assert all(xid in listed for xid in xids)
    assert "committed" in shop.groups.command("txn", "get", "found-3", at="c").stdout
