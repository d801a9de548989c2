"""What the scenes of open parts leave out for C++: TLS between replicas, and a second database in one process."""

import contextlib
import http.client
import json
import subprocess
import uuid
from urllib.parse import quote

import pytest
from certificates import Certificates
from joined_requests import Chain, group_with_secrets
from stack import Program, call, free_ports, program, register_participant, trust, wait_until


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("repeated")


@pytest.fixture(scope="module")
def group(folder):
    with group_with_secrets(folder) as group:
        yield group


@pytest.fixture
def start(tmp_path):
    with contextlib.ExitStack() as running:

        def start(command, *urls):
            process = Program("replica", command, tmp_path / f"{uuid.uuid4().hex}.log")
            process.start()
            running.callback(process.kill)
            for url in urls:
                process.wait_for_url(f"{url}/readyz")

        yield start


def test_a_replica_demands_the_certificate_of_the_shared_url(group, folder, database, start, tmp_path):
    certificates = Certificates(tmp_path / "tls", "bank.localhost")
    context = certificates.trust()
    context.check_hostname = False

    def replica(*options):
        [port] = free_ports(1)
        url = f"https://127.0.0.1:{port}"
        command = [program("joined_bank"), "--name", "a", "--database", database.url, "--coordinator", group.urls[0]]
        command += ["--listen", f"127.0.0.1:{port}", "--instance-url", url, "--secret-file", folder / "a"]
        start([*command, "--no-register", *certificates.options(), *options], url)
        return f"{url}/credit"

    trust(context)
    try:
        owner, right = (replica("--advertise", "https://bank.localhost") for _ in range(2))
        wrong = replica("--advertise", "https://other.localhost"), replica()
        register_participant(group, "a", owner.removesuffix("/credit"))
        database.execute("INSERT INTO account VALUES ('ada', 100)")
        chain = Chain(group)
        assert [chain.send(url, to="ada", amount=1).status for url in (owner, right)] == [200, 200]
        for url in wrong:
            refused = chain.send(url, to="ada", amount=1)
            assert (refused.status, "certificate" in refused.text) == (503, True), refused.text
        assert list(chain.counts.values()) == [2]
    finally:
        trust(None)


@pytest.fixture
def replica(group, folder, databases, start):
    """Starts a process with the services in `names`, and returns the URL of each."""
    for database in databases[:2]:
        database.execute("DROP TABLE item; CREATE TABLE item (id text PRIMARY KEY)")

    def replica(names="ab", *, stays_open=True):
        stores, urls = {}, []
        for name, port in zip(names, free_ports(len(names)), strict=True):
            database = databases["ab".index(name)]
            urls.append(f"http://127.0.0.1:{port}")
            stores[name] = {"port": port, "database": database.url, "participant": name, "coordinators": group.urls}
            stores[name] |= {"secret_file": str(folder / name), "instance_url": urls[-1] * stays_open}
        start(["env", f"STORES={json.dumps(stores)}", program("scene_service")], *urls)
        for name, url in zip(names, urls, strict=True):
            register_participant(group, name, url)
        return urls

    return replica


def items(databases):
    wait_until(lambda: not any(one.prepared() for one in databases), "the branches end")
    return ["".join(item for (item,) in one.execute("SELECT id FROM item ORDER BY id")) for one in databases[:2]]


def copy(source, item):
    """Adds the item only if the work sees `source`."""
    return ["sql", f"INSERT INTO item SELECT '{item}' FROM item WHERE id = '{source}'"]


def test_a_caller_enters_a_second_database_twice(replica, databases):
    url, _ = replica()
    actions = [["insert", "1"], ["at", "b", ["insert", "2"], ["at", "a", copy(1, 3)]], ["at", "b", copy(2, 4)]]
    for ending, result, left in (([["fail", "text", "no"]], "failed", ["", ""]), ([], "committed", ["13", "24"])):
        told = call("POST", f"{url}/transaction", {"do": actions + ending}, 90)
        assert (told.member("result"), items(databases)) == (result, left), told.text


def test_without_instance_url_a_second_database_prepares_at_once(replica, databases):
    url, _ = replica(stays_open=False)
    actions = [["insert", "1"], ["at", "b", ["insert", "2"]]]
    twice = call("POST", f"{url}/transaction", {"do": [*actions, ["at", "b"]]}, 90)
    assert ("instance_url" in twice.member("error"), items(databases)) == (True, ["", ""]), twice.text
    once = call("POST", f"{url}/transaction", {"do": actions}, 90)
    assert (once.member("result"), items(databases)) == ("committed", ["1", "2"]), once.text


