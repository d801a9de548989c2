"""A plugin of pytest that frees the temporary folders of tests that have passed.

Each node allocates a segment of 64 MiB, so the folders of one job can fill a disk. pytest's own
`tmp_path_retention_policy` removes a folder before the fixtures that came earlier have stopped their processes, and
gives its name to the next test.
"""

import shutil
from pathlib import Path

import pytest

_HAS_FAILED = pytest.StashKey[bool]()
_SHARED = pytest.StashKey[Path]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed:
        item.stash[_HAS_FAILED] = item.session.stash[_HAS_FAILED] = True
    if call.when == "teardown":
        fixtures = getattr(item, "funcargs", {})
        if "tmp_path_factory" in fixtures:
            item.session.stash[_SHARED] = fixtures["tmp_path_factory"].getbasetemp()
        if "tmp_path" in fixtures and _HAS_FAILED not in item.stash:
            _empty(fixtures["tmp_path"])
    return report


@pytest.hookimpl(trylast=True)  # after the last fixtures have ended
def pytest_sessionfinish(session, exitstatus):
    if exitstatus == pytest.ExitCode.OK and _SHARED in session.stash and _HAS_FAILED not in session.stash:
        _empty(session.stash[_SHARED])


def _empty(folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(mode=0o700, exist_ok=True)
