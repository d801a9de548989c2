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


def test_a_new_build_keeps_all_recent_ones():
    recent = [build(f"recent-{number}") for number in range(5)]
    assert all(map(is_made, recent)) and is_made(build())
    assert all(one.folder.exists() for one in recent)


def test_a_new_build_keeps_only_the_last_used_of_the_old_ones():
    old = [build(f"old-{number}") for number in range(5)]
    assert all(map(is_made, old))
    for number, one in enumerate(old):
        os.utime(one.folder, (number, number))
    assert not is_made(old[0]) and is_made(build())
    assert [one.folder.exists() for one in old] == [True, False, False, True, True]
