"""The table of what continuous integration leaves out. docs/internals/testing.md says what each part does.

A number such as KILLS=100 is the default of the variable CONCORDAT_KILLS.
"""

from __future__ import annotations

import os
from glob import glob

from .commands import Pytest, check, in_turn, shell
from .jobs import BUILD_PROGRAMS, BUILD_SANITIZED, BUILD_THREADS, JOBS, STEPS
from .programs import EVERYTHING
from .schedule import Build, Job, Targets, Work

_BUILD_SINGLY = Build("build-singly", "dev", ("gtest",))  # compiles each source on its own
_NEEDS = tuple(sorted({"campaigns", *(need for job in (*JOBS, *STEPS) for need in job.needs)}))
_POSTGRES_VERSIONS = os.environ.get("CONCORDAT_POSTGRES_VERSIONS", "").split() or glob("/usr/lib/postgresql/*/bin")
_KAFKA_VERSIONS = os.environ.get("CONCORDAT_KAFKA_VERSIONS", "").split() or ["3.9.1"]
_CTEST = 'ctest --test-dir "$CONCORDAT_BUILD_DIR" -j 2 --timeout 1000000 --output-on-failure --no-tests=error'
_RELAY_KILLS = "integration/relay/test_kill_everything.py"
_SCHEDULES = ("integration/postgres/test_schedules.py", "integration/mysql/test_mysql_schedules.py")
_NOT_ON_MARIADB = ("scenes/test_killed_group.py", "scenes/test_joining_caller.py::test_one_chain_mixes_all_languages")
_SILENCE = next(job for job in JOBS if job.name == "silence")
_SILENCE_PROGRAMS = _SILENCE.targets.names if _SILENCE.targets else ()
_RELEASED = [job for job in JOBS if job.name in ("api", "languages")]  # whose released tests run again
_ON_MYSQL = [job for job in JOBS if job.name in ("mysql", "scenes")]

ON_REQUEST = ("kubernetes",)  # needs a cluster


def _tests(*paths: str, workers: int = 1, **counts: object) -> Work:
    """The log gets what the tests print, such as their figures."""
    return Pytest(paths, workers=workers, options=("-s",), counts=counts)


def _part(
    name: str,
    *works: Work,
    build: Build | None = BUILD_PROGRAMS,
    targets: tuple[str, ...] = EVERYTHING,
    needs: tuple[str, ...] = (),
) -> tuple[str, Job]:
    """A part that names its targets gets nothing but their build and `needs`."""
    needs = _NEEDS if targets == EVERYTHING else needs
    return name, Job(f"campaign-{name}", in_turn(*works), needs, Targets(build, targets) if build else None, alone=True)


