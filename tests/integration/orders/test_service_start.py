"""How a service starts that the SDK runs as a whole: what it waits for, and what it says when a setting is missing."""

import hashlib
import http.client
import shutil
import signal
import subprocess
from contextlib import closing

import psycopg
import pytest
from certificates import Certificates
from ports import free_ports
from postgres import UNSYNCED, PostgresCluster
from secret_files import TESTER, file_for, header_for
from stack import Cluster, Program, call, program, wait_until
from stub import Stub

INVENTORY = "inventory-service"


def test_a_service_waits_for_its_database(shop, tmp_path):
    (port,) = free_ports(1)
    with PostgresCluster(settings=UNSYNCED, start=False) as late:
        command = [program(INVENTORY), "--name", "late", "--listen", f"127.0.0.1:{port}", "--database", late.url(),
                   "--coordinator", shop.cluster.urls[0]]
        service = Program(INVENTORY, command, tmp_path / "late.log")
        try:
            service.start()
            wait_until(lambda: "service_waits" in service.log_text(), "it says what it waits for", explain=service.log_tail)
            assert "service_waits: SERVICE_DATABASE" in service.log_text()
            late.start()
            service.wait_for_url(f"http://127.0.0.1:{port}/readyz")
            wait_until(lambda: call("GET", f"{shop.cluster.urls[0]}/v1/participants/late").status == 200, "it is registered",
                       explain=service.log_tail)
            assert "concordat_branch_votes_total" in call("GET", f"http://127.0.0.1:{port}/metrics").text
            assert service.terminate() == 0, service.log_tail()
        finally:
            service.kill()
            call("DELETE", f"{shop.cluster.urls[0]}/v1/participants/late?reason=test")


@pytest.mark.parametrize(("arguments", "status", "wanted"), [
    ([], 2, "SERVICE_DATABASE"),
    (["--database", "postgresql://h/d"], 2, "SERVICE_COORDINATORS"),
    (["--database", "oracle://u:secret@h/d", "--coordinator", "http://127.0.0.1:1"], 2, "cannot be read by libpq. Write postgresql://"),
    (["--database", "postgresql://h/d", "--coordinator", "localhost:8700"], 2, "SERVICE_COORDINATORS or --coordinator: localhost"),
    (["--name", "My_Service"], 2, "SERVICE_NAME"),
    (["--listen", "8081"], 2, "--listen is not host:port"),
    (["--strict", "false"], 2, "--strict cannot be turned off: put work that must survive an abort into"),
    (["--databse", "x"], 2, "there is no setting --databse"),
])
def test_a_service_names_the_setting_that_is_wrong(arguments, status, wanted):
    done = subprocess.run([program(INVENTORY), *arguments], capture_output=True, text=True, check=False, timeout=60)
    assert (done.returncode, done.stdout) == (status, "")
    assert wanted in done.stderr
    assert "secret" not in done.stderr


def test_a_route_takes_the_cookies_of_a_single_sign_on(shop):
    url = f"{shop.orders_url}/orders/none?state={'s' * 5000}"
    proxies = {f"X-Proxy-{number}": "a" for number in range(100)}
    assert call("GET", url, headers=proxies | {"Cookie": "a=" + "x" * 20_000}).json == {"error": "no such order"}
    for refuser, limit in ((url, "32768 bytes (server.max_header_bytes)"), (shop.cluster.urls[0], "api.header_limit")):
        refused = call("GET", refuser, headers={"Cookie": "a=" + "x" * 33_000})
        assert (refused.status, limit in refused.text) == (431, True)


def test_a_wrong_route_for_decisions_gets_no_tables(shop, postgres, tmp_path):
    for name in ("routed", "misrouted"):
        postgres.create_database(name)
    command = [program(INVENTORY), "--listen", "127.0.0.1:0", "--coordinator", shop.cluster.urls[0], "--name", "routed"]
    command += ["--database", postgres.url("routed"), "--decision-database", postgres.url("misrouted")]
    service = Program(INVENTORY, command, tmp_path / "routed.log")
    service.start()
    try:
        wait_until(lambda: "must have the same database" in service.log_text(), "the refusal", explain=service.log_tail)
    finally:
        service.kill()
    assert postgres.execute("misrouted", "SELECT to_regclass('concordat_branch')") == [(None,)]


