"""The stores under test, each with its database and its port at a scene service. README.md describes the services."""

import copy
import json
import os
import re
import traceback
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import matrix
import open_transactions
import pytest
import secret_files
from dialects import DIALECTS
from language import FOLDER, LANGUAGES, Language
from mysql_server import mysqld
from samples import SAMPLES
from stack import Program, call, program, wait_until

HERE = Path(__file__).resolve().parent
DATABASES = json.loads((HERE / "databases.json").read_text(encoding="utf-8"))
POOL = 6
START_SECONDS = 240  # all services start at once, also on a busy machine
TABLES = """
    CREATE TABLE item (id text PRIMARY KEY, quantity integer NOT NULL DEFAULT 0, version integer NOT NULL DEFAULT 0);
    CREATE TABLE note (id text NOT NULL);
    CREATE FUNCTION fail(code text) RETURNS integer LANGUAGE plpgsql AS
    $$ BEGIN RAISE EXCEPTION USING ERRCODE = code, MESSAGE = 'as the scene says'; END $$"""


def kind_of(declared):
    return declared.get("database", "postgresql")


def impossible_on(kind, own=()):
    """The scenes that databases.json lists for a server, and a store's `own`, by their names or by their file."""
    names = {name for listed in DATABASES.get(kind, {}).get("without", {}).values() for name in listed} | set(own)
    files = "".join(path.read_text(encoding="utf-8") for path in HERE.glob("test_*.py") if path.name in names)
    return names | set(re.findall(r"^def test_(\w+)", files, re.MULTILINE))


def runnable(stores):
    """With CONCORDAT_ALL_DATABASES each store on MySQL also runs on MariaDB. A machine may lack MySQL."""
    twins = {
        name.removesuffix("-mysql") + "-mariadb": store | {"database": "mariadb"}
        for name, store in stores.items()
        if kind_of(store) == "mysql" and os.environ.get("CONCORDAT_ALL_DATABASES")
    }
    return {name: store for name, store in (twins | stores).items() if kind_of(store) != "mysql" or mysqld()}


def declarations():
    """The content of each scenes.json by language, with only the stores that CONCORDAT_STORES names.

    Under `--ci`, unchanged libraries may be missing too.
    """
    wanted = set(filter(None, os.environ.get("CONCORDAT_STORES", "").split(",")))
    found, left_out = {}, matrix.libraries_left_out()
    for path in sorted(FOLDER.glob("*/scenes.json")):
        language, declared = path.parent.name, json.loads(path.read_text(encoding="utf-8"))
        stores = {
            name: store
            for name, store in runnable(declared["stores"]).items()
            if not wanted or wanted & {language, f"{language}/{name}", kind_of(store), f"{language}/{kind_of(store)}"}
        }
        if stores and language not in left_out:
            found[language] = declared | {"stores": stores}
    return found


def draw(what, choices):
    """What CONCORDAT_STORES names is never left out."""
    return list(choices) if os.environ.get("CONCORDAT_STORES") else matrix.draw(what, choices)


def drawn_declarations():
    """The declarations of the stores that start. Under `--ci` the seed draws one for each language and database.

    Substitutes start too: the stores with a client, and an ORM if no other store of the language could play a scene.
    """

    def unplayed(*stores):
        return set.intersection(*(impossible_on(kind_of(one), one.get("without", {})) for one in stores))

    def started(language, stores):
        drawn = []
        for kind in DIALECTS:
            drawn += draw(f"{language} stores on {kind}", (name for name in stores if kind_of(stores[name]) == kind))
        kept = {name: store for name, store in stores.items() if name in drawn or store.get("client")}
        if unplayed(*kept.values()) != unplayed(*stores.values()):
            ablest = min(stores, key=lambda name: len(unplayed(stores[name])))
            kept[ablest] = stores[ablest]
        return {name: store | {"is_substitute": name not in drawn} for name, store in kept.items()}

    return {language: one | {"stores": started(language, one["stores"])} for language, one in declarations().items()}


def players(stores):
    """Leaves out each substitute whose language and database have a drawn store among these."""

    def role(store):
        return store.name.partition("/")[0], store.kind

    drawn = [store for store in stores if not store.declared.get("is_substitute")]
    return [store for store in stores if store in drawn or role(store) not in map(role, drawn)]


def new_id():
    return uuid.uuid4().hex[:16]


def repeat(send, is_final=lambda answer: answer.status == 200):
    """Sends a request until its answer is final. On a busy machine any request can find no connection in time."""
    answers = []

    def is_answered():
        answers.append(send())
        return is_final(answers[-1])

    wait_until(is_answered, "a final answer", explain=lambda: str(answers[-1]))
    return answers[-1]


