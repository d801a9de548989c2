"""Ten healthy minutes and five incidents, with the alerts' real delays. It takes about 30 minutes."""

import contextlib
import time

import manual
import pytest
from checks import Check
from playwright.sync_api import expect
from stack import wait_until
from watched_shop import WatchedShop

PATIENCE = 480  # seconds


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield WatchedShop(stack, tmp_path_factory.mktemp("site"))


@pytest.fixture
def banner(site, look):
    """Each incident begins with a green banner."""
    shown = look(f"{site.cluster.urls[0]}/console/").locator(".verdict")
    expect(shown).to_contain_text("All is well", timeout=PATIENCE * 1000)
    return shown


def is_shown(site, banner, text, condition, service):
    began = time.monotonic()
    expect(banner).to_contain_text(text, timeout=PATIENCE * 1000)
    print(f"{banner.inner_text()!r} after {time.monotonic() - began:.0f} s")
    assert Check(site.cluster.urls).findings[condition]["subjects"] == [service]


def fires(site, name, label, service):
    began = time.monotonic()
    named = wait_until(
        lambda: {one[label] for one in site.alerts() if one["alertname"] == name and label in one}, name, PATIENCE
    )
    print(f"{name} after another {time.monotonic() - began:.0f} s")
    assert named == {service}


def test_ten_healthy_minutes_fire_nothing(site, banner):
    for _ in range(120):
        banner.page.wait_for_timeout(5000)
        assert (site.alerts(), banner.get_attribute("class")) == ([], "verdict good"), banner.inner_text()
    assert len(site.query("up==1")) == 7
    assert len(site.events.shipped()) > 300
    assert Check(site.cluster.urls).code == 0


def test_a_stopped_relay(site, banner):
    site.events.relay.terminate()
    is_shown(site, banner, "Problems with events at order", "no-relay", "order")
    fires(site, "ConcordatRelayPublishesNothing", "job", "order-relay")
    site.events.relay.start()


def test_an_expiring_certificate(site, banner):
    site.tls.date(-352, 13)
    is_shown(site, banner, "A certificate expires soon at inventory", "certificate-expires", "inventory")
    fires(site, "ConcordatCertificateDue", "subject", "inventory")
    site.tls.date(-1, 365)


def test_a_locked_table(site, banner):
    with site.lock_stock():
        is_shown(site, banner, "Transactions abort at inventory", "many-aborts", "inventory")
        fires(site, "ConcordatTransactionsAbort", "participant", "inventory")
        query = manual.block("docs/operating/trouble.md", "pg_blocking_pids")
        blockers = wait_until(lambda: site.postgres.execute(site.shop.INVENTORY, query), "the query finds a session")
        assert blockers[0][-1].startswith("CREATE INDEX")


def test_a_blocked_consumer(site):
    """Its database is no participant's, so only Prometheus sees it."""
    site.block_consumer()
    fires(site, "ConcordatConsumerBlocked", "consumer", "shipping")


def test_a_dead_service(site, banner):
    site.shop.inventory.kill()
    is_shown(site, banner, "No answer from inventory", "no-facts", "inventory")
    fires(site, "ConcordatTransactionsAbort", "participant", "inventory")
    fires(site, "ConcordatServiceDown", "subject", "inventory")
