"""The whole shop with steady orders, and a real Prometheus that has the shipped alerts."""

import itertools
import json
import threading

import psycopg
from certificates import Certificates
from events import Events
from kafka import KafkaBroker
from postgres import PostgresCluster
from shop import Order, Shop
from stack import SOURCE, STEADY, Cluster, Program, call, free_ports, trust

NAMES = [f"n{number}" for number in range(40)]  # of customers and of articles


class WatchedShop:
    """`stack` ends everything. The databases have neither standbys nor backups, and the check accepts that."""

    def __init__(self, stack, folder):
        self.stack, self.folder, self.tls = stack, folder, Certificates(folder / "tls")
        trust(self.tls.trust())
        stack.callback(trust, None)
        settings = {"tls.ca_file": str(self.tls.authority)}
        settings["check.accept"] = "survives-crash,survives-failover,can-be-restored,losses-are-found"
        self.cluster = stack.enter_context(Cluster(3, folder, STEADY | settings))
        self.cluster.start()
        self.postgres = stack.enter_context(PostgresCluster())
        self.shop = Shop(self.cluster, self.postgres, folder, certificates=self.tls, in_a_hurry=False)
        self.tls.issue("inventory", "serverAuth", "IP:127.0.0.1")
        self.shop.inventory.command[-len(self.tls.options()) :] = self.tls.options()
        stack.callback(self.shop.close)
        self.shop.start()
        self.shop.fill(dict.fromkeys(NAMES, 10**6) | dict.fromkeys(NAMES[::3], 0), dict.fromkeys(NAMES, 10**9))
        self._start_events()
        self._start_prometheus()
        stopped = threading.Event()
        customers = threading.Thread(target=self._order, args=(stopped,))
        customers.start()
        stack.callback(customers.join)
        stack.callback(stopped.set)

    def _start_events(self):
        self.events = Events(self.shop, self.stack.enter_context(KafkaBroker()).bootstrap, self.folder)
        self.stack.callback(self.events.close)
        self.postgres.create_database(Events.SHIPPING)
        self.events.create_topic(Events.TOPIC)
        self.events.relay.command = [word for word in self.events.relay.command if "--lease." not in str(word)]
        self.events.relay.start()
        self.shipping = f"127.0.0.1:{free_ports(1)[0]}"
        shipper = self.events.new_shipper()
        shipper.command[-2:] = ["--listen", self.shipping]  # instead of the harness's short session
        shipper.start()
        self.events.wait_until_ready()

    def _start_prometheus(self):
        jobs = {"nodes": self.cluster.urls, "order-relay": [self.events.relay_url], "order": [self.shop.orders_url]}
        jobs |= {"inventory": [self.shop.inventory_url], "shipping": [f"http://{self.shipping}"]}
        scrapes = [
            {
                "job_name": job,
                "scheme": urls[0].split(":")[0],
                "tls_config": {"ca_file": str(self.tls.authority)},
                "static_configs": [{"targets": [url.split("//")[1] for url in urls]}],
            }
            for job, urls in jobs.items()
        ]
        file, address = self.folder / "prometheus.yml", f"127.0.0.1:{free_ports(1)[0]}"
        settings = {"global": {"scrape_interval": "10s", "evaluation_interval": "10s"}, "scrape_configs": scrapes}
        file.write_text(json.dumps(settings | {"rule_files": [str(SOURCE / "docs/operating/alerts.yaml")]}))
        command = ["prometheus", f"--config.file={file}", f"--web.listen-address={address}"]
        server = Program(
            "prometheus", [*command, f"--storage.tsdb.path={self.folder}/series"], self.folder / "prometheus.log"
        )
        server.start()
        self.stack.callback(server.kill)
        self.prometheus = f"http://{address}"
        server.wait_for_url(f"{self.prometheus}/-/ready")

    def _order(self, stopped):
        """One order each second, of which a third is for a sold-out article."""
        for number, name in enumerate(itertools.cycle(NAMES)):
            if stopped.wait(1):
                return
            order = Order(f"order-{number}", name, name, 1)
            self.shop.submit_once(order, self.cluster.urls[0], headers={"Prefer": "respond-async"})

    def query(self, expression):
        """The labels of the series that it yields."""
        return [
            one["metric"]
            for one in call("GET", f"{self.prometheus}/api/v1/query?query={expression}").json["data"]["result"]
        ]

    def alerts(self):
        return [labels for labels in self.query("ALERTS") if labels["alertstate"] == "firing"]

    def lock_stock(self):
        """The lock ends with the returned connection."""
        session = psycopg.connect(self.postgres.url(Shop.INVENTORY))
        session.execute("CREATE INDEX ON stock (quantity)")
        return session

    def block_consumer(self):
        self.postgres.execute(Events.SHIPPING, "ALTER TABLE shipment ADD CHECK (sku <> 'n1') NOT VALID")
