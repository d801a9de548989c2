"""`concordat init`. tests/integration/orders/test_production_page.py runs the installation that it writes."""

import hashlib
import re
import shutil
import subprocess
from urllib.parse import unquote

import pytest
from stack import program

NODES = ("--node", "node-1", "--node", "Node-2:9000,alias", "--node", "[fd00::3]")
ORDER = ("--service", "order=order-1", "--database", "order=postgresql://db-1,db-2/orders?sslmode=require&port=1")
RELAY = ("--relay", "order=relay-1", "--kafka", "kafka-1:9092,kafka-2:9092")


def run(name, *arguments):
    return subprocess.run([program(name), *arguments], capture_output=True, text=True, check=False, umask=0)


def files_in(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def site(tmp_path):
    folder = tmp_path / 'a "$site" #1 {ü}'
    done = run("concordat", "init", folder, *NODES, *ORDER, *RELAY)
    assert done.returncode == 0, done.stderr
    return folder


def test_the_programs_and_a_shell_read_the_settings(site):
    for node in ("node-1", "node-2", "fd00::3"):
        done = run("concordatd", "--config", site / "nodes" / node / "concordatd.yaml", "--print-config")
        assert 'prepare_in_order: "true"' in done.stdout, done.stderr
        assert "node-2:9001" in done.stdout
    done = run("concordat-relay", "--config", site / "relays/order/relay.yaml", "--check-config")
    assert done.returncode == 0, done.stderr
    script = '. "$0"; echo "$SERVICE_DATABASE"; cat "$SERVICE_SECRET_FILE"'
    shown = subprocess.check_output(["sh", "-c", script, site / "services/order/service.env"], text=True)
    secret = run("concordat", "participant", "secret", "order", "--group-secret-file", site / "nodes/node-1/secret")
    assert shown.split() == [
        ORDER[3].replace("order=postgresql://", "postgresql://order_service@"),
        *secret.stdout.split(),
    ]


def test_the_nodes_settings_have_only_what_differs_from_the_defaults(tmp_path):
    def values(source, *arguments):
        printed = run("concordatd", "--print-config", *arguments).stdout
        return set(re.findall(rf"# from {source}\n +(\w+: .*)", printed))

    run("concordat", "init", tmp_path, *NODES, "--name", "shop")
    written = values(r".*\.yaml:\d+", "--config", tmp_path / "nodes/node-2/concordatd.yaml")
    assert 'id: "2"' in written
    assert not written & values("default")
    assert not [line for line in written if line.startswith(("protect_names", "enforce_owners"))]


@pytest.mark.parametrize(
    ("url", "added", "needs_ca"),
    [
        ("postgresql://db-1,db-2/orders", "?sslmode=verify-full", True),
        ("postgres://localhost,db-2:5433/orders?connect_timeout=3", "&sslmode=verify-full", True),
        ("postgresql:///orders?host=db-1", "&sslmode=verify-full", True),
        ("postgresql://db-1/orders?sslrootcert=/ca.pem", "&sslmode=verify-full", False),
        ("postgresql://db-1/orders?sslmode=disable", "", False),
        ("postgresql://localhost,127.0.0.2:5433,[::1]/orders", "", False),
        ("postgresql:///orders?host=/run/postgresql", "", False),
        ("postgresql:///orders", "", False),
        ("mysql://db-1/orders", "", False),
    ],
)
def test_a_postgresql_on_another_machine_is_verified(tmp_path, url, added, needs_ca):
    site = tmp_path / "a&b %41"
    said = run("concordat", "init", site, *NODES, *ORDER[:3], f"order={url}", *RELAY).stderr
    of_service, of_relay = (str(site / kind / "order/database-ca.crt") for kind in ("services", "relays"))
    assert (of_service in said, of_relay in said) == (needs_ca, needs_ca)
    script = '. "$0"; echo "$SERVICE_DATABASE"; echo "$PGSSLROOTCERT"'
    shown = subprocess.check_output(["sh", "-c", script, site / "services/order/service.env"], text=True, env={})
    assert shown.splitlines() == [url.replace("//", "//order_service@") + added, of_service if needs_ca else ""]
    settings = site / "relays/order/relay.yaml"
    conninfo, _, ca = re.search("conninfo: '(.*)'", settings.read_text())[1].partition("&sslrootcert=")
    assert (conninfo, unquote(ca)) == (url.replace("//", "//order_relay@") + added, of_relay if needs_ca else "")
    assert run("concordat-relay", "--config", settings, "--check-config").returncode == 0


def test_certificates_last_ten_years(site):
    run("concordat", "tls", "init", site / "ca", "--host", "node-4")
    for file in (*site.rglob("tls.crt"), site / "ca/node-4.pem"):
        subprocess.run(["openssl", "x509", "-in", file, "-checkend", str(3649 * 86400)], check=True)


def test_it_prints_the_numbers_that_follow_from_the_manuals_formulas(tmp_path):
    inventory = ("--service", "inventory=inventory-lb,inventory-1,inventory-2")
    said = run("concordat", "init", tmp_path / "site", *NODES, *ORDER, *RELAY, *inventory).stderr
    assert f"max_prepared_transactions of {(64 + 64) * 2} or more" in said
    assert f"max_connections of {3 * (18 + 16) + 5} or more (C++ replicas: 3, relays: 1)" in said
    printed = run("concordatd", "--config", tmp_path / "site/nodes/node-1/concordatd.yaml", "--print-config").stdout
    remembered = int(re.search(r'remembered: "(\d+)"', printed)[1])
    assert f"Above {remembered // (24 * 3600)} transactions a second" in said


def test_other_users_can_neither_read_nor_replace_a_secret(site):
    assert {path.stat().st_mode & 0o777 for path in site.rglob("*") if path.is_file()} == {0o600}
    assert {path.stat().st_mode & 0o022 for path in (site, *site.rglob("*"))} == {0}
    files = files_in(site)
    shared = [name for name, text in files.items() if text in (files["ca/ca.key"], files["nodes/node-1/secret"])]
    assert {name.split("/")[0] for name in shared} == {"ca", "nodes"}


@pytest.mark.parametrize("repeated", [(), (*NODES, *ORDER, *RELAY)])
def test_a_second_run_adds_a_service_and_overwrites_nothing(site, repeated):
    edited = site / "nodes/node-2/access"  # An editor has revoked the last token, and left no line break.
    edited.write_bytes(b"\xef\xbb\xbf" + b"\r\n".join(edited.read_bytes().splitlines()[:-1]))
    before = files_in(site)
    assert run("concordat", "init", site, *repeated, "--service", "mail=mail-1:81").returncode == 0
    after = files_in(site)
    line = b"token client,participant mail " + hashlib.sha256(after["services/mail/token"]).hexdigest().encode()
    for name, text in before.items():
        assert after[name] == (text.rstrip() + b"\n" + line + b"\n" if name.endswith("access") else text), name
    assert after["services/mail/ca.crt"] == before["ca/ca.pem"]
    assert b"=https://node-1:8700,https://node-2:9000,https://[fd00::3]:8700\n" in after["services/mail/service.env"]


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        *(
            (("--node", host), "expected a host")
            for host in ("..", "a/b", "a b", "*.shop", "0.0.0.0", "1.2.3.999", "a:0", "a:70000", "a,", "https://a")
        ),
        (("--node", "NODE-1"), "a host of its own"),
        (("--name", "a'b"), "--name"),
        (("--service", "../x=host"), "a service's name"),
        (("--service", "order"), "begin with the service's name"),
        (("--service", "operator=host"), "another caller"),
        (("--service", "order=host,node-1"), "could act as that node"),
        (("--service", "order=alias"), "could act as that node"),
        (("--service", "a=host", "--service", "b=host"), "another port"),
        (("--service", "a=[fd00::4]", "--service", "b=[fd00:0::4]"), "another port"),
        (("--service", "order=[fd00:0::03]"), "could act as that node"),
        (("--node", "[fd00:0::3]"), "a host of its own"),
        (("--node", "a,b:9000"), "only the first name"),
        (("--service", "order=balancer:443,a:8080,b:8081"), "the same port"),
        (("--renew",), "an earlier run"),
        (("--service", "order=a", "--service", "order=b"), "name a service once"),
        (("--service", "order=a", "--database", "order=postgresql://u:hidden@db/x"), "leave out user and password"),
        (("--service", "order=a", "--database", "order=host=db password=hidden"), "expected a URL"),
        (("--service", "order=a", "--database", "order=postgresql://db/x?sslmod=disable"), "only libpq's parameters"),
        (("--database", "ordre=postgresql://db/x"), "no --service"),
        (RELAY, "--database"),
        ((*ORDER, *RELAY[:3], "a\nb: c"), "--kafka"),
    ],
)
def test_bad_input_is_refused_before_anything_is_written(tmp_path, arguments, cause):
    done = run("concordat", "init", tmp_path / "site", *NODES, *arguments)
    assert (done.returncode, list(tmp_path.iterdir())) == (2, [])
    assert cause in done.stderr
    assert "hidden" not in done.stderr


