"""The trip of the examples: a saga of three services."""

import pytest
from agency import Agency
from stack import call, wait_until


@pytest.fixture
def agency(shop, tmp_path):
    agency = Agency(shop.cluster, shop.postgres, tmp_path)
    agency.start({"inn": ("hotels", 2), "oslo": ("flights", 1)}, {"ivy": 2000, "jack": 100})
    yield agency
    agency.close()
    for name in Agency.NAMES:
        call("DELETE", f"{shop.cluster.wait_for_leader().url}/v1/participants/{name}")


def test_a_trip_is_whole_or_given_back(agency):
    """Who cannot pay, or finds nothing free, keeps nothing."""
    booked = agency.book("ivy", "inn", "oslo", 900)
    assert booked.status == 201 and booked.json["hotel"]["booking"] == 1, booked
    full = agency.book("ivy", "inn", "oslo", 900)
    assert (full.status, full.json["reason"]) == (409, "flights: nothing is free")
    # The flight's no can decide the trip before the hotel has booked, so a free room proves nothing yet.
    trip = f"{agency.cluster.urls[0]}/v1/transactions/{full.json['trip']}"
    wait_until(lambda: call("GET", trip).json.get("finished_at"), "the trip has ended", explain=agency.log_tails)
    assert agency.left()["inn"] == 1
    call("PUT", f"{agency.urls['flights']}/places/oslo", {"free": 1})
    poor = agency.book("jack", "inn", "oslo", 900)
    assert (poor.status, poor.json["reason"]) == (409, "payments: out of money")
    wait_until(lambda: agency.left() == {"inn": 1, "oslo": 1, "ivy": 1100, "jack": 100}, "all is given back",
               explain=agency.log_tails)
    assert sorted(agency.bookings()) == ["inn", "oslo"]
