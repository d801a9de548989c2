"""The SDK as a service's author meets it: installed, found by CMake, used from a project of its own; and the
content of the Debian packages."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import snippets

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
BUILD = Path(os.environ["CONCORDAT_BUILD_DIR"])
EXAMPLES = SOURCE / "participant-sdk/examples/short"  # docs/sdk/cpp.md links to them


def run(*command: str | Path, cwd: Path) -> str:
    done = subprocess.run(
        [str(word) for word in command], cwd=cwd, capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def documented_programs(folder: Path) -> list[Path]:
    """What stands in the documentation with its includes, written into files."""
    files = []
    for page in sorted((SOURCE / "docs").rglob("*.md")):
        for number, program in enumerate(filter(snippets.is_program, snippets.of(page))):
            files.append(folder / f"{page.stem}-{number}.cpp")
            files[-1].write_text(program, encoding="utf-8")
    return files


def test_a_separate_project_builds_and_runs_against_the_installed_sdk(installed, tmp_path):
    """Every component is found, its header and the documented programs compile with strict warnings, and the program links and runs."""
    documented = documented_programs(tmp_path)
    # The copies have the same relative paths in every clone, so ccache finds their objects.
    project = shutil.copytree(SOURCE / "tests/package/consumer", tmp_path / "project")
    documented += sorted(shutil.copytree(EXAMPLES, tmp_path / "examples").glob("*.cpp"))
    assert {file.stem for file in documented} >= {
        "cpp-0", "consumer", "coroutine", "inventory_test", "job", "on_mysql", "parts", "payments", "wallet"}
    documented.append(tmp_path / "fragments.cpp")
    documented[-1].write_text(snippets.fragments_of(SOURCE / "docs"), encoding="utf-8")
    run("cmake", "-S", project, "-B", tmp_path, "-G", "Ninja",
        f"-DCMAKE_CXX_COMPILER_LAUNCHER={'ccache' if shutil.which('ccache') else ''}",
        f"-DCMAKE_PREFIX_PATH={installed}", f"-DDOCUMENTED={';'.join(map(str, documented))}", cwd=SOURCE)
    # Paths are taken relative to the folder of this run, so that ccache knows the files in the next one.
    run("env", f"CCACHE_BASEDIR={tmp_path.parent}", "cmake", "--build", tmp_path, cwd=SOURCE)
    assert run(tmp_path / "consumer", cwd=tmp_path) == "ready\n"


def test_the_consumer_of_the_documentation_is_the_tested_one():
    program = (SOURCE / "participant-sdk/examples/shipping/consumer.cpp").read_text(encoding="utf-8")
    assert program in snippets.of(SOURCE / "docs/sdk/cpp.md")


def test_the_wallet_of_the_documentation_is_short():
    """With two-phase commit, a step and its undo it has at most 35 lines, and main() at most 6."""
    wallet = (EXAMPLES / "wallet.cpp").read_text(encoding="utf-8")
    assert len(wallet.splitlines()) <= 35
    assert len(wallet[wallet.index("int main("):].splitlines()) <= 6


@pytest.mark.parametrize("library", ["boost", "fmt"])
def test_the_sdk_has_its_own_copy(library, installed):
    """A linker takes one function of each name, so a service with another version would run the SDK's, or the SDK the service's."""
    archives = sorted((installed / "lib").glob("*.a"))
    symbols = run("nm", "--format=posix", *archives, cwd=installed)
    assert f"concordat_{library}" in symbols
    assert re.findall(rf"^(?:\S*{len(library)})?{library}\S*", symbols, re.MULTILINE) == []  # names of C++, and of C
    assert "\nasio_" not in symbols


@pytest.fixture(scope="module")
def client_alone(tmp_path_factory) -> Path:
    """Configured without the rest. Its libraries are those of the whole build, which took the same sources."""
    build, prefix = tmp_path_factory.mktemp("alone"), tmp_path_factory.mktemp("alone-prefix")
    unneeded = ("Protobuf", "GTest", "spdlog", "CLI11", "yaml-cpp", "fmt", "nlohmann_json")
    run("env", "PKG_CONFIG_LIBDIR=/nowhere", "cmake", "-S", SOURCE, "-B", build, "-G", "Ninja", "-DCONCORDAT_COMPONENTS=client",
        *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in unneeded), cwd=build)
    archives = re.findall(r"Linking CXX static library (\S+)", run("ninja", "-n", cwd=build))
    assert {Path(archive).name for archive in archives} == {
        f"libconcordat_{name}.a" for name in ("client", "tracing", "transport", "wire")}
    (build / "lib").mkdir(exist_ok=True)
    for archive in archives:
        shutil.copy(BUILD / archive, build / archive)
    run("cmake", "--install", build, "--prefix", prefix, cwd=build)
    return prefix


def test_the_client_is_installed_alone(client_alone, tmp_path):
    """A program finds it by pkg-config, with all libraries that it needs; CMake refuses a component that was not built."""
    (tmp_path / "main.cpp").write_text(
        "#include <concordat/client.hpp>\n"
        "int main() { return concordat::Client({.coordinators = {\"none\"}}).submit({}).has_value(); }\n", encoding="utf-8")
    given = f"PKG_CONFIG_PATH={client_alone / 'lib/pkgconfig'}"
    flags = run("env", given, "pkg-config", "--cflags", "--libs", "concordat-client", cwd=tmp_path).split()
    run("g++", "-std=c++23", "main.cpp", *flags, "-o", "service", cwd=tmp_path)
    run(tmp_path / "service", cwd=tmp_path)
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\n"
        "find_package(concordat CONFIG REQUIRED COMPONENTS client OPTIONAL_COMPONENTS participant)\n"
        'message(STATUS "participant: ${concordat_participant_FOUND}")\n', encoding="utf-8")
    told = run("cmake", "-S", tmp_path, "-B", tmp_path / "build", f"-DCMAKE_PREFIX_PATH={client_alone}", cwd=tmp_path)
    assert re.search(r"participant: *$", told, re.MULTILINE), told


def test_a_component_has_a_file_for_pkg_config(installed, tmp_path):
    """Each names modules that exist, and archives that are installed."""
    files = sorted((installed / "lib/pkgconfig").glob("concordat-*.pc"))
    assert [file.stem for file in files] == [
        f"concordat-{name}" for name in ("client", "inbox", "mysql", "mysql_inbox", "opentelemetry",
                                         "outbox", "participant", "postgres", "service")]
    for file in files:
        flags = run("env", f"PKG_CONFIG_PATH={file.parent}", "pkg-config", "--libs", file.stem, cwd=tmp_path).split()
        own = [flag.removeprefix("-l") for flag in flags if flag.startswith("-lconcordat")]
        assert own and all((installed / f"lib/lib{name}.a").is_file() for name in own), flags


def test_only_users_of_mysql_need_its_library(installed, package_files, tmp_path):
    """A project of other components configures without it, and only the packages with programs depend on it."""
    hidden = tmp_path / "libmariadb.pc"
    hidden.write_text("Name: libmariadb\nDescription: too old to count\nVersion: 0\n", encoding="utf-8")
    for components, succeeds in (("postgres service", True), ("mysql", False)):
        (tmp_path / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\n"
            f"find_package(concordat CONFIG REQUIRED COMPONENTS {components})\n"
            "add_executable(service main.cpp)\ntarget_link_libraries(service PRIVATE concordat::service)\n", encoding="utf-8")
        (tmp_path / "main.cpp").touch()
        done = subprocess.run(["env", f"PKG_CONFIG_PATH={tmp_path}", "cmake", "-S", tmp_path, "-B", tmp_path / "build",
                               f"-DCMAKE_PREFIX_PATH={installed}"], capture_output=True, text=True, timeout=100, check=False)
        assert (done.returncode == 0) == succeeds, done.stderr
    for package in package_files.values():
        depends = run("dpkg-deb", "--field", package, "Depends", cwd=tmp_path)
        assert ("mariadb" in depends) != package.name.startswith("concordat-sdk-dev"), package


def test_a_project_with_another_libpqxx_is_refused(installed, tmp_path):
    """Its classes are part of the SDK's functions: the program would not link, or crash."""
    (tmp_path / "libpqxx.pc").write_text("Name: libpqxx\nDescription: another\nVersion: 8.99\n", encoding="utf-8")
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\n"
        "find_package(concordat CONFIG REQUIRED COMPONENTS postgres)\n", encoding="utf-8")
    done = subprocess.run(
        ["env", f"PKG_CONFIG_PATH={tmp_path}", "cmake", "-S", tmp_path, "-B", tmp_path / "build", f"-DCMAKE_PREFIX_PATH={installed}"],
        capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode != 0
    assert re.search(r"built\s+with\s+libpqxx\s+\d+\.\d+,\s+and\s+this\s+project\s+has\s+8\.99", done.stderr), done.stderr


@pytest.mark.parametrize(("wanted", "is_found"), [("0.9", "1"), ("0.10", "1"), ("100.0", "0")])
def test_the_version_of_the_package_compares_as_numbers(wanted, is_found, tmp_path):
    shutil.copy(BUILD / "concordat-config-version.cmake", tmp_path)
    (tmp_path / "concordat-config.cmake").touch()
    (tmp_path / "find.cmake").write_text(
        f'find_package(concordat {wanted} CONFIG QUIET PATHS . NO_DEFAULT_PATH)\nmessage(STATUS "${{concordat_FOUND}}")\n',
        encoding="utf-8")
    assert run("cmake", "-P", "find.cmake", cwd=tmp_path) == f"-- {is_found}\n"


def test_another_project_takes_the_client_alone(tmp_path):
    """By FetchContent: without the libraries of the coordinator, the databases and the tests, and in the language that it needs."""
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\n"
        "include(FetchContent)\n"
        f'FetchContent_Declare(concordat SOURCE_DIR "{SOURCE}")\n'
        "set(CONCORDAT_COMPONENTS client)\n"
        "FetchContent_MakeAvailable(concordat)\n"
        "add_executable(service main.cpp)\n"
        "target_link_libraries(service PRIVATE concordat::client)\n", encoding="utf-8")
    (tmp_path / "main.cpp").write_text(
        '#include <concordat/client.hpp>\nint main() { return concordat::Xid::random().value().empty(); }\n', encoding="utf-8")
    missing = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("Protobuf", "GTest", "spdlog", "CLI11", "yaml-cpp")]
    run("env", "PKG_CONFIG_LIBDIR=/nowhere", "cmake", "-S", tmp_path, "-B", tmp_path / "build", "-G", "Ninja", *missing, cwd=tmp_path)
    run("cmake", "--build", tmp_path / "build", "--target", "CMakeFiles/service.dir/main.cpp.o", cwd=tmp_path)


