"""What an operator registers of a plain service, what is refused, and which headers reach whom."""

import hashlib
import json
import re
import signal

import pytest
from api_client import Api, transaction
from plain_service import PlainService
from plain_stage import KEY, NEITHER, begin, command, ended, functions, in_doubt, services, step, until
from stack import SOURCE, Cluster, call, register_participant, wait_until

UNDO_WITHOUT_VERDICT = {"do": {"path": "/a", "answers": {"200": {"at": "/ok", "done": [True]}}}, "undo": {"path": "/u"}}


@pytest.fixture
def make(cluster):
    with services(cluster) as maker:
        yield maker


@pytest.mark.parametrize(("plain", "pointer", "advice"), [
    ({}, "/plain/do", "is missing"),
    ({"do": {}}, "/plain/do/path", "is missing"),
    ({"do": {"path": "/a/../admin"}}, "/plain/do/path", "leaves base_url"),
    ({"do": {"path": "/a/%2E%2e"}}, "/plain/do/path", "leaves base_url"),
    ({"do": {"path": "//elsewhere.example/a"}}, "/plain/do/path", "stands in base_url"),
    ({"do": {"path": "https://elsewhere.example/a"}}, "/plain/do/path", "stands in base_url"),
    ({"do": {"path": "/a b"}}, "/plain/do/path", "percent-encoded"),
    ({"do": {"path": "/a/{id}"}}, "/plain/do/path", "write a JSON pointer into /xid"),
    ({"do": {"path": "/a/{/result/id}"}}, "/plain/do/path", "or /results"),
    ({"do": {"path": "/a", "result": {"id": {"$": "/id"}}}}, "/plain/do/result", '"/body/id"'),
    ({"do": {"path": "/a"}, "undo": {"path": "/a/{/result/id}"}}, "/plain/do", 'needs a "result"'),
    ({"do": {"path": "/a", "headers": {"host": "x"}}}, "/plain/do/headers/host", "set themselves"),
    ({"do": {"path": "/a", "headers": {"Authorization": "Bearer x"}}}, "/plain/do/headers/Authorization", "participants.headers_directory"),
    ({"do": {"path": "/a", "headers": {"X-A": [1]}}}, "/plain/do/headers/X-A", "must be a text"),
    ({"do": {"path": "/a", "repeats": "Content-Length"}}, "/plain/do/repeats", "set themselves"),
    ({"do": {"path": "/a", "remembers": "1h"}}, "/plain/do/remembers", 'add "repeats"'),
    ({"do": {"path": "/a", "stores_refusals": True}}, "/plain/do/stores_refusals", 'add "repeats"'),
    ({"do": {"path": "/a", "answers": {"html": "done"}}}, "/plain/do/answers/html", "list its status"),
    ({"do": {"path": "/a", "ask": {"path": "/all"}}}, "/plain/do/ask/path", "must name the call"),
    ({"do": {"path": "/a", "answers": {"5xx": "later"}}}, "/plain/do/answers/5xx", "is no status"),
    ({"do": {"path": "/a", "answers": {"202": "wait"}}}, "/plain/hooks_url", "reaches the coordinators"),
    ({"do": {"path": "/a", "body": {"$": "/hook"}}}, "/plain/do/answers", '{"202": "wait"}'),
    ({"do": {"path": "/a", "repeats": "false"}}, "/plain/do/repeats", "without quotes"),
    ({"do": {"path": "/a"}, "undo": {"path": "/u", "repeats": "False"}}, "/plain/undo/repeats", "without quotes"),
    (UNDO_WITHOUT_VERDICT, "/plain/undo", '{"200": "done"}'),
    ({"do": {"path": "/a", "result": {"id": {"$": "/body/id"}}}, "undo": {"path": "/{/result/ID}"}}, "/plain/undo", "/result/ID"),
    ({"do": {"path": "/a", "body": "x" * 9000}}, "/plain/do", "8 KiB"),
])
def test_a_wrong_function_is_refused_with_its_place_and_what_to_write(api, plain, pointer, advice):
    errors = api.problem("PUT", "/v1/participants/wrong", 400, "invalid-request", {"base_url": "http://127.0.0.1:1", "plain": plain})["errors"]
    assert [(error["pointer"], advice in error["detail"]) for error in errors] == [(pointer, True)], errors