class Group:
    """Stands for the coordinators. It answers inquiries from `outcomes`, and is an acceptor for `acceptor_of`.

    A commit in one phase names no coordinators, so a service asks those of its settings. The real node there would
    presume an abort, because it has not begun the transaction. Its proxy sends the xids in `in_one_phase` here.
    """

    def __init__(self):
        self.url = None
        self.outcomes = {}
        self.acceptor_of = set()
        self.in_one_phase = set()
        self.inquiries = Counter()

    def respond(self, method, path, _headers, body):
        xid = path.split("/")[3]
        if xid not in self.acceptor_of:
            self.inquiries[xid] += 1
            outcome = self.outcomes.get(xid, "undecided")
            return 202 if outcome == "undecided" else 200, {"xid": xid, "outcome": outcome}
        if method == "GET":
            return 503, {"code": "no-leader"}
        answer = {"status": 200, "granted": True, "promised": body["ballot"]}
        return 200, answer | {"accepted_value": "committed", "accepted_ballot": {"round": 0, "proposer": 0}}


class Store:
    """One store of one library. It plays the coordinator, and reads the database.

    MariaDB prepares nothing. There the calls of two-phase commit go to the store's reservation.
    """

    def __init__(self, language, name, declared, port, server, group, suffix=""):
        self.name = f"{language}/{name}"
        self.participant = f"{language}-{name}{suffix}"
        self.database = self.participant.replace("-", "_")
        self.declared = declared
        self.port = port
        self.url = f"http://127.0.0.1:{port}"
        self.kind = kind_of(declared)
        self.prepares = self.kind != "mariadb"
        self.without = impossible_on(self.kind, declared.get("without", {}))
        self.joins = "test_joining_callee.py" not in self.without
        self.dialect = DIALECTS[self.kind](server, self.database)
        self.group = group
        self.service = None
        self.credentials = secret_files.header_for(self.participant)  # what a node's call carries

    def replica(self, port):
        """The same participant and database, for another process."""
        replica = copy.copy(self)
        replica.port, replica.url, replica.service = port, f"http://127.0.0.1:{port}", None
        return replica

    def register(self, node, url=None, name=None):
        """With the id of its database, as a service registers itself. Only then do its parts carry their votes."""
        body, headers = {"base_url": url or self.url}, {"Concordat-Database": self.dialect.database_id()}
        repeat(lambda: call("PUT", f"{node}/v1/participants/{name or self.participant}", body, 60, headers))

    def draw_secret(self, node):
        """For a service that registers itself, and so has no secret file."""
        database_id = wait_until(self.dialect.database_id, "the database has an id")
        self.credentials = secret_files.drawn_header(node, self.participant, self.url, database_id)

    def send(self, operation, xid, branch=0, headers=None, **members):
        body = {"operation": operation, "epoch": 1, "attempt": 1, "protocol": "2pc", "participant": self.participant}
        if operation == "prepare":
            body |= {"capability": "4f2a", "coordinators": [self.group.url], "participants": []}
        if operation == "commit-one-phase":
            self.group.in_one_phase.add(xid)
        if not self.prepares and operation != "commit-one-phase" and "participant" not in members:
            body["participant"] += "-seats"
            if "do" in members.get("payload", {}):
                members["payload"] = {"reserve": members["payload"]["do"]}
        headers = self.credentials | (headers or {})
        return call("POST", f"{self.url}/v1/branches/{xid}/{branch}/{operation}", body | members, 60, headers)

    def until_answered(self, operation, xid, **members):
        """Repeats the call as a coordinator does, until the answer is 200 or 409."""
        return repeat(lambda: self.send(operation, xid, **members), lambda answer: answer.status in (200, 409))

    def work(self, operation, xid, *actions, **members):
        return self.until_answered(operation, xid, payload={"do": actions}, **members)

    def vote(self, xid, *actions, **members):
        """The actions take effect with the commit."""
        return self.until_answered("prepare", xid, payload={"do" if self.prepares else "confirm": actions}, **members)

    def prepare(self, xid, *actions, **members):
        answer = self.vote(xid, *actions, **members)
        assert answer.member("vote") == "yes", answer.text

    def end(self, operation, xid, **members):
        answer = self.until_answered(operation, xid, **members)
        assert answer.status == 200, answer.text

    def state(self, xid, branch=0):
        url = f"{self.url}/v1/branches/{xid}/{branch}"
        return repeat(lambda: call("GET", url, headers={"Concordat-Capability": "4f2a"})).member("state")

    def services(self):
        return [self.service]

    def has(self, *actions):
        return not self.declared.get("lacks", {}).keys() & actions

    def post(self, path, **body):
        return call("POST", self.url + path, body, 120)

    def sql(self, statement):
        return self.dialect.sql(statement)

    def items(self, prefix):
        return [
            one for (one,) in self.sql(f"SELECT id FROM item WHERE left(id, {len(prefix)}) = '{prefix}' ORDER BY id")
        ]

    def notes(self, prefix):
        """Without the prefix."""
        rows = self.sql(f"SELECT id FROM note WHERE left(id, {len(prefix)}) = '{prefix}' ORDER BY id")
        return [one.removeprefix(prefix) for (one,) in rows]

    def prepared(self):
        return self.dialect.prepared()

    def lock_waits(self):
        return self.dialect.lock_waits()


