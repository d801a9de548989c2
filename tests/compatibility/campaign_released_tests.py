"""The tests of the last release pass with today's product, except those that accepted_failures.toml explains."""

import pytest
import released_tests
from language import LANGUAGES
from released_manual import LAST

# The arguments of pytest in the release's tree. Python has its tests for MySQL among the others.
SUITES = {
    **{name: [f"tests/languages/test_languages.py::test_its_own_tests_pass[{name}]"] for name in LANGUAGES},
    "go-mysql": ["tests/languages/test_go_servers.py::test_its_own_tests_pass"],
    "java-mysql": ["tests/languages/test_java_mysql.py::test_java_on_mysql"],
    "typescript-mysql": ["tests/languages/test_typescript_mysql.py::test_typescript_on_mysql"],
    "api": ["tests/integration/api", "--dist=worksteal", "--numprocesses=4"],
}


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    released_tests.check_out(LAST.commit, folder)
    return folder


@pytest.mark.parametrize("suite", SUITES)
def test_only_the_accepted_tests_fail(suite, tree, tmp_path):
    result = released_tests.run(tree, SUITES[suite], tmp_path)
    print(f"\n{LAST.version}, {suite}: {result.passed} passed, {result.failed} failed", *result.problems, sep="\n  ")
    accepted = [one for one in released_tests.ACCEPTED if one["suite"] == suite]
    unexplained, not_failing = released_tests.compare(result.problems, accepted)
    assert not unexplained, "a program of that release may be broken"
    assert not not_failing, "remove these from accepted_failures.toml"
    assert result.passed and not result.missing
    if accepted:  # Its exit code cannot show then whether the suite has stopped halfway.
        assert result.passed + result.failed == released_tests.COUNTS[suite]