@pytest.mark.parametrize(("component", "others"), [
    ("participant", set()), ("postgres", {"participant"}), ("service", {"client", "participant", "postgres"}),
    ("outbox", set()), ("inbox", {"kafka", "inbox_loop"}),
    ("mysql_inbox", {"kafka", "inbox_loop", "mysql", "mysql_schema", "participant"})])
@pytest.mark.sampled("component", "others", keep=2)
def test_each_component_can_be_fetched_alone(component, others, tmp_path):
    """CMake finds the libraries that it needs, and compiles nothing else of the SDK."""
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\ninclude(FetchContent)\n"
        f'FetchContent_Declare(concordat SOURCE_DIR "{SOURCE}")\n'
        f"set(CONCORDAT_COMPONENTS {component})\nFetchContent_MakeAvailable(concordat)\n", encoding="utf-8")
    run("cmake", "-S", tmp_path, "-B", tmp_path / "build", "-G", "Ninja", cwd=tmp_path)
    targets = run("ninja", "-t", "targets", "all", cwd=tmp_path / "build")
    archives = re.findall(r"^lib/libconcordat_(\w+)\.a:", targets, re.MULTILINE)
    assert set(archives) == {component, *others, "tracing", "transport", "wire"}
    unneeded = "pqxx" if "mysql" in component else "mariadb"
    assert f"CONCORDAT_PKG_{unneeded}" not in (tmp_path / "build/CMakeCache.txt").read_text(encoding="utf-8")
    # Otherwise the component warns that it does not link itself.
    commands = run("ninja", "-t", "commands", f"concordat_{component}", cwd=tmp_path / "build").splitlines()
    own = [command for command in commands if f"/concordat_{component}.dir/" in command and " -c " in command]
    assert own and all(f"-DCONCORDAT_LINKED_{component.upper()} " in command for command in own)


