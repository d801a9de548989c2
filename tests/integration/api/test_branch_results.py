"""What participants tell the client through the node, and the metadata that the node tells them."""

import json

import pytest
from api_client import Api, transaction
from fake_participant import answer, hang
from plain_stage import command
from stack import Cluster, call, wait_until
from stub import Stub
from test_participant_secrets import misses_a_node
from test_sagas import ended, phases, saga, step

ORDER = {"number": 4711, "customer": "Jörg", "lines": [{"sku": "lamp"}], "note": "x" * 200}


def asking(*participants, **members):
    body = transaction(*participants, **members)
    return body | {"branches": [branch | {"result": True} for branch in body["branches"]]}


def held(participant, name="stock"):
    return step(participant, name, hold=True, compensation=...)


def pivot(participant, **members):
    return step(participant, "order", pivot=True, compensation=..., **members)


def results(got):
    return [branch.get("result", "absent") for branch in got.json.get("branches", [])]


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_a_commit_has_the_results_that_were_asked_for(api, make_participant, xid, protocol):
    orders, stock, mail = make_participant(), make_participant(), make_participant()
    for participant, result in ((orders, ORDER), (stock, None), (mail, "unasked")):
        participant.script("prepare", answer(200, vote="yes", result=result))
    body = asking(orders, stock, mail, protocol=protocol)
    del body["branches"][2]["result"]
    assert results(api("PUT", f"/v1/transactions/{xid}", body)) == [ORDER, None, "absent"]
    assert results(ended(api, xid)) == [ORDER, None, "absent"]
    assert [one.of(xid, "prepare")[0].body.get("wants_result") for one in (orders, mail)] == [True, None]
    api.problem(
        "PUT", f"/v1/transactions/{xid}", 422, "xid-reused", transaction(orders, stock, mail, protocol=protocol)
    )


def test_a_single_branch_has_its_result(api, make_participant, xid):
    orders = make_participant()
    orders.script("commit-one-phase", answer(200, outcome="committed", result=ORDER))
    assert results(api("PUT", f"/v1/transactions/{xid}", asking(orders))) == [ORDER]


@pytest.mark.parametrize("vote", [{}, {"result": "x" * 20_000}], ids=["0.9.0", "too long"])
def test_a_yes_without_its_result_aborts_with_advice(api, make_participant, xid, vote):
    orders, old = make_participant(), make_participant()
    orders.script("prepare", answer(200, vote="yes", result=ORDER))
    old.script("prepare", answer(200, vote="yes", **vote))
    got = api("PUT", f"/v1/transactions/{xid}", asking(orders, old))
    assert (got.member("outcome"), results(got)) == ("aborted", ["absent"] * 2)
    assert got.member("detail").startswith(f"{old.name}: its vote has no result of at most 16 KiB. Upgrade")
    wait_until(lambda: orders.of(xid, "abort") and old.of(xid, "abort"), "both are released")


def test_a_later_step_uses_the_result_of_a_held_one(api, make_participant, xid):
    stock, orders = make_participant(), make_participant()
    stock.script("prepare", answer(200, vote="yes", result={"shelf": 3}))
    got = api("PUT", f"/v1/transactions/{xid}", saga(held(stock), pivot(orders, uses=["stock"])))
    assert results(got)[0] == results(ended(api, xid))[0] == {"shelf": 3}
    assert orders.of(xid)[0].body["payload"]["results"] == {"stock": {"shelf": 3}}


def test_a_held_step_without_its_result_seals_the_pivot_and_is_released(api, make_participant, xid):
    old, orders = make_participant(), make_participant()
    got = api("PUT", f"/v1/transactions/{xid}", saga(held(old), pivot(orders, uses=["stock"])))
    assert got.member("outcome") == "aborted" and "Upgrade all replicas" in got.member("detail")
    assert phases(ended(api, xid)) == ["aborted", "aborted"]
    assert [one.operation for one in orders.of(xid)] in ([], ["seal"]) and old.of(xid, "abort")


