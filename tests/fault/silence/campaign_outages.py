"""Outages that take minutes: the C++ shop under Patroni with its default timers, and a broker that vanishes."""

import time

import pytest
from database_servers import BalancedPatroni, Patroni
from language import LANGUAGES
from machines import in_own_network
from outages import lose_a_replica_at_work, report, statements_in_flight, under_load, wait_for_business
from reference_installation import ReferenceInstallation, fetch_packages
from slow_reader import read_slowly


def switch_over(site, standby):
    site.servers.switch_over(standby)
    return ()


def kill_the_primary(site, _standby):
    """Patroni dies with PostgreSQL, or it would start that again. The kernel closes their connections."""
    site.hosts.switch_off(site.servers.primary)
    return (site.servers.primary,)


def silence_the_zone(site, _standby):
    """The zone has the primary, its member of etcd, the leader, and one replica of every other program."""
    primary = site.servers.primary
    zone = (primary, primary.replace("db", "etcd"), site.leader(), *(first for first, _ in site.replicas.values()))
    with statements_in_flight(site):
        site.vanish(*zone)
    return zone


def patroni_fails_over(folder, servers):
    with ReferenceInstallation(folder, shipping="cpp", servers=servers) as site, under_load(site) as customers:
        for balancer in servers.BALANCERS:
            with site.servers.connect(server=balancer) as connection:
                read_slowly(connection)
        for event in (switch_over, kill_the_primary, silence_the_zone):
            standby, began = site.servers.wait_for_standbys(), time.monotonic()
            lost = event(site, standby)
            site.servers.wait_for_promotion(standby)
            commits = time.monotonic() - began
            orders, shipments = wait_for_business(site, customers)
            name = f"{servers.__name__}, {event.__name__}"
            report(name, postgresql=commits, orders=commits + orders, shipments=commits + shipments)
            site.links.restore()
            for machine in lost:
                site.start(machine)
        site.servers.wait_for_standbys()
        report(f"{servers.__name__}, a replica vanishes", rows=lose_a_replica_at_work(site))
        wait_for_business(site, customers)


@pytest.mark.parametrize("servers", [Patroni, BalancedPatroni])
def test_the_shop_goes_through_the_failovers_of_patroni(servers, tmp_path):
    fetch_packages()
    in_own_network(patroni_fails_over)(tmp_path, servers)


def the_broker_vanishes(folder, language):
    with ReferenceInstallation(folder, shipping=language, replicas=1) as site, under_load(site) as customers:
        site.replace_broker()
        report(f"{language}, after the broker's return", shipments=wait_for_business(site, customers)[1])


@pytest.mark.parametrize("language", ["cpp", *LANGUAGES])
def test_relay_and_consumer_find_the_broker_on_its_new_machine(language, tmp_path):
    fetch_packages(language)
    in_own_network(the_broker_vanishes)(tmp_path, language)
