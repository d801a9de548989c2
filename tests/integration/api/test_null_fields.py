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
    defaults = {"202": "unknown", "html": "unknown"}
    assert registered.json["plain"]["do"] == {"path": "/do", "headers": {}, "result": None, "answers": defaults}
    refused = api.problem("PUT", path, 400, "invalid-request", {"base_url": url, "plain": {"do": None}})
    assert refused["detail"] == "/plain/do is missing"
    api("DELETE", path)


def test_nulls_keep_the_pin_and_the_limits_of_a_participant(api, make_participant):
    path, url = "/v1/participants/pinned-with-nulls", make_participant().url
    kept = {"database": "4f2a" * 4, "max_concurrent_calls": 3, "call_timeout": "7s", "metadata": {"tenant": "a"}}
    api("PUT", path, {"base_url": url, **kept})
    nulls = {"base_url": url, **dict.fromkeys(kept)}
    assert api("PUT", f"{path}?renew=true", nulls).status == 204
    assert api("GET", path).json.items() >= {**kept, "pinned": True}.items()
    assert api("PUT", path, nulls).status == 200  # an operator's request resets the limits, as it does without them
    after = api("GET", path).json
    assert (after["pinned"], after["database"], after["metadata"]) == (True, kept["database"], kept["metadata"])
    api("DELETE", path)


def test_a_null_that_may_be_a_value_or_an_unset_field_is_refused(api, make_participant, xid):
    one = make_participant()
    step = {"name": "a", "participant": one.name, "payload": 1, "compensation": {"payload": None, "timeout": None}}
    saga = {"protocol": "saga", "steps": [step]}
    refused = api.problem("PUT", f"/v1/transactions/{xid}", 400, "invalid-request", saga)
    assert "/steps/0/compensation/payload is null among" in refused["detail"]
    step["compensation"] = {"payload": 2, "timeout": None, "participant": None}
    assert api("PUT", f"/v1/transactions/{xid}", saga).json["outcome"] == "committed"
    registration = {"base_url": one.url, "plain": {"do": {"path": "/do", "body": None, "ask": None}}}
    refused = api.problem("PUT", "/v1/participants/null-body", 400, "invalid-request", registration)
    assert "/plain/do/body is null among" in refused["detail"]
