"""How requests reach a plain service, and how its answers come back: connections, sizes, codings and credentials."""

import gzip
import json

import manual
import pytest
from api_client import Api
from plain_service import PlainService
from plain_stage import KEY, NEITHER, begin, command, ended, functions, in_doubt, services, step, until
from stack import Cluster, register_participant, wait_until


@pytest.fixture
def make(cluster):
    with services(cluster) as maker:
        yield maker


def test_a_call_that_cannot_be_repeated_gets_a_new_connection(api, make, xid):
    mail, cards = make(functions(NEITHER)), make(functions(KEY))
    begin(api, xid, *(step(service, f"{service.name}-{number}") for service in (mail, cards) for number in range(4)))
    ended(api, xid)
    assert len({seen.connection for seen in mail.calls}) == 4
    assert [seen.headers.get("connection") for seen in mail.calls + cards.calls] == ["close"] * 4 + [None] * 4


def test_the_status_counts_although_the_body_is_too_large(api, make, xid):
    large = (200, b'{"id": 7, "pdf": "' + b"x" * 1_999_980 + b'"}', {})
    mail, cards = make(functions(NEITHER)), make(functions(KEY, result={"$": "/body/id"}))
    mail.script(large)
    cards.script(large)
    begin(api, xid, step(mail, "mail"), step(cards))
    first, second = in_doubt(api, xid)["branches"]
    assert (first["phase"] != "in_doubt", len(mail.calls), len(cards.calls)) == (True, 1, 1)
    assert f"it has 2000000 bytes, and the limit is {1104 * 1024}" in second["last_error"]
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "result": 7, "reason": "books"})
    assert ended(api, xid)["outcome"] == "committed"


def test_a_compressed_answer_is_read_and_another_coding_is_named(api, make, xid):
    cards = make(functions(KEY, result={"$": "/body/id"}))
    cards.script(
        (200, gzip.compress(b'{"id": "ch_1"}'), {"Content-Encoding": "gzip"}),
        (200, b"\x0b\x03", {"Content-Encoding": "br"}),
    )
    begin(api, xid, step(cards, "first"), step(cards))
    first, second = in_doubt(api, xid)["branches"]
    assert (first.get("result"), cards.calls[0].headers["accept-encoding"]) == ("ch_1", "gzip, deflate")
    assert 'Content-Encoding "br"' in second["last_error"]
    api("POST", f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "result": 7, "reason": "books"})
    ended(api, xid)


def mount(folder, version, **files):
    """As Kubernetes changes a mounted Secret: each file is a link through `..data`, and that link is swapped."""
    (folder / version).mkdir(parents=True)
    for name, text in files.items():
        (folder / version / name).write_text(text, encoding="ascii")
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")
    (folder / "..data_tmp").symlink_to(version)
    (folder / "..data_tmp").replace(folder / "..data")


def test_a_renewed_token_is_used_without_a_signal(tmp_path, specification):
    folder = tmp_path / "headers"
    with PlainService() as cards, Cluster(1, tmp_path, {"participants.headers_directory": str(folder)}) as group:

        def token(word):
            return f"{cards.url}\nAuthorization: Bearer sk-{word}"

        mount(folder, "..1", cards=token("one"), rooms="sk-broken")
        (folder / "cards.tmp").write_text(token("stray"), encoding="ascii")
        group.start()
        api, cards.name, log = Api(group.urls[0], specification), "cards", group.nodes[0].log_text
        for name in ("cards", "rooms"):
            register_participant(group, name, cards.url, plain=functions(NEITHER))
        begin(api, "held", {**step(cards), "participant": "rooms"})
        held = until(api, "held", lambda saga: "rooms, line 1" in saga["branches"][0].get("last_error", ""))
        assert cards.calls == []

        cards.script(401)
        mount(folder, "..2", cards=token("two"), rooms="sk-broken")
        begin(api, "renewed", step(cards))
        ended(api, "renewed")
        assert cards.calls[1].headers["authorization"] == "Bearer sk-two"

        (folder / "cards").unlink()
        wait_until(lambda: "cards is gone" in log(), "the node misses the file", explain=log)
        begin(api, "kept", step(cards))
        ended(api, "kept")
        assert cards.calls[2].headers["authorization"] == "Bearer sk-two"
        assert (log().count("cards.tmp"), "sk-" in log() + json.dumps(held)) == (1, False)


def test_braces_are_filled_in_a_text_template_and_get_a_warning_elsewhere(api, make, xid):
    template = {"$": {"text": "Order {/xid}"}}
    mail = make(
        {
            "do": {
                "path": "/do",
                "content_type": "application/vnd.api+json",
                "body": [template, "{/not-a-root}"],
                "result": {},
            }
        }
    )
    assert "warnings" not in api("GET", f"/v1/participants/{mail.name}").json
    begin(api, xid, step(mail, pivot=True))
    ended(api, xid)
    (seen,) = mail.calls
    assert (json.loads(seen.body)[0], seen.headers["content-type"]) == (f"Order {xid}", "application/vnd.api+json")
    done = command(
        api.url,
        "participant",
        "set",
        mail.name,
        "--url",
        mail.url,
        "--plain",
        "-",
        text=json.dumps({"do": {"path": "/do", "body": {"subject": "Order {/xid}"}}}),
    )
    assert (done.returncode, "/plain/do/body has {/xid} in a plain text" in done.stderr) == (0, True), done.stderr
    assert 'has no "result", so the cluster keeps each whole answer' in done.stderr
    assert len(api("GET", f"/v1/participants/{mail.name}").json["warnings"]) == 2


def test_a_key_that_a_refusal_quotes_is_masked(tmp_path, specification):
    folder = tmp_path / "headers"
    with PlainService() as cards, Cluster(1, tmp_path, {"participants.headers_directory": str(folder)}) as group:
        file = manual.block("docs/guides/plain-services.md", "Bearer sk_live_")
        mount(folder, "..1", cards=file.replace("https://api.pay.example", cards.url).replace("…", "4711"))
        group.start()
        api, cards.name = Api(group.urls[0], specification), "cards"
        register_participant(group, "cards", cards.url, plain=functions(NEITHER, reason="/body/error"))
        cards.script((403, {"error": "sk_live_4711 may not charge"}, {}))
        begin(api, "quoted", step(cards))
        assert ended(api, "quoted")["detail"] == "cards: status 403: *** may not charge"
