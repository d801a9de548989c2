"""The installation of the production page, for tests and benchmarks. README.md in this folder describes it."""

import itertools
import json
import re
import ssl
import struct
from contextlib import ExitStack

import manual
import released
from customers import CUSTOMERS, PLENTY, place_by_route
from database_servers import PRODUCTION, Pair
from hosts import Hosts
from kafka import KafkaBroker, broker_jars, class_archive
from language import Language
from links import Links
from relay_process import probe, records
from stack import call, program, trust, wait_until

SILENCE = "docs/operating/silent-machines.md"
NODES = ("node-1", "node-2", "node-3")
DATABASES = {"order": "orders", "inventory": "inventory"}
TOPIC = "outbox.event.order"
AS_OPERATOR = "set -a; . /etc/concordat/operator/operator.env; set +a; "
PATIENCE = 180

_PROGRAMS = ("concordat", "concordatd", "concordat-relay", "order-service", "inventory-service")
_DRIVERS = {"python": "psycopg", "java": "pgjdbc", "typescript": "pg", "go": "pgx"}
# The libraries' order services know neither balances nor events. The trigger gives them the event of the C++ service.
_ORDERS_OF_LIBRARIES = """
SET ROLE order_service;
CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL);
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM concordat_publish('order', json_build_object('order', NEW.id)::text, NEW.id);
    RETURN NEW;
END $$;
CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce()
"""
# Step 4 of the production page, for a service that the page does not have.
_FURTHER_DATABASE = """
export PGHOST=db-1 PGUSER=postgres
psql -c "CREATE ROLE NAME_service LOGIN PASSWORD '$(cat /etc/concordat/services/NAME/password)'"
psql -c 'CREATE DATABASE NAME'
for limit in idle=5 interval=2 count=3; do psql -c "ALTER ROLE NAME_service SET tcp_keepalives_$limit"; done
concordat schema apply --database dbname=NAME --grant service=NAME_service
psql NAME -c 'GRANT CREATE ON SCHEMA public TO NAME_service'
"""
# The libraries' examples listen on loopback without TLS, as a service does behind the sidecar of a mesh.
_SIDECAR = """
defaults
    mode http
    timeout connect 5s
    timeout client 75s
    timeout server 75s
listen example
    bind :8080 ssl crt /var/lib/sidecar.pem
    monitor-uri /readyz
    monitor fail if { nbsrv(example) eq 0 }
    server example 127.0.0.1:8081 check inter 200ms
"""


def start_kafka(broker):
    """Starts a broker as kafka-1:9092 of the production page, with the shop's topic."""
    broker.port = 9092
    with open(broker.directory / "server.properties", "a") as settings:
        settings.write(f"\nlisteners=CLIENT://:9092,CONTROLLER://127.0.0.1:{broker.controller_port}\n")
        settings.write("advertised.listeners=CLIENT://kafka-1:9092\n")
    broker.start()
    probe("create", broker.bootstrap, f"{TOPIC}:1")


def url_of_the_manual(language):
    """Returns the URL that the manual gives for the application's pool in this language."""
    row = rf"^\| {_DRIVERS[language]}\b[^|]*\| `(?:jdbc:)?([^`]+)`"
    return re.search(row, (manual.SOURCE / SILENCE).read_text(), re.MULTILINE)[1]


def library_of(language, release=None):
    return Language(language, "released-library", release) if release else Language(language)


def fetch_packages(*languages, release=None):
    """Call it before the test enters its own network, from which no registry can be reached."""
    class_archive(broker_jars())
    for language in set(languages) - {"cpp", None}:
        library_of(language, release).install()
    if release:
        released.build(release, *_PROGRAMS)


