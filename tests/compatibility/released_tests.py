"""Runs a release's own tests in a checkout of that release, in which today's product has replaced its own."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import needs
import released
from language import LANGUAGES
from library_build import files_of_tree
from runner import results
from stack import SOURCE

_EXPECTED = tomllib.loads(Path(__file__).with_name("accepted_failures.toml").read_text(encoding="utf-8"))
ACCEPTED, COUNTS = _EXPECTED.get("failure", []), _EXPECTED["counts"]

_PRODUCT = [*(f"participant-sdk/{name}" for name in LANGUAGES), "migrations", "package.json"]
# Go refuses to build unless all modules require the same version of the library.
_MANIFESTS = ["tests/languages/go/go.mod", "tests/languages/go/go.sum"]
# The tests demand that this describes every field of an answer, also one that was added later.
# test_released_surface.py compares the API with its released description.
_DESCRIPTIONS = ["openapi.yaml"]
_OF_THE_RELEASE = re.compile(r"participant-sdk/\w+/(tests|examples)/(?!go\.(mod|sum)$).*|.*_test\.go")


def check_out(commit, tree):
    needs.history(commit)
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", SOURCE, tree], check=True)
    subprocess.run(["git", "-C", tree, "checkout", "--quiet", commit], check=True)
    for name in subprocess.check_output(["git", "-C", tree, "ls-files", *_PRODUCT], text=True).splitlines():
        if not _OF_THE_RELEASE.fullmatch(name):
            (tree / name).unlink()
    for name, content in files_of_tree(_PRODUCT + _MANIFESTS + _DESCRIPTIONS).items():
        if not _OF_THE_RELEASE.fullmatch(name):
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_bytes(content)
    # The release's Maven projects ask for the library by its version.
    pom, version = tree / "participant-sdk/java/pom.xml", released.VERSIONS[commit]
    numbered = re.sub(r"(concordat-sdk</artifactId>\s*<version>)[^<]+", rf"\g<1>{version}", pom.read_text("utf-8"))
    pom.write_text(numbered, "utf-8")
    (tree / "build").mkdir()
    for folder in ("tools", "venv"):
        (tree / "build" / folder).symlink_to(SOURCE / "build" / folder)


def run(tree, arguments, reports):
    """Returns the results of pytest, and of the suites that its tests start. They run today's programs."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment |= {"CONCORDAT_SOURCE_DIR": str(tree), "CONCORDAT_REPORTS": str(reports), "CONCORDAT_SAMPLE": ""}
    outer = reports / "pytest.xml"
    command = [sys.executable, "-m", "pytest", "-q", "--timeout=600", "--tb=short", f"--junitxml={outer}", *arguments]
    code = subprocess.run(command, cwd=tree, env=environment, check=False).returncode
    assert code in (0, 1), "pytest has not run all tests"
    of_pytest, total = results.of_junit(outer, "pytest"), results.Result()
    for file in sorted(reports.glob("*/*.xml")):
        total.add(results.of_junit(file, file.name))
    # The test that has started a suite only repeats the suite's failures.
    if not (total.failed and len(of_pytest.times) == 1):
        total.add(of_pytest)
    return total


def compare(problems, accepted):
    """Returns the problems that no entry accepts, and the accepted tests that have not failed."""
    failed = {problem.removeprefix(results.FAILED) for problem in problems}
    names = {name for entry in accepted for name in entry["tests"]}
    return sorted(failed - names), sorted(names - failed)
