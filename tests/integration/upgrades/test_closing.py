"""An open cluster of the last release is closed under load, by the steps of the changelog, and no order fails."""

import hashlib
import subprocess

import node_routes
import pytest
import released
from certificates import Certificates
from earlier import EarlierShop, successor_of
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order
from stack import Cluster, call, program, trust

WORKERS = 3
ROLES = {"till": "client,viewer", "order": "client,participant", "inventory": "client,participant"}


@pytest.fixture
def shop(tmp_path):
    """Its nodes have TLS and listen on all addresses. They have no access file, and the services have no secrets."""
    made = Certificates(tmp_path / "tls")
    programs = released.build(released.LAST, *released.PROGRAMS)
    with PostgresCluster(settings=UNSYNCED) as postgres:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(programs.parent))
            cluster = Cluster(3, tmp_path, made.settings(), scheme="https", interface="0.0.0.0")
            one = EarlierShop(cluster, postgres, tmp_path, certificates=made)
        trust(made.trust())
        try:
            cluster.start()
            one.start()
            yield one
        finally:
            trust(None)
            one.close()
            cluster.close()


def restart(one, *options, upgraded=True):
    assert one.terminate() == 0, one.log_tail()
    one.command = [successor_of(one) if upgraded else one.command[0], *one.command[1:]]
    one.command += map(str, options)
    one.start()


def test_an_open_cluster_is_closed_under_load(shop, tmp_path):
    for name in ROLES:
        (tmp_path / name).write_text(f"token-of-{name}")
    digests = {name: hashlib.sha256(f"token-of-{name}".encode()).hexdigest() for name in ROLES}
    (tmp_path / "callers").write_text("".join(f"token {ROLES[name]} {name} {digests[name]}\n" for name in ROLES))
    check = [program("concordatd"), *shop.cluster.nodes[0].command[1:], "--check-config"]
    assert "no api.access_file" in subprocess.run(check, capture_output=True, text=True, check=False).stderr

    # No two customers want the same row, so an order has no reason to abort.
    shop.fill({f"sku-{one}": 10**6 for one in range(WORKERS)}, {f"customer-{one}": 10**8 for one in range(WORKERS)})
    customers = Customers(
        shop, WORKERS, lambda one, number: Order(f"o-{one}-{number}", f"customer-{one}", f"sku-{one}", 1)
    )

    def orders_commit():
        shop.cluster.wait_until_ready()
        shop.wait_until_ready()
        assert customers.wait_for_outcomes(10, seconds=60), shop.log_tails()

    try:
        customers.resume()
        orders_commit()
        trust(shop.certificates.trust(), token="token-of-till")
        for service, name in ((shop.orders, "order"), (shop.inventory, "inventory")):
            restart(service, "--token-file", tmp_path / name, upgraded=False)
            orders_commit()
        for node in shop.cluster.nodes:
            restart(node, "--set", f"api.access_file={tmp_path / 'callers'}")
            orders_commit()
        for service in shop.services:  # between the two, an old and a new service commit together
            restart(service)
            orders_commit()
        customers.pause()
    finally:
        customers.close()
    assert set(customers.outcomes.values()) == {"committed"}
    shop.wait_until_settled()
    assert shop.imbalances(customers.committed()) == []

    trust(shop.certificates.trust())
    anonymous = node_routes.answers(shop.cluster.urls[0], None, shop.certificates.trust())
    assert set(anonymous) == node_routes.routes_of(node_routes.PUBLIC)
    takes = {"operation": "commit-one-phase", "epoch": 1, "attempt": 1, "payload": {"sku": "sku-0", "quantity": 1}}
    assert call("POST", f"{shop.inventory_url}/v1/branches/x/0/commit-one-phase", takes).status == 401
