"""The table of jobs. docs/internals/testing.md says what each job finds."""

from __future__ import annotations

import os
from dataclasses import replace

import needs

from .commands import RELEASE, SANITIZED, THREADS, UNOPTIMISED, Pytest, build_released, check, ctest, fetch_broker, lint
from .libraries import LANGUAGES
from .programs import programs
from .schedule import Build, Job, Targets

# Builds of one preset run one at a time.
BUILD_PROGRAMS = Build("build-programs", RELEASE, ("gtest",), behind=("build-quick",))
_SEARCHES = Build("build-simulator", RELEASE, ("gtest",), behind=("build-quick", "build-programs"))
BUILD_SANITIZED = Build("build-sanitized", SANITIZED, ("gtest", "sanitizers"))
_BUILD_DEMO = Build("build-demo", "demo", ("build",))
BUILD_THREADS = Build("build-threads", THREADS, ("gtest", "sanitizers"))

_NODE = ("concordatd", "concordat")
_SHOP = (*_NODE, "order-service", "inventory-service")
_RELAY = ("concordat-relay", "kafka_probe")
_EXAMPLES = (*_SHOP, *_RELAY, "shipping-service", "trip-service")
_API = (*_NODE, "concordat-relay", "lock_client", "sleeping_clock.so", "slow_names.so")
_WITH_CRASH_POINTS = ("concordatd-failpoints", "order-service-failpoints", "inventory-service-failpoints")
_ON_POSTGRES = ("branch_service", "differential", "handler_table", "joined_bank", "scene_service", "tormented_service")
_WITH_THREADS = ("unit_client", "unit_participant", "daemon_test", "concordat_transport_test")
_LIBRARIES = ("coordinator/all", "participant-sdk/all")
_SIMULATOR = programs(_SEARCHES, "simulation_trace", "simulation_story", also=("concordat_layer_simulation",))

_SLOW_API = ("integration/api/test_lock_surroundings.py::test_a_job_waits_for_coordinators_that_come_late",)
_SHOP_TESTS = tuple(f"integration/orders/test_{name}.py" for name in ("orders", "order_faults", "three_phase_orders"))
# Jobs in the background may get a tenth of a core, so their tests limit processor time instead.
_NO_CLOCK = ("--timeout=0",)
_LINTERS = ("languages/test_linters.py",)


def _quick_jobs(preset: str) -> tuple[Job, ...]:
    build = Build("build-quick", preset, ("gtest",), first=True)
    jobs = (
        Job("house", Pytest(("house",), without=("house/test_formatting.py",)), ("pytest", "house")),
        Job("helm", Pytest(("helm",), without=("helm/rendered",)), ("pytest",)),
        Job(
            "api",
            Pytest(("integration/api",), without=_SLOW_API, workers=4),
            ("pytest", "http", "proxies", "networks"),
            programs(build, *_API),
            behind=("lint", "lint-libraries"),  # with empty caches they would starve the nodes
            wants=(needs.namespaces,),
        ),
        Job("unit", ctest(preset, "unit"), (), Targets(build, ("concordat_layer_unit",)), seeded=True),
        Job("golden", ctest(preset, "golden"), (), Targets(build, ("concordat_layer_golden",))),
        Job(
            "shop",
            Pytest(_SHOP_TESTS),
            ("pytest", "postgres", "spans"),
            programs(build, *_SHOP),
            behind=("lint", "lint-libraries"),
        ),
    )
    return tuple(replace(job, first=True) for job in jobs)


QUICK = _quick_jobs(RELEASE)
# The same jobs on the objects that scripts/demo has compiled, for a run that needs no optimised build.
QUICK_UNOPTIMISED = _quick_jobs(UNOPTIMISED)

_CHECKS = (
    Job("lint", lint, ("lint",), wants=(needs.history,)),
    Job("format", check("formatting.py", "--check"), ("format",), wants=(needs.history,)),
    Job("lint-libraries", Pytest(_LINTERS, options=("--timeout=1500",)), ("pytest", *LANGUAGES)),
)

# Jobs name these in `after`.
STEPS = (
    Job("fetch-broker", fetch_broker, ("venv", "kafka"), is_step=True),
    Job("build-released", build_released, ("venv", "programs", "clang", "history"), is_step=True, background=True),
)

