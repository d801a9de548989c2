"""The C++ shop with the settings of `concordat init`, on loopback addresses, while customers keep ordering."""

import itertools
import secrets
import ssl
import subprocess

from customers import CUSTOMERS, PLENTY, place_by_route
from postgres import UNSYNCED, PostgresCluster
from stack import Program, call, free_ports, program, trust, wait_until
from standby import Standby

DATABASES = {"order": "orders", "inventory": "inventory"}
PATIENCE = 180


class Site:
    """`clusters` has the number of nodes of each cluster. The shop uses the first. `stack` ends everything."""

    def __init__(self, stack, folder, clusters=(3,), standby=False, settings=(), postgres=None):
        self.settings = [f"--set={setting}" for setting in settings]
        self.stack, self.folder, self.files = stack, folder, folder / "site"
        self.postgres = postgres or stack.enter_context(PostgresCluster(settings=UNSYNCED | {"wal_level": "logical"}))
        self.servers = f"127.0.0.1:{self.postgres.port}"
        if standby:
            self.standby = stack.enter_context(Standby(self.postgres))
            self.servers += f",127.0.0.1:{self.standby.port}"
            self.postgres.reload(synchronous_standby_names=Standby.NAME)
        network = f"127.{1 + secrets.randbelow(250)}.{secrets.randbelow(250)}"  # Other tests have other addresses.
        numbers = itertools.count(1)
        hosts = [[f"{network}.{next(numbers)}" for _ in range(size)] for size in clusters]
        options = [f"--node={host}:18700,slow.localhost" for host in itertools.chain(*hosts)]
        for name, database in DATABASES.items():
            options += [f"--service={name}=127.0.0.1:{free_ports(1)[0]},{name}.shop"]
            self.postgres.create_database(database)
        subprocess.run([program("concordat"), "init", self.files, *options], check=True, capture_output=True)
        trust(ssl.create_default_context(cafile=self.files / "ca/ca.pem"))
        stack.callback(trust, None)
        self.as_operator = {"Authorization": f"Bearer {(self.files / 'operator/token').read_text()}"}
        self.programs, self.alarmed = [], []  # The second has the services that may raise an alarm.
        self.clusters = [[self._start_node(host, members) for host in members] for members in hosts]
        self.nodes, self.databases = self.clusters[0], dict(DATABASES)
        self.leader()
        self.order, self.inventory = self.deploy("order"), self.deploy("inventory")
        self.postgres.execute(
            "orders", "INSERT INTO customer_balance SELECT unnest(%s::text[]), %s", (list(CUSTOMERS), PLENTY)
        )
        self.postgres.execute("inventory", "INSERT INTO stock SELECT unnest(%s::text[]), %s", (list(CUSTOMERS), PLENTY))

    def _start(self, name, url, command):
        started = Program(name, command, self.folder / f"{len(self.programs)}-{name}.log")
        started.url = url
        started.start()
        self.stack.callback(started.kill)
        self.programs.append(started)
        return started

    def _start_node(self, host, members):
        settings = self.files / "nodes" / host / "concordatd.yaml"
        lines = settings.read_text().splitlines(keepends=True)
        settings.write_text(
            "".join(line for line in lines if "api_url" not in line or any(f"/{one}:" in line for one in members))
        )
        options = ["--config", settings, "--data", self.folder / host, "--cluster", f"shop-{members[0][-1]}"]
        node = self._start("node", f"https://{host}:18700", [program("concordatd"), *options, *self.settings])
        node.data, node.settings = self.folder / host, settings
        return node

    def deploy(self, name, database=None, *, nodes=None, host="127.0.0.1", port=None, awaited="service_registered"):
        """Starts a replica at a new address, and waits until its log has the awaited words."""
        address = f"{host}:{port or free_ports(1)[0]}"
        command = ["env", *(self.files / "services" / name / "service.env").read_text().splitlines()]
        command += [program(f"{name}-service"), "--listen", address, "--advertise", f"https://{address}"]
        command += ["--database", f"postgresql://concordat@{self.servers}/{database or self.databases[name]}"]
        command += [f"--coordinator={node.url}" for node in nodes or self.nodes]
        replica = self._start(name, f"https://{address}", command)
        self.wait(lambda: awaited in replica.log_text(), f"{name} logs '{awaited}'")
        return replica

    def wait(self, condition, what):
        return wait_until(condition, what, PATIENCE, lambda: "\n".join(one.log_tail(6) for one in self.programs))

    def api(self, method, path, body=None, node=None):
        return call(method, (node or self.leader()).url + path, body, headers=self.as_operator)

    def concordat(self, *arguments, codes=(0,)):
        settings = (self.files / "operator/operator.env").read_text().splitlines()
        command = ["env", *settings, program("concordat"), "--server", self.leader().url, *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=PATIENCE)
        assert done.returncode in codes, done.stdout + done.stderr
        return done.stdout + done.stderr

    def leader(self, nodes=None):
        def serves(node):
            return (
                node.is_running()
                and "\nconcordat_serving 1" in call("GET", f"{node.url}/metrics", None, 2, self.as_operator).text
            )

        return self.wait(lambda: next(filter(serves, nodes or self.nodes), None), "a node leads")

    def follower(self, nodes=None):
        leader = self.leader(nodes)
        return next(node for node in nodes or self.nodes if node is not leader)

    def registration(self, name):
        return self.wait(lambda: (got := self.api("GET", f"/v1/participants/{name}")).status == 200 and got.json, name)

    def has_ended(self, xid):
        answer = self.api("GET", f"/v1/transactions/{xid}")
        return answer.status == 404 or answer.member("outcome")

    def sql(self, service, statement):
        return self.postgres.execute(self.databases[service], statement)

    def place(self, order, key):
        return place_by_route(self.order.url, order, key)

    def reconcile(self, customers):
        """The customers must have stopped."""
        customers.wait_for_unknown_outcomes()
        self.wait(lambda: not self.postgres.prepared_transactions(), "no branch is prepared")
        orders = dict(self.sql("order", "SELECT id, customer FROM customer_order"))
        assert all(order.startswith(f"order-{customer}-") for order, customer in orders.items())
        left = customers.left_after(set(orders))
        assert dict(self.sql("inventory", "TABLE stock")) == dict(self.sql("order", "TABLE customer_balance")) == left
        assert self.sql("order", "SELECT count(*) FROM concordat_outbox") == [(len(orders),)]
        assert not any(self.sql(name, "TABLE concordat_alarm") for name in DATABASES if name not in self.alarmed)
