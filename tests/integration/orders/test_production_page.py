"""The commands of "Going to production", on separate machines, where `concordat check` waives nothing."""

import json
import re

import manual
from hosts import Hosts
from kafka import KafkaBroker
from machines import in_own_network
from relay_process import probe, records
from stack import wait_until

PAGE = "docs/operating/production.md"
MACHINES = ("admin", "node-1", "node-2", "node-3", "order-1", "inventory-1", "relay-1", "db-1", "db-2")
TOPIC = "outbox.event.order"
AS_OPERATOR = "set -a; . /etc/concordat/operator/operator.env; "
PRIMARY = """
as-postgres initdb --no-sync -D /var/lib/postgresql -U postgres -E UTF8 -A scram-sha-256 --pwfile <(echo secret)
cd /var/lib/postgresql
printf 'host %s all samenet scram-sha-256\\n' all replication >> pg_hba.conf
printf '%s\\n' "listen_addresses = '*'" "unix_socket_directories = ''" >> postgresql.conf
echo wal_retrieve_retry_interval=100 >> postgresql.conf
"""
STANDBY = "PGPASSWORD=secret pg_basebackup -h db-1 -U postgres -D /var/lib/postgresql -R --no-sync -c fast"


def install_what_the_page_expects(hosts, broker):
    for server, commands in (("db-1", PRIMARY), ("db-2", STANDBY)):
        hosts.run(server, f"{commands}\nas-postgres pg_ctl start -D /var/lib/postgresql -l /var/lib/postgresql.log")
    hosts.run("admin", "umask 077; echo '*:*:*:postgres:secret' > ~/.pgpass")
    broker.port = 9092
    with open(broker.directory / "server.properties", "a") as settings:
        settings.write(f"\nlisteners=CLIENT://:9092,CONTROLLER://127.0.0.1:{broker.controller_port}\n")
        settings.write("advertised.listeners=CLIENT://kafka-1:9092\n")
    broker.start()
    probe("create", broker.bootstrap, f"{TOPIC}:1")


def test_the_page_has_seven_steps():
    assert re.findall(r"^## (\d+)\. ", (manual.SOURCE / PAGE).read_text(), re.MULTILINE) == list("1234567")


@in_own_network
def test_the_shop_goes_to_production(tmp_path):
    hosts = Hosts(tmp_path, MACHINES, own_name="kafka-1")
    with KafkaBroker(start=False) as broker:
        install_what_the_page_expects(hosts, broker)
        commands = "\n".join(manual.blocks(PAGE, "sh"))
        assert "concordat check\n" in commands
        assert manual.block(PAGE, '"outcome"') in hosts.run("admin", commands)

        def select(database, query):
            return hosts.run("admin", f"psql -At -h db-1 -U postgres {database} -c '{query}'").strip()

        wait_until(lambda: select("orders", "TABLE pg_prepared_xacts") == "", "all branches have ended")
        assert (select("inventory", "TABLE stock"), select("orders", "TABLE customer_balance")) == ("lamp|8", "ada|60")
        wait_until(lambda: select("orders", "TABLE concordat_outbox") == "", hosts.log_tails)
        events = {json.loads(record["value"])["order"] for record in records(broker.bootstrap, TOPIC)}
        assert events == {"order-first-2pc", "order-first-3pc"}

        # The service that was added later is a known caller.
        as_payment = "concordat --token-file /etc/concordat/services/payment/token participant list"
        assert "inventory" in hosts.run("admin", f"{AS_OPERATOR}until {as_payment}; do sleep 0.2; done")
        wait_until(lambda: "advice" not in hosts.run("admin", f"{AS_OPERATOR}concordat check"), "no advice is left")
