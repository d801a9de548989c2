"""A release of the last version is upgraded and rolled back while buyers order. Its services stay at that version."""

from __future__ import annotations

import json
from collections.abc import Iterator

import manual
import pytest
from books import ABORTED, COMMITTED, HERE, buyers, sql, start_buyers_pod
from cluster import CHART, IMAGE, PATIENTLY, run
from installed_shop import EXAMPLES_IMAGE, Shop, image
from released import RELEASES
from stack import wait_until
from terminal import PAGE

DATABASES = {"order": "orders", "inventory": "inventory"}


@pytest.fixture
def shop() -> Iterator[Shop]:
    """A namespace with a PostgreSQL server."""
    made = Shop()
    run("kubectl", "create", "namespace", made.namespace)
    server = ("shop-postgres-0", "--image=postgres:17", "--env=POSTGRES_PASSWORD=trial", "--env=PGDATA=/tmp/data")
    probe = {"name": "shop-postgres-0", "readinessProbe": {"tcpSocket": {"port": 5432}, "periodSeconds": 1}}
    pod = {"terminationGracePeriodSeconds": 1, "securityContext": {"runAsUser": 999}, "containers": [probe]}
    overrides = ("--override-type=strategic", f"--overrides={json.dumps({'spec': pod})}")
    made.kubectl(
        "run", *server, *overrides, "--port=5432", "--expose", "--", "postgres", "-c", "max_prepared_transactions=300"
    )
    made.kubectl("wait", "--for=condition=Ready", "pod/shop-postgres-0", "--timeout=3m")
    yield made
    run("kubectl", "delete", "namespace", made.namespace, "--wait=false")


def start_service(shop: Shop, name: str, is_open: bool) -> None:
    """With the manual's variables, of which an open release needs no files."""
    sql(shop, "postgres", f"CREATE DATABASE {DATABASES[name]}")
    scheme = "http" if is_open else "https"
    text = manual.block(PAGE, "SERVICE_LISTEN").replace("//order.", "//shop-order.").replace("order", name)
    text = text.replace("https", scheme).replace(".shop.svc", f".{shop.namespace}.svc")
    variables = [line for line in text.split() if not (is_open and "/etc/" in line)]
    variables.append(f"SERVICE_DATABASE=postgresql://postgres:trial@shop-postgres-0/{DATABASES[name]}")
    shop.kubectl("create", "configmap", name, *(f"--from-literal={line}" for line in variables))
    released = f"{image(EXAMPLES_IMAGE)['repository']}-released:{RELEASES[-1].version}"
    pod = (HERE / "services.yaml").read_text(encoding="utf-8").replace("EXAMPLES_IMAGE", released)
    shop.kubectl("create", "--filename", "-", text=pod.replace("NAME", name).replace("SCHEME", scheme.upper()))
    shop.kubectl("wait", "--for=condition=Ready", f"pod/shop-{name}", "--timeout=3m")


def credentials(shop: Shop) -> str:
    return shop.kubectl("get", "secrets", "--field-selector", "type=Opaque", "--output", "jsonpath={.items[*].data}")


def images(shop: Shop) -> set[str]:
    pods = ("pods", "--selector", "app.kubernetes.io/component=coordinator")
    return set(shop.kubectl("get", *pods, "--output", "jsonpath={.items[*].spec.containers[0].image}").split())


def with_image(name: str) -> str:
    return "--set=image.repository={repository},image.tag={tag}".format(**image(name))


@pytest.mark.parametrize("is_open", [True, False], ids=["open", "generated"])
def test_an_upgrade_and_a_rollback_keep_the_credentials_and_the_books(shop, earlier, is_open):
    old_chart, old_image = earlier
    services = {name: f"shop-{name}.{shop.namespace}.svc" for name in DATABASES}
    values = {"acceptUnencryptedTraffic": True} if is_open else {"access": {"generate": True, "services": services}}
    values |= {"resources": {"requests": {"cpu": "100m"}}}
    shop.helm(
        "install", "shop", str(old_chart), with_image(old_image), "--values", "-", *PATIENTLY, text=json.dumps(values)
    )
    for name in DATABASES:
        start_service(shop, name, is_open)
    start_buyers_pod(shop)
    before = credentials(shop)
    with buyers(shop, "upgrade") as answers:
        for reuse in ("--reuse-values", "--reset-then-reuse-values"):
            shop.helm("upgrade", "shop", str(CHART), reuse, with_image(IMAGE), *PATIENTLY)
            assert (images(shop), credentials(shop)) == ({IMAGE}, before)
        wait_until(shop.record, "the release has its record")
        assert bool(shop.kubectl("get", "cronjobs", "--output", "name")) != is_open
        shop.helm("rollback", "shop", "1", *PATIENTLY)
        assert (images(shop), credentials(shop)) == ({old_image}, before)
    assert [answer for answer in answers if answer["status"] not in (COMMITTED, ABORTED)] == []
