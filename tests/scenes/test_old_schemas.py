"""With tables or privileges older than version 0.9.0, a library does no work until `concordat schema apply` has run."""

import re
import subprocess
import time
from functools import partial

import pytest
import released
import stage
from mysql_server import PASSWORD
from replicas import library_stores
from stack import SOURCE, call, program
from stage import new_id, repeat

pytestmark = pytest.mark.timeout(func_only=True)
REFUSAL = (
    "Concordat's tables or this role's privileges are older than version 0.9.0. "
    "As the tables' owner, run: concordat schema apply --database URL --grant service="
)
# The release whose tables the database has, and the release on whose tables the role has privileges.
CASES = {"tables": ("0.8.0", "0.8.0"), "privileges": (None, "0.5.0")}


def migrations(store, version):
    """The texts up to a release, or all of them."""
    folder = "participant" if store.kind == "postgresql" else "participant-mysql"
    last = version and released.release_of(released.commit_of(version)).last_migrations[folder]
    return [path.read_text(encoding="utf-8") for path in sorted(SOURCE.glob(f"migrations/{folder}/*.up.sql"))[:last]]


def create(store, installed, granted):
    """Creates the store's database, and a role with its name. Returns the URL with which the role logs in."""
    server, role = store.dialect.server, store.database
    server.create_database(store.database)
    for text in migrations(store, installed):
        store.dialect.sql(*text.split("-- statement-breakpoint\n"))
    if store.kind == "postgresql":
        store.sql(f"{stage.TABLES}; CREATE ROLE {role} LOGIN; ALTER TABLE item OWNER TO {role}")
        tables = store.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
    else:
        store.dialect.create_own_tables()
        server.create_user(role, "XA_RECOVER_ADMIN" if store.kind == "mysql" else "USAGE")
        store.sql(f"GRANT EXECUTE ON * TO {role}")
        tables = store.sql("SHOW TABLES")
    known = re.findall(r"CREATE TABLE (?:IF NOT EXISTS )?(concordat_\w+)", "".join(migrations(store, granted)))
    for (name,) in tables:
        if name in known or not name.startswith("concordat_"):
            store.sql(f"GRANT ALL ON {name} TO {role}")
    return re.sub(r"//[^@]*@", f"//{role}:{PASSWORD}@", store.dialect.url)


@pytest.fixture(params=CASES)
def outdated(request, server_of, group, node, tmp_path):
    """A store of each library on each kind of server."""
    installed, granted = CASES[request.param]
    database, suffix = partial(create, installed=installed, granted=granted), f"-old-{request.param[:3]}"
    with library_stores(stage.DIALECTS, server_of, group, node.url, tmp_path, suffix, database) as stores:
        yield stores


def test_a_service_and_a_consumer_wait_for_the_command(outdated):
    def scene(store):
        xid, event, server = new_id(), new_id(), store.dialect.server
        record = {"topic": "orders", "partition": 0, "offset": 0, "time_ms": int(time.time() * 1000)}
        consume = partial(store.post, "/once", **record, headers={"id": event})
        store.service.wait_for_url(f"{store.url}/metrics", stage.START_SECONDS)

        def is_refusal(answer):
            return answer.status != 200 and REFUSAL in answer.text.replace("\\u0027", "'")

        repeat(lambda: call("GET", f"{store.url}/readyz"), is_refusal)
        repeat(consume, is_refusal)
        for operation in ("prepare", "commit-one-phase"):
            assert store.send(operation, xid, payload={"do": [["insert", xid]]}).status in (500, 503)
        assert (store.notes(event), store.items(xid), store.dialect.undecided()) == ([], [], [])
        assert not store.sql("SELECT 1 FROM concordat_outcome UNION SELECT 1 FROM concordat_branch")

        owner = store.dialect.url if store.kind == "postgresql" else server.root_url(store.database)
        command = [program("concordat"), "schema", "apply", "--database", owner, "--grant", f"service={store.database}"]
        subprocess.run(command, check=True, timeout=120, stdout=subprocess.DEVNULL)
        store.prepare(xid, ["insert", xid])  # no probe of readiness is needed
        store.end("commit", xid)
        repeat(consume)
        assert (store.notes(event), store.items(xid)) == ([""], [xid])
        store.service.wait_for_url(f"{store.url}/readyz")

    stage.play(outdated, "a_service_and_a_consumer_wait_for_the_command", scene)
