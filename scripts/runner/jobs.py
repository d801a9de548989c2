"""The table of jobs. docs/internals/testing.md says what each job finds."""

from __future__ import annotations

import needs

from .commands import RELEASE, SANITIZED, Pytest, build_released, check, ctest, fetch_broker, lint
from .schedule import Build, Job, Targets

# The first build runs in the foreground, for every quick job waits for it. Builds of one preset run one at a time.
_QUICK = Build("build-quick", RELEASE, ("gtest",), background=False)
_REST = Build("build-programs", RELEASE, ("gtest",), behind=("build-quick",))
_SEARCHES = Build("build-simulator", RELEASE, ("gtest",), behind=("build-quick", "build-programs"))
_SANITIZED = Build("build-sanitized", SANITIZED, ("gtest", "sanitizers"))

_SHOP = ("concordatd", "concordat", "order-service", "inventory-service")
_PROGRAMS = Targets(
    _REST,
    (
        "coordinator/all",
        "participant-sdk/all",
        *(f"tests/integration/{folder}/all" for folder in ("api", "postgres", "relay", "upgrades", "mysql")),
        "tests/fault/crash_points/all",
        "hot_paths",
        "concordat_load",
        "concordat_relay_ceiling",
        "concordat_launcher",
    ),
)
_SIMULATOR = Targets(_SEARCHES, ("concordat_layer_simulation", "simulation_trace", "simulation_story"))
_API_PROGRAMS = ("concordatd", "concordat", "concordat-relay", "lock_client", "concordat_sleeping_clock")

_SLOW_API = ("integration/api/test_lock_surroundings.py::test_a_job_waits_for_coordinators_that_come_late",)
_SHOP_TESTS = tuple(f"integration/orders/test_{name}.py" for name in ("orders", "order_faults", "three_phase_orders"))
# Jobs in the background may get a tenth of a core, so their tests limit processor time instead.
_NO_CLOCK = ("--timeout=0",)
_ALL_LANGUAGES = ("python", "java", "typescript", "go")

QUICK = (
    Job("house", Pytest(("house",), without=("house/test_formatting.py",)), ("pytest", "house")),
    Job("helm", Pytest(("helm",), without=("helm/rendered",)), ("pytest",)),
    Job(
        "api",
        Pytest(("integration/api",), without=_SLOW_API, workers=4),
        ("pytest", "http", "proxies", "networks"),
        Targets(_QUICK, _API_PROGRAMS),
        wants=(needs.namespaces,),
    ),
    Job("unit", ctest(RELEASE, "unit"), (), Targets(_QUICK, ("concordat_layer_unit",)), seeded=True),
    Job("golden", ctest(RELEASE, "golden"), (), Targets(_QUICK, ("concordat_layer_golden",))),
    Job("shop", Pytest(_SHOP_TESTS), ("pytest", "postgres", "spans"), Targets(_QUICK, _SHOP)),
)

# Steps that other jobs name in `after`.
_FETCH_BROKER = Job("fetch-broker", fetch_broker, ("venv", "kafka"), is_step=True)
_BUILD_RELEASED = Job(
    "build-released", build_released, ("venv", "programs", "clang", "history"), is_step=True, background=True
)

