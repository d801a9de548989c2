"""Services with a secret and a token file. They take part in two groups."""

import contextlib
import socket
from collections import defaultdict

import pytest
import stage
from stack import call, free_ports, wait_until
from stage import new_id
from stub import Stub
from test_facts import FACTS, facts

pytestmark = pytest.mark.timeout(func_only=True)
SECRET = "4f2a0d91347dbb98" * 2
STORES = {"cpp": "statements", "go": "sql", "java": "jdbc", "python": "psycopg", "typescript": "pg"}


@pytest.fixture(scope="module")
def heard():
    """The kinds of requests that have reached the nodes, by their header Authorization."""
    return defaultdict(set)


@pytest.fixture(scope="module")
def guarded(server_of, group, heard, tmp_path_factory):
    def respond(_method, path, headers, _body):
        kind = path.split("/")[2]
        heard[headers.get("Authorization")].add(kind)
        return {"participants": (200, {}), "inquiry": (202, {"outcome": "undecided"})}.get(kind, (401, {}))

    stores, folder = [], tmp_path_factory.mktemp("guarded")
    (folder / "secret").write_text(SECRET, encoding="ascii")
    with contextlib.ExitStack() as running:
        urls = [running.enter_context(Stub(respond)).url for _ in "ab"]
        groups = [{"name": name, "coordinators": [url]} for name, url in zip("ab", urls, strict=True)]
        for language, declared in stage.declarations().items():
            if (name := STORES[language]) not in declared["stores"]:
                continue
            chosen, server = {name: declared["stores"][name]}, server_of("postgresql")
            store = stage.Store(language, name, chosen[name], free_ports(1)[0], server, group, "-guarded")
            store.dialect.create()
            store.nodes, store.token_file = urls[:1], folder / f"{language}.token"
            files = {"secret_file": str(folder / "secret"), "token_file": str(store.token_file)}
            arguments = declared | {"stores": chosen}, [store], store.nodes, folder / f"{language}.log"
            service = stage.scene_service(language, *arguments, groups=groups, **files)
            service.start()
            running.callback(service.kill)
            stores.append(store)
        for store in stores:
            store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
        yield stores


def test_facts_need_the_secret(guarded):
    def scene(store):
        for headers in ({}, {"Authorization": f"Bearer {SECRET[::-1]}"}):
            answer = call("GET", store.url + FACTS, None, 60, headers)
            assert (answer.status, store.database in answer.text) == (401, False)
        service = facts(store, headers={"Authorization": f"Bearer {SECRET}"})["service"]
        assert service == {"library": store.name.partition("/")[0], "strict": True, "has_secret": True, "groups": 2}

    stage.play(guarded, "facts_need_the_secret", scene)


def test_facts_name_the_urls_that_the_service_cannot_reach(guarded):
    def scene(store):
        credentials = set()

        def respond(_method, path, headers, _body):
            credentials.add(headers.get("Authorization"))
            return int(path[1:]), {}

        with Stub(respond) as peer, socket.create_server(("127.0.0.1", 0)) as silent:
            failing = {f"{peer.url}/0", f"{peer.url}/502", f"http://127.0.0.1:{silent.getsockname()[1]}/a", "http://["}
            probes = " ".join([f"{peer.url}/200", f"{peer.url}/404", *failing])
            headers = {"Authorization": f"Bearer {SECRET}", "Concordat-Probe": probes}
            found = facts(store, lambda one: "database" in one and set(one["unreachable"]) == failing, headers)
        assert "502" in found["unreachable"][f"{peer.url}/502"]
        assert credentials == {None}

    stage.play(guarded, "facts_name_the_urls_that_the_service_cannot_reach", scene)


def test_a_new_token_needs_no_restart(guarded, heard):
    """The file comes late, and is empty for a while. C++ has tests of its own."""

    def scene(store):
        def is_used(token, kinds, database=True):
            heard[f"Bearer {token}"].clear()

            def has_arrived():
                store.post("/transaction", do=[], database=database)
                return heard[f"Bearer {token}"] >= kinds

            wait_until(has_arrived, f"{kinds} have the token {token}", explain=lambda: str(dict(heard)))

        first, second = new_id(), new_id()
        store.prepare(new_id(), coordinators=store.nodes, headers={"Authorization": f"Bearer {SECRET}"})
        store.token_file.write_text(f"{first}\n", encoding="ascii")
        is_used(first, {"inquiry"})
        store.token_file.write_text("", encoding="ascii")
        wait_until(lambda: "has no token" in store.service.log_tail(1000), "the service warns")
        is_used(first, {"inquiry"})
        store.token_file.write_text(f"{second}\r\n", encoding="utf-8-sig")
        is_used(second, {"inquiry", "participants", "transactions"})
        is_used(second, {"transactions"}, database=False)

    stage.play([store for store in guarded if not store.name.startswith("cpp/")], "a_new_token_needs_no_restart", scene)
