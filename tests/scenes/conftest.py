"""Starts one scene service for each language, with a database for each of its stores."""

import contextlib
import functools
import socket
from concurrent.futures import ThreadPoolExecutor

import open_transactions
import pytest
import secret_files
import stage
from handlers import POSTGRES_TABLES
from mysql_server import MysqlServer
from partners import Peer, ProxiedNode
from postgres import UNSYNCED, PostgresCluster
from replicas import create_template
from stack import Cluster, free_ports, program
from stub import Stub

SHARED_OPTIONS = ("--max-connections=800", "--innodb-monitor-enable=trx_rw_commits", *open_transactions.MYSQL_OPTIONS)
# No scene crashes a server. With these options a commit costs MySQL half the processor time.
OPTIONS = {
    "mysql": (
        "--innodb-log-writer-threads=OFF",
        "--innodb-log-spin-cpu-pct-hwm=0",
        "--innodb-sync-spin-loops=0",
        "--innodb-doublewrite=OFF",
        "--innodb-flush-method=nosync",
    ),
    "mariadb": (),
}


def pytest_configure(config):
    config.addinivalue_line("markers", "sample(name): only the stores of this sample play the scene; see samples.py")


def pytest_collection_modifyitems(items):
    """A service that is stopped or killed takes no more work, so those scenes are its last.

    Idle services poll their databases. So the scenes with other services follow when the `stores` have stopped.
    """
    last = ("test_a_stop_waits_for_prepared_branches", "test_a_killed_test_leaves_no_node")
    items.sort(
        key=lambda item: ("grouped_stores" in item.fixturenames, "stores" not in item.fixturenames, item.name in last)
    )


@pytest.fixture(scope="session")
def postgres():
    with PostgresCluster(max_connections=800, settings=UNSYNCED | {"autovacuum": "off", "jit": "off"}) as cluster:
        create_template(cluster, POSTGRES_TABLES)
        yield cluster


@pytest.fixture(scope="session")
def server_of(request):
    """Gives the server of a kind, which starts when a store first needs it."""
    with contextlib.ExitStack() as stack:

        @functools.cache
        def server(kind):
            if kind == "postgresql":
                return request.getfixturevalue("postgres")
            return stack.enter_context(MysqlServer(kind, "--skip-log-bin", *SHARED_OPTIONS, *OPTIONS[kind]))

        yield server


@pytest.fixture(scope="session")
def group():
    group = stage.Group()
    with Stub(group.respond) as stub:
        group.url = stub.url
        yield group


@pytest.fixture(scope="session")
def nobody():
    """A URL where nothing listens, and nothing will."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{bound.getsockname()[1]}"


def leave_a_branch(store):
    """As a replica that was killed: the branch is committed at the coordinators, and locks the table `item`."""
    call = {"operation": "prepare", "epoch": 1, "attempt": 1}
    call |= {"participant": store.participant, "coordinators": [store.group.url]}
    store.dialect.prepare(f"left-{store.participant}", call, "INSERT INTO item (id) VALUES ('left-behind')")
    store.group.outcomes[f"left-{store.participant}"] = "committed"


def node_settings():
    return {"log.fsync": "false"} | secret_files.node_settings()


@pytest.fixture(scope="session")
def node(group, tmp_path_factory):
    """A real node, behind a proxy that a scene can script."""
    with Cluster(1, tmp_path_factory.mktemp("node"), node_settings()) as cluster:
        cluster.start()
        with ProxiedNode(cluster, group) as node:
            yield node


@pytest.fixture(scope="session")
def peer(node):
    with Peer(node) as peer:
        yield peer


@pytest.fixture(scope="session")
def stores(server_of, group, node, tmp_path_factory):
    declared, logs, by_language = stage.drawn_declarations(), tmp_path_factory.mktemp("scenes"), {}
    assert declared, "CONCORDAT_STORES names no store"
    for language, one in declared.items():
        ports = free_ports(len(one["stores"]))
        by_language[language] = [
            stage.Store(language, name, store, port, server_of(stage.kind_of(store)), group)
            for (name, store), port in zip(one["stores"].items(), ports, strict=True)
        ]
        for store in by_language[language]:
            store.dialect.create()
            if "recovery_starts_before_migrations" not in store.without:
                leave_a_branch(store)
    with ThreadPoolExecutor() as pool:
        services = list(
            pool.map(
                lambda one: stage.scene_service(one, declared[one], by_language[one], [node.url], logs / f"{one}.log"),
                declared,
            )
        )
    for service in services:
        service.start()
    everything = [store for its_stores in by_language.values() for store in its_stores]
    for store in everything:
        store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
        node.register_store(store)
    yield everything
    for service in services:
        service.kill()


@pytest.fixture(scope="session")
def groups(group, tmp_path_factory):
    """Three more nodes as the groups a, b and c, each behind a proxy that a scene can script."""
    with contextlib.ExitStack() as stack:
        nodes = {}
        for name in "abc":
            cluster = stack.enter_context(Cluster(1, tmp_path_factory.mktemp(name), node_settings()))
            cluster.start()
            nodes[name] = stack.enter_context(ProxiedNode(cluster, group))
        yield nodes


@pytest.fixture(scope="session")
def grouped_stores(server_of, group, groups, tmp_path_factory):
    """The stores with a client once more, in services that take part in all `groups`."""
    listed = [{"name": name, "coordinators": [one.url]} for name, one in groups.items()]
    everything = []
    with contextlib.ExitStack() as stack:
        for language, declared in stage.declarations().items():
            chosen = {name: store for name, store in declared["stores"].items() if store.get("client")}
            if not chosen:
                continue
            folder = tmp_path_factory.mktemp(language)
            stores = [
                stage.Store(language, name, store, port, server_of(stage.kind_of(store)), group, "-grouped")
                for (name, store), port in zip(chosen.items(), free_ports(len(chosen)), strict=True)
            ]
            variables = {"CONCORDATD": program("concordatd"), "TMPDIR": folder}
            arguments = declared | {"stores": chosen}, stores, [groups["a"].url], folder / "log", variables
            service = stage.scene_service(language, *arguments, groups=listed)
            for store in stores:
                store.dialect.create()
                store.temporary = folder
            service.start()
            stack.callback(service.kill)
            everything += stores
        for store in everything:
            store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)
            for node in groups.values():
                if store.name.startswith("cpp/"):  # only the class Service registers
                    node.register(store.participant, store.url)
                store.service.wait_for_url(f"{node.direct}/v1/participants/{store.participant}")
            if not store.name.startswith("cpp/"):
                store.draw_secret(groups["a"].direct)
        yield everything


@pytest.fixture
def play_grouped(request, grouped_stores):
    def play(scene, one_of_each_language=False):
        stores = {store.service if one_of_each_language else store: store for store in reversed(grouped_stores)}
        stage.play(stores.values(), request.node.originalname.removeprefix("test_"), scene)

    return play


@pytest.fixture
def cast(request, stores):
    """All stores, or the sample that the scene is marked with."""
    mark = request.node.get_closest_marker("sample")
    return stage.sample(stores, *mark.args) if mark else stores


@pytest.fixture
def play(request, cast):
    """A decorator that runs the function for each store. The scene has the name of the test, without `test_`."""
    return functools.partial(stage.play, cast, request.node.originalname.removeprefix("test_"))


@pytest.fixture
def play_clients(request, cast):
    """The same for one store of each kind of client."""
    clients = [store for store in cast if store.declared.get("client")]
    return lambda scene: stage.play(
        clients, request.node.originalname.removeprefix("test_"), scene, with_substitutes=True
    )
