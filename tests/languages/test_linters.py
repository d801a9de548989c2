"""The libraries' linters and type checkers. They need no node and no database. scripts/lint.py checks Python.

They run in the cached build, whose path is the same for all clones, so that their own caches apply.
"""

import subprocess

import pytest
from language import Language

pytestmark = pytest.mark.timeout(1500)  # without a cache, Go's linters compile the standard library first

GO_SERVICES = "tests/languages/go"
each_go_module = pytest.mark.parametrize(
    "module",
    [
        "participant-sdk/go",
        "participant-sdk/go/franz",
        "participant-sdk/go/examples",
        "participant-sdk/go/tests",
        "participant-sdk/examples/purchase/stock",
        GO_SERVICES,
    ],
)


def built(name):
    language = Language(name)
    language.install()
    return language


def check(folder, *command):
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        pytest.fail(done.stdout + done.stderr, pytrace=False)


@pytest.fixture(scope="module")
def go():
    go = built("go")
    check(go.copy / GO_SERVICES, "go", "build", "-o", go.build / "bin", "tool")
    return go


def test_javac_has_no_warning():
    """Each pom.xml has -Xlint and -Werror."""
    built("java")


def test_tsc_accepts_the_types():
    built("typescript")


def test_eslint():
    check(built("typescript").build / "work", "../node_modules/.bin/eslint", "--cache", "--max-warnings=0", ".")


@each_go_module
def test_go_vet(go, module):
    """It also rejects what the standard library has gained after the version in go.mod."""
    check(go.copy / module, "go", "vet", "./...")


@each_go_module
def test_staticcheck(go, module):
    check(go.copy / module, go.build / "bin/staticcheck", "./...")
