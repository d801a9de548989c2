"""scripts/test with a C++ file, a name of GoogleTest or a transcript: what it builds, runs and refuses."""

import os
import subprocess
from dataclasses import replace

import pytest
from needs import SOURCE
from runner import commands, cpp_tests
from runner.choice import jobs_of
from runner.commands import GoogleTest
from runner.cpp_tests import Selection, selected_by
from runner.plan import plan
from runner.schedule import Console

ALARMS = """
TEST(Clock, ticks) {}
TEST_P(Alarms,
       ring_once) {}
// TEST(Clock, is_commented_out) {}
"""
FILES = {
    "unit/core/CMakeLists.txt": "concordat_add_test(core SOURCES alarms_test.cpp helper.cpp clock_test.cpp)",
    "unit/core/alarms_test.cpp": ALARMS,
    "unit/core/clock_test.cpp": "TEST_F(Clock, stops) {}",
    "unit/core/unlisted_test.cpp": "TEST(Unlisted, passes) {}",
    "unit/core/helper.cpp": "",
    "golden/CMakeLists.txt": "concordat_add_test(golden SOURCES transcript_test.cpp)",
    "golden/transcript_test.cpp": "TEST_P(Transcript, is_as_recorded) {}",
    "golden/transcripts/commit.txt": "",
    "simulation/simulation_test.cpp": "TEST(Simulation, ends) {}\nTEST(Clock, is_virtual) {}",
}


@pytest.fixture
def tree(tmp_path, monkeypatch):
    for name, text in FILES.items():
        (tmp_path / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tests" / name).write_text(text, encoding="ascii")
    monkeypatch.setattr(cpp_tests, "SOURCE", tmp_path)
    monkeypatch.setattr(cpp_tests, "_definitions", cpp_tests._definitions.__wrapped__)


@pytest.mark.parametrize(
    ("word", "files", "patterns"),
    [
        ("tests/unit/core/alarms_test.cpp", ["alarms"], "*"),
        ("./tests/unit/core/alarms_test.cpp", ["alarms"], "*"),
        ("Clock", ["alarms", "clock"], "Clock.*:*/Clock.*"),
        ("Clock.stops", ["clock"], "Clock.stops:Clock.stops/*:*/Clock.stops:*/Clock.stops/*"),
        ("Late/Alarms.ring_once/0", ["alarms"], "Late/Alarms.ring_once/0"),
    ],
)
def test_a_word_selects_only_the_files_with_its_tests(tree, word, files, patterns):
    assert selected_by(word) == [Selection("unit", f"unit-core-{file}_test", patterns) for file in files]


def test_a_transcript_selects_its_own_case(tree):
    patterns = "Transcript.is_as_recorded/commit:*/Transcript.is_as_recorded/commit"
    assert selected_by("tests/golden/transcripts/commit.txt") == [
        Selection("golden", "golden-transcript_test", patterns)
    ]


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("tests/unit/core/absent_test.cpp", "there is no file"),
        ("tests/golden/transcripts/absent.txt", "there is no file"),
        ("Clocks", "there is no C\\+\\+ test 'Clocks'"),
        ("Clock.ring_once", "there is no C\\+\\+ test"),
        ("Clock.is_commented_out", "there is no C\\+\\+ test"),
        ("tests/unit/core/helper.cpp", "has no unit or golden tests"),
        ("Unlisted", "add it to tests/unit/core/CMakeLists.txt"),
        ("Simulation.ends", "only with their job: scripts/test simulation"),
    ],
)
def test_a_word_without_tests_is_refused(tree, word, message):
    with pytest.raises(ValueError, match=message):
        jobs_of([word])


def test_the_command_fails_for_an_unknown_name():
    done = subprocess.run([SOURCE / "scripts/test", "No.such_test"], capture_output=True, text=True, check=False)
    assert (done.returncode, "there is no C++ test 'No.such_test'" in done.stderr) == (2, True)


def test_only_the_selected_programs_are_built_and_a_pass_clears_no_failure(tree):
    jobs = jobs_of(["Clock.stops", "Transcript"])
    assert [job.name for job in plan(jobs)] == ["build-incremental", "unit", "golden"]
    assert [job.targets.names for job in jobs] == [("bin/unit-core-clock_test",), ("bin/golden-transcript_test",)]
    assert all(job.is_partial for job in jobs)


def test_a_named_job_runs_whole_although_one_of_its_tests_is_named(tree):
    assert jobs_of(["unit", "Clock.stops"]) == jobs_of(["unit"])


def test_every_file_of_unit_and_golden_tests_can_be_selected():
    files = [file for folder in ("unit", "golden") for file in (SOURCE / "tests" / folder).rglob("*_test.cpp")]
    assert files and len({one.program for file in files for one in selected_by(str(file))}) == len(files)


# It stands in for a program of GoogleTest, which exits with 0 also if its filter matches nothing.
PROGRAM = """#!/bin/sh
case $1 in
    *=none) cases= ;;
    *=fails) cases='<testcase name="a"><failure/></testcase>' ;;
    *=crashes) exit 139 ;;
    *) cases='<testcase name="a"/>' ;;
esac
echo "<testsuites>$cases</testsuites>" > "${GTEST_OUTPUT#xml:}"
[ "$1" != --gtest_filter=fails_at_exit ]
"""


@pytest.mark.parametrize(
    ("second", "counts"),
    [("passes", (2, 0)), ("none", (1, 1)), ("fails", (1, 1)), ("crashes", (1, 1)), ("fails_at_exit", (2, 1))],
)
def test_each_selection_must_run_a_test_and_pass(tmp_path, monkeypatch, second, counts):
    monkeypatch.setattr(commands, "RESULTS", tmp_path / "results")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/program").write_text(PROGRAM, encoding="ascii")
    (tmp_path / "bin/program").chmod(0o755)
    console = Console(tmp_path / "unit.log", tmp_path, background=False)
    console.build = tmp_path
    first = Selection("unit", "program", "passes")
    result = GoogleTest([first, replace(first, filter=second)])(console)
    assert (result.passed, result.failed) == counts


def test_the_build_is_configured_again_only_for_new_presets_or_another_clone(tmp_path, monkeypatch):
    monkeypatch.setattr(commands, "SOURCE", tmp_path)
    monkeypatch.setattr(commands, "BUILD", tmp_path)
    presets, build = tmp_path / "CMakePresets.json", tmp_path / "incremental"
    presets.touch()
    os.utime(presets, (1, 1))
    assert not commands._is_configured("incremental")
    build.mkdir()
    (build / "build.ninja").touch()
    for clone, is_kept in (("/elsewhere", False), (tmp_path, True)):
        (build / "CMakeCache.txt").write_text(f"CMAKE_PROJECT_INCLUDE:FILEPATH={clone}/cmake/ConcordatDebianOnly.cmake")
        assert commands._is_configured("incremental") == is_kept
    os.utime(build / "build.ninja", (0, 0))
    assert not commands._is_configured("incremental")