@pytest.mark.parametrize("shape", ["2pc", "held", "used"])
def test_a_retry_of_a_lost_commit_is_committed_without_its_result(api, xid, shape):
    """The service has the work of an earlier use, and has lost its result, as after a move by pg_dump."""

    def respond(_method, path, _headers, body):
        if "use" not in body or path.endswith("/commit"):
            return 200, {"status": 200, "outcome": "committed"}
        earlier = {"use": f"{'1' * 16}-{'2' * 16}.{'3' * 10}{body['use'][44:]}", "state": "committed"}
        return 200, {"status": 200} | earlier | (
            {"vote": "yes"} if path.endswith("/prepare") else {"outcome": "committed"}
        )

    with Stub(respond) as service:
        service.name = f"lost-{shape}"
        registered = api(
            "PUT", f"/v1/participants/{service.name}", {"base_url": service.url}, {"Concordat-Database": "4" * 16}
        )
        assert registered.status == 200
        bodies = {
            "2pc": asking(service, service),
            "held": saga(held(service) | {"result": True}, pivot(service)),
            "used": saga(held(service), pivot(service, uses=["stock"])),
        }
        got = api("PUT", f"/v1/transactions/{xid}", bodies[shape], {"Prefer": "wait=60"})
        assert (got.member("outcome"), results(got)) == ("committed", ["absent"] * 2), got.text
        ended(api, xid)


def hand_over(cluster):
    former = cluster.wait_for_leader()
    assert command(former.url, "cluster", "transfer", "--reason", "a test", "--yes").returncode == 0
    wait_until(lambda: cluster.leader() not in (None, former), "another node leads")


def test_a_new_leader_turns_back_if_a_held_result_has_changed(three_nodes, specification, make_participant, xid):
    stock, orders = make_participant(three_nodes), make_participant(three_nodes)
    stock.script("prepare", answer(200, vote="yes", result=1), answer(200, vote="yes", result=2))
    orders.script("commit-one-phase", hang())
    api = Api(three_nodes.follower().url, specification)
    body = saga(held(stock), pivot(orders, uses=["stock"]), wait_for="begun")
    assert wait_until(lambda: api("PUT", f"/v1/transactions/{xid}", body).status < 300, "all nodes are connected")
    wait_until(lambda: results(api("GET", f"/v1/transactions/{xid}?consistency=stale"))[:1] == [1], "it is logged")
    hand_over(three_nodes)
    got = ended(api, xid)
    assert (got.member("outcome"), results(got)) == ("aborted", ["absent"] * 2)
    assert "its result has changed" in got.member("detail")
    assert all(one.body["payload"]["results"] == {"stock": 1} for one in orders.of(xid, "commit-one-phase"))


def test_results_wait_for_the_last_node(tmp_path, make_participant):
    with Cluster(3, tmp_path) as cluster:
        cluster.start()
        orders, stock = make_participant(cluster), make_participant(cluster)
        stock.script("prepare", answer(200, vote="yes", result=ORDER))
        body = transaction(orders, stock)
        body["branches"][1]["result"] = True
        absent, leader = cluster.follower(), cluster.wait_for_leader()
        absent.kill()
        wait_until(lambda: misses_a_node(cluster), "the leader misses the node")
        assert "start or upgrade it" in call("PUT", f"{leader.url}/v1/transactions/x", body).member("detail")
        absent.start()
        wait_until(lambda: call("PUT", f"{leader.url}/v1/transactions/x", body).status == 200, "it is accepted")
        assert results(call("GET", f"{leader.url}/v1/transactions/x")) == ["absent", ORDER]


def test_a_search_finds_short_values_of_visible_results(api, make_participant, xid):
    orders, stock = make_participant(), make_participant()
    orders.script("prepare", answer(200, vote="yes", result=ORDER | {"number": 914711}))
    stock.script("prepare", answer(200, vote="yes", result="shelf-914"), answer(200, vote="no"))
    assert api("PUT", f"/v1/transactions/{xid}", asking(orders, stock)).member("outcome") == "committed"
    assert api("PUT", f"/v1/transactions/{xid}.b", asking(orders, stock)).member("outcome") == "aborted"

    def found(text):
        page = api("GET", f"/v1/transactions?order=newest&participant={orders.name}&search={text}")
        return [one["xid"] for one in page.json["transactions"]]

    assert [found(text) for text in ("914711", "number=914711", "J%C3%B6rg", "shelf-914")] == [[xid]] * 4
    assert [found(text) for text in ("91471", "customer=914711", "lamp", "x" * 200, "number=")] == [[]] * 5
    assert xid in command(api.url, "txn", "list", "914711").stdout
    assert '"number":914711' in command(api.url, "txn", "get", xid).stdout