# Jobs start in this order. In the foreground the longest ones go first. `languages`, `scenes` and `relay` each keep
# two cores busy, so they run in turn: together they starve each other's services, which also poll for longer.
JOBS = (
    *QUICK,
    _FETCH_BROKER,
    Job(
        "relay",
        Pytest(("integration/relay",), workers=3),
        ("pytest", "postgres", "pgbouncer", "kerberos", "networks", "http"),
        _PROGRAMS,
        after=("fetch-broker",),
        behind=("languages", "scenes"),
        wants=(needs.namespaces, needs.mounts),
        seeded=True,
    ),
    Job(
        "languages",
        Pytest(("languages",), workers=2),
        ("pytest", "postgres", "mariadb", "mysql", "http", "history", *_ALL_LANGUAGES),
        _PROGRAMS,
        wants=(needs.mysql,),
    ),
    Job(
        "scenes",
        Pytest(("scenes",)),
        ("pytest", "postgres", "mariadb", "mysql", "networks", *_ALL_LANGUAGES),
        _PROGRAMS,
        behind=("languages",),
        wants=(needs.mysql,),
    ),
    Job(
        "mysql",
        Pytest(("integration/mysql",), options=("--timeout=1500",)),
        ("pytest", "postgres", "mariadb", "mysql", "http"),
        _PROGRAMS,
        after=("fetch-broker",),
        wants=(needs.mysql,),
        seeded=True,
    ),
    Job("crash-points", Pytest(("fault/crash_points",)), ("pytest", "postgres"), _PROGRAMS, seeded=True),
    Job(
        "postgres",
        Pytest(("integration/postgres",), workers=2),
        ("pytest", "postgres", "pgbouncer", "proxies", "http"),
        _PROGRAMS,
        seeded=True,
    ),
    Job(
        "faults",
        Pytest(("fault",), without=("fault/crash_points", "fault/linearizability"), workers=2),
        ("pytest", "postgres", "networks", "http", "proxies"),
        _PROGRAMS,
        wants=(needs.namespaces,),
        seeded=True,
    ),
    Job(
        "orders",
        Pytest(("integration/orders",), without=_SHOP_TESTS),
        ("pytest", "postgres", "spans", "proxies", "networks", "http", "python"),
        _PROGRAMS,
        after=("fetch-broker",),
        wants=(needs.namespaces,),
    ),
    Job(
        "console",
        Pytest(("console",)),
        ("pytest", "browser", "node", "proxies", "http"),
        _PROGRAMS,
        wants=(needs.mounts,),
    ),
    Job(
        "package",
        Pytest(("package",)),
        ("pytest", "packaging", "archive", "clang", "systemd", "postgres", "mysql", "spans", "networks", "http"),
        _PROGRAMS,
        wants=(needs.systemd, needs.mysql),
    ),
    Job("api-slow", Pytest(_SLOW_API), ("pytest",), Targets(_REST, _API_PROGRAMS)),
    Job(
        "clients",
        Pytest(("clients",), options=("--timeout=600", "-k", "go or typescript")),
        ("pytest", "go", "node"),
        Targets(_REST, ("concordatd",)),
    ),
    Job("costs", Pytest(("bench/hot_paths",), options=_NO_CLOCK), ("pytest", "valgrind"), _PROGRAMS, background=True),
    Job(
        "unit-sanitized",
        ctest(SANITIZED, "unit"),
        targets=Targets(_SANITIZED, ("concordat_layer_unit",)),
        seeded=True,
    ),
    Job(
        "golden-sanitized",
        ctest(SANITIZED, "golden"),
        targets=Targets(_SANITIZED, ("concordat_layer_golden",)),
        background=True,
    ),
    Job(
        "fuzz",
        ctest(SANITIZED, "fuzz"),
        targets=Targets(_SANITIZED, ("concordat_layer_fuzz",)),
        seeded=True,
        background=True,
    ),
    _BUILD_RELEASED,
    Job(
        "upgrades",
        Pytest(("integration/upgrades",)),
        ("pytest", "postgres", "http"),
        _PROGRAMS,
        after=("fetch-broker", "build-released"),
        wants=(needs.history,),
        seeded=True,
    ),
    Job("simulation", ctest(RELEASE, "simulation"), targets=_SIMULATOR, seeded=True, background=True),
    Job(
        "models",
        Pytest(("models",), options=(*_NO_CLOCK, "--dist=loadfile", "--numprocesses=2")),
        ("pytest", "spin"),
        _SIMULATOR,
        background=True,
    ),
    # The demo has a build of its own, which finds these targets in the compiler's cache.
    Job(
        "demo",
        Pytest(("demo",), options=("--timeout=1500",)),
        ("pytest", "demo"),
        _PROGRAMS,
        after=("fetch-broker",),
    ),
    Job("lint", lint, ("lint",), wants=(needs.history,), background=True),
    Job("format", check("formatting.py", "--check"), ("format",), wants=(needs.history,), background=True),
    Job(
        "formatters",
        Pytest(("house/test_formatting.py",)),
        ("pytest", "format"),
        behind=("format",),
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
        "upgrades",
        "clients",
        "console",
    ),
    "fault": ("faults", "crash-points"),
    "kills": ("faults", "crash-points", "postgres", "mysql", "orders", "relay", "upgrades", "demo"),
    "sanitized": ("unit-sanitized", "golden-sanitized", "fuzz"),
}
NAMES = tuple(job.name for job in JOBS if not job.is_step)