def test_a_stored_mistake_passes_until_its_description_changes(tmp_path):
    with Cluster(3, tmp_path) as group:
        group.start()
        register_participant(group, "other", "http://127.0.0.1:1")
        old = {"base_url": "http://127.0.0.1:1", "plain": UNDO_WITHOUT_VERDICT}
        changed = {**old, "plain": {**UNDO_WITHOUT_VERDICT, "undo": {"path": "/v2"}}}
        copied = call("PUT", f"{group.urls[0]}/v1/participants/old", old, headers={"Concordat-Copy": "true"})  # as by `group add`
        assert "has no verdict" in copied.json["warnings"][0]
        for url in group.urls:
            assert command(url, "participant", "set", "old", "--url", "http://127.0.0.1:2").returncode == 0
            assert call("PUT", f"{url}/v1/participants/old", old).json["plain"] == UNDO_WITHOUT_VERDICT
            assert call("PUT", f"{url}/v1/participants/old", changed).status == 400
            assert call("PUT", f"{url}/v1/participants/other", old).status == 400


def test_the_registrations_of_the_manual_are_taken(api):
    page = (SOURCE / "docs/guides/plain-services.md").read_text(encoding="utf-8")
    examples = [one for text in re.findall(r"^```json\n(.*?)^```", page, re.MULTILINE | re.DOTALL) if "do" in (one := json.loads(text))]
    assert len(examples) >= 5
    for plain in examples:
        got = api("PUT", "/v1/participants/example", {"base_url": "http://127.0.0.1:1", "plain": plain})
        assert (got.status, got.member("plain")["do"]["path"]) == (200, plain["do"]["path"]), got.text


@pytest.mark.parametrize(("answers", "added"), [
    ({}, ["202", "html"]),
    ({"402": "refused"}, ["202", "html"]),
    ({"html": "unknown"}, ["202"]),
    ({"202": "done"}, ["html"]),
    ({"2xx": "done"}, ["html"]),
    ({"200": {"at": "/state", "done": ["paid"]}}, ["html"]),
])
def test_a_new_registration_is_stored_with_its_default_answers(api, answers, added):
    plain = {"do": {"answers": answers, "path": "/do"}, "undo": {"path": "/undo"}}
    stored = {"do": {"answers": answers | dict.fromkeys(added, "unknown"), "path": "/do"},
              "undo": {"path": "/undo", "answers": {"202": "unknown", "html": "unknown"}}}
    if "200" in answers:  # the undo must say what success is
        plain["undo"]["answers"] = {"200": "done"}
        stored["undo"]["answers"]["200"] = "done"
    for sent in (plain, stored, plain):
        assert api("PUT", "/v1/participants/defaults", {"base_url": "http://127.0.0.1:1", "plain": sent}).json["plain"] == stored


def test_what_a_plain_service_cannot_do_is_refused_before_anybody_is_called(api, make):
    cards = make({"do": {"path": "/do/{/payload/order}"}, "undo": {"path": "/undo", "body": {"$": "/payload/fee"}}})
    mail = make({"do": {"path": "/do"}})
    first = step(mail, "first", compensation=None)
    held = {"name": "pay", "participant": cards.name, "payload": {}, "hold": True}
    for body, advice in (
            (transaction(cards, mail), "make it a step"),
            ({"steps": [first, held]}, "cannot hold"),
            ({"steps": [step(mail)]}, '"compensation": null'),
            ({"steps": [first, step(cards, payload={})]}, "finds nothing at /payload/order"),
            ({"steps": [first, step(cards, payload={"order": ".."})]}, "cannot put /payload/order into its path"),
            ({"steps": [first, step(cards)]}, f"""the function "undo" of '{cards.name}' finds nothing at /payload/fee"""),
            ({"steps": [{**first, "delay": "1h"}]}, 'a longer "timeout"')):
        protocol = {"protocol": "saga"} if "steps" in body else {}
        assert advice in api.problem("POST", "/v1/transactions", 400, "invalid-request", {**protocol, **body})["detail"]
    assert cards.calls + mail.calls == []


def test_functions_stay_while_a_saga_uses_them(api, make, xid):
    plain = functions(NEITHER)
    mail = make(plain)
    mail.script("silent")
    begin(api, xid, step(mail))
    in_doubt(api, xid)
    place, other = f"/v1/participants/{mail.name}", {"base_url": mail.url, "plain": functions(KEY)}
    for changed in (other, {"base_url": mail.url}):
        assert "another name" in api.problem("PUT", place, 409, "participant-in-use", changed)["detail"]
    assert api("PUT", place, {"base_url": mail.url + "/v2", "call_timeout": "3s", "plain": dict(reversed(plain.items()))}).status == 200
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "reason": "books"})
    ended(api, xid)
    api("PUT", place, other)
    assert api("GET", place).json["plain"]["do"]["repeats"] == KEY["repeats"]


