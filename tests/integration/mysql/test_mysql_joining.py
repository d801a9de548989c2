"""What the scenes leave out of C++ joining on MySQL. The database has no procedures, and at first no concordat_part."""

import json
from urllib.parse import quote

import pytest
from joined_requests import Chain, group_with_secrets
from stack import Program, free_ports, program, register_participant

pytestmark = pytest.mark.parametrize("style", ["xa_on_mysql"])


def add(name):
    return ["sql", f"INSERT INTO item (name) VALUES ('{name}')"]


@pytest.fixture
def group(tmp_path):
    with group_with_secrets(tmp_path) as group:
        yield group


@pytest.fixture
def url(database, group, tmp_path):
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    store = {"port": port, "database": database.server.url(database.name), "participant": "a"}
    store |= {"coordinators": group.urls, "secret_file": str(tmp_path / "a"), "instance_url": url}
    command = ["env", f"STORES={json.dumps({'a-mysql': store})}", program("scene_service")]
    service = Program("a", command, tmp_path / "a.log")
    service.start()
    try:
        service.wait_for_url(f"{url}/readyz")
        register_participant(group, "a", url)
        yield url
    finally:
        service.kill()


def test_a_lock_opens_a_part_and_a_get_that_finds_nothing_leaves_nothing(database, group, url):
    chain, finds_nothing = Chain(group), quote(json.dumps([add("lost"), ["answer", 404, 0]]), safe="")
    assert chain.send(f"{url}/joined", do=[["sql", "SELECT 1 FROM stock for\n update"]]).status == 200
    assert chain.send(f"{url}/joined", do=[add("kept")]).status == 200
    assert (chain.send(f"{url}/joined?do={finds_nothing}").status, list(chain.counts.values())) == (404, [3])
    assert (chain.end("commit"), database.count("kept"), database.count("lost")) == ("committed", 1, 0)
