"""The C++ programs of the last release build unchanged with today's SDK, even if its major version is the next one."""

import re
import shutil
import subprocess

import manual
import pytest
import released
from library_build import files_of_commit
from released_manual import LAST
from stack import SOURCE

EXAMPLES = "participant-sdk/examples"
COMPONENTS = ("service", "mysql", "mysql_inbox", "outbox", "inbox")
PROJECT = f"""cmake_minimum_required(VERSION 3.25)
project(examples CXX)
find_package(concordat CONFIG REQUIRED COMPONENTS {" ".join(COMPONENTS)})
include_directories(.)
add_compile_definitions(CONCORDAT_VERSION="")
link_libraries({" ".join(f"concordat::{name}" for name in COMPONENTS)} fmt)
"""
# The shop borrows the nodes' code for its log and its spans. That code is no part of the SDK, so it is not installed.
OUTSIDE_THE_SDK = {
    "event_log.hpp": "void set_up_log(auto...) {} void print_line(auto) {}",
    "trace_export.hpp": "struct TraceExport { TraceExport(int, auto...) {} };",
}


def run(*command, cwd):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    tree, prefix = tmp_path_factory.mktemp("tree"), tmp_path_factory.mktemp("prefix")
    shutil.copytree(SOURCE, tree, ignore=shutil.ignore_patterns("build", ".git"), dirs_exist_ok=True)
    project = (tree / "CMakeLists.txt").read_text(encoding="utf-8")
    line = re.search(r"^ +VERSION (\d+)\S+$", project, re.MULTILINE)
    version = f"{int(line[1]) + 1}.0.0"
    (tree / "CMakeLists.txt").write_text(project.replace(line[0], f"VERSION {version}"), encoding="utf-8")
    run("scripts/configure", "demo", f"-DCONCORDAT_COMPONENTS={';'.join(COMPONENTS)}", cwd=tree)
    run("cmake", "--build", "build/demo", "--parallel", "2", cwd=tree)
    run("cmake", "--install", "build/demo", "--prefix", prefix, cwd=tree)
    assert version in next(prefix.rglob("concordat-config-version.cmake")).read_text(encoding="utf-8")
    return prefix


def build(files, installed, folder):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    run(
        "cmake", "-GNinja", "-Bbuild", f"-DCMAKE_PREFIX_PATH={installed}", "-DCMAKE_CXX_COMPILER=clang++-19", cwd=folder
    )
    run("cmake", "--build", "build", "--parallel", "2", cwd=folder)


def test_the_first_program_of_the_manual_builds(installed, tmp_path):
    first = {
        block.language: block.text for block in reversed(manual.parse(released.text(LAST.commit, "docs/sdk/cpp.md")))
    }
    assert "find_package(concordat 0." in first["cmake"]
    build({"main.cpp": first["cpp"], "CMakeLists.txt": first["cmake"]}, installed, tmp_path)
    assert "--database" in run("build/inventory", "--help", cwd=tmp_path)


def test_the_examples_build(installed, tmp_path):
    examples = files_of_commit(LAST.commit, [EXAMPLES])
    files = {name: content.decode() for name, content in examples.items() if name.endswith((".cpp", ".hpp"))}
    targets = {}
    for name in files:
        if name.endswith(".cpp"):
            folder, file = name.split("/")[2:]
            # The short examples leave some functions to the reader, so they cannot be linked.
            target = "consumer" if file == "consumer.cpp" else folder
            targets.setdefault("library(short" if folder == "short" else f"executable({target}", []).append(name)
    files["CMakeLists.txt"] = PROJECT + "".join(f"add_{head} {' '.join(names)})\n" for head, names in targets.items())
    for name, text in OUTSIDE_THE_SDK.items():
        files[f"participant-sdk/base/daemon/{name}"] = f"#pragma once\nnamespace concordat::daemon {{ {text} }}\n"
    build(files, installed, tmp_path)
    for service in ("inventory", "order"):
        assert "--database" in run(f"build/{service}", "--help", cwd=tmp_path)
