"""The reference installation with a third service, and with tokens and rows for three teams."""

import re
from collections import Counter
from pathlib import Path

from customers import PLENTY
from reference_installation import NODES, ReferenceInstallation
from teams import ACCOUNTS, EVENTS, ORDERS, ROWS, STREAMS, Request

SERVICES = ("inventory", "order", "warehouse")
INVENTORY_CALLS = 16  # The guide on participants advises this limit for a library with slow handlers.
MOST_CONNECTIONS = 2 * (2 * 8 + 2 + 16)  # of a role with two replicas, by docs/operating/postgresql.md
_TABLES = {"order": ("customer_balance", "customer", "balance")}
_STOCK = ("stock", "sku", "quantity")
_MUST_STAY_EMPTY = ("concordat_alarm", "concordat_inbox_parked", "concordat_outbox_parked", "concordat_outbox_dead")
_TRIGGER_FUNCTION = """
CREATE OR REPLACE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN {statement}; RETURN NEW; END $$"""
_SLOW_ROWS = """PERFORM pg_sleep(CASE
    WHEN NEW.sku ~ '^(job|batch|holds)-' THEN 1
    WHEN NEW.sku ~ '^undos-' AND NEW.quantity > OLD.quantity THEN 0.4
    WHEN NEW.sku = 'sale-0' THEN 0.1 ELSE 0 END)"""
KEEP_HISTORY = "CREATE RULE history AS ON UPDATE TO stock DO ALSO INSERT INTO history VALUES (NEW.sku)"


class SharedInstallation(ReferenceInstallation):
    """The shared inventory and the consumer are written in `language`, and the two other services in C++."""

    def __init__(self, folder, language, release=None):
        super().__init__(folder, inventory=language, shipping=language, further=["warehouse"], release=release)
        try:
            self._prepare()
        except BaseException:
            self.close()
            raise

    def _prepare(self):
        for team in ("logistics", "purchasing"):  # The shop submits through its service, which has a token.
            self.add_token(team, f"{team}.token")
        url = f"https://{self.address('inventory')}:8080"
        self.concordat(f"participant set inventory --url {url} --max-concurrent-calls {INVENTORY_CALLS}")
        self.sql("inventory", "ALTER TABLE shipment ADD at timestamptz DEFAULT clock_timestamp()")
        self.sql("warehouse", f"CREATE TABLE history (sku text); GRANT ALL ON history TO PUBLIC; {KEEP_HISTORY}")
        for service in SERVICES:
            rows = "SELECT name || '-' || n, %s FROM unnest(%s::text[]) name, generate_series(0, %s) n"
            names = [stream.name for stream in STREAMS if stream is not ACCOUNTS]
            self.sql(service, f"INSERT INTO {_TABLES.get(service, _STOCK)[0]} {rows}", (PLENTY, names, ROWS - 1))
        for service, name, statement in (
            ("inventory", "slow_rows", _SLOW_ROWS),
            ("inventory", "delay", "NULL"),
            ("warehouse", "delay", "NULL"),
        ):
            self.on_each_update(service, name, statement)
            self.sql(service, f"CREATE TRIGGER {name} BEFORE UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION {name}()")

    def on_each_update(self, service, trigger, statement):
        """Changes what a trigger on the stock does, without a lock on that table."""
        self.sql(service, _TRIGGER_FUNCTION.format(name=trigger, statement=statement))

    def add_token(self, team, file):
        line = self.hosts.run(
            "admin", f"concordat --token-file /etc/concordat/{file} access token {team} --role client"
        )
        self.edit_access_files(lambda text: text + line)

    def edit_access_files(self, edit):
        for node in NODES:
            access = self.files / "nodes" / node / "access"
            access.write_text(edit(access.read_text()))
            self.send(node, f"nodes/{node}/access")

    def token_of(self, team):
        return (self.files / f"{team}.token").read_text().strip()

    def events_of(self, requests):
        """Returns a request of the stream EVENTS for each committed order."""
        shipped = dict(self.sql("inventory", "SELECT order_id, extract(epoch FROM at)::float8 FROM shipment"))
        orders = [one for one in requests if one.stream in ORDERS and one.outcome == "committed" and one.answered]
        times = [(one.answered, shipped.get(f"order-{one.id}")) for one in orders]
        return [Request(EVENTS, number, sent, at, at and "committed") for number, (sent, at) in enumerate(times)]

    def disagreements(self, requests):
        """Yields each difference between the answers, the databases and the consumer's table."""
        committed = [one for one in requests if one.outcome == "committed"]
        for service in SERVICES:
            table, key, count = _TABLES.get(service, _STOCK)
            told = Counter()
            for one in committed:
                is_account = one.stream is ACCOUNTS  # It has a balance of 0.
                told[one.id if is_account else one.row] += one.stream.services.count(service) * (
                    PLENTY if is_account else 1
                )
            stored = Counter(dict(self.sql(service, f"SELECT {key}, {PLENTY} - {count} FROM {table}")))
            if rows := (told - stored) + (stored - told):
                yield f"{len(rows)} rows of {service} differ from the answers, such as {min(rows)}"
            yield from (
                f"{service} has rows in {name}" for name in _MUST_STAY_EMPTY if self.sql(service, f"TABLE {name}")
            )
        orders = sorted(f"order-{one.id}" for one in committed if one.stream in ORDERS)
        if sorted(self.orders()) != orders:
            yield "the stored orders differ from the answers"
        if sorted(order for (order,) in self.sql("inventory", "SELECT order_id FROM shipment")) != orders:
            yield "the shipments differ from the orders"

    def pauses_by_leaders(self):
        """No routine event loses a commit."""
        for service in SERVICES:
            trail = self.wait(
                lambda name=service: self.api("GET", f"/v1/audit?object={name}").member("actions"), "audit"
            )
            yield from (f"a leader has paused {service}: {one['reason']}" for one in trail if one["who"] == "leader")

    def usage(self):
        """Returns the memory in MiB and the open files of each machine, and the sessions of each database role."""
        old_branches = self.sql("order", "SELECT gid FROM pg_prepared_xacts WHERE prepared < now() - interval '5 s'")
        [(relays,)] = self.sql(
            "order", "SELECT count(DISTINCT owner) FROM concordat_outbox_lease WHERE expires_at > now()"
        )
        used = {("old prepared branches", "the database"): len(old_branches)}
        used["relays without a share", "the outbox"] = len(self.replicas["relay"]) - relays
        for machine in (*NODES, *(one for machines in self.replicas.values() for one in machines)):
            folders = [Path(f"/proc/{pid}") for pid in self.hosts.processes(machine)]
            sizes = (re.search(r"RssAnon:\s*(\d+)", (one / "status").read_text()) for one in folders)
            used["MiB", machine] = sum(int(size[1]) for size in sizes) // 1024
            used["files", machine] = sum(len(list((one / "fd").iterdir())) for one in folders)
        roles = "SELECT usename, count(*) FROM pg_stat_activity WHERE usename <> 'postgres' GROUP BY 1"
        return used | {("connections", role): count for role, count in self.sql("order", roles)}