@pytest.mark.parametrize("lost", ["node-hosts", "ca/ca.key", "nodes/node-1/secret", "nodes/node-2/access", None])
def test_a_damaged_directory_or_another_node_changes_nothing(site, lost):
    if lost:
        (site / lost).unlink()
    before = files_in(site)
    done = run("concordat", "init", site, "--node", "node-1" if lost else "node-4", "--service", "mail=mail-1")
    assert (done.returncode != 0, files_in(site)) == (True, before)
    assert (lost or "other nodes") in done.stderr


def test_a_renewal_changes_only_the_dates(site):
    before = files_in(site)
    assert run("concordat", "init", site, "--renew", "--days", "800").returncode == 0
    changed = {name for name, text in files_in(site).items() if text != before[name]}
    assert changed == {name for name in before if name.endswith("tls.crt")}
    file = site / "nodes/node-2/tls.crt"
    subprocess.run(["openssl", "verify", "-CAfile", site / "ca/ca.pem", "-verify_hostname", "alias", file], check=True)
    subprocess.run(["openssl", "x509", "-in", file, "-checkend", str(799 * 86400)], check=True)


def test_an_earlier_token_and_an_access_file_in_utf16_are_named(site):
    shutil.rmtree(site / "services/order")
    assert "an earlier token of order" in run("concordat", "init", site, *ORDER).stderr
    access = site / "nodes/node-2/access"
    access.write_text(access.read_text(), encoding="utf-16")
    assert "UTF-16" in run("concordat", "init", site, "--service", "mail=mail-1").stderr