@pytest.mark.parametrize("is_saga", [False, True], ids=["2pc", "saga"])
def test_the_code_and_details_of_a_refusal_reach_the_client(api, cluster, make_participant, xid, is_saga):
    orders, stock, details = make_participant(), make_participant(), {"missing": ["secret-lamp"] * 200}
    refusal = {"reason": "sold out", "code": "no_stock", "details": details}
    stock.script("prepare", answer(200, vote="no", **refusal))
    stock.script("commit-one-phase", answer(200, outcome="aborted", **refusal))
    body = saga(step(orders, "order"), step(stock, "stock")) if is_saga else transaction(orders, stock)
    for got in (api("PUT", f"/v1/transactions/{xid}", body), ended(api, xid)):
        assert [got.json[name] for name in ("detail", "refusal_code", "details")] == [
            f"{stock.name}: sold out",
            "no_stock",
            details,
        ]
        assert [got.json["branches"][1][name] for name in ("last_error", "refusal_code")] == ["sold out", "no_stock"]
    assert "secret-lamp" not in json.dumps(got.json["timeline"]) + cluster.nodes[0].log_text()
    assert "no_stock" in command(api.url, "txn", "get", xid).stdout


def test_no_text_becomes_a_code(api, make_participant, xid):
    orders, stock, forged = make_participant(), make_participant(), 'no\n{"code": "forged"}'
    stock.script("prepare", answer(200, vote="no", reason=forged))
    assert "refusal_code" not in api("PUT", f"/v1/transactions/{xid}", transaction(orders, stock)).json
    api("PUT", f"/v1/transactions/{xid}.b", {"mode": "interactive"})
    assert "refusal_code" not in api("POST", f"/v1/transactions/{xid}.b/abort", {"reason": forged}).json


def test_calls_carry_the_declared_metadata_and_no_other(api, make_participant, xid):
    orders, stock = make_participant(), make_participant()
    path = f"/v1/participants/{orders.name}"
    api("PUT", path, {"base_url": orders.url, "metadata_keys": ["tenant", "region"], "metadata": {"user": "X-User"}})
    metadata = {"tenant": "ac\0me", "user": "Jörg", "card": "4111"}
    api("PUT", f"/v1/transactions/{xid}", transaction(orders, stock, metadata=metadata, wait_for="completion"))
    assert [one.body["metadata"] for one in orders.of(xid)] == [{"tenant": "ac\ufffdme", "region": None}] * 2
    assert orders.of(xid)[0].body["headers"] == {"x-user": "J%C3%B6rg"}
    assert not any(one.body.keys() & {"metadata", "headers"} for one in stock.of(xid))


def test_a_service_adds_keys_and_only_an_operator_removes_them(api, make_participant):
    orders = make_participant()
    path = f"/v1/participants/{orders.name}"

    def keys_after(query="", headers=None, **members):
        assert api("PUT", path + query, {"base_url": orders.url, **members}, headers).status in (200, 204)
        return api("GET", path).json.get("metadata_keys", [])

    service = {"Concordat-Database": "1" * 16}
    assert keys_after(headers=service, metadata_keys=["tenant"]) == ["tenant"]
    keys_after("?renew=true", service, metadata_keys=["region"])  # the node answers before it has logged the change
    wait_until(lambda: api("GET", path).member("metadata_keys") == ["region", "tenant"], "the renewal adds its key")
    assert keys_after(headers=service) == keys_after() == ["region", "tenant"]
    for given, right in (("tenant,shop", ["shop", "tenant"]), ("", None)):
        assert command(api.url, "participant", "set", orders.name, "--metadata-keys", given).returncode == 0
        assert api("GET", path).member("metadata_keys") == right
