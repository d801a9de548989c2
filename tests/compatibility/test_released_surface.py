"""Today's product keeps what the last release's manual shows. The same reader derives both sides from the code."""

import re
import subprocess

import needs
import pytest
import released
import surface_cpp
import surface_metrics
import surface_programs
import surface_schemas
import surface_sql
from deliberate_changes import ENTRIES, require_entries
from language import LANGUAGES
from mysql_server import MysqlServer
from postgres import UNSYNCED, PostgresCluster
from released_manual import LAST, shown
from stack import SOURCE, Cluster, build_directory, call
from surface import breaks

# The other parts are a part of the manual themselves, or have a complete page in it.
PARTLY_SHOWN = ("cpp", "postgresql", "mysql")


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    needs.history(LAST.commit)
    folder = tmp_path_factory.mktemp("released")
    archive = subprocess.check_output(["git", "-C", SOURCE, "archive", LAST.commit, ":!tests", ":!docs"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return folder, SOURCE


@pytest.fixture(scope="module")
def programs():
    return released.build(LAST.commit, *surface_programs.PROGRAMS), build_directory() / "bin"


@pytest.fixture
def compare(request):
    def check(surfaces, *known):
        """`known` are offers of the release. A reader that finds nothing would otherwise pass."""
        old, new = surfaces
        assert [line for line in known if line not in old.offers] == []
        part, found = request.node.name.removeprefix("test_"), breaks(old, new)
        require_entries(part, shown(found) if part in PARTLY_SHOWN else found)

    return check


def texts(sources, path):
    return [(source / path).read_text(encoding="utf-8") for source in sources]


def test_cpp(compare, sources):
    compare(
        (surface_cpp.declarations(source / "participant-sdk/include") for source in sources),
        "concordat::Service::Service(ServiceOptions)",
        "concordat::ServiceOptions::registers defaults to true",
    )


def test_api(compare, sources):
    compare(map(surface_schemas.api, texts(sources, "openapi.yaml")), "received Problem always has code")


def test_charts(compare, sources):
    compare((surface_schemas.charts(source / "helm") for source in sources), "concordat.replicas defaults to 3", "shop")


def test_commands(compare, programs):
    compare(
        map(surface_programs.commands, programs),
        "concordat lock run takes LOCK as argument 1",
        "concordatd --member can be repeated",
        "order-service --coordinator reads SERVICE_COORDINATORS",
    )


def test_settings(compare, programs):
    compare(map(surface_programs.settings, programs), "concordatd.api.listen", "concordat-relay.database.timeout")


def test_metrics(compare, sources):
    compare(
        map(surface_metrics.metrics, sources),
        "node concordat_raft_peer_connected has the label peer",
        "relay concordat_outbox_age_seconds is a histogram",
        "service concordat_inbox_records_total has result=parked",
        *(f"{language} concordat_branch_votes_total" for language in surface_metrics.LIBRARIES),
    )


def test_postgresql(compare, sources):
    with PostgresCluster(settings=UNSYNCED) as server:
        compare(
            (surface_sql.postgresql(server, bundle) for bundle in texts(sources, "migrations/participant.sql")),
            "concordat_publish(topic text, payload text) returns uuid",
            "concordat_outbox has the column topic text",
        )


def test_mysql(compare, sources):
    with MysqlServer("mariadb") as server:
        compare(
            (surface_sql.mysql(server, bundle) for bundle in texts(sources, "migrations/participant-mysql.sql")),
            "concordat_reason_1(INOUT mediumtext, IN int(11))",
            "concordat_outbox",
        )


def test_each_entry_names_only_parts_that_are_compared():
    parts = {name.removeprefix("test_") for name in globals()} | set(LANGUAGES)
    assert [name for name, entry in ENTRIES.items() if not set() < entry["breaks"].keys() <= parts] == []


def test_the_reader_of_metrics_finds_all_that_the_manual_lists():
    page = (SOURCE / "docs/reference/metrics.md").read_text(encoding="utf-8")
    read = {line.split()[1] for line in surface_metrics.metrics(SOURCE).offers if " is a " in line}
    assert read == set(re.findall(r"^\| `(concordat_\w+)", page, re.MULTILINE))


def test_the_reader_of_metrics_finds_all_that_a_node_shows(tmp_path):
    with Cluster(1, tmp_path) as cluster:
        cluster.start()
        text = call("GET", f"{cluster.urls[0]}/metrics").text
    shown = set()
    for name, kind, samples in re.findall(r"# TYPE (\w+) (\w+)\n((?:\w.*\n)*)", text):
        labels = set(re.findall(r'(\w+)="', samples)) - {"le"}
        shown |= {f"node {name} is a {kind}", *(f"node {name} has the label {label}" for label in labels)}
    assert "node concordat_build_info has the label version" in shown
    assert shown - surface_metrics.metrics(SOURCE).offers == set()
