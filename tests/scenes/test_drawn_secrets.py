"""Services without a secret file, one of each library. They get their secrets from the node at which they register."""

import contextlib
import json
import shutil
import subprocess

import pytest
import stage
from language import FOLDER, LANGUAGES
from secret_files import drawn_header, header_for
from stack import Cluster, call, free_ports, program, wait_until
from stage import new_id, repeat
from stub import Stub
from test_credentials import STORES

pytestmark = pytest.mark.timeout(func_only=True)
WORK = ("prepare", "commit-one-phase")
ORDERS = (*WORK, "commit", "abort", "seal", "pre-commit", "learn")


class SceneStore(stage.Store):
    def payload(self, xid):
        """A prepared branch on `item` would block the migration, after which a restarted service begins to listen."""
        return {"do": [["sql", f"INSERT INTO note VALUES ('{xid}')"]]}

    def has_committed(self, xid):
        return self.notes(xid) == [""]


class Inventory(stage.Store):
    """The example in C++. The scene service in C++ does not use the class Service, and so does not register."""

    def payload(self, xid):
        self.sql(f"INSERT INTO stock VALUES ('{xid}', 1) ON CONFLICT DO NOTHING")
        return {"sku": xid, "quantity": 1}

    def has_committed(self, xid):
        return self.sql(f"SELECT quantity FROM stock WHERE sku = '{xid}'") == [(0,)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("drawn"), {"log.fsync": "false"}) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture(scope="module")
def start(postgres, group, cluster, tmp_path_factory):
    """Starts a service with a new database, and does not wait for it."""
    logs = tmp_path_factory.mktemp("drawn")

    def start(language, variant="current"):
        name, log = STORES[language], logs / f"{language}-{variant}.log"
        kind = SceneStore if language in LANGUAGES else Inventory
        store = kind(language, name, {}, *free_ports(1), postgres, group, f"-drawn-{variant}")
        store.dialect.create()
        if language in LANGUAGES:
            declared = json.loads((FOLDER / language / "scenes.json").read_text(encoding="utf-8"))
            arguments = declared | {"stores": {name: {}}}, [store], cluster.urls, log
            groups = [{"name": "a", "coordinators": cluster.urls}]
            stage.scene_service(language, *arguments, variant=variant, groups=groups)
        else:
            command = [program("inventory-service"), "--listen", f"127.0.0.1:{store.port}", "--name", store.participant]
            command += ["--database", store.dialect.url, "--coordinator", *cluster.urls]
            command += ["--recovery-grace-ms", "300", "--recovery-interval-ms", "300"]
            stage.Service("inventory-service", command, log, [store])
        store.service.start()
        running.callback(store.service.kill)
        return store

    with contextlib.ExitStack() as running:
        yield start


@pytest.fixture(scope="module")
def services(start, cluster):
    stores = [start(language) for language, one in stage.declarations().items() if STORES[language] in one["stores"]]
    if not stores:
        pytest.skip("CONCORDAT_STORES names none of the stores of these scenes")
    for store in stores:
        store.service.wait_until_ready()
    await_secrets(stores, cluster)
    return stores


def await_secrets(stores, cluster):
    """Waits until each service accepts the secret that the node has for it."""
    for store in stores:
        store.draw_secret(cluster.urls[0])
        repeat(lambda store=store: store.send("learn", new_id()))


def commit_together(stores, cluster):
    xid = new_id()
    branches = [{"participant": store.participant, "payload": store.payload(xid)} for store in stores]
    body = {"branches": branches, "wait_for": "completion", "timeout": "60s"}
    answer = call("PUT", f"{cluster.urls[0]}/v1/transactions/{xid}", body, 90)
    assert answer.member("outcome") == "committed", answer.text
    wait_until(lambda: all(store.has_committed(xid) for store in stores), "all branches commit")


def send_with(headers, store, operation, xid):
    body = {"operation": operation, "epoch": 1, "attempt": 1, "participant": store.participant}
    body |= {"payload": store.payload(xid)} if operation in WORK else {}
    return call("POST", f"{store.url}/v1/branches/{xid}/0/{operation}", body, 60, headers)


