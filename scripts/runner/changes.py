"""The jobs that `scripts/test --changed` adds to the quick ones.

`scripts/test --all` runs every job. A job that is missing in a row therefore costs a later red run, never a missed
fault.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterable
from pathlib import Path, PurePosixPath

from .commands import Pytest
from .jobs import JOBS, NAMES

_SIMULATED = ("simulation", "mutants")
_LIBRARIES = ("lint-libraries", "languages", "scenes", "consumers", "silence")
_SANITIZED = ("unit-sanitized", "golden-sanitized")
_SDK = ("unit-sanitized", "unit-races", "postgres", "scenes", *_SIMULATED, "crash-points")

# The first prefix that fits a path counts. A file in the folder of a job concerns that job and needs no row.
# Any other path concerns all jobs.
CONCERNS: dict[str, tuple[str, ...]] = {
    # Tests read these pages, and run their code.
    "docs/sdk/tutorial.md": ("orders",),
    "docs/guides/two-or-three-phases.md": ("orders",),
    "docs/sdk/": ("package", "languages", "postgres", "mysql", "relay"),
    "docs/guides/cuts.md": ("orders", "relay"),
    "docs/operating/restore.md": ("orders", "relay", "postgres"),
    "docs/guides/": ("postgres", "mysql", "relay"),
    "docs/internals/protocols.md": ("models",),
    "docs/start.md": ("orders",),
    "README.md": ("orders",),
    "docs/operating/production.md": ("orders", "silence"),
    "docs/operating/silent-machines.md": ("silence", "mysql"),
    "docs/operating/": ("charts", "package", "postgres", "mysql", "relay"),
    **dict.fromkeys(("docs/", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"), ()),
    **dict.fromkeys((".ignore", "coordinator/README.md", "participant-sdk/README.md", "tests/README.md"), ()),
    "openapi.yaml": ("clients",),
    "coordinator/core/": (*_SANITIZED, *_SIMULATED, "models", "faults", "linearizability", "costs"),
    "coordinator/log/": (*_SANITIZED, "fuzz", *_SIMULATED, "faults", "crash-points", "upgrades", "costs"),
    "coordinator/console/": ("console",),
    "coordinator/cli/cuts/": ("orders", "demo"),
    "coordinator/cli/": ("unit-sanitized", "api-slow", "postgres", "relay", "inbox"),
    "coordinator/": (*_SANITIZED, "fuzz", "faults", "shop-races", "costs"),
    **{f"participant-sdk/{name}/": _LIBRARIES for name in ("python", "java", "typescript", "go")},
    "tests/languages/": _LIBRARIES,
    **{
        f"participant-sdk/{name}/": ("unit-sanitized", "relay", "mysql", "inbox", "consumers")
        for name in ("relay", "src/outbox", "src/inbox", "src/kafka")
    },
    "participant-sdk/src/mysql/": ("unit-sanitized", "mysql", "inbox", "scenes"),
    "participant-sdk/src/store/": ("unit-sanitized", "postgres", "scenes", "mysql", *_SIMULATED, "crash-points"),
    "participant-sdk/src/postgres/": (*_SDK, "silence"),
    "participant-sdk/src/": _SDK,
    "participant-sdk/include/": ("unit-sanitized", "postgres", "package"),
    "participant-sdk/examples/purchase/": ("languages",),
    "participant-sdk/examples/short/": ("package",),
    "participant-sdk/examples/": ("orders", "demo"),
    **dict.fromkeys(
        ("migrations/participant-mysql", "migrations/functions/mysql/"), ("mysql", "languages", "scenes", "inbox")
    ),
    **dict.fromkeys(("migrations/tables/", "scripts/sql_generator/"), ("postgres", "mysql")),
    "migrations/": ("postgres", "languages", "scenes", "relay", "upgrades", "inbox", "consumers"),
    **dict.fromkeys(("scripts/story/", "scripts/demo"), ("demo", "package")),
    **dict.fromkeys(("scripts/container", "scripts/conda-forge", ".devcontainer/"), ("demo",)),
    "scripts/package": ("languages", "package"),
    **dict.fromkeys(("scripts/release", "scripts/reference", "scripts/manual", "scripts/versions.py"), ("package",)),
    **dict.fromkeys(("scripts/format", "scripts/git_files.py"), ("format", "formatters")),
    "tests/harness/processor_time.py": ("costs", "models"),
    "tests/fault/conftest.py": ("faults", "crash-points", "linearizability", "silence"),
    "tests/reference/": ("orders", "silence"),
    "tests/integration/postgres/programs/": ("postgres", "scenes"),
    "tests/unit/": ("unit-sanitized",),
    "tests/golden/": ("golden-sanitized",),
    "tests/fuzz/": ("fuzz",),
    "tests/simulation/": (*_SIMULATED, "models"),
    "tests/bench/hot_paths/": ("costs",),
    "helm/": ("charts",),
    **dict.fromkeys(("tests/bench/", "tests/kubernetes/"), ()),
}
# These check files of a kind, wherever the files are.
_BY_SUFFIX = {
    "lint": (".cpp", ".hpp", ".py", ".sh", ""),
    "format": (".py", ".java", ".ts", ".mts", ".cts", ".mjs", ".cjs", ".js", ".go"),
}
# These files define the public surface, so they also concern the job `compatibility`.
_PUBLIC = re.compile(
    r"openapi\.yaml|helm/.*/values\.|migrations/participant|coordinator/(app|cli)/"
    r"|participant-sdk/(include/|relay/|examples/|src/service/|.*-names\.txt)"
    r"|(coordinator|participant-sdk)/.*[mM]etrics\."
)


class NoBase(Exception):
    """Git cannot say what has changed. The message says why."""


def concerned(paths: Iterable[str]) -> set[str]:
    """The jobs that these files concern. Paths are relative to the top of the repository."""
    jobs: set[str] = set()
    for path in paths:
        row = next((row for prefix, row in CONCERNS.items() if path.startswith(prefix)), None)
        jobs.update(row if row is not None else _owners(path) or NAMES)
        jobs.update(job for job, suffixes in _BY_SUFFIX.items() if PurePosixPath(path).suffix in suffixes)
        if _PUBLIC.match(path):
            jobs.add("compatibility")
    return jobs


def _owners(path: str) -> list[str]:
    below = path.removeprefix("tests/")
    return [job.name for job in JOBS if below != path and isinstance(job.work, Pytest) and job.work.covers(below)]


def changed_files(source: Path, since: str | None) -> list[str]:
    """The files that differ from the last commit in common with `since`, committed or not.

    Without `since` this takes the main branch of `origin`, or else the upstream branch. The upstream of a branch
    that was pushed is its own copy, which hides its commits.
    """

    def git(*arguments: str) -> str | None:
        try:
            done = subprocess.run(["git", *arguments], cwd=source, capture_output=True, check=False)
        except FileNotFoundError:
            raise NoBase("--changed needs git") from None
        return done.stdout.decode(errors="replace") if done.returncode == 0 else None

    candidates = ("origin/HEAD", "origin/main", "@{upstream}") if since is None else (since,)
    base = next(filter(None, (git("merge-base", "--end-of-options", one, "HEAD") for one in candidates)), None)
    if base is None:
        raise NoBase(
            f"'{since}' is no commit of this history"
            if since is not None
            else "this branch has no upstream; name the commit to compare with: --since COMMIT"
        )
    listed = git("diff", "--name-only", "--no-renames", "-z", base.strip(), "--")
    untracked = git("ls-files", "--others", "--exclude-standard", "-z")
    if listed is None or untracked is None:
        raise NoBase("git could not list the changed files")
    return [name for name in (listed + untracked).split("\0") if name]
