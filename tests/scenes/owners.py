"""Services whose parts stay open, and a caller that keeps their tickets."""

import contextlib
import hashlib
import hmac
import subprocess

import stage
from secret_files import CLUSTER_SECRET
from stack import free_ports, program
from test_joining_callee import receipts, request

GROUP_SECRET = CLUSTER_SECRET


def secret_file(folder, participant):
    """Derives the participant's secret from `folder`/group."""
    path = folder / participant
    if not path.exists():
        command = [program("concordat"), "participant", "secret", participant, "--group-secret-file", folder / "group"]
        path.write_bytes(subprocess.run(command, check=True, capture_output=True, timeout=60).stdout)
    return path


def signed(store, xid, part, count, owner, secret=None):
    """A ticket as docs/internals/open-parts.md defines it."""
    key = hmac.digest((secret or store.secret).encode(), b"concordat-ticket", hashlib.sha256)
    fields = f"{store.participant}~{part}~{count}~{owner}"
    return f"{fields}~{hmac.new(key, f'{xid}~{fields}'.encode(), hashlib.sha256).hexdigest()[:32]}"


def listed(header):
    return [one for one in (header or "").replace(",", " ").split() if one != "-"]


class Chain:
    """The requests of one transaction, as its caller sends them."""

    def __init__(self, node, **members):
        self.node, self.xid, self.tickets, self.steps = node, node.open(**members), {}, []

    @property
    def header(self):
        return {"Concordat-Open": ",".join(self.tickets.values()) or "-"}

    @property
    def counts(self):
        return {part: int(ticket.split("~")[2]) for part, ticket in self.tickets.items()}

    def attempt(self, store, *actions, headers=None, **options):
        """The caller does not see the answer."""
        return request(store, self.xid, *actions, headers=self.header | (headers or {}), **options)

    def learn(self, answer):
        self.steps += [one for one in listed(answer.headers["concordat-steps"]) if one not in self.steps]
        self.tickets |= {one.split("~")[1]: one for one in listed(answer.headers.get("concordat-open"))}

    def send(self, store, *actions, **options):
        answer = self.attempt(store, *actions, **options)
        receipts(answer)
        self.learn(answer)
        return answer

    def commit(self):
        self.node.ask("POST", f"{self.xid}/commit", steps=self.steps, counts=self.counts, wait_for="completion")
        return self.node.outcome(self.xid)


@contextlib.contextmanager
def running_owners(server_of, group, node, folder):
    """Each store that can join, with `instance_url`. Those of the sample `web` also have the replica `other`."""

    def service_of(language, declared, stores, role):
        chosen = declared | {"stores": {one.name.partition("/")[2]: one.declared for one in stores}}
        members = {"instance_url": lambda one: one.url, "secret_file": lambda one: str(folder / one.participant)}
        return stage.scene_service(language, chosen, stores, [node.url], folder / f"{language}-{role}.log", **members)

    def create(store):
        store.dialect.create()
        store.sql("ALTER TABLE item ADD COLUMN label text")  # the migrations of two replicas would collide
        store.secret = secret_file(folder, store.participant).read_text(encoding="ascii").strip()

    owners, services = [], []
    for language, declared in stage.drawn_declarations().items():
        ports = free_ports(2 * len(declared["stores"]))
        stores = [
            stage.Store(language, name, store, ports.pop(), server_of(stage.kind_of(store)), group, "-open")
            for name, store in declared["stores"].items()
            if stage.kind_of(store) != "mariadb"
        ]
        stores = [store for store in stores if store.joins]
        doubled = stage.sample(stores, "web") if len(stores) > 1 else stores
        for store in stores:
            create(store)
            store.other = store.replica(ports.pop()) if store in doubled else None
        owners += stores
        services += [service_of(language, declared, stores, "owner")] if stores else []
        services += [service_of(language, declared, [one.other for one in doubled], "other")] if doubled else []
    with contextlib.ExitStack() as running:
        for service in services:
            service.start()
            running.callback(service.kill)
        for service in services:
            service.wait_until_ready()
        for store in owners:
            node.register_store(store)
        yield owners
