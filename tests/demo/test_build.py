"""The build of demo and tutorial depends only on the packages that they install."""

import json
import os
import shutil
import subprocess

import needs
import pytest
from needs import SOURCE

WITHOUT_GMOCK = "add_library(GTest::gtest INTERFACE IMPORTED)\nadd_library(GTest::gtest_main INTERFACE IMPORTED)"
DAMAGED = 'message(FATAL_ERROR "a file of this package is missing")'


def package(folder, name, text):
    """Writes a package of CMake, and returns the option that puts it in the place of the machine's own."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}Config.cmake").write_text(text)
    (folder / f"{name}ConfigVersion.cmake").write_text("set(PACKAGE_VERSION 99.0.0)\nset(PACKAGE_VERSION_COMPATIBLE 1)")
    return f"-D{name}_DIR={folder}"


@pytest.fixture
def clone(tmp_path):
    """The sources in a path with a space, with a build/ of their own."""
    folder = tmp_path / "my clone"
    folder.mkdir()
    for part in SOURCE.iterdir():
        if part.name != "build":
            (folder / part.name).symlink_to(part)
    return folder


def write(file, text):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def run(folder, *command, **variables):
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def with_usr_local(folder):
    """Goes before a command, which then sees this folder's headers and libraries as those of /usr/local."""
    needs.namespaces()
    script = 'mount --bind "$0/include" /usr/local/include && mount --bind "$0/lib" /usr/local/lib && exec "$@"'
    return "unshare", "--map-root-user", "--mount", "sh", "-c", script, folder


def compile_commands(clone, preset):
    """Returns the command for each source of the programs, without the name of the preset."""
    entries = json.loads((clone / "build" / preset / "compile_commands.json").read_text())
    return {
        entry["command"].replace(f"/build/{preset}/", "/build/demo/")
        for entry in entries
        if " -o tests/" not in entry["command"]
    }


def test_demo_and_tests_compile_alike_whatever_test_libraries_there_are(clone, tmp_path):
    """Equal commands share the compiler's cache."""
    damaged = [package(tmp_path / "damaged", name, DAMAGED) for name in ("GTest", "benchmark")]
    run(clone, "scripts/configure", "demo", *damaged)
    run(clone, "scripts/configure", "quick", package(tmp_path / "part", "GTest", WITHOUT_GMOCK))
    assert compile_commands(clone, "demo") == compile_commands(clone, "quick") != set()
    assert [file.name for file in (clone / "build").rglob("together/*.cpp") if '"build/' in file.read_text()] == []


def test_other_libraries_and_a_stale_folder_do_not_reach_the_build(clone, foreign, foreign_variables):
    for name in ("Boost", "fmt", "GTest", "benchmark", "CURL"):
        package(foreign / "lib/cmake" / name, name, DAMAGED)
    write(foreign / "lib/pkgconfig/rdkafka.pc", "Name: rdkafka\nDescription: too old\nVersion: 0.15\n")
    write(foreign / "lib/libfmt.so.9", "not a library")
    stale = "CMAKE_HOME_DIRECTORY:INTERNAL=/moved\nCMAKE_GENERATOR:INTERNAL=Unix Makefiles\n"
    write(clone / "build/release/CMakeCache.txt", stale)
    machine = with_usr_local(foreign)

    run(clone, *machine, "scripts/configure", "release", **foreign_variables)

    rules = (clone / "build/release/build.ninja").read_text()
    assert "/usr/local" not in rules and str(foreign) not in rules
    options = min(one for one in compile_commands(clone, "release") if "-Dboost=" in one).partition(" -o ")[0]
    write(clone / "probe.cpp", "#include <cstdlib>\n#include <boost/version.hpp>\nint main() {}\n")
    script = f". scripts/install/environment.sh; {options} probe.cpp && ls $LD_LIBRARY_PATH/libz.so.1"
    assert run(clone, *machine, "bash", "-ec", script, **foreign_variables).startswith("/usr/lib/")


def test_a_build_by_hand_takes_the_users_libraries(tmp_path):
    package(tmp_path / "own", "fmt", 'add_library(fmt::fmt INTERFACE IMPORTED)\nmessage(STATUS "own fmt")')
    command = ("cmake", "-GNinja", "-B", tmp_path / "build", "-DCONCORDAT_COMPONENTS=participant")
    assert "own fmt" in run(SOURCE, *command, CMAKE_PREFIX_PATH=str(tmp_path / "own"))


def test_only_objects_of_another_configuration_are_made_again(tmp_path):
    for name in ("scripts", "cmake", "CMakePresets.json"):
        (tmp_path / name).symlink_to(SOURCE / name)
    project = "cmake_minimum_required(VERSION 4.4)\nproject(small NONE)\n"
    project += "add_custom_command(OUTPUT made COMMAND touch made)\n"
    write(tmp_path / "CMakeLists.txt", project + "add_custom_target(everything ALL DEPENDS made)")
    was_made = []
    for configure in (["cmake", "--preset"], ["scripts/configure"], ["scripts/configure"]):
        run(tmp_path, *configure, "demo")
        was_made.append("Generating made" in run(tmp_path, "ninja", "-C", "build/demo"))
    assert was_made == [True, True, False]


def test_the_runner_of_the_tests_gets_debians_tools_first(tmp_path, foreign, foreign_variables):
    shutil.copytree(SOURCE / "scripts", tmp_path / "scripts", ignore=shutil.ignore_patterns("runner"))
    write(tmp_path / "scripts/runner.py", "import os\nos.system('which ninja micromamba; printenv CPATH PGOPTIONS')")
    assert run(tmp_path, "scripts/test", **foreign_variables) == f"/usr/bin/ninja\n{foreign}/bin/micromamba\n"


def test_a_clone_on_windows_has_the_same_bytes(tmp_path):
    needs.history("HEAD")
    for converts in ("true", "false"):
        options = ("-c", f"core.autocrlf={converts}", "checkout-index", "--all", f"--prefix={tmp_path}/{converts}/")
        run(SOURCE, "git", *options)
    run(tmp_path, "diff", "--recursive", "--brief", "true", "false")
