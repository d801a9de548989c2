"""Purchases that call each service several times: five languages with two replicas each, TLS and an access file.

Replicas are killed or restarted in turn, and the balancers have faults.
"""

import contextlib
import hashlib
import itertools
import subprocess
from collections import Counter, defaultdict

import campaign_chain
from campaign_chain import ACCOUNTS, COUNT, FAULTS, Balancer, come_to_rest, purchases_under_kills
from certificates import Certificates
from owners import GROUP_SECRET, secret_file
from postgres import PostgresCluster
from replicas import USUAL_STORES, create_template, replicas, start
from run_seed import generator_for
from stack import Cluster, Program, free_ports, trust

PURCHASES_PER_KILL = 66
TABLES = f"""
    CREATE TABLE account AS SELECT generate_series(0, {ACCOUNTS}) AS id, 0::bigint AS total;
    CREATE TABLE line (purchase integer, position integer);
    CREATE INDEX ON line (purchase)"""


def plan(number, services):
    """Returns the caller, its actions, the lines that each service gets, and whether a handler fails.

    Each service calls the next one up to three times. At the end the caller reaches one of them directly.
    """
    choice, lines = generator_for(number), Counter()
    chain, failing = choice.sample(services, len(services)), choice.randrange(10 * len(services))
    account = choice.randrange(ACCOUNTS)

    def work(service):
        lines[service] += 1
        return [
            ["sql", f"INSERT INTO line SELECT {number}, count(*) FROM line WHERE purchase = {number}"],
            ["sql", f"UPDATE account SET total = total + {number} WHERE id = {account}"],
        ]

    def call(service, *more):
        action = ["call", "POST", f"{service.url}/joined", [*work(service), *more]]
        return choice.choice((action, ["try", action]))

    calls = []
    for place, service in reversed(list(enumerate(chain))):
        calls += [["fail", "text", "refused"]] * (place == failing)
        if place > 0:
            calls = [call(service, *calls), *(call(service) for _ in range(choice.randrange(3)))]
            choice.shuffle(calls)
    return chain[0], [*work(chain[0]), *calls, call(choice.choice(chain[1:]))], lines, failing < len(chain)


def purchase(number, services):
    caller, actions, _, fails = plan(number, services)
    result = generator_for(-number).choice(caller.healthy[:]).post("/transaction", do=actions).member("result")
    assert not (fails and result == "committed")
    return result or "unanswered"


def restart_in_turn(service):
    """As a rolling update does: the balancer lets go, the library stops, and then the process ends."""
    for store in service.stores:
        service.healthy.remove(store)
        assert store.post("/stop").status == 200
        store.service.kill()
        start(store)
        service.healthy.append(store)


def audit(services, told):
    """The positions of a purchase's lines show a request that ran twice, or missed an earlier write."""
    books = {service: defaultdict(list) for service in services}
    for service, book in books.items():
        for number, position in service.stores[0].sql("SELECT purchase, position FROM line ORDER BY 1, 2"):
            book[number].append(position)
    booked = set().union(*books.values())
    for service, book in books.items():
        assert book == {number: list(range(plan(number, services)[2][service])) for number in booked}
        total = sum(number * len(positions) for number, positions in book.items())
        assert service.stores[0].sql("SELECT sum(total) FROM account") == [(total,)]
        assert service.stores[0].sql("SELECT * FROM concordat_alarm") == []
    certain = {number: result for number, result in told.items() if result not in ("unknown", "unanswered")}
    assert {number: result for number, result in certain.items() if (number in booked) != (result == "committed")} == {}
    print(f"booked: {len(booked)} purchases, {sum(len(one) for book in books.values() for one in book.values())} lines")
    assert COUNT // 3 < len(booked) < COUNT


def trusting(made):
    """The variables with which each language trusts the test's authority."""
    store = made.folder / "trust.p12"
    options = ["-noprompt", "-file", made.authority, "-keystore", store, "-storepass", "password"]
    subprocess.run(["keytool", "-importcert", *options], check=True, capture_output=True, timeout=120)
    java = f"-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword=password"
    return {"SSL_CERT_FILE": made.authority, "NODE_EXTRA_CA_CERTS": made.authority, "JDK_JAVA_OPTIONS": java}


def terminator(made, ports):
    """HAProxy ends TLS for each replica. `ports` maps the replica's port to that of its `instance_url`."""
    both, settings = made.folder / "both.pem", made.folder / "haproxy.cfg"
    both.write_bytes(made.certificate.read_bytes() + made.key.read_bytes())
    text = "defaults\n mode tcp\n retries 0\n timeout connect 2s\n timeout client 10m\n timeout server 10m\n"
    for inner, outer in ports.items():
        text += f"listen p{inner}\n bind 127.0.0.1:{outer} ssl crt {both}\n server one 127.0.0.1:{inner}\n"
    settings.write_text(text, encoding="ascii")
    return Program("haproxy", ["haproxy", "-db", "-f", settings], made.folder / "haproxy.log")


def guarded_cluster(made):
    folder, lines = made.folder, ["certificate operator ops"]
    for language, name in USUAL_STORES.items():
        participant = f"{language}-{name}"
        (folder / f"{participant}.token").write_text(f"token-of-{participant}", encoding="ascii")
        digest = hashlib.sha256(f"token-of-{participant}".encode()).hexdigest()
        lines.append(f"token client,participant {participant} {digest}")
    (folder / "callers").write_text("\n".join(lines), encoding="ascii")
    (folder / "group").write_text(GROUP_SECRET, encoding="ascii")
    files = {"api.access_file": str(folder / "callers"), "participants.secret_file": str(folder / "group")}
    return Cluster(3, folder, made.settings() | files, scheme="https")


def test_each_line_of_a_purchase_is_booked_once_or_none_is(tmp_path):
    made, rounds = Certificates(tmp_path), defaultdict(itertools.count)
    trust(made.issue("ops", "clientAuth"))
    made.issue("node", "serverAuth,clientAuth", "DNS:localhost,IP:127.0.0.1")
    ports = defaultdict(lambda: free_ports(1)[0])
    options = {
        "variables": trusting(made),
        "instance_url": lambda one: f"https://127.0.0.1:{ports[one.port]}",
        "secret_file": lambda one: str(secret_file(tmp_path, one.participant)),
        "token_file": lambda one: str(tmp_path / f"{one.participant}.token"),
    }

    def disturb(victim, *installation):
        if isinstance(victim, Balancer) and next(rounds[victim]) % 2:
            restart_in_turn(victim)
        else:
            campaign_chain.kill(victim, *installation)

    with PostgresCluster() as postgres, guarded_cluster(made) as cluster, contextlib.ExitStack() as stack:
        stack.callback(trust, None)
        cluster.start()
        create_template(postgres, TABLES)
        services = []
        for language, name in USUAL_STORES.items():
            stores = replicas(language, name, name, 2, postgres, cluster.urls, tmp_path, **options)
            for store in stores:
                stack.callback(store.service.kill)
            services.append(stack.enter_context(Balancer(stores, FAULTS | {None: 500}, made.served())))
            stores[0].register(cluster.urls[0], services[-1].url)
        proxy = terminator(made, ports)
        proxy.start()
        stack.callback(proxy.kill)
        for port in ports.values():
            proxy.wait_for_url(f"https://127.0.0.1:{port}/readyz")
        told, kills = purchases_under_kills(services, cluster, postgres, purchase, disturb, PURCHASES_PER_KILL)
        come_to_rest(services, cluster, postgres, told, kills)
        audit(services, told)