# Jobs start in this order. In the foreground the longest ones go first. `languages`, `scenes` and `relay` each keep
# two cores busy, so they run in turn: together they starve each other's services, which also poll for longer.
JOBS = (
    *(replace(job, first=True) for job in _CHECKS),
    *QUICK,
    Job(
        "relay",
        Pytest(("integration/relay",), workers=3),
        ("pytest", "postgres", "old-postgres", "pgbouncer", "kerberos", "networks", "http"),
        programs(BUILD_PROGRAMS, *_NODE, *_RELAY, "outbox_writer", "inbox_worker", "branch_service"),
        after=("fetch-broker",),
        behind=("languages", "scenes"),
        wants=(needs.namespaces, needs.mounts, needs.old_postgres),
        seeded=True,
    ),
    Job(
        "languages",
        Pytest(("languages",), without=_LINTERS, workers=2),
        ("pytest", "postgres", "pgbouncer", "mariadb", "mysql", "http", "history", *LANGUAGES),
        programs(BUILD_PROGRAMS, *_SHOP, "concordat_load"),
        wants=(needs.mysql, needs.history),
        seeded=True,
    ),
    Job(
        "scenes",
        Pytest(("scenes",)),
        ("pytest", "postgres", "mariadb", "mysql", "networks", "history", *LANGUAGES),
        programs(BUILD_PROGRAMS, *_NODE, "inventory-service", "scene_service"),
        behind=("languages",),
        is_partial=bool(os.environ.get("CONCORDAT_STORES")),
        wants=(needs.mysql, needs.history),
        seeded=True,
    ),
    Job(
        "mysql",
        Pytest(("integration/mysql",), options=("--timeout=1500",)),
        ("pytest", "postgres", "mariadb", "mysql", "http", "history", "networks"),
        programs(BUILD_PROGRAMS, *_SHOP, *_RELAY, "mysql_service", "branch_service", "scene_service"),
        after=("fetch-broker",),
        wants=(needs.mysql, needs.history, needs.namespaces),
        seeded=True,
    ),
    Job(
        "consumers",
        Pytest(("integration/consumers",), options=("--timeout=1500",), workers=2),
        ("pytest", "postgres", *LANGUAGES),
        programs(BUILD_PROGRAMS, "concordat", "shipping-consumer"),
        after=("fetch-broker",),
        behind=("languages",),
        seeded=True,
    ),
    Job(
        "inbox",
        Pytest(("integration/inbox",)),
        ("pytest", "postgres", "mariadb", "mysql"),
        programs(BUILD_PROGRAMS, "concordat", "inbox_worker", "kafka_probe"),
        after=("fetch-broker",),
        wants=(needs.mysql,),
        seeded=True,
    ),
    Job(
        "crash-points",
        Pytest(("fault/crash_points",)),
        ("pytest", "postgres"),
        programs(BUILD_PROGRAMS, *_EXAMPLES, *_WITH_CRASH_POINTS, also=_LIBRARIES),
        seeded=True,
    ),
    Job(
        "postgres",
        Pytest(("integration/postgres",), workers=2),
        ("pytest", "postgres", "pgbouncer", "proxies", "http", "history"),
        programs(BUILD_PROGRAMS, *_NODE, *_ON_POSTGRES),
        wants=(needs.history,),
        seeded=True,
    ),
    Job(
        "faults",
        Pytest(("fault",), without=("fault/crash_points", "fault/linearizability", "fault/silence"), workers=2),
        ("pytest", "postgres", "pgbouncer", "networks", "http", "proxies", "python"),
        programs(BUILD_PROGRAMS, *_SHOP, "branch_service", "sleeping_clock.so"),
        wants=(needs.namespaces,),
        seeded=True,
    ),
    Job(
        "silence",
        Pytest(("fault/silence",)),
        ("pytest", "postgres", "proxies", "networks", "http", *LANGUAGES),
        programs(BUILD_PROGRAMS, *_SHOP, *_RELAY, "shipping-consumer", "slow_syncs.so"),
        after=("fetch-broker",),
        behind=("languages",),
        wants=(needs.namespaces,),
        seeded=True,
    ),
    Job(
        "orders",
        Pytest(("integration/orders",), without=_SHOP_TESTS),
        ("pytest", "postgres", "pgbackrest", "spans", "proxies", "networks", "http", "python", "tutorial"),
        programs(BUILD_PROGRAMS, *_EXAMPLES, "sale_client", "slow_names.so"),
        after=("fetch-broker",),
        wants=(needs.namespaces,),
    ),
    Job(
        "console",
        Pytest(("console",)),
        ("pytest", "browser", "node", "proxies", "http"),
        programs(BUILD_PROGRAMS, *_NODE),
        wants=(needs.mounts,),
        seeded=True,
    ),
    Job(
        "package",
        Pytest(("package",)),
        ("pytest", "packaging", "archive", "demo", "systemd", "mysql", "spans", "networks", "http", "httplib"),
        programs(BUILD_PROGRAMS, *_EXAMPLES, "concordat_launcher", also=_LIBRARIES),
        after=("fetch-broker", "build-released"),
        wants=(needs.systemd, needs.mysql, needs.history),
        seeded=True,
    ),
    Job(
        "linearizability",
        Pytest(("fault/linearizability",)),
        ("pytest", "postgres", "networks", "go"),
        programs(BUILD_PROGRAMS, *_NODE),
        wants=(needs.namespaces,),
        seeded=True,
    ),
    # Debian's OpenTelemetry is not instrumented. ThreadSanitizer cannot see its lock-free queue, and reports each span.
    Job(
        "shop-races",
        Pytest(_SHOP_TESTS, counts={"SPANS": 0}),
        ("pytest", "postgres", "spans"),
        programs(BUILD_THREADS, *_SHOP),
    ),
    Job("unit-races", ctest(THREADS, "unit", *_WITH_THREADS), (), Targets(BUILD_THREADS, _WITH_THREADS), seeded=True),
    Job(
        "charts",
        Pytest(("helm/rendered",)),
        ("pytest", "charts"),
        programs(BUILD_PROGRAMS, *_NODE, "concordat-relay"),
        wants=(needs.history,),
        seeded=True,
    ),
    Job("api-slow", Pytest(_SLOW_API), ("pytest",), programs(BUILD_PROGRAMS, *_API)),
    Job(
        "clients",
        Pytest(("clients",), options=("--timeout=600", "-k", "go or typescript")),
        ("pytest", "go", "node"),
        programs(BUILD_PROGRAMS, "concordatd"),
    ),
    Job(
        "costs",
        Pytest(("bench/hot_paths",), options=_NO_CLOCK),
        ("pytest", "valgrind", "postgres"),
        programs(BUILD_PROGRAMS, "hot_paths", also=("concordat_relay_ceiling",)),
        background=True,
    ),
    Job(
        "unit-sanitized",
        ctest(SANITIZED, "unit"),
        targets=Targets(BUILD_SANITIZED, ("concordat_layer_unit",)),
        seeded=True,
    ),
    Job(
        "golden-sanitized",
        ctest(SANITIZED, "golden"),
        targets=Targets(BUILD_SANITIZED, ("concordat_layer_golden",)),
        background=True,
    ),
    Job(
        "fuzz",
        ctest(SANITIZED, "fuzz"),
        targets=Targets(BUILD_SANITIZED, ("concordat_layer_fuzz",)),
        seeded=True,
    ),
    Job(
        "upgrades",
        Pytest(("integration/upgrades",)),
        ("pytest", "postgres", "http"),
        programs(BUILD_PROGRAMS, *_EXAMPLES, "concordatd-next", "earlier-order-service", "branch_service"),
        after=("fetch-broker", "build-released"),
        wants=(needs.history,),
        seeded=True,
    ),
    Job(
        "compatibility",
        Pytest(("compatibility",)),
        ("pytest", "history", "doxygen", "postgres", "mariadb"),
        programs(BUILD_PROGRAMS, *_SHOP, "concordat-relay", "shipping-service"),
        after=("build-released",),
        wants=(needs.history,),
    ),
    Job("simulation", ctest(RELEASE, "simulation"), targets=_SIMULATOR, seeded=True, background=True),
    Job(
        "mutants",
        ctest(RELEASE, "mutants"),
        targets=programs(_SEARCHES, "mutants_test", "simulation_test"),
        background=True,
    ),
    Job(
        "models",
        Pytest(("models",), options=(*_NO_CLOCK, "--dist=loadfile", "--numprocesses=2")),
        ("pytest", "spin"),
        _SIMULATOR,
        background=True,
    ),
    Job(
        "demo",
        Pytest(("demo",), options=("--timeout=1500",)),
        ("pytest", "demo", "history"),
        programs(_BUILD_DEMO, *_EXAMPLES),
        after=("fetch-broker",),
        wants=(needs.namespaces,),
    ),
    Job(
        "formatters",
        Pytest(("house/test_formatting.py",)),
        ("pytest", "format"),
        wants=(needs.history,),
        background=True,
    ),
)

# A name for several jobs.
GROUPS = {
    "quick": tuple(job.name for job in QUICK),
    "integration": (
        "api",
        "api-slow",
        "shop",
        "orders",
        "postgres",
        "mysql",
        "relay",
        "inbox",
        "consumers",
        "upgrades",
        "clients",
        "console",
    ),
    "fault": ("faults", "crash-points", "linearizability", "silence"),
    "kills": ("faults", "crash-points", "postgres", "mysql", "orders", "relay", "upgrades", "demo"),
    "sanitized": ("unit-sanitized", "golden-sanitized", "fuzz", "unit-races", "shop-races"),
}
NAMES = tuple(job.name for job in JOBS)
# Continuous integration runs the first two under sanitizers. The third tests the simulator, not the product.
IN_CI = tuple(name for name in NAMES if name not in ("unit", "golden", "mutants"))
