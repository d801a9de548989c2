"""What those who only look ask for: transactions by what is said of them, some of all events, and who they are."""

from __future__ import annotations

import json
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from api_client import Api
from stack import Cluster


@pytest.fixture
def quiet_node(tmp_path):
    """The shared node also sends the events of transactions that earlier tests have left unfinished."""
    with Cluster(1, tmp_path) as one:
        one.start()
        yield one


def test_transactions_are_found_by_their_metadata(api, make_participant, xid):
    """By a value alone, as somebody types it who has only a number; and nobody else's."""
    branches = [{"participant": make_participant().name, "payload": {}}]
    for number, metadata in enumerate(({"order": xid, "customer": "ada"}, {"order": f"{xid}0"}, {})):
        api("PUT", f"/v1/transactions/{xid}-{number}", {"branches": branches, "metadata": metadata})

    def found(wanted):
        return [one["xid"] for one in api("GET", f"/v1/transactions?metadata={wanted}").json["transactions"]]

    assert found(xid) == found(f"order%3D{xid}") == [f"{xid}-0"]
    assert found(f"customer%3D{xid}") == found(f"order%3D{xid[:-1]}") == []


def test_a_reader_has_no_more_events_than_it_wants(quiet_node, specification, make_participant, xid):
    """And hears how many it has missed, so that it knows what its picture is worth."""
    api = Api(quiet_node.urls[0], specification)
    branches = [{"participant": make_participant(quiet_node).name, "payload": {}}]
    with urllib.request.urlopen(f"{api.url}/v1/events?rate=3", timeout=20) as stream, ThreadPoolExecutor(4) as pool:
        assert stream.readline().startswith(b":")
        list(pool.map(lambda n: api("PUT", f"/v1/transactions/{xid}-{n}", {"branches": branches, "wait_for": "completion"}), range(10)))
        told = skipped = 0
        while told + skipped < 30:  # each is begun, decided and finished
            line = stream.readline()
            if line.startswith(b"data: "):
                event = json.loads(line[6:])
                skipped += event.get("count", 0)
                told += event["event"] != "skipped"
    assert skipped > 0
    assert told + skipped == 30


@pytest.mark.parametrize("rate", ["0", "-1", "many"])
def test_a_rate_that_is_none(api, rate):
    api.problem("GET", f"/v1/events?rate={rate}", 400, "invalid-request")


def test_without_an_access_file_everybody_may_do_everything(api):
    assert api("GET", "/v1/caller").json == {"name": "anonymous", "roles": ["operator"]}
