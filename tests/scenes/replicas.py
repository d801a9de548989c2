"""Further scene services, for scenes, campaigns and benchmarks that need their own processes."""

import contextlib
import subprocess

import stage
from language import LANGUAGES
from stack import free_ports, program

USUAL_STORES = {"cpp": "statements", "go": "pgx", "java": "jpa", "python": "django", "typescript": "typeorm"}


def create_template(postgres, more=""):
    """Creates the database `scenes`, of which each store gets a copy."""
    postgres.create_database("scenes")
    apply = [program("concordat"), "schema", "apply", "--database", postgres.url("scenes")]
    subprocess.run(apply, check=True, timeout=60, stdout=subprocess.DEVNULL)
    tables = f"{stage.TABLES};{more}"
    subprocess.run([postgres.binaries / "psql", "-Xqc", tables, postgres.url("scenes")], check=True, timeout=60)


def start(store):
    store.service.start()
    store.service.wait_for_url(f"{store.url}/readyz", stage.START_SECONDS)


def replicas(language, name, role, count, server, coordinators, folder, **options):
    """Starts `count` processes of the participant LANGUAGE-ROLE, which share a new database.

    `options` are those of `scene_service`.
    """
    declared = stage.declarations()[language]
    declared |= {"stores": {name: declared["stores"][name]}}
    stores = [stage.Store(language, role, declared["stores"][name], port, server, None) for port in free_ports(count)]
    stores[0].dialect.create()
    for number, store in enumerate(stores):
        log = folder / f"{store.participant}-{number}.log"
        store.service = stage.scene_service(language, declared, [store], coordinators, log, **options)
        start(store)
    return stores


@contextlib.contextmanager
def library_stores(kinds, server_of, group, coordinator, folder, suffix, create):
    """Starts a store of each library but C++ on each of these kinds of server, and does not wait for readiness.

    `create(store)` creates the database, and returns the URL for the service.
    """
    everything = []
    with contextlib.ExitStack() as running:
        for language, declared in stage.declarations().items():
            by_kind = {stage.kind_of(store): (name, store) for name, store in reversed(declared["stores"].items())}
            chosen = dict(one for kind, one in by_kind.items() if kind in kinds)
            if language not in LANGUAGES or not chosen:
                continue
            stores = [
                stage.Store(language, name, store, port, server_of(stage.kind_of(store)), group, suffix)
                for (name, store), port in zip(chosen.items(), free_ports(len(chosen)), strict=True)
            ]
            urls = {store: create(store) for store in stores}
            arguments = declared | {"stores": chosen}, stores, [coordinator], folder / f"{language}.log"
            service = stage.scene_service(language, *arguments, database=urls.get)
            service.start()
            running.callback(service.kill)
            everything += stores
        yield everything