class ReferenceInstallation(ExitStack):
    """`order`, `inventory` and `shipping` are the languages of both services and of the consumer.

    Without a consumer there is no relay and no Kafka either. Use it only in a test with @in_own_network.
    """

    def __init__(
        self, folder, order="cpp", inventory="cpp", shipping=None, servers=Pair, replicas=2, further=(), release=None
    ):
        super().__init__()
        self.languages = {"order": order, "inventory": inventory, "shipping": shipping} | dict.fromkeys(further, "cpp")
        self.databases, self.release = DATABASES | {name: name for name in further}, release
        roles = (*self.databases, *(("shipping", "relay") if shipping else ()))
        self.replicas = {role: [f"{role}-{number + 1}" for number in range(replicas)] for role in roles}
        self.balancers = {role: f"{role}-lb" for role in self.databases} if replicas > 1 else {}
        names = [
            "client",
            "admin",
            "kafka-1",
            "kafka-2",
            *NODES,
            *servers.MACHINES,
            *servers.BALANCERS,
            *self.balancers.values(),
        ]
        self.hosts = Hosts(folder, [*names, *itertools.chain(*self.replicas.values())])
        for name in _PROGRAMS if release else ():  # This folder comes first in each machine's PATH.
            (folder / "bin" / name).symlink_to(released.program(release, name))
        self.links = Links(self.hosts.machines, folder)
        self.hosts.machines["client"].enter()
        self._syncing = [*NODES, *servers.MACHINES]
        self.slow_syncs(0)
        for name in self._syncing:
            (folder / name / "etc/ld.so.preload").write_text(f"{program('slow_syncs.so')}\n")
        self.servers, self._node = servers(self.hosts), NODES[0]
        try:
            self._install()
        except BaseException:
            self.close()
            raise

    # ------------------------------------------------------------------------------------------------ installing

    def _install(self):
        self._write_settings()
        self.hosts.run("admin", AS_OPERATOR + manual.block(PRODUCTION, "send() {"))
        self.servers.configure()
        self.hosts.run("admin", "export PGHOST=db-1 PGUSER=postgres\n" + manual.block(PRODUCTION, "CREATE ROLE"))
        for name in self.databases.keys() - DATABASES.keys():
            self.hosts.run("admin", _FURTHER_DATABASE.replace("NAME", name))
        if self.languages["order"] != "cpp":
            self.sql("order", _ORDERS_OF_LIBRARIES)
        if self.languages["shipping"]:
            self.sql("inventory", "SET ROLE inventory_service; CREATE TABLE shipment (order_id text NOT NULL)")
            with self.hosts.machines["kafka-1"].inside():
                self.broker = self.enter_context(KafkaBroker(start=False))
                start_kafka(self.broker)
        for role, balancer in self.balancers.items():
            self.send(balancer, f"services/{role}/ca.crt")
            self.hosts.start_haproxy(balancer, manual.block(SILENCE, "httpchk").replace("order", role))
        for role, machines in self.replicas.items():
            for machine in machines:
                self.start(machine)
                if role in self.databases and machine == machines[0]:  # Two would race to create their tables.
                    self.wait_until_ready(machine)
        for role in self.databases:
            for machine in (*self.replicas[role], self.address(role)):
                self.wait_until_ready(machine)
        self._fill()

    def _write_settings(self):
        options = [f"--node {node}" for node in NODES]
        for role, database in self.databases.items():
            machines = dict.fromkeys((self.address(role), *self.replicas[role]))
            options.append(f"--service {role}={','.join(machines)}")
            options.append(f"--database {role}=postgresql://{self.servers.urls}/{database}?sslmode=disable")
        options.append(f"--relay order={','.join(self.replicas.get('relay', ['relay-1']))} --kafka kafka-1:9092")
        self.hosts.run("admin", f"concordat init /etc/concordat --name shop {' '.join(options)}")
        self.files = self.hosts.folder / "admin/etc/concordat"
        if self.languages["order"] != "cpp":  # Those examples call themselves `orders`.
            secret = "concordat participant secret orders --group-secret-file nodes/node-1/secret"
            renaming = "sed -i 's/ order / orders /' nodes/*/access"
            self.hosts.run("admin", f"cd /etc/concordat; {renaming}; {secret} > services/order/secret")
        trust(ssl.create_default_context(cafile=self.files / "ca/ca.pem"))

    def _fill(self):
        rows = "SELECT unnest(%s::text[]), %s"
        self.wait(lambda: self.sql("inventory", "SELECT to_regclass('stock')") != [(None,)], "the stock has a table")
        self.sql("inventory", f"INSERT INTO stock {rows}", (list(CUSTOMERS), PLENTY))
        if self.languages["order"] == "cpp":
            self.sql("order", f"INSERT INTO customer_balance {rows}", (list(CUSTOMERS), PLENTY))

    def install_todays_programs(self):
        """Programs that start from now on are today's. The order service keeps its source, as a user's copy does."""
        self.release = None
        for name in _PROGRAMS:
            (self.hosts.folder / "bin" / name).unlink()
        (self.hosts.folder / "bin/order-service").symlink_to(program("earlier-order-service"))

    def send(self, machine, path):
        self.hosts.run("admin", f"tar -cP /etc/concordat/{path} | ssh {machine} tar -xP")

    def wait_until_ready(self, machine):
        self.wait(lambda: call("GET", f"https://{machine}:8080/readyz", timeout=5).status == 200, f"{machine} is ready")

    def start(self, machine):
        """Starts the program of a machine, also after it was switched off."""
        role = machine.rpartition("-")[0]
        if role == "node":
            self.hosts.run(machine, "systemctl enable --now concordatd")
        elif role == "relay":
            self.send(machine, "relays/order")
            self.hosts.start(machine, "exec concordat-relay --config /etc/concordat/relays/order/relay.yaml")
        elif role == "shipping":
            self._start_example(machine, "consumer", "inventory", {"KAFKA_BROKERS": "kafka-1:9092"})
        elif role not in self.databases:
            self.servers.start(machine)
        elif self.languages[role] == "cpp":
            self.send(machine, f"services/{role}")
            example = "order" if role == "order" else "inventory"
            script = f"set -a; . /etc/concordat/services/{role}/service.env; exec {example}-service"
            self.hosts.start(machine, script, {"PGAPPNAME": machine})
        else:
            self._start_service_of_library(machine, role)

    def _start_service_of_library(self, machine, role):
        folder = f"/etc/concordat/services/{role}"
        self.send(machine, f"services/{role}")
        self.hosts.run(machine, f"cat {folder}/tls.crt {folder}/tls.key > /var/lib/sidecar.pem")
        self.hosts.start_haproxy(machine, _SIDECAR)
        settings = {
            "PORT": "8081",
            "CONCORDAT_URL": f"https://{self.address(role)}:8080",
            "CONCORDAT_COORDINATORS": ",".join(f"https://{node}:8700" for node in NODES),
            "CONCORDAT_SECRET_FILE": f"{folder}/secret",
            "CONCORDAT_TOKEN_FILE": f"{folder}/token",
            **dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "CONCORDAT_CA_FILE"), f"{folder}/ca.crt"),
        }
        self._start_example(machine, "service" if role == "order" else "inventory", role, settings)

    def _start_example(self, machine, example, owner, settings):
        """`owner` is the service whose database and login the program uses."""
        language = self.languages[machine.rpartition("-")[0]]
        url = "postgresql://db-1,db-2/orders" if language == "cpp" else url_of_the_manual(language)
        url = url.replace("db-1,db-2", self.servers.urls).replace("/orders", f"/{DATABASES[owner]}")
        url += (
            f"{'&' if '?' in url else '?'}password={(self.files / 'services' / owner / 'password').read_text().strip()}"
        )
        settings |= {
            "DATABASE_URL": url.replace("//", f"//{owner}_service@"),
            "SPRING_DATASOURCE_URL": f"jdbc:{url}&user={owner}_service",
        }
        if language == "cpp":
            self.hosts.start(machine, "exec shipping-consumer", settings)
        else:
            library = library_of(language, self.release)
            self.hosts.start(machine, 'exec "$@"', library.environment(**settings), library.command(example))

    # ---------------------------------------------------------------------------------------------------- faults

    def slow_syncs(self, milliseconds):
        """From now on each sync of a node or a database server takes this long."""
        for name in self._syncing:
            file = self.hosts.folder / name / "etc/sync-microseconds"
            file.touch()
            with file.open("r+b") as mapped:  # Programs have mapped it, so it must never be empty.
                mapped.write(struct.pack("I", round(milliseconds * 1000)))

    def vanish(self, *machines):
        """These machines lose power. Their peers learn nothing until links.restore()."""
        self.links.silence(machines)
        for machine in machines:
            self.hosts.switch_off(machine)

    def replace_broker(self):
        """Kafka's machine vanishes. The broker starts on another with the same data and name, as a pod does."""
        self.links.silence(["kafka-1"])
        self.broker.kill()
        self.hosts.alias("kafka-1", "kafka-2")
        with self.hosts.machines["kafka-2"].inside():
            self.broker.start()

    # --------------------------------------------------------------------------------------------------- using it

    def address(self, role):
        """The machine by which others reach a service."""
        return self.balancers.get(role, self.replicas[role][0])

    def wait(self, condition, what):
        return wait_until(condition, what, PATIENCE, self.hosts.log_tails)

    def sql(self, role, statement, values=None):
        return self.servers.execute(self.databases[role], statement, values)

    def concordat(self, arguments):
        """Runs the command as the operator, and returns its output."""
        return self.hosts.run("admin", f"{AS_OPERATOR}concordat {arguments}")

    def api(self, method, path, body=None):
        """Asks one node with the operator's token. After a failure, the next call asks another node."""
        node, token = self._node, (self.files / "operator/token").read_text().strip()
        answer = call(method, f"https://{node}:8700{path}", body, 5, {"Authorization": f"Bearer {token}"})
        if answer.status == 0:
            self._node = NODES[(NODES.index(node) + 1) % len(NODES)]
        return answer

    def leader(self):
        def ask():
            return [node["id"] for node in self.api("GET", "/v1/cluster").member("nodes") or () if node["is_leader"]]

        return f"node-{self.wait(ask, 'a node leads')[0]}"

    def place(self, order, key):
        """Returns "committed", "aborted" or "unknown". Only the C++ service has a route for orders."""
        if self.languages["order"] == "cpp":
            return place_by_route(f"https://{self.address('order')}:8080", order, key)
        branches = [
            {"participant": "orders", "payload": {"order": f"order-{key}", "quantity": order["quantity"]}},
            {"participant": "inventory", "payload": {"sku": order["sku"], "quantity": order["quantity"]}},
        ]
        answer = self.api("PUT", f"/v1/transactions/order-{key}", {"protocol": order["protocol"], "branches": branches})
        return answer.member("outcome") or "unknown"

    def has_ended(self, xid):
        answer = self.api("GET", f"/v1/transactions/{xid}")
        return answer.status == 404 or answer.member("outcome")

    def orders(self):
        table = "customer_order" if self.languages["order"] == "cpp" else "orders"
        return {order for (order,) in self.sql("order", f"SELECT id FROM {table}")}

    def shipments(self):
        return sorted(order for (order,) in self.sql("inventory", "TABLE shipment"))

    def reconcile(self, customers):
        """Stops the customers. Then their answers, both databases and the events must agree, without an alarm."""
        customers.stop()
        customers.wait_for_unknown_outcomes()
        self.wait(lambda: not self.sql("order", "TABLE pg_prepared_xacts"), "no branch is prepared")
        orders = self.orders()
        left = customers.left_after(orders)
        assert dict(self.sql("inventory", "SELECT * FROM stock WHERE sku = ANY (%s)", (list(left),))) == left
        if self.languages["order"] == "cpp":
            assert dict(self.sql("order", "TABLE customer_balance")) == left
        assert not any(self.sql(role, "TABLE concordat_alarm") for role in self.databases)
        if self.languages["shipping"]:
            self.wait(lambda: orders <= set(self.shipments()), "each order is shipped")
            assert self.shipments() == sorted(orders)
            assert {json.loads(record["value"])["order"] for record in records("kafka-1:9092", TOPIC)} == orders
