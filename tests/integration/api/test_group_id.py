"""Two groups of one name make different xids and keys. A restored group makes those of the lost one."""

import subprocess
from contextlib import contextmanager

from api_client import Api
from plain_service import PlainService
from stack import Cluster, program

SAGA = {"protocol": "saga", "steps": [{"name": "pay", "participant": "cards", "payload": {}, "pivot": True}]}
PLAIN = {"do": {"path": "/do", "repeats": "Idempotency-Key"}}


def concordat(api, *arguments):
    command = [program("concordat"), "-s", api.url, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout


@contextmanager
def new_group(folder, cards, specification, saved=None):
    folder.mkdir()
    with Cluster(1, folder) as group:
        if saved:
            subprocess.run([*map(str, group.nodes[0].command), "--restore", saved], timeout=60, check=True)
        group.start()
        api = Api(group.urls[0], specification)
        assert api("PUT", "/v1/participants/cards", {"base_url": cards.url, "plain": PLAIN}).status == 200
        if saved:
            concordat(api, "participant", "resume", "cards")
        yield api


def made_by(api, cards):
    api("PUT", "/v1/transactions/trip-17", SAGA)
    return {
        "key for the service": cards.calls.pop().headers["idempotency-key"],
        "xid of a key": api("POST", "/v1/transactions", SAGA, {"Idempotency-Key": "order-1"}).json["xid"],
        "xid of the leader": api("POST", "/v1/transactions", SAGA).json["xid"],
        "id": api("GET", "/v1/cluster").json["group_id"],
    }


def test_a_group_shares_xids_and_keys_only_with_its_restored_state(tmp_path, specification):
    saved = tmp_path / "saved"
    with PlainService() as cards:
        with new_group(tmp_path / "first", cards, specification) as api:
            concordat(api, "cluster", "save", saved)
            first = made_by(api, cards)
            assert first["id"] in concordat(api, "cluster", "status")
        with new_group(tmp_path / "second", cards, specification) as api:
            second = made_by(api, cards)
        with new_group(tmp_path / "restored", cards, specification, saved) as api:
            restored = made_by(api, cards)
    assert [name for name in first if first[name] == second[name]] == []
    assert [name for name in first if first[name] != restored[name]] == ["xid of the leader"]
    sequences = {made["xid of the leader"].split("-")[2] for made in (first, second, restored)}
    assert len(sequences) == 3, "groups without an id differ only by these"