def test_only_a_call_with_the_secret_runs_a_handler(services, cluster):
    body = {"base_url": "http://127.0.0.1:1", "wants_secret": True}
    assert call("PUT", f"{cluster.urls[0]}/v1/participants/another", body).status == 200
    of_another = drawn_header(cluster.urls[0], "another", body["base_url"], "")

    def scene(store):
        xid, [secret] = new_id(), store.credentials.values()
        wrong = [{"Concordat-Secret": one} for one in ("", secret[:-1], secret[::-1])]
        for headers in ({}, *wrong, of_another, header_for(store.participant)):
            answers = [send_with(headers, store, operation, xid) for operation in ORDERS]
            answers.append(call("GET", f"{store.url}/v1/branches/facts", None, 60, headers))
            assert {answer.status for answer in answers} == {401}, headers
        assert (store.has_committed(xid), store.prepared()) == (False, [])
        for table in ("outcome", "branch"):
            assert not store.sql(f"SELECT 1 FROM concordat_{table} WHERE xid = '{xid}'")

        repeat(lambda: send_with(store.credentials, store, "commit-one-phase", xid))
        assert store.has_committed(xid)
        facts = repeat(lambda: call("GET", f"{store.url}/v1/branches/facts", None, 60, store.credentials))
        assert facts.json["service"]["has_secret"]
        assert secret not in facts.text + call("GET", f"{store.url}/metrics").text + store.service.log_text()

    stage.play(services, "only_a_call_with_the_secret_runs_a_handler", scene)


def test_a_service_of_the_last_release_commits_with_new_ones(services, start, cluster):
    released = start("python", "released-library")
    released.service.wait_until_ready()
    commit_together([*services, released], cluster)
    released.service.kill()


def test_three_phase_commit_ends_after_a_restart_without_nodes(services, cluster):
    """A restarted service has no secret until a node answers. Its peers still reach it, with the capability."""
    three = (services * 3)[: max(3, len(services))]
    peers = [{"branch": at, "participant": one.participant, "base_url": one.url} for at, one in enumerate(three)]

    def staged(coordinator, operations):
        """An inquiry that times out starts a ballot too early, which rejects a later call."""
        xid = new_id()
        members = {
            "protocol": "3pc",
            "quorum": len(three) // 2 + 1,
            "participants": peers,
            "coordinators": [coordinator],
        }
        for operation in operations:
            for at, store in enumerate(three):
                work = {"payload": store.payload(f"{xid}{at}")} if operation == "prepare" else {}
                answer = store.until_answered(operation, xid, branch=at, **members, **work)
                if answer.status != 200 or answer.member("vote") == "no":
                    return None
        return xid

    with Stub(lambda *_: (202, {"outcome": "undecided"})) as coordinator:
        voted = wait_until(lambda: staged(coordinator.url, ["prepare"]), "all vote", 180)
        pre_committed = wait_until(lambda: staged(coordinator.url, ["prepare", "pre-commit"]), "all pre-commit", 180)
        cluster.nodes[0].kill()
        for store in services:
            store.service.kill()
    for store in services:
        store.service.start()
    for store in services:
        store.service.wait_until_ready()
    wait_until(lambda: not any(store.prepared() for store in services), "the ballots end all branches")
    for xid, is_committed in ((voted, False), (pre_committed, True)):
        assert {store.has_committed(f"{xid}{at}") for at, store in enumerate(three)} == {is_committed}
    for store in services:
        assert send_with({}, store, "commit-one-phase", voted + "x").status == 503
        assert not store.has_committed(voted + "x")
    cluster.start()
    commit_together(services, cluster)


def test_a_removed_name_that_returns_gets_its_new_secret(services, cluster):
    """The replicas that have seen the removal must not refuse all calls afterwards."""
    for store in services:
        assert call("DELETE", f"{cluster.urls[0]}/v1/participants/{store.participant}").status == 204
    for store in services:
        wait_until(lambda store=store: "an operator has removed" in store.service.log_text(), "it sees the removal")
        path = f"{cluster.urls[0]}/v1/participants/{store.participant}"
        assert call("PUT", path, {"base_url": store.url}).status == 200
    commit_together(services, cluster)


@pytest.mark.parametrize("successor", ["restored", "empty"])
def test_another_cluster_voids_the_former_secret(services, cluster, tmp_path, successor):
    [node], saved = cluster.nodes, tmp_path / "saved"
    former = {store: store.credentials for store in services}
    subprocess.run([program("concordat"), "--server", node.url, "cluster", "save", saved], check=True, timeout=60)
    node.kill()
    shutil.rmtree(node.data)
    if successor == "restored":
        subprocess.run([*node.command, "--restore", saved], check=True, timeout=60)
    cluster.start()
    await_secrets(services, cluster)
    assert {send_with(former[store], store, "seal", new_id()).status for store in services} == {401}
    commit_together(services, cluster)