def test_the_command_line_takes_a_file_as_windows_saves_it(api, tmp_path, xid):
    (tmp_path / "cards.json").write_text(json.dumps({"do": {"path": "/do", "form": True}}, indent=1), encoding="utf-8-sig", newline="\r\n")
    with PlainService() as cards:
        cards.name = "from-a-file"
        words = [api.url, "participant", "set", cards.name, "--url", cards.url + "/v1", "--metadata", "tenant=X-Tenant", "--plain"]
        assert command(*words, "-", text='{"do": ').returncode == 2
        assert command(*words, str(tmp_path / "cards.json")).returncode == 0
        begin(api, xid, step(cards, payload={"sum": 9.50, "tags": {"a b": ["&", None]}}, pivot=True), metadata={"tenant": "acme"})
        ended(api, xid)
    (seen,) = cards.calls
    assert (seen.target, seen.body, seen.headers["x-tenant"]) == ("/v1/do", b"sum=9.5&tags%5Ba%20b%5D%5B0%5D=%26", "acme")
    assert seen.headers["content-type"] == "application/x-www-form-urlencoded"


def test_the_command_line_changes_only_what_it_is_given(api):
    words, place = [api.url, "participant", "set", "edited"], "/v1/participants/edited"
    plain = '{"do": {"path": "/do", "body": {"id": 123456789012345678901234, "price": 1.50}}}'
    assert command(*words, "--call-timeout", "7s").returncode == 2
    options = ["--call-timeout", "7s", "--max-concurrent-calls", "3", "--tls-name", "cards", "--metadata", "a=X-A"]
    assert command(*words, "--url", "https://127.0.0.1:1", *options, "--plain", "-", text=plain).returncode == 0
    before = api("GET", place).text
    assert command(*words, "--url", "https://127.0.0.1:2").returncode == 0
    assert command(*words, "--call-timeout", "8s").returncode == 0
    assert api("GET", place).text == before.replace("0.1:1", "0.1:2").replace("7s", "8s")
    assert command(*words, "--metadata", "b=X-B").returncode == 0
    assert api("GET", place).json["metadata"] == {"a": "X-A", "b": "X-B"}
    assert command(*words, "--url", "https://127.0.0.1:2", "--replace").returncode == 0
    assert not {"plain", "tls_name"} & set(api("GET", place).json)


def test_metadata_reaches_who_asks_for_it_and_stays_text(api, cluster, make, make_participant, xid):
    asks, other = make_participant(metadata={"tenant": "X-Tenant", "absent": "X-Absent"}), make_participant()
    register_participant(cluster, asks.name, asks.url)  # as a service does when it starts
    metadata = {"tenant": "M\u00fcller\r\nX-Admin: 1", "private": "hush"}
    api("PUT", f"/v1/transactions/{xid}", transaction(asks, other, metadata=metadata, wait_for="completion"))
    assert [(one.operation, one.headers["x-tenant"]) for one in asks.of(xid)] == [
        (operation, "M%C3%BCller%0D%0AX-Admin: 1") for operation in ("prepare", "commit")]
    assert not [one for one in asks.of(xid) if {"x-admin", "x-absent"} & one.headers.keys() or "hush" in str(one)]
    assert not [one for one in other.of(xid) if "x-tenant" in one.headers]
    cards = make(functions(KEY, headers={"Account": {"$": "/metadata/tenant"}, "Version": "2"}))
    begin(api, xid + "-saga", step(cards), metadata=metadata)
    ended(api, xid + "-saga")
    assert (cards.calls[0].headers["account"], cards.calls[0].headers["version"]) == ("M%C3%BCller%0D%0AX-Admin: 1", "2")