def test_an_unknown_component_is_refused(installed, tmp_path):
    """A typing error in COMPONENTS must not configure."""
    project = tmp_path / "project"
    project.mkdir()
    (project / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(x CXX)\n"
        "find_package(concordat CONFIG REQUIRED COMPONENTS participants)\n", encoding="utf-8")
    done = subprocess.run(
        ["cmake", "-S", project, "-B", tmp_path / "build", f"-DCMAKE_PREFIX_PATH={installed}"],
        capture_output=True, text=True, timeout=100, check=False)
    assert done.returncode != 0
    assert "participants" in done.stderr


def test_a_forgotten_component_is_named_at_the_call(installed, tmp_path):
    """Before the linker says that something is undefined; -Werror does not make an error of it, for another target may link it."""
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(service CXX)\n"
        "find_package(concordat CONFIG REQUIRED COMPONENTS participant client)\n"
        "add_library(service OBJECT main.cpp)\ntarget_compile_options(service PRIVATE -Wall -Werror)\n"
        "target_link_libraries(service PRIVATE concordat::participant)\n", encoding="utf-8")
    (tmp_path / "main.cpp").write_text(
        "#include <concordat/locks.hpp>\n#include <concordat/participant.hpp>\n"
        "void work(concordat::Participant& participant) {\n"
        "    concordat::ParticipantServer server(participant, {});\n"
        "    concordat::Locks locks({}, {.owner = \"me\"});\n}\n", encoding="utf-8")
    run("cmake", "-S", tmp_path, "-B", tmp_path / "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={installed}", cwd=tmp_path)
    told = re.findall(r"warning: .*does not link its component: (\S+)", run("cmake", "--build", tmp_path / "build", cwd=tmp_path))
    assert told == ["concordat::client"]


