"""A service whose login owns nothing and has the rights that the documentation names."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from branch_process import Database, exchange
from rights import printed_grants
from stack import wait_until

INSERT = "INSERT INTO item VALUES ('a', 1)"
PUBLISH = {"publish": {"topic": "orders", "payload": "{}", "headers": [["a", "b"]]}}


@pytest.fixture
def shop(database: Database) -> Iterator[Database]:
    """The tables belong to somebody else."""
    database.service().stop()  # makes the tables
    for role in ("shop", "relay"):
        database.execute(f"CREATE ROLE {role} LOGIN")
    database.execute(printed_grants())
    database.execute("GRANT SELECT, INSERT ON item TO shop")
    yield database
    for service in database.services:
        service.stop()
    for role in ("shop", "relay"):
        database.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_service_needs_no_more_than_it_is_granted(shop: Database, style: str) -> None:
    service = shop.service(url=shop.url.replace("concordat@", "shop@"), style=style, schema="there", interval_ms=20)
    assert service.prepare("c", INSERT, PUBLISH).vote == "yes"
    assert service.commit("c").status == 200
    assert service.prepare("a", "SELECT 1").vote == "yes"
    assert service.abort("a").status == 200
    assert service.commit("a").status == 409  # writes an alarm
    assert service.prepare("n", {"throw": "sold out"}).reason == "sold out"
    assert service.prepare("r", "SELECT 1", vote="read_only").vote == "read_only"
    ballot = service.ballot("promise", "b", 0, (1, 1), "secret")
    assert ballot.status == 200
    assert shop.alarms() == [("a", "heuristic_outcome")]
    assert (shop.count(), shop.execute("SELECT count(*) FROM concordat_outbox")) == (1, [(1,)])
    remember = "INSERT INTO concordat_inbox (day, consumer, message_id) VALUES (current_date, 'shop', 'm')"
    assert service.prepare("i", remember, {"fence": "invoices", "token": 7}).vote == "yes"
    assert service.commit("i").status == 200
    assert exchange(service.port, "GET", "/readyz").status == 200
    shop.execute("UPDATE concordat_outcome SET decided_at = now() - interval '1 year'")
    shop.execute("INSERT INTO concordat_outcome VALUES ('since', 0, 'aborted', '', now() - interval '10 days')")
    wait_until(lambda: shop.execute("SELECT xid FROM concordat_outcome") == [("since",)], "old rows to be forgotten")
