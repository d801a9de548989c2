"""Services that declare the metadata key `tenant`. On PostgreSQL it is also the setting for row-level security."""

import contextlib

import pytest
import secret_files
import stage
from stack import Cluster, call, free_ports, wait_until
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)
ACME = {"metadata": {"tenant": "ac'me ü"}}
WALLETS = """
    CREATE TABLE wallet (tenant text NOT NULL, id text NOT NULL, balance integer NOT NULL);
    ALTER TABLE wallet ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own_rows ON wallet USING (tenant = current_setting('app.tenant', true));
    CREATE ROLE {role} LOGIN;
    GRANT ALL ON SCHEMA public TO {role};
    GRANT ALL ON ALL TABLES IN SCHEMA public TO {role};
    ALTER TABLE item OWNER TO {role}"""


def chosen_stores(language, stores):
    """One on PostgreSQL, and one on MySQL or MariaDB."""
    on_postgres = [name for name in stores if stage.kind_of(stores[name]) == "postgresql"]
    others = [name for name in stores if name not in on_postgres]
    names = stage.draw(f"{language} stores with tenants on PostgreSQL", on_postgres)
    names += stage.draw(f"{language} stores with tenants on MySQL", others)
    return {name: stores[name] for name in names}


def create_database(store):
    """The role of a store on PostgreSQL does not own the table `wallet`, so the policy applies to it."""
    store.dialect.create()
    if store.kind == "postgresql":
        store.sql(WALLETS.format(role=store.database))


def login_of(store):
    url = store.dialect.url
    return f"postgresql://{store.database}@{url.partition('@')[2]}" if store.kind == "postgresql" else url


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(
        1, tmp_path_factory.mktemp("tenants"), {"log.fsync": "false"} | secret_files.node_settings()
    ) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture(scope="module")
def cast(server_of, group, cluster, tmp_path_factory):
    logs, everything = tmp_path_factory.mktemp("tenants"), []
    with contextlib.ExitStack() as running:
        for language, declared in stage.declarations().items():
            chosen = chosen_stores(language, declared["stores"])
            stores = [
                stage.Store(language, name, store, port, server_of(stage.kind_of(store)), group, "-tenants")
                for (name, store), port in zip(chosen.items(), free_ports(len(chosen)), strict=True)
            ]
            for store in stores:
                create_database(store)
            service = stage.scene_service(
                language,
                declared | {"stores": chosen},
                stores,
                cluster.urls,
                logs / f"{language}.log",
                groups=[{"name": "a", "coordinators": cluster.urls}],
                secret_file=lambda one: secret_files.file_for(one.participant, f"{one.participant}-seats"),
                database=login_of,
                metadata=["tenant"],
                settings=lambda one: {"app.tenant": "tenant"} if one.kind == "postgresql" else {},
            )
            service.start()
            running.callback(service.kill)
            everything += stores
        for service in {store.service for store in everything}:
            service.wait_until_ready()
        yield everything


@pytest.fixture
def play_on_postgres(request, cast):
    stores = [store for store in cast if store.kind == "postgresql"]
    return lambda scene: stage.play(stores, request.node.originalname.removeprefix("test_"), scene)


def seats(store, **functions):
    return {"participant": f"{store.participant}-seats", "payload": functions}


def open_wallets(store, xid):
    store.sql(f"INSERT INTO wallet VALUES ('acme', '{xid}', 0), ('other', '{xid}', 0)")


def balances(store, xid):
    return [one for (one,) in store.sql(f"SELECT balance FROM wallet WHERE id = '{xid}' ORDER BY tenant")]


def pay(xid, amount):
    return ["sql", f"UPDATE wallet SET balance = balance + {amount} WHERE id = '{xid}'"]


def test_a_service_registers_its_keys(play, cluster):
    @play
    def _(store):
        if not store.name.startswith("cpp/"):  # Only the class Service registers.
            registered = repeat(lambda: call("GET", f"{cluster.urls[0]}/v1/participants/{store.participant}"))
            assert registered.member("metadata_keys") == ["tenant"]