def test_the_ticket_of_a_second_database_leads_to_the_service_that_used_it(replica, databases, group):
    (owner, _), (other, other_b) = replica(), replica()
    for verb, outcome, left in (("abort", "aborted", ["", ""]), ("commit", "committed", ["3", "12"])):
        chain = Chain(group)
        assert chain.send(f"{owner}/joined", do=[["at", "b", ["insert", "1"]]]).status == 200
        # The owner's port would run the handler of `a`.
        assert chain.send(f"{other_b}/joined", do=[["insert", "9"]]).member("code") == "part-lost"
        assert chain.send(f"{other}/joined", do=[["at", "b", copy(1, 2)], ["insert", "3"]]).status == 200
        assert (sorted(chain.counts.values()), chain.end(verb), items(databases)) == ([1, 2], outcome, left)


def test_a_replica_without_the_first_service_does_not_forward_to_it(replica, databases, group):
    (owner, _), [only_b] = replica(), replica("b")
    chain = Chain(group)
    assert chain.send(f"{owner}/joined", do=[["at", "b", ["insert", "1"]]]).status == 200
    status = chain.send(f"{only_b}/joined", do=[["insert", "9"]]).status
    assert (chain.end("commit"), items(databases), status) == ("committed", ["", "1"], 409)


def test_the_header_connection_cannot_take_a_forwarded_request_out_of_its_transaction(replica, databases, group):
    [owner], [other] = replica("a"), replica("a")
    chain = Chain(group)
    assert chain.send(f"{owner}/joined", do=[["insert", "1"]]).status == 200
    headers = {"Concordat-Transaction": chain.xid, "Concordat-Open": chain.tickets}
    with contextlib.closing(http.client.HTTPConnection(other.removeprefix("http://"), timeout=90)) as connection:
        body = json.dumps({"do": [["insert", "2"]]})
        connection.request("POST", "/joined", body, headers | {"Connection": "concordat-transaction"})
        assert connection.getresponse().status == 200
    assert (chain.end("abort"), items(databases)) == ("aborted", ["", ""])


def test_a_stop_without_patience_aborts_the_open_parts(replica, databases, group):
    [url] = replica("a")
    chain = Chain(group)
    assert chain.send(f"{url}/joined", do=[["insert", "1"]]).status == 200
    assert call("POST", f"{url}/stop?now", {}, 90).status == 200
    assert "has stopped" in wait_until(lambda: call("GET", chain.url).member("detail"), "the abort")
    assert chain.send(f"{url}/joined", do=[["insert", "2"]]).member("code") == "part-lost"
    assert (chain.end("commit"), items(databases)) == ("aborted", ["", ""])


def test_a_further_request_gets_a_session_as_new(replica, databases, group):
    """Its deferred constraints wait again too."""
    url, _ = replica()
    databases[0].execute("CREATE TABLE child (id text REFERENCES item INITIALLY DEFERRED)")
    chain = Chain(group)
    for item in "12":
        actions = [
            ["sql", f"INSERT INTO child VALUES ('{item}')"],
            ["sql", f"INSERT INTO item SELECT concat('{item}', current_setting('app.tenant', true))"],
            ["sql", "SET LOCAL app.tenant = 'ada'"],
            ["sql", "PREPARE own AS SELECT 1"],
        ]
        answer = chain.send(f"{url}/joined", do=actions)
        assert answer.status == 200, answer.text
    assert (chain.end("commit"), items(databases)) == ("committed", ["12", ""])


def test_a_further_get_that_finds_nothing_leaves_nothing(replica, databases, group):
    url, _ = replica()
    chain, finds_nothing = Chain(group), quote(json.dumps([["insert", "2"], ["answer", 404, 0]]), safe="")
    assert chain.send(f"{url}/joined", do=[["insert", "1"]]).status == 200
    assert chain.send(f"{url}/joined?do={finds_nothing}").status == 404
    assert (chain.end("commit"), items(databases)) == ("committed", ["1", ""])


def test_instance_url_needs_a_secret(group, database):
    command = [program("joined_bank"), "--name", "a", "--database", database.url, "--coordinator", group.urls[0]]
    ended = subprocess.run(
        [*command, "--instance-url", "http://127.0.0.1:1"], check=False, capture_output=True, timeout=60
    )
    assert (ended.returncode, b"--instance-url needs a secret" in ended.stderr) == (2, True), ended.stderr