@pytest.mark.parametrize("compiler", ["g++", "clang++-19"])
def test_headers_compile_in_a_target_that_links_none_of_their_components(compiler, installed, tmp_path):
    """Clang refuses the warning of component.hpp on any declaration of a function but the first."""
    headers = [path for path in sorted((installed / "include/concordat").glob("*.hpp")) if "CONCORDAT_OF_" in path.read_text(encoding="utf-8")]
    assert len(headers) > 5
    (tmp_path / "main.cpp").write_text("".join(f"#include <concordat/{path.name}>\n" for path in headers), encoding="utf-8")
    run(compiler, "-std=c++23", "-fsyntax-only", "-Wall", "-Werror", "-DCONCORDAT_LINKED", f"-I{installed}/include", "main.cpp", cwd=tmp_path)


def test_public_headers_are_installed_and_internal_ones_are_not(installed):
    headers = {path.relative_to(installed / "include").as_posix() for path in (installed / "include").rglob("*.hpp")}
    public = SOURCE / "participant-sdk/include"
    assert headers == {path.relative_to(public).as_posix() for path in public.rglob("*.hpp")}
    assert headers


@pytest.fixture(scope="module")
def packages(package_files) -> dict[str, list[str]]:
    """Package name -> the files in it."""
    content = {}
    for name, package in package_files.items():
        listing = run("dpkg-deb", "--contents", package, cwd=package.parent)
        content[name] = [line.split()[5].removeprefix(".") for line in listing.splitlines() if not line.endswith("/")]
    return content


@pytest.mark.parametrize(("package", "file"), [
    ("concordatd", "/usr/bin/concordatd"),
    ("concordatd", "/usr/lib/systemd/system/concordatd.service"),
    ("concordatd", "/usr/bin/concordat"),
    ("concordatd", "/usr/share/man/man1/concordat.1.gz"),
    ("concordatd", "/usr/share/man/man8/concordatd.8.gz"),
    ("concordat-relay", "/usr/bin/concordat-relay"),
    ("concordat-relay", "/usr/lib/systemd/system/concordat-relay.service"),
    ("concordat-relay", "/usr/share/man/man8/concordat-relay.8.gz"),
    ("concordat-sdk-dev", "/usr/include/concordat/participant.hpp"),
])
def test_debian_package_holds_its_file(packages, package, file):
    assert file in packages[package]


def names(relation: str) -> set[str]:
    """Of the packages in a field such as Depends."""
    return set(re.findall(r"(?:^|[,|] )([a-z0-9.+-]+)", relation))


@pytest.mark.parametrize("package", ["concordatd", "concordat-relay"])
def test_debian_package_depends_on_the_libraries_that_its_programs_load(package_files, package, tmp_path):
    depends = names(run("dpkg-deb", "--field", package_files[package], "Depends", cwd=tmp_path))
    run("dpkg-deb", "--extract", package_files[package], tmp_path, cwd=tmp_path)
    for program in (tmp_path / "usr/bin").iterdir():
        libraries = re.findall(r"NEEDED +(\S+)", run("objdump", "--private-headers", program, cwd=tmp_path))
        assert "libc.so.6" in libraries
        own = re.search(r"libstdc\+\+\.so\.6 => (\S+)", run("ldd", program, cwd=tmp_path))[1]
        assert Path(own).resolve() == tmp_path / "usr/lib" / package / "libstdc++.so.6"
        libraries.remove("libstdc++.so.6")
        found = run("dpkg", "--search", *(f"*/{library}" for library in libraries), cwd=tmp_path)
        for library in libraries:
            owners = re.findall(rf"^([a-z0-9.+-]+)(?::\w+)?: .*/{re.escape(library)}$", found, re.MULTILINE)
            assert owners, found
            offered = names(run("dpkg-query", "--show", "--showformat=${Package}, ${Provides}, ", *owners, cwd=tmp_path))
            assert offered & depends, f"{program.name} loads {library}"


def test_debian_packages_share_no_file(packages):
    """Two packages with the same file cannot be installed together."""
    files = [file for content in packages.values() for file in content]
    assert len(files) == len(set(files))


def test_debian_packages_hold_no_program_with_failpoints(packages):
    """Programs that can be told to die are for tests; that the others contain no point is shown with the crash points."""
    assert [file for content in packages.values() for file in content if "failpoint" in file] == []