_PARTS = (
    _part("helm", _tests("helm/rendered")),
    _part(
        "released",
        _tests("compatibility/campaign_released_tests.py", "compatibility/campaign_released_cpp.py"),
        targets=tuple(name for job in _RELEASED if job.targets for name in job.targets.names),
        needs=("clang", *(need for job in _RELEASED for need in job.needs)),
    ),
    _part("clients", _tests("clients")),
    _part("languages", _tests("languages/test_killed_services.py", "languages/campaign_pages.py", TRANSACTIONS=340)),
    _part("scenes", _tests("scenes", EVERY_STORE=1)),
    _part("joining", _tests("scenes/campaign_chain.py", "scenes/campaign_loops.py", "scenes/campaign_lock_holders.py")),
    _part(
        "sdk",
        shell("python3 -m venv build/tools/conan && build/tools/conan/bin/pip install --quiet 'conan>=2.1,<3'"),
        _tests("package/services/campaign_ways_in.py", "package/services/campaign_kills.py"),
    ),
    _part(
        "models",
        shell("tests/models/run --large"),
        shell(
            'build/release/bin/simulation_trace 1 "$CONCORDAT_TRACES" | '
            "tests/models/check_traces.py --runs --complete -",
            TRACES=2000,
        ),
    ),
    _part(
        "tidy",
        check("lint.py", "--thorough"),
        shell(
            "build/venv/bin/run-clang-tidy.py -extra-arg=-DFMT_CONSTEVAL= "  # as scripts/lint.py does, for fmt 10
            '-extra-arg=--gcc-install-dir="$(dirname "$(g++ -print-libgcc-file-name)")" '
            "-clang-tidy-binary build/venv/bin/clang-tidy -quiet -p build/dev "
            r"'/(coordinator|participant-sdk)/.*\.cpp$'"
        ),
        build=_BUILD_SINGLY,
    ),
    _part("fuzz", shell('for one in build/asan/bin/*_fuzz; do "$one" --rounds 10000000; done'), build=BUILD_SANITIZED),
    _part("asan", shell(f"{_CTEST} -L '^simulation$'", SANITIZED=1), build=BUILD_SANITIZED),
    _part(
        "tsan",
        shell(
            f"GTEST_DEATH_TEST_STYLE=threadsafe TSAN_OPTIONS=halt_on_error=1 {_CTEST} -L '^(unit|golden|simulation)$'",
            SANITIZED=1,
        ),
        build=BUILD_THREADS,
    ),
    _part(
        "simulation",
        shell(
            'build/release/bin/simulation_explore --minutes "$CONCORDAT_MINUTES" --seed "$CONCORDAT_SEED"', MINUTES=120
        ),
        targets=("simulation_explore",),
    ),
    _part(
        "properties",
        shell(f"CONCORDAT_SEEDS=2000 {_CTEST} -R '^((core|log|relay)_unit_test|unit_(wire|participant))$'"),
        shell("build/release/bin/simulation_test --gtest_filter='Simulation.keeps_its*'", SEEDS=2000),
        shell("CONCORDAT_SEEDS=20000 build/release/bin/log_unit_test --gtest_filter='ConsensusHistories.*'"),
    ),
    _part("processes", _tests("integration", "fault"), build=BUILD_SANITIZED),
    _part(
        "kills",
        _tests("fault/test_kill_cycles.py", "fault/test_three_phase.py", CYCLES=2000, IN_FLIGHT=1000),
        _tests("fault/test_isolated_services.py", KILLS=100),
    ),
    _part(
        "results",
        _tests("fault/campaign_results.py", CHECKOUTS=1000),
        targets=("bin/concordatd", "bin/order-service", "bin/inventory-service", "bin/parcel-service"),
        needs=("pytest", "postgres", "proxies"),
    ),
    _part(
        "plain",
        shell("CONCORDAT_SEEDS=1000 build/release/bin/simulation_test --gtest_filter='*plain*'"),
        _tests("fault/test_plain_services.py", SAGAS=1000),
    ),
    _part("branches", Pytest(_SCHEDULES, options=("-k", "not broken_guard"), counts={"SCHEDULES": 200})),
    _part(
        "differential",
        _tests("integration/postgres/test_differential.py", HANDLERS=50_000),
        targets=("bin/differential",),
        needs=("pytest", "postgres", "pgbouncer"),
    ),
    _part(
        "pooler",
        Pytest(("integration/postgres",), workers=2, options=("-k", "pooled"), counts={"POOLED": 1}),
        _tests("fault/test_pooled_shop.py", CYCLES=90),
    ),
    _part("proxy", _tests("integration/postgres/test_repeating_proxy.py", TRANSACTIONS=2000)),
    _part(
        "silence",
        _tests("fault/silence/test_silent_machines.py", "fault/silence/campaign_outages.py", MEASURE=1),
        targets=(*_SILENCE_PROGRAMS, "bin/delay_line"),
        needs=(*_SILENCE.needs, "kafka", "patroni"),
    ),
    _part(
        "contention",
        _tests("bench/campaign_contention.py"),
        targets=(*_SILENCE_PROGRAMS, "bin/delay_line"),
        needs=("pytest", "postgres", "proxies", "networks", "http", "go"),
    ),
    _part(
        "flows",
        _tests("bench/campaign_flows.py"),
        targets=("bin/concordatd", "bin/concordat", "bin/order-service", "bin/inventory-service"),
        needs=("pytest", "postgres", "go"),
    ),
    _part(
        "day",
        _tests("fault/day/campaign_day.py", MINUTES=60),
        targets=(*_SILENCE_PROGRAMS, "bin/earlier-order-service"),
        needs=(*_SILENCE.needs, "kafka", "browser", "history", "clang"),
    ),
    _part("incidents", _tests("console/campaign_incidents.py")),
    _part("age", _tests("bench/campaign_age.py")),
    _part(
        "tpcc",
        _tests("bench/campaign_tpcc.py"),
        targets=("bin/concordatd", "bin/tpcc_service", "bin/tpcc_terminals"),
        needs=("pytest", "postgres"),
    ),
    _part("cuts", _tests("fault/campaign_cuts.py")),
    _part("nightly-jobs", _tests("fault/test_nightly_jobs.py", CLOCKS="0 30 60")),
    _part("linearizability", _tests("fault/linearizability", HISTORIES=50, GROUP_SIZES="3 5")),
    _part("crash-points", _tests("fault/crash_points", CRASH_CASES="all", CRASH_REPEAT=100)),
    _part(
        "relay-kills",
        _tests(_RELAY_KILLS, RELAY_EVENTS=100_000, RELAY_KILLS=200),
        _tests("integration/relay/test_inbox.py", CONSUMER_KILLS=10),
        _tests("integration/relay/campaign_restore_page.py"),
    ),
    _part("brokers", _tests("integration/relay/campaign_brokers.py")),
    _part(
        "guards",
        Pytest(_SCHEDULES, options=("-k", "broken_guard")),
        _tests("house/campaign_guards.py"),
    ),
    _part(
        "databases",
        _tests("integration/orders/test_switchovers.py", SWITCHOVERS=50),
        *(
            _tests(_RELAY_KILLS, RELAY_DATABASE=form, RELAY_EVENTS=34_000, RELAY_KILLS=66)
            for form in ("german", "ascii", "latin1")
        ),
        # Before scripts/setup has installed a PostgreSQL, the list is empty. The tests then find it themselves.
        *(_tests("integration/postgres", workers=2, POSTGRES=folder) for folder in _POSTGRES_VERSIONS or [""]),
        *(_tests("integration/relay", workers=2, KAFKA=version) for version in _KAFKA_VERSIONS),
    ),
    _part(
        "mysql",
        _tests("integration/mysql/campaign_times.py"),  # fails without MySQL
        _tests("integration/mysql/campaign_detach.py"),
        _tests("integration/mysql/test_mysql_kills.py", TRANSACTIONS=10_000, KILLS=100),
        _tests("scenes/campaign_databases.py"),
        Pytest(("scenes",), without=_NOT_ON_MARIADB, options=(), counts={"ALL_DATABASES": 1, "STORES": "mariadb"}),
    ),
    _part(
        "mysql-failover",
        _tests("scenes/campaign_mysql_failover.py", "integration/mysql/campaign_galera.py"),
        targets=tuple(name for job in _ON_MYSQL if job.targets for name in job.targets.names),
        needs=("mysql-tools", *(need for job in _ON_MYSQL for need in job.needs)),
    ),
    _part("mysql-relay", _tests("integration/mysql/test_mysql_relay_kills.py", RELAY_EVENTS=100_000, RELAY_KILLS=100)),
    _part("upgrades", _tests("integration/upgrades", UPGRADES=20)),
    _part("packages", shell("tests/package/on_bare_debian")),
    _part("archive", _tests("package/campaign_archive.py")),
    _part("libraft", _tests("package/campaign_libraft.py"), build=None, targets=(), needs=("pytest", "gtest")),
    _part(
        "arm64",
        _tests("package/campaign_arm64.py"),
        targets=("bin/concordatd", "bin/order-service", "bin/inventory-service"),
        needs=("pytest", "postgres", "arm64"),
    ),
    _part("release", _tests("package/campaign_release.py", "package/campaign_manual.py")),
    _part("console", shell("build/venv/bin/python tests/bench/console.py")),
    _part("bare", shell("tests/package/readme_on_bare_debian bookworm bookworm+tools trixie"), build=None),
    _part(
        "portable",
        shell("tests/package/on_conda_forge"),
        _tests("package/campaign_other_libraries.py"),
        targets=("coordinator/all", "participant-sdk/all", "bin/kafka_probe", "bin/concordat_launcher"),
        needs=("pytest", "archive", "packaging", "history", "kafka"),
    ),
    _part(
        "image",
        shell(
            'tool="$(command -v docker || command -v podman || command -v buildah)" || '
            '{ echo "docker, podman or buildah is needed"; exit 1; }; '
            '"$tool" build --tag concordat:0.10.0 ${CONCORDAT_BASE_IMAGE:+--build-arg "BASE=$CONCORDAT_BASE_IMAGE"} .'
        ),
        build=None,
    ),
    _part("compose", _tests("demo/campaign_compose.py"), build=None),
    _part("kubernetes", shell('PATH="$PWD/build/release/bin:$PATH" build/venv/bin/pytest -s tests/kubernetes')),
)
CAMPAIGNS = dict(_PARTS)
