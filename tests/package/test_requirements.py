"""What a project is told whose compiler, language version or libraries do not suit the SDK."""

import os
import subprocess
from pathlib import Path

import pytest
import snippets

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])


def run(*command, cwd, succeeds=True, **environment):
    done = subprocess.run(command, cwd=cwd, env=os.environ | environment, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == succeeds, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.parametrize(("version", "message"), [("7.7.0", "cannot borrow a connection"), ("7.8.1", "does not link")])
def test_cmake_rejects_a_libpqxx_that_cannot_work(version, message, tmp_path):
    (tmp_path / "libpqxx.pc").write_text(f"Name: libpqxx\nDescription: without a library\nVersion: {version}\n")
    told = run(
        "cmake",
        "-S",
        SOURCE,
        "-B",
        "build",
        "-G",
        "Ninja",
        "-DCONCORDAT_COMPONENTS=postgres",
        cwd=tmp_path,
        succeeds=False,
        PKG_CONFIG_PATH=str(tmp_path),
    )
    assert f"libpqxx {version} {message}" in told


@pytest.mark.parametrize(("compiler", "oldest"), [("GNU", 16), ("Clang", 19)])
def test_cmake_rejects_an_old_compiler(compiler, oldest, tmp_path):
    for version in (oldest, oldest - 1):
        told = run(
            "cmake",
            f"-DCMAKE_CXX_COMPILER_ID={compiler}",
            f"-DCMAKE_CXX_COMPILER_VERSION={version}.1.0",
            "-P",
            SOURCE / "cmake/ConcordatRequirements.cmake",
            cwd=tmp_path,
            succeeds=version == oldest,
        )
    assert "needs at least g++ 16 or clang 19" in told


@pytest.mark.parametrize("standard", ["c++17", "c++20"])
def test_the_first_error_of_an_older_project_names_the_language_version(standard, tmp_path):
    for header in ("client", "service", "typed", "participant", "postgres", "mysql", "outbox", "inbox"):
        (tmp_path / "main.cpp").write_text(f"#include <concordat/{header}.hpp>\n")
        told = run(
            "g++",
            f"-std={standard}",
            "-fsyntax-only",
            "-Wfatal-errors",
            f"-I{SOURCE}/participant-sdk/include",
            "main.cpp",
            cwd=tmp_path,
            succeeds=False,
        )
        assert "Concordat needs -std=c++23" in told


def test_the_recipe_leaves_a_project_at_its_language_version(installed, tmp_path):
    page = SOURCE / "docs/operating/systems.md"
    (tmp_path / "orders.cpp").write_text(*snippets.of(page))
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(shop CXX)\n" + snippets.of(page, "cmake")[0]
    )
    (tmp_path / "main.cpp").write_text(
        "#include <string>\nstatic_assert(__cplusplus == 201703L);\n"
        "std::string submit_order(const std::string&, const std::string&);\n"
        'int main() { return submit_order("order-1", "{}").empty(); }\n'
    )
    told = run("cmake", "-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={installed}", cwd=tmp_path)
    assert "To keep your code at C++17, see docs/operating/systems.md" in told
    run("cmake", "--build", "build", cwd=tmp_path)