def test_later_runs_keep_the_lifetime_unless_they_name_another(tmp_path):
    def lasts(name, days):
        command = ["openssl", "x509", "-in", tmp_path / "services" / name / "tls.crt", "-checkend"]
        ends = [subprocess.call([*command, str(days * 86400 + margin)]) for margin in (-43200, 43200)]
        return ends == [0, 1]

    run("concordat", "init", tmp_path, *NODES, "--days", "3000")
    run("concordat", "init", tmp_path, "--service", "mail=mail-1", "--days", "365")
    run("concordat", "init", tmp_path, *ORDER)
    assert lasts("mail", 365)
    assert lasts("order", 3000)
    run("concordat", "init", tmp_path, "--renew")
    assert lasts("mail", 3000)


def test_a_service_behind_a_cloud_balancer_gets_a_valid_certificate_and_its_own_port(site):
    balancer = f"{'a' * 50}.elb.eu-central-1.example.com"
    assert "warning" not in run("concordat", "init", site, "--service", f"mail={balancer}:443,mail-1:8081").stderr
    settings = (site / "services/mail/service.env").read_text().split()
    assert {"SERVICE_LISTEN=0.0.0.0:8081", f"SERVICE_ADVERTISE=https://{balancer}:443"} <= set(settings)
    verify = ["openssl", "verify", "-x509_strict", "-CAfile", site / "ca/ca.pem", "-verify_hostname", balancer]
    subprocess.run([*verify, site / "services/mail/tls.crt"], check=True)
    assert "post=BALANCER:443,REPLICA:8080" in run("concordat", "init", site, "--service", "post=lb:443,post-1").stderr


def test_a_later_run_refuses_the_address_of_an_earlier_service(site):
    before = files_in(site)
    done = run("concordat", "init", site, "--service", "mail=order-1")
    assert (done.returncode, files_in(site)) == (2, before)
    assert "services/order has this address too" in done.stderr
    assert run("concordat", "init", site, "--service", "mail=order-1:8081").returncode == 0


def test_named_hosts_listen_on_ipv6_in_later_runs_too(tmp_path):
    run("concordat", "init", tmp_path, *NODES, "--ipv6")
    run("concordat", "init", tmp_path, *ORDER, *RELAY)
    files = files_in(tmp_path)
    assert files["nodes/node-2/concordatd.yaml"].count(b"listen: '[::]:") == 2
    assert b"SERVICE_LISTEN=[::]:8080" in files["services/order/service.env"]
    assert b"address: '::'" in files["relays/order/relay.yaml"]
