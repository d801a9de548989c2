"""A field that is null counts as absent, because many serialisers write unset fields so."""

import re


def with_nulls(specification, schema_name, **members):
    """All fields of the schema, as a serialiser writes an object that has only these members."""
    return dict.fromkeys(specification.document["components"]["schemas"][schema_name]["properties"]) | members


def test_null_is_like_an_absent_field_in_every_request(api, specification):
    """The unknown field keeps each request from having an effect. Required fields must be reported as missing."""
    compared = 0
    for path, item in specification.document["paths"].items():
        for method in {"post", "put"} & item.keys():
            operation = item[method]
            if "requestBody" not in operation or "participant" in operation["tags"] or "/hooks/" in path:
                continue
            content = specification.resolve(operation["requestBody"])["content"]["application/json"]
            fields = specification.resolve(content["schema"])["properties"].keys() - {"payload", "compensation"}
            target = re.sub(r"\{\w+}", "x", path.replace("{stamp}", "-".join(["4f2a" * 4] * 2)))
            absent, null = (
                api.problem(method.upper(), target, 400, "invalid-request", {"surprise": 1, **more})["errors"]
                for more in ({}, dict.fromkeys(fields))
            )
            assert null == absent, target
            compared += 1
    assert compared > 20


def test_a_saga_with_nulls_is_the_same_saga(api, specification, make_participant, xid):
    one = make_participant()
    steps = [
        {"name": "held", "participant": one.name, "payload": None, "hold": True},
        {"name": "done", "participant": one.name, "payload": {"a": None}, "compensation": None},
        {"name": "pay", "participant": one.name, "payload": 1, "pivot": True},
    ]
    body = {"protocol": "saga", "steps": steps, "locks": [{"name": xid}], "metadata": {"order": "1"}}
    verbose = {
        **body,
        "steps": [with_nulls(specification, "Step", **step) for step in steps],
        "locks": [{"name": xid, "mode": None, "token": None}],
        "metadata": {"order": "1", "payload": None},
        "branches": None,
    }
    assert api("PUT", f"/v1/transactions/{xid}", verbose).json["outcome"] == "committed"
    assert api("PUT", f"/v1/transactions/{xid}", body).headers["idempotency-replayed"] == "true"
    assert [call.body["payload"] for call in one.of(xid) if "payload" in call.body] == [None, {"a": None}, 1]


def test_a_joined_step_may_have_a_null_payload(api, make_participant, xid):
    path = f"/v1/transactions/{xid}"
    api("PUT", path, {"protocol": "saga", "mode": "interactive", "joined": True})
    step = {"name": "a", "participant": make_participant().name, "joined": {}, "payload": None, "compensation": None}
    assert api("POST", f"{path}/steps", step).json["phase"] == "prepared"
    api("POST", f"{path}/abort")


def test_nulls_in_the_registration_of_an_external_api(api, make_participant):
    path, url = "/v1/participants/with-nulls", make_participant().url
    function = {"path": "/do", "ask": None, "hook": None, "poll": None, "headers": {"Tenant": None}, "result": None}
    registered = api("PUT", path, {"base_url": url, "plain": {"do": function, "undo": function, "hooks_url": None}})
    assert registered.json["plain"]["do"] == {"path": "/do", "headers": {}, "result": None}
    refused = api.problem("PUT", path, 400, "invalid-request", {"base_url": url, "plain": {"do": None}})
    assert refused["detail"] == "/plain/do is missing"
    api("DELETE", path)
