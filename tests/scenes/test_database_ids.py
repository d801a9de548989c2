"""Requests name the database for which they are meant, and registrations name the service's own."""

import contextlib
from collections import defaultdict

import pytest
import stage
from secret_files import file_for
from stack import call, free_ports, wait_until
from stage import new_id, repeat
from stub import Stub
from test_facts import facts

pytestmark = pytest.mark.timeout(func_only=True)
HEADER, PROBE, OTHER = "Concordat-Database", "f" * 16, "0123456789abcdef"


def ask(store, database):
    return call("GET", f"{store.url}/v1/branches/{new_id()}/0", headers={HEADER: database})


def probe(store):
    return repeat(lambda: ask(store, PROBE), lambda answer: answer.status == 421).headers.get(HEADER.lower())


@pytest.mark.sample("web")
def test_a_request_for_another_database_writes_nothing(play):
    @play
    def _(store):
        xid, own, named = new_id(), probe(store), {HEADER: OTHER}
        assert own == store.dialect.database_id()
        operations = ("prepare", "commit-one-phase", "commit", "abort", "seal")
        answers = [store.send(one, xid, headers=named, payload={"do": [["insert", xid]]}) for one in operations]
        ballot = {"ballot": {"round": 1, "proposer": 1}, "capability": "4f2a"}
        batch = {"requests": [{"path": f"/v1/branches/{xid}/0/abort", "headers": {}, "body": "{}"}]}
        batch_path = ":batch" if store.name.startswith("cpp/") else "/batch"
        for path, body in ((f"/{xid}/0/ballots/promise", ballot), (batch_path, batch)):
            answers.append(call("POST", f"{store.url}/v1/branches{path}", body, 60, named | store.credentials))
        body = {"status": 421, "reason": f"the call is for database {OTHER}, and this is database {own}"}
        for answer in (*answers, ask(store, OTHER)):
            assert (answer.status, answer.json, answer.headers[HEADER.lower()]) == (421, body, own)
        for table in ("outcome", "branch", "alarm"):
            assert not store.sql(f"SELECT 1 FROM concordat_{table} WHERE xid = '{xid}'")
        malformed = ask(store, "<script>")
        assert (malformed.status, "script" in malformed.text) == (421, False)
        store.prepare(xid, ["insert", xid], headers={HEADER: own})
        store.end("commit", xid, headers={HEADER: own})


@pytest.mark.sample("databases")
def test_an_emptied_table_gets_its_id_back_and_each_row_counts(play):
    @play
    def _(store):
        own, added = probe(store), [f"{number:016x}" for number in range(1, 18)]
        store.sql("DELETE FROM concordat_identity")
        assert wait_until(lambda: store.dialect.database_id(), "the service fills the table") == own
        store.sql("INSERT INTO concordat_identity VALUES " + ", ".join(f"('{one}')" for one in added))
        repeat(lambda: ask(store, added[-1]))
        assert probe(store) == ",".join(added[:16])
        store.sql(f"DELETE FROM concordat_identity WHERE id <> '{own}'")
        wait_until(lambda: probe(store) == own, "the service drops the other ids")


@pytest.mark.sample("databases")
@pytest.mark.parametrize(("protocol", "last_segment"), [("2pc", "1"), ("3pc", "promise")])
def test_a_peer_with_another_database_is_silent(play, protocol, last_segment):
    @play
    def _(store):
        xid, asked, reports = new_id(), defaultdict(list), set()

        def reject(_method, path, headers, _body):
            asked[path.rpartition("/")[2]].append(headers.get(HEADER))
            return 421, {"status": 421, "reason": "another database"}

        def know_nothing(_method, _path, headers, _body):
            reports.add(headers.get("Concordat-Peers"))
            return 404, {"code": "not-found"}

        with Stub(reject) as peer, Stub(know_nothing) as group:
            peers = [
                {"branch": 0, "participant": "own", "base_url": store.url},
                {"branch": 1, "participant": "p", "base_url": peer.url, "database": OTHER},
            ]
            members = {"protocol": protocol} | ({"quorum": 2} if protocol == "3pc" else {})
            store.prepare(xid, ["insert", xid], coordinators=[group.url], participants=peers, **members)
            wait_until(lambda: len(asked[last_segment]) > 1, "the branch asks its peer again")
        assert (set(asked[last_segment]), reports, store.state(xid)) == ({OTHER}, {None}, "prepared")
        store.end("abort", xid)


@pytest.fixture
def newcomers(server_of, group, node, tmp_path):
    """A service of each language that registers. Its database cannot be read yet.

    It has a secret file, so that its facts can be read while the node refuses the registration.
    """
    stores, server = [], server_of("postgresql")
    with contextlib.ExitStack() as running:
        for language, declared in stage.declarations().items():
            name = {"go": "sql", "java": "jdbc", "python": "psycopg", "typescript": "pg"}.get(language)
            if name not in declared["stores"]:
                continue
            chosen = {name: declared["stores"][name]}
            store = stage.Store(language, name, chosen[name], free_ports(1)[0], server, group, "-new")
            store.dialect.create()
            store.sql("ALTER FUNCTION concordat_ready RENAME TO away")
            arguments = declared | {"stores": chosen}, [store], [node.url], tmp_path / f"{language}.log"
            groups, file = [{"name": "a", "coordinators": [node.url]}], file_for(store.participant)
            service = stage.scene_service(language, *arguments, groups=groups, secret_file=file)
            service.start()
            running.callback(service.kill)
            stores.append(store)
        yield stores


def test_a_service_registers_with_the_ids_that_its_database_has(newcomers, node):
    def scene(store):
        requests = node.requests[store.participant]
        store.service.wait_for_url(f"{store.url}/metrics", stage.START_SECONDS)
        assert (ask(store, OTHER).member("retry_after_ms") > 0, requests) == (True, [])

        node.scripts[store.participant] = lambda _: (409, {"code": "database-mismatch", "detail": "it has a holder"})
        store.sql("ALTER FUNCTION away RENAME TO concordat_ready")
        own = wait_until(lambda: store.dialect.database_id(), "the service draws an id")
        wait_until(lambda: len(requests) > 2, "it keeps trying")
        assert {one.headers.get(HEADER) for one in requests} == {own}
        log = store.service.log_tail(1000)
        assert log.count("it has a holder") == 1, log

        [failure] = [one for one in facts(store)["failed_registrations"] if "it has a holder" in one["error"]]
        assert (failure["status"], facts(store)["registers"]) == (409, True)
        repeat(
            lambda: call("GET", f"{store.url}/readyz"),
            lambda answer: answer.status != 200 and "it has a holder" in answer.text,
        )
        node.scripts[store.participant] = lambda _: (200, {})
        facts(store, lambda found: failure not in found.get("failed_registrations", []))
        store.service.wait_for_url(f"{store.url}/readyz")

    stage.play(newcomers, "a_service_registers_with_the_ids_that_its_database_has", scene)
