"""Machines vanish without closing their connections, and the shop recovers by itself in every language.

Without limits at both ends, each of these waits would last 15 minutes or more.
"""

import pytest
from language import LANGUAGES
from machines import in_own_network
from outages import lose_a_replica_at_work, report, statements_in_flight, under_load, wait_for_business
from reference_installation import ReferenceInstallation, fetch_packages


def the_primary_vanishes(folder, language):
    """An operator promotes the standby at once. Later the first host of every URL returns as a standby."""
    site = ReferenceInstallation(folder, language, language, language, replicas=1)
    with site, under_load(site) as customers:
        with statements_in_flight(site):
            site.vanish("db-1")
        site.servers.promote()
        orders, shipments = wait_for_business(site, customers)
        report(f"{language}, after the promotion", orders=orders, shipments=shipments)

        site.links.restore()
        site.servers.rejoin()
        ended = site.sql("order", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename ~ '_service'")
        assert ended
        orders, shipments = wait_for_business(site, customers)
        report(f"{language}, with new connections beside the standby", orders=orders, shipments=shipments)


def a_replica_vanishes(folder, language):
    with ReferenceInstallation(folder, inventory=language) as site, under_load(site) as customers:
        rows = lose_a_replica_at_work(site)
        wait_for_business(site, customers)
        report(f"{language}, after a replica has vanished", rows=rows, pause=customers.longest_pause())


@pytest.mark.sampled("language", "event")
@pytest.mark.parametrize("language", ["cpp", *LANGUAGES])
@pytest.mark.parametrize("event", [the_primary_vanishes, a_replica_vanishes])
def test_the_shop_recovers(event, language, tmp_path):
    fetch_packages(language)
    in_own_network(event)(tmp_path, language)
