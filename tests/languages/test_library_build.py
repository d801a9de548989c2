"""The cache of the libraries' builds never gives a stale or a partial build."""

import os

import library_build
import pytest
from library_build import Build


@pytest.fixture(autouse=True)
def empty_cache(monkeypatch, tmp_path):
    monkeypatch.setattr(library_build, "CACHE", tmp_path)


def build(name="a", content=b"1", recipe="compiler 1"):
    return Build("library", {name: content}, recipe)


def is_made(one):
    calls = []
    one.ensure(lambda: calls.append(one))
    return bool(calls)


@pytest.mark.parametrize("change", [{"name": "b"}, {"content": b"2"}, {"recipe": "compiler 2"}])
def test_only_a_changed_input_builds_again(change):
    assert [is_made(build()), is_made(build(**change)), is_made(build())] == [True, True, False]


def test_a_failed_build_leaves_nothing_to_the_next():
    def fail():
        (build().folder / "half").touch()
        raise OSError

    with pytest.raises(OSError):
        build().ensure(fail)
    assert is_made(build()) and not (build().folder / "half").exists()


def test_a_build_is_made_again_without_a_borrowed_file(tmp_path):
    (jar := tmp_path / "a.jar").touch()
    build().ensure(lambda: (build().folder / "borrowed").write_text(str(jar)))
    assert not is_made(build())
    jar.unlink()
    assert is_made(build())


def test_a_new_build_removes_only_unused_ones():
    used, unused = build("used"), build("unused")
    assert is_made(used) and is_made(unused)
    for one in (used, unused):
        os.utime(one.folder, (0, 0))
    assert not is_made(used) and is_made(build())
    assert (used.folder.exists(), unused.folder.exists()) == (True, False)