def test_an_address_that_is_taken_is_named(shop, postgres):
    address = shop.inventory_url.removeprefix("http://")
    done = subprocess.run([program(INVENTORY), "--database", postgres.url(shop.INVENTORY), "--listen", address, "--coordinator", shop.cluster.urls[0]],
                          capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 1
    assert "SERVICE_LISTEN or --listen" in done.stderr


def test_wrong_credentials_are_named(shop, postgres, tmp_path):
    certificates = Certificates(tmp_path / "tls")
    files = certificates.settings()
    with Stub(lambda *_: (401, {}), tls=certificates.served()) as node:
        command = [program(INVENTORY), "--database", postgres.url(shop.INVENTORY), "--coordinator", node.url,
                   "--certificate", files["tls.certificate_file"], "--key", files["tls.key_file"]]
        for number, (options, words) in enumerate([
            (["--ca", tmp_path / "mistyped"], "SERVICE_CA or --ca"),
            ([], "SERVICE_CA or --ca"),
            (["--ca", certificates.authority], "api.access_file"),
        ]):
            service = Program(INVENTORY, [*command, *options], tmp_path / f"{number}.log")
            try:
                service.start()
                if number == 0:  # a file that is missing ends the service
                    assert service.wait_for_exit() == 1
                wait_until(lambda one=service, words=words: words in one.log_text(), words, explain=service.log_tail)
                assert "SERVICE_LISTEN" not in service.log_text()
            finally:
                service.kill()


def alone(database):
    """The command of a service whose coordinator is away."""
    (port,) = free_ports(1)
    return [program(INVENTORY), "--database", database, "--coordinator", f"http://127.0.0.1:{port}"]


def test_tables_that_cannot_be_made_are_one_line(postgres):
    postgres.create_database("foreign_tables")
    postgres.execute("foreign_tables", "CREATE ROLE guest LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
    url = psycopg.conninfo.make_conninfo(postgres.url("foreign_tables"), user="guest")
    done = subprocess.run(alone(url), capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 1
    (line,) = done.stderr.splitlines()
    assert "SERVICE_DATABASE or --database: the tables cannot be made" in line
    assert "permission denied" in line


def test_replicas_that_start_together_make_their_tables_once(postgres, tmp_path):
    """A trigger holds the first CREATE TABLE until the second replica waits, too. Both then say that no coordinator answers."""
    postgres.create_database("replicas")
    url = postgres.url("replicas")
    subprocess.run([program("concordat"), "schema", "apply", "--database", url], check=True, capture_output=True)
    postgres.execute("replicas", """
        CREATE FUNCTION hold() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            IF current_query() ~ 'stock' THEN PERFORM pg_advisory_xact_lock_shared(7); END IF; END $$;
        CREATE EVENT TRIGGER hold ON ddl_command_end EXECUTE FUNCTION hold()""")
    waiting = ("SELECT count(*) FROM pg_stat_activity WHERE datname = 'replicas' AND wait_event_type = 'Lock' "
               "AND query ~ 'stock|tables of a service'")
    replicas = [Program(INVENTORY, alone(url), tmp_path / f"{number}.log") for number in (1, 2)]
    try:
        with psycopg.connect(url) as holder:
            holder.execute("SELECT pg_advisory_xact_lock(7)")
            for count, replica in enumerate(replicas, 1):
                replica.start()
                wait_until(lambda count=count: postgres.execute("postgres", waiting)[0][0] == count, "the replica waits",
                           explain=replica.log_tail)
        for replica in replicas:
            wait_until(lambda one=replica: "service_not_registered: SERVICE_COORDINATORS" in one.log_text(),
                       "it names the setting of its coordinators", explain=replica.log_tail)
            assert replica.terminate() == 0, replica.log_tail()
    finally:
        for replica in replicas:
            replica.kill()


def test_a_service_registers_with_each_group_that_does_not_know_it(postgres, tmp_path):
    """Its token is replaced, its group is replaced, and an operator changes and removes its registration."""
    postgres.create_database("registers")
    token, callers = tmp_path / "token", tmp_path / "callers"
    token.write_text("wrong")
    callers.write_text("".join(f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for role, name in (("participant", "stock"), ("operator", "ann"))))
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    with Cluster(1, tmp_path, {"api.access_file": str(callers)}) as cluster:
        (node,) = cluster.nodes

        def ask(method, body=None, query="", caller="ann"):
            return call(method, f"{node.url}/v1/participants/stock{query}", body, headers={"Authorization": f"Bearer {caller}"})

        node.start()
        node.wait_until_ready()
        service = Program(INVENTORY, [program(INVENTORY), "--name", "stock", "--listen", f"127.0.0.1:{port}", "--database", postgres.url("registers"),
                                      "--coordinator", node.url, "--token-file", token], tmp_path / "stock.log")
        try:
            service.start()
            wait_until(lambda: "answers 401" in call("GET", f"{url}/readyz").text, "it says why it is not ready", explain=service.log_tail)
            token.write_text("stock")
            service.wait_for_url(f"{url}/readyz")
            assert ask("GET").member("base_url") == url

            node.kill()
            shutil.rmtree(node.data)
            assert call("GET", f"{url}/readyz").status == 200
            node.start()
            wait_until(lambda: ask("GET").status == 200, "the new group knows it", explain=service.log_tail)

            assert ask("PUT", {"base_url": "http://127.0.0.1:1"}).status == 200
            assert ask("PUT", {"base_url": url}, "?renew=true", "stock").status == 204
            assert ask("GET").member("base_url") == "http://127.0.0.1:1"
            assert ask("DELETE").status == 204
            assert ask("PUT", {"base_url": url}, "?renew=true", "stock").member("code") == "participant-not-found"
            assert ask("GET").status == 404
        finally:
            service.kill()


def test_a_service_turns_unready_before_it_stops(postgres, tmp_path):
    """Its coordinator is away, and it is ready, because ballots must reach it. A second signal ends the notice."""
    postgres.create_database("drains")
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    service = Program(INVENTORY, [*alone(postgres.url("drains")), "--listen", f"127.0.0.1:{port}", "--drain-notice-ms", 600_000], tmp_path / "drains.log")
    try:
        service.start()
        service.wait_for_url(f"{url}/readyz")
        service.send_signal(signal.SIGTERM)
        wait_until(lambda: call("GET", f"{url}/readyz").status == 503, "it is not ready", explain=service.log_tail)
        assert call("PUT", f"{url}/stock/lamp", {"quantity": 1}).status == 200
        assert service.terminate() == -signal.SIGTERM
    finally:
        service.kill()


def stays_open(port, method, target, body, headers=()):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, target, body, {"Content-Type": "application/json", **dict(headers)})
        answer = connection.getresponse()
        assert answer.status == 200, answer.read()
        return not answer.will_close


def test_a_stopping_service_closes_the_connections_of_its_clients(postgres, tmp_path):
    """A Kubernetes Service moves no open connection. The coordinators keep theirs, to deliver the last decisions."""
    postgres.create_database("closes")
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    command = [*alone(postgres.url("closes")), "--listen", f"127.0.0.1:{port}", "--drain-notice-ms", 600_000, "--secret-file", file_for(TESTER)]
    service = Program(INVENTORY, command, tmp_path / "closes.log")
    try:
        service.start()
        service.wait_for_url(f"{url}/readyz")
        assert stays_open(port, "PUT", "/stock/lamp", '{"quantity": 1}')
        service.send_signal(signal.SIGTERM)
        wait_until(lambda: call("GET", f"{url}/readyz").status == 503, "it is not ready", explain=service.log_tail)
        assert not stays_open(port, "PUT", "/stock/lamp", '{"quantity": 1}')
        assert stays_open(port, "GET", "/metrics", None, {"Concordat-Transaction": "open"})
        assert stays_open(port, "POST", "/v1/branches/last/0/abort", '{"operation": "abort", "epoch": 1, "attempt": 1}', header_for(TESTER))
    finally:
        service.kill()


def test_prepared_branches_end_before_a_stop_and_before_the_tables(postgres, shop, tmp_path):
    """The service's own SQL may need their locks. Here it waits for the lock under which replicas take turns."""
    postgres.create_database("leaves")
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    command = [*alone(postgres.url("leaves")), "--listen", f"127.0.0.1:{port}", "--recovery-interval-ms", 50, "--secret-file", file_for(TESTER)]
    first, second = (Program(INVENTORY, [*command, "--recovery-grace-ms", grace], tmp_path / f"{grace}.log") for grace in (600_000, 0))

    def send(operation, xid, sku="none"):
        body = {"operation": operation, "epoch": 1, "attempt": 1, "payload": {"sku": sku, "quantity": 1}, "coordinators": shop.cluster.urls}
        return call("POST", f"{url}/v1/branches/{xid}/0/{operation}", body, headers=header_for(TESTER))

    try:
        first.start()
        first.wait_for_url(f"{url}/readyz")
        for sku in ("awaited", "left"):
            assert call("PUT", f"{url}/stock/{sku}", {"quantity": 1}).status == 200
            assert send("prepare", sku, sku).member("vote") == "yes"
        first.send_signal(signal.SIGTERM)
        wait_until(lambda: send("commit-one-phase", "new").status == 503, "it puts new work off", explain=first.log_tail)
        assert not stays_open(port, "GET", "/metrics", None), "clients must leave also without a drain notice"
        assert send("commit", "awaited").status == 200
        first.kill()
        with psycopg.connect(postgres.url("leaves")) as session:
            session.execute("SELECT pg_advisory_lock(hashtext('tables of a service'))")
            second.start()
            wait_until(lambda: postgres.prepared_transactions("leaves") == [], "recovery ends the branch", explain=second.log_tail)
        second.wait_for_url(f"{url}/readyz")
    finally:
        first.kill()
        second.kill()
