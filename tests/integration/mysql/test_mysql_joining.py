"""What the scenes leave out of C++ joining on MySQL. The database has no procedures, and at first no concordat_part."""

import contextlib
import json
from urllib.parse import quote

import pytest
from joined_requests import Chain, group_with_secrets
from mysql_branches import new_name
from mysql_server import PASSWORD
from stack import Program, free_ports, program, register_participant

pytestmark = pytest.mark.parametrize("style", ["xa_on_mysql"])


def add(name):
    return ["sql", f"INSERT INTO item (name) VALUES ('{name}')"]


@pytest.fixture
def group(tmp_path):
    with group_with_secrets(tmp_path) as group:
        yield group


@contextlib.contextmanager
def replica(database_url, group, folder):
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    store = {"port": port, "database": database_url, "participant": "a"}
    store |= {"coordinators": group.urls, "secret_file": str(folder / "a"), "instance_url": url}
    command = ["env", f"STORES={json.dumps({'a-mysql': store})}", program("scene_service")]
    service = Program("a", command, folder / f"{port}.log")
    service.start()
    try:
        service.wait_for_url(f"{url}/readyz")
        register_participant(group, "a", url)
        yield url
    finally:
        service.kill()


@pytest.fixture
def url(database, group, tmp_path):
    with replica(database.server.url(database.name), group, tmp_path) as url:
        yield url


def test_a_lock_opens_a_part_and_a_get_that_finds_nothing_leaves_nothing(database, group, url):
    chain, finds_nothing = Chain(group), quote(json.dumps([add("lost"), ["answer", 404, 0]]), safe="")
    assert chain.send(f"{url}/joined", do=[["sql", "SELECT 1 FROM stock for\n update"]]).status == 200
    assert chain.send(f"{url}/joined", do=[add("kept")]).status == 200
    assert (chain.send(f"{url}/joined?do={finds_nothing}").status, list(chain.counts.values())) == (404, [3])
    assert (chain.end("commit"), database.count("kept"), database.count("lost")) == ("committed", 1, 0)


def test_only_old_locks_of_parts_are_forgotten(database, group, url):
    chains = [Chain(group) for _ in range(2)]
    for chain in chains:
        assert (chain.send(f"{url}/joined", do=[add(chain.xid)]).status, chain.end("commit")) == (200, "committed")
    database.execute("UPDATE concordat_part SET joined_at = joined_at - INTERVAL 31 DAY LIMIT 1")
    database.service(start=False, forget=True).run_to_its_end()  # the other service may have been faster
    assert database.execute("SELECT joined_at > UTC_TIMESTAMP() - INTERVAL 1 DAY FROM concordat_part") == [(1,)]


@pytest.mark.usefixtures("url")  # that replica makes the other tables
def test_a_login_that_cannot_make_the_table_of_parts_learns_the_remedy(database, group, tmp_path):
    server, user = database.server, new_name()
    server.create_user(user, "XA_RECOVER_ADMIN")
    database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE ON {database.name}.* TO {user}")
    with replica(server.url(database.name, login=f"{user}:{PASSWORD}"), group, tmp_path) as url:
        chain = Chain(group)
        refused = chain.send(f"{url}/joined", do=[add("once")])
        assert (refused.status, "concordat schema apply" in refused.text) == (503, True), refused.text
        server.apply_schema(database.name)
        assert chain.send(f"{url}/joined", do=[add("once")]).status == 200
        assert (chain.end("commit"), database.count("once")) == ("committed", 1)
