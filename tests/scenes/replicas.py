"""Scene services with one store each, for campaigns and benchmarks that need whole processes."""

import subprocess

import stage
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
