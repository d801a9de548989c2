"""Tests of stage.py, samples.py and retries.py."""

import json

import needs
import open_transactions
import psycopg
import pytest
import retries
import stage
from dialects import DIALECTS
from language import FOLDER
from samples import SAMPLES

pytestmark = pytest.mark.timeout(func_only=True)


def test_a_scene_without_a_store_fails_in_a_full_run(monkeypatch):
    for name in ("CONCORDAT_STORES", "CONCORDAT_UNCHANGED"):
        monkeypatch.delenv(name, raising=False)
    with pytest.raises(AssertionError, match="no store takes part"):
        stage.play([], "", print)


def test_each_draw_keeps_all_scenes_databases_and_clients_of_each_language(monkeypatch):
    def coverage(stores):
        joining = [one for one in stores.values() if stage.kind_of(one) != "mariadb"]
        return (
            set.intersection(*({*one.get("without", {}), *one.get("lacks", {})} for one in joining)),
            {stage.kind_of(one) for one in stores.values() if not one.get("is_substitute")},
            {name for name, one in stores.items() if one.get("client")},
        )

    for name in ("CONCORDAT_STORES", "CONCORDAT_UNCHANGED", "CONCORDAT_REPORTS"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("CONCORDAT_SAMPLE", "1")
    whole = {language: coverage(one["stores"]) for language, one in stage.declarations().items()}
    for seed in range(30):
        monkeypatch.setenv("CONCORDAT_SEED", str(seed))
        assert {language: coverage(one["stores"]) for language, one in stage.drawn_declarations().items()} == whole


@pytest.mark.parametrize(
    ("limit", "failures", "passes", "lines"), [(0, 1, True, 1), (0, 3, False, 2), (3600, 1, False, 0)]
)
def test_a_retry_needs_a_time_limit_and_is_recorded(request, monkeypatch, tmp_path, limit, failures, passes, lines):
    monkeypatch.setenv("CONCORDAT_REPORTS", str(tmp_path))
    (tmp_path / "retries").touch()
    assert retries.succeeds("go/sql", [True, *[False] * failures].pop, limit=limit) == passes
    assert (tmp_path / "retries").read_text(encoding="utf-8") == f"{request.node.nodeid} go/sql\n" * lines


@pytest.mark.parametrize("sample", SAMPLES)
def test_a_sample_has_each_library_on_each_database(sample):
    pairs = {
        f"{path.parent.name}/{name}": (path.parent.name, stage.kind_of(store))
        for path in FOLDER.glob("*/scenes.json")
        for name, store in json.loads(path.read_text(encoding="utf-8"))["stores"].items()
    }
    assert {pairs[name] for name in SAMPLES[sample]} == set(pairs.values())


@pytest.mark.parametrize(
    ("kind", "begin", "end"),
    [
        *((kind, ["BEGIN"], ["COMMIT"]) for kind in DIALECTS),
        *((kind, ["SET autocommit = 0", "SELECT * FROM item"], ["ROLLBACK"]) for kind in ("mysql", "mariadb")),
        ("mysql", ["XA START 'leak'"], ["XA END 'leak'", "XA ROLLBACK 'leak'"]),
        ("mysql", ["XA START 'leak'", "INSERT INTO item VALUES (1)", "XA END 'leak'"], ["XA PREPARE 'leak'"]),
    ],
)
def test_a_session_is_found_until_its_transaction_ends(server_of, monkeypatch, kind, begin, end):
    if kind == "mysql":
        needs.mysql()
    server, name = server_of(kind), f"leak_{stage.new_id()}"
    server.create_database(name)
    database = DIALECTS[kind](server, name)
    database.sql("CREATE TABLE item (id int)")
    with psycopg.connect(database.url, autocommit=True) if kind == "postgresql" else server.connect(name) as session:
        for statement in begin:
            session.cursor().execute(statement)
        with monkeypatch.context() as impatient:
            impatient.setattr(open_transactions, "DEADLINE_SECONDS", 0)
            stage.wait_until(lambda: open_transactions.find([database]), "the session is found")
        for statement in end:
            session.cursor().execute(statement)
        assert open_transactions.find([database]) == {}
    if "XA PREPARE 'leak'" in end:
        database.end("ROLLBACK", "'leak'")


def test_a_failed_scene_leaves_nothing_to_the_next(stores):
    service = min(stores, key=lambda store: not store.name.startswith("go/")).service  # it starts soonest
    pid = service.pid

    def fail(store):
        xid = stage.new_id()
        store.prepare(xid, ["insert", xid])
        raise RuntimeError("as the scene says")

    def work(store):
        assert store.dialect.undecided() == []
        assert store.work("commit-one-phase", stage.new_id()).member("outcome") == "committed"

    with pytest.raises(pytest.fail.Exception, match="as the scene says"):
        stage.play(service.stores, "", fail)
    assert service.pid != pid
    stage.play(service.stores, "", work)