class Service(Program):
    def __init__(self, name, command, log, stores):
        super().__init__(name, command, log)
        self.stores = stores
        for store in stores:
            store.service = self

    def wait_until_ready(self):
        for store in self.stores:
            self.wait_for_url(f"{store.url}/readyz", START_SECONDS)


def restart(services):
    """Removes what a failed scene may have left: a crash, blocked threads, lost connections, undecided branches."""
    for service in services:
        service.watch.expect_exit()
        service.kill()
    for service in services:
        for store in service.stores:
            store.dialect.clear()
        service.start()
    for service in services:
        service.wait_until_ready()


def scene_service(language, declared, stores, coordinators, log, variables=None, variant="current", **members):
    """The process that serves the stores of one language. It is not started yet. Each store gets the `members`.

    A member may be a function of the store. A service that does not register itself gets a secret file, so its nodes
    need `secret_files.node_settings()`.
    """
    if "groups" not in members or language not in LANGUAGES:
        members.setdefault(
            "secret_file", lambda one: secret_files.file_for(one.participant, f"{one.participant}-seats")
        )
    if language in LANGUAGES:
        library = Language(language, variant)
        library.install()
        command, environment = map(library.filled, declared["command"]), library.environment()
    else:
        command, environment = map(program, declared["command"]), {}
    environment |= variables or {}
    environment["STORES"] = json.dumps(
        {
            name: {
                "port": one.port,
                "database": one.dialect.url,
                "participant": one.participant,
                "coordinators": coordinators,
                **{member: value(one) if callable(value) else value for member, value in members.items()},
            }
            for name, one in zip(declared["stores"], stores, strict=True)
        }
    )
    command = ["env", *(f"{name}={value}" for name, value in environment.items()), *command]
    return Service(f"scenes in {language} ({variant})", command, log, stores)


def sample(stores, name):
    """The stores of one of the SAMPLES, unless the environment asks for more. Samples rely on stores on MySQL."""
    if matrix.is_sampling():  # The seed has already drawn fewer stores than a sample has.
        return stores
    if os.environ.get("CONCORDAT_EVERY_STORE") or os.environ.get("CONCORDAT_STORES") or not mysqld():
        return stores
    return [store for store in stores if store.name in SAMPLES[name]]


def play(stores, name, scene, leaves_transactions_open=False, with_substitutes=False):
    """Runs `scene(store)` for all stores to which the scene applies, and reports every store that fails.

    A store also fails if one of its connections stays inside a transaction afterwards.
    """

    def attempt(store):
        try:
            scene(store)
        except Exception:  # noqa: BLE001 - the report names every store that fails
            logs = "".join(service.log_tail(5) for service in store.services())
            return f"---- {store.name}\n{traceback.format_exc(limit=-4)}{logs}"
        return None

    cast = [store for store in stores if name not in store.without]
    cast = cast if with_substitutes else players(cast)
    if not cast:
        assert os.environ.get("CONCORDAT_STORES") or matrix.libraries_left_out(), "no store takes part in this scene"
        matrix.record(f"the scene {name}")
    with ThreadPoolExecutor(max(len(cast), 1)) as pool:
        failures = {store: failure for store, failure in zip(cast, pool.map(attempt, cast), strict=True) if failure}
    if not failures and not leaves_transactions_open:
        leaks = open_transactions.find(store.dialect for store in cast)
        failures = {store: f"---- {store.name}\n{leaks[store.dialect]}" for store in cast if store.dialect in leaks}
        for database in leaks:
            database.end_sessions()  # the session may belong to a replica that does not restart
    if failures:
        try:
            restart({service for store in failures for service in store.services()})
        finally:
            pytest.fail("\n".join(failures.values()), pytrace=False)