def test_work_and_undos_get_the_value(play):
    @play
    def _(store):
        xid = new_id()
        store.prepare(xid, ["note-tenant", xid], **ACME)
        store.end("commit", xid, **ACME)
        step = new_id()
        store.work("commit-one-phase", step, ["note-tenant", f"{step}a"], **ACME)
        undo = {"compensates": "a", "branch": 0, "payload": {"do": [["note-tenant", f"{step}b"]]}, "result": None}
        store.until_answered("commit-one-phase", step, branch=32768, payload=undo, **ACME)
        assert store.notes(xid) + store.notes(step) == [":ac'me ü:-", "a:ac'me ü:-", "b:ac'me ü:-"]


def test_work_waits_until_the_node_knows_the_key(play):
    @play
    def _(store):
        xid = new_id()
        for operation in ("prepare", "commit-one-phase"):
            answer = store.send(operation, xid, payload={"do": [["insert", xid]]})
            assert answer.status == 503 and "tenant" in answer.member("reason"), answer.text
        assert store.work("commit-one-phase", xid, ["insert", xid], **ACME).member("outcome") == "committed"


@pytest.mark.parametrize(("outcome", "function"), [("committed", "confirm"), ("aborted", "release")])
def test_recovery_has_the_metadata_and_the_headers_of_the_prepare(play, outcome, function):
    @play
    def _(store):
        xid = new_id()
        members = seats(store, **{function: [["note-tenant", xid]]}) | ACME
        body = {"operation": "prepare", "epoch": 1, "attempt": 1, "protocol": "2pc", "capability": "4f2a"}
        body |= {"coordinators": [store.group.url], "headers": {"x-tenant": "header"}} | members
        url, headers = f"{store.url}/v1/branches/{xid}/0/prepare", store.credentials | {"X-Tenant": "header"}
        assert repeat(lambda: call("POST", url, body, 60, headers)).member("vote") == "yes"
        store.group.outcomes[xid] = outcome
        assert wait_until(lambda: store.notes(xid), "recovery ends the reservation") == [":ac'me ü:header"]


def test_a_decision_cannot_change_the_tenant(play):
    @play
    def _(store):
        xid = new_id()
        members = seats(store, confirm=[["note-tenant", xid]])
        store.until_answered("prepare", xid, **members, **ACME)
        store.end("commit", xid, participant=members["participant"], metadata={"tenant": "other"})
        assert store.notes(xid) == [":ac'me ü:-"]


def test_a_tenant_changes_only_its_own_rows(play_on_postgres):
    @play_on_postgres
    def _(store):
        xid, acme = new_id(), {"metadata": {"tenant": "acme"}}
        open_wallets(store, xid)
        inner = [["block", None, pay(xid, 2)]] if store.has("block", "function") else [pay(xid, 2)]
        store.prepare(xid, pay(xid, 1), *inner, pay(xid, 4), **acme)
        store.end("commit", xid, **acme)
        store.work("commit-one-phase", new_id(), pay(xid, 8), **acme)
        reserved = new_id()
        store.until_answered(
            "prepare", reserved, **seats(store, reserve=[pay(xid, 16)], confirm=[pay(xid, 32)]), **acme
        )
        store.group.outcomes[reserved] = "committed"
        wait_until(
            lambda: balances(store, xid) == [63, 0], "recovery confirms", explain=lambda: str(balances(store, xid))
        )
        for _ in range(stage.POOL):  # No connection of the pool keeps the setting.
            repeat(lambda: store.post("/sql", sql=pay(xid, 100)[1]))
        assert balances(store, xid) == [63, 0]


def test_work_without_a_tenant_is_refused_where_a_setting_needs_one(play):
    @play
    def _(store):
        xid = new_id()
        answer = store.work("commit-one-phase", xid, ["note-tenant", xid], metadata={"tenant": None})
        if store.kind == "postgresql":
            assert answer.member("outcome") == "aborted" and "tenant" in answer.member("reason"), answer.text
        assert store.notes(xid) == ([] if store.kind == "postgresql" else [":-:-"])