def test_secrets_go_to_their_origin_only_and_a_reload_takes_new_ones(tmp_path, specification):
    folder = tmp_path / "headers"
    (folder / "..data").mkdir(parents=True)
    (tmp_path / "group").write_text("0123456789abcdef0123456789abcdef\n", encoding="ascii")
    settings = {"participants.headers_directory": str(folder), "participants.secret_file": str(tmp_path / "group")}
    with PlainService() as cards, PlainService() as elsewhere, Cluster(1, tmp_path, settings) as group:
        (folder / "cards").write_text(f"{cards.url}/ \n\nAuthorization:  Bearer sk-one\n", encoding="utf-8-sig", newline="\r\n")
        group.start()
        api, cards.name = Api(group.urls[0], specification), "cards"
        register_participant(group, "cards", elsewhere.url, plain=functions(NEITHER))
        begin(api, "first", step(cards))
        until(api, "first", lambda saga: "another origin" in saga["branches"][0].get("last_error", ""))
        register_participant(group, "cards", cards.url, plain=functions(NEITHER))
        saga = ended(api, "first")
        assert (cards.calls[0].headers["authorization"], elsewhere.calls) == ("Bearer sk-one", [])

        (folder / "cards").write_text(f"{cards.url}\nX-Api-Key: sk-two\n", encoding="ascii")
        group.nodes[0].send_signal(signal.SIGHUP)
        wait_until(lambda: "reloaded" in group.nodes[0].log_text(), "the node reads its files again", explain=group.log_tails)
        begin(api, "second", step(cards))
        ended(api, "second")
        assert (cards.calls[1].headers["x-api-key"], "authorization" in cards.calls[1].headers) == ("sk-two", False)
        stored = b"".join(file.read_bytes() for file in group.nodes[0].data.rglob("*") if file.is_file())
        assert b"sk-one" not in stored + (json.dumps(saga) + group.nodes[0].log_text()).encode()


@pytest.mark.parametrize(("name", "text", "cause"), [
    ("cards", "Authorization: Bearer sk-hush\n", "line 1: it must be the origin"),
    ("cards", "https://pay.example\nsk-hush\n", "line 2: it must be a header"),
    ("cards", "https://pay.example\nHost: sk-hush\n", "line 2: it is a header that the coordinators set"),
    ("cards", "https://pay.example\n", "has no header"),
    ("cards.txt", "https://pay.example\nKey: sk-hush\n", "without an ending"),
])
def test_a_wrong_file_of_secrets_is_named_without_its_content(tmp_path, name, text, cause):
    (tmp_path / "headers").mkdir()
    (tmp_path / "headers" / name).write_text(text, encoding="ascii")
    with Cluster(1, tmp_path, {"participants.headers_directory": str(tmp_path / "headers")}) as group:
        group.start()
        (node,) = group.nodes
        wait_until(lambda: cause in node.log_text(), "the log names the cause", explain=node.log_text)
        assert "sk-hush" not in node.log_text()


def test_only_operators_touch_plain_services_and_a_hook_needs_its_token_alone(tmp_path, specification):
    lines = [f"token {role} {name} {hashlib.sha256(name.encode() * 8).hexdigest()}\n" for role, name in (("operator", "anna"), ("participant,client", "jobs"))]
    (tmp_path / "access").write_text("".join(lines), encoding="ascii")
    anna, itself = ({"Authorization": "Bearer " + name * 8} for name in ("anna", "jobs"))
    with PlainService() as jobs, Cluster(1, tmp_path, {"api.access_file": str(tmp_path / "access")}) as group:
        group.nodes[0].start()
        group.nodes[0].wait_until_ready()
        api, jobs.name = Api(group.urls[0], specification), "jobs"
        definition = {"base_url": jobs.url, "plain": {"do": {"path": "/do", "answers": {"202": "wait"}}, "hooks_url": api.url}}
        api.problem("PUT", "/v1/participants/jobs", 403, "forbidden", definition, itself)
        assert api("PUT", "/v1/participants/jobs", definition, anna).status == 200
        api.problem("PUT", "/v1/participants/jobs", 403, "forbidden", {"base_url": jobs.url}, itself)
        jobs.script(202)
        api("PUT", "/v1/transactions/job", {"protocol": "saga", "steps": [step(jobs, pivot=True)]}, {**itself, "Prefer": "respond-async"})
        wait_until(lambda: jobs.calls, "it is called")
        api.problem("POST", "/v1/transactions/job/answer", 403, "forbidden", {"step": "pay", "done": True, "reason": "mine"}, itself)
        assert api("POST", jobs.calls[0].headers["concordat-hook"].removeprefix(api.url), {"done": True}).status == 200
        assert api("GET", "/v1/transactions/job", None, itself).json["outcome"] == "committed"
