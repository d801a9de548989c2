"""The fixture of each library that starts `concordatd --dev`."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from stack import call, wait_until

pytestmark = pytest.mark.timeout(func_only=True)


def start(store, program=None, keep=False, **settings):
    answer = store.post("/node", program=program, settings=settings, keep=keep)
    assert answer.status == 200, answer.text
    return answer.json


def data_of(store):
    """The data directories of the nodes that the service has started."""
    return list(store.temporary.glob("concordat*"))


def test_nodes_start_at_the_same_time_and_leave_nothing(play_grouped):
    def scene(store):
        with ThreadPoolExecutor() as pool:
            nodes = list(pool.map(start, [store] * 2))
        for node in nodes:
            assert node.get("answers"), node
            assert f"ready for development on {node['url']}\n" in node["log"]
        assert data_of(store) == []

    play_grouped(scene, one_of_each_language=True)


def test_a_missing_program_is_one_sentence_with_the_way_out(play_grouped, tmp_path):
    def scene(store):
        error = start(store, str(tmp_path / "missing"))["error"]
        assert error.startswith(f"{tmp_path}/missing cannot be run") and "\n" not in error
        assert all(word in error for word in ("archive", "concordat-programs", "CONCORDATD", "PATH"))

    play_grouped(scene, one_of_each_language=True)


def test_a_node_that_does_not_start_shows_its_log(play_grouped):
    def scene(store):
        error = start(store, **{"transactions.default_timeout": "soon"})["error"]
        assert "status 2" in error and "transactions.default_timeout (flag): is not a duration" in error
        assert data_of(store) == []

    play_grouped(scene, one_of_each_language=True)


def test_a_killed_test_leaves_no_node(play_grouped):
    def scene(store):
        url = start(store, keep=True)["url"]
        assert call("GET", f"{url}/readyz").status == 200
        assert len(data_of(store)) == 1
        store.service.watch.expect_exit()
        store.service.process.kill()  # only this process, and not its children
        wait_until(lambda: not data_of(store), "the node has stopped, and has deleted its data")

    play_grouped(scene, one_of_each_language=True)
