"""What the node says of a failure names the right service and the cause."""

import json

from api_client import transaction
from checks import concordat
from fake_participant import answer
from plain_service import PlainService
from stack import Cluster, call, register_participant, wait_until


def events(node, name):
    return [line for line in map(json.loads, node.log_text().splitlines()) if line["event"] == name]


def test_a_failing_api_holds_no_other_back_on_its_host(tmp_path):
    with (
        Cluster(1, tmp_path, {"participants.breaker_failures": "1", "participants.breaker_open": "1m"}) as cluster,
        PlainService() as host,
    ):
        cluster.start()

        def begin(name):
            register_participant(cluster, name, host.url, plain={"do": {"path": f"/{name}", "repeats": True}})
            steps = [{"name": "do", "participant": name, "payload": {"order": name}, "pivot": True}]
            call(
                "PUT",
                f"{cluster.urls[0]}/v1/transactions/{name}",
                {"protocol": "saga", "steps": steps},
                headers={"Prefer": "respond-async"},
            )
            return lambda: call("GET", f"{cluster.urls[0]}/v1/transactions/{name}").text

        host.script("lost")
        mail = begin("mail")
        wait_until(lambda: "held back" in mail(), "the breaker is open", explain=mail)
        sms = begin("sms")
        wait_until(lambda: "committed" in sms() or "held back" in sms(), "the other has its turn")
        assert "held back" not in sms()


def test_a_redirect_is_named_with_its_target(api, cluster, make_participant, xid):
    moved = make_participant()
    moved.script("prepare", answer(308, {"Location": "https://shop.example/v1"}, raw=b""))
    assert (
        "a redirect to https://shop.example/v1"
        in api("PUT", f"/v1/transactions/{xid}", transaction(moved, make_participant(), timeout="1s")).json["detail"]
    )
    with PlainService() as ingress:
        ingress.script(*[(308, b"", {"Location": "https://shop.example/facts"})] * 10)
        register_participant(cluster, "behind-an-ingress", ingress.url)
        [told] = {line for line in concordat([api.url], "check").stdout.splitlines() if "308" in line}
    api("DELETE", "/v1/participants/behind-an-ingress")
    assert "a redirect to https://shop.example/facts" in told and "0.6.0" not in told


def test_a_wrong_body_is_not_blamed_on_its_status(api, cluster, make_participant, xid):
    odd = make_participant()
    odd.script("prepare", answer(200, raw=b"yes"), answer(200, vote="yes"))
    api("PUT", f"/v1/transactions/{xid}", transaction(odd, make_participant()))
    assert [one["trouble"] for one in events(cluster.nodes[0], "participant_trouble") if one["xid"] == xid] == [
        "unusable_answer"
    ]


def test_a_refusal_for_nesting_names_the_limit(api, make_participant, xid):
    body = transaction(make_participant())
    body["branches"][0]["payload"] = json.loads("[" * 300 + "]" * 300)
    assert "nested deeper than" in api("PUT", f"/v1/transactions/{xid}", body).text


def test_a_refusal_for_size_names_the_limit(api, xid):
    assert (
        "bytes (api.body_limit)"
        in call("PUT", f"{api.url}/v1/transactions/{xid}", headers={"Content-Length": "100000000"}).text
    )


def test_a_wish_for_grpc_is_answered_at_the_start(tmp_path, monkeypatch):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
    with PlainService() as collector, Cluster(1, tmp_path, {"tracing.endpoint": collector.url}) as cluster:
        cluster.start()
        assert "OTEL_EXPORTER_OTLP_PROTOCOL asks for gRPC" in events(cluster.nodes[0], "tracing")[0]["message"]
