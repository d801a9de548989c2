"""The build of demo and tutorial depends only on the packages that they install."""

import subprocess

import pytest
from needs import SOURCE

WITHOUT_GMOCK = "add_library(GTest::gtest INTERFACE IMPORTED)\nadd_library(GTest::gtest_main INTERFACE IMPORTED)"
DAMAGED = 'message(FATAL_ERROR "a file of this package is missing")'


def package(folder, name, text):
    """Writes a package of CMake, and returns the option that puts it in the place of the machine's own."""
    (folder / f"{name}Config.cmake").write_text(text)
    (folder / f"{name}ConfigVersion.cmake").write_text("set(PACKAGE_VERSION 1.12.1)\nset(PACKAGE_VERSION_COMPATIBLE 1)")
    return f"-D{name}_DIR={folder}"


@pytest.mark.parametrize(
    ("preset", "packages"),
    [("demo", {"GTest": DAMAGED, "benchmark": DAMAGED}), ("release", {"GTest": WITHOUT_GMOCK})],
)
def test_the_programs_need_no_test_library(tmp_path, preset, packages):
    options = [package(tmp_path, name, text) for name, text in packages.items()]
    command = ["cmake", "--preset", preset, "-B", tmp_path / "build", *options]
    done = subprocess.run(command, cwd=SOURCE, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
