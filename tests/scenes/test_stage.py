"""Tests of stage.py and samples.py."""

import json

import pytest
import stage
from language import FOLDER
from samples import SAMPLES

pytestmark = pytest.mark.timeout(func_only=True)


def test_a_scene_without_a_store_fails_in_a_full_run(monkeypatch):
    monkeypatch.delenv("CONCORDAT_STORES", raising=False)
    with pytest.raises(AssertionError, match="no store takes part"):
        stage.play([], "", print)


@pytest.mark.parametrize("sample", SAMPLES)
def test_a_sample_has_each_library_on_each_database(sample):
    pairs = {
        f"{path.parent.name}/{name}": (path.parent.name, stage.kind_of(store))
        for path in FOLDER.glob("*/scenes.json")
        for name, store in json.loads(path.read_text(encoding="utf-8"))["stores"].items()
    }
    assert {pairs[name] for name in SAMPLES[sample]} == set(pairs.values())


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
