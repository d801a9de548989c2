"""Crash-point matrix: a process dies by SIGKILL at a named point of the protocol, and comes back.

Each case is one point in one role at one passage (crash_matrix.py). Afterwards nodes, databases and clients agree on
one outcome, it is one that the protocol allows at that point, no branch is left prepared, and new transactions work.

A run draws about 220 cases, or fewer under --ci, with every point among them (crash_choice.py).
CONCORDAT_SEED repeats a draw,
CONCORDAT_CRASH_CASES=all takes the whole matrix, and CONCORDAT_CRASH_REPEAT repeats every case. The cases with what
was seen are written to <build>/results/crash-points.txt.
"""

from __future__ import annotations

import contextlib
import os
import threading
from concurrent.futures import Future
from pathlib import Path
from queue import Empty, Queue
from tempfile import mkdtemp

import pytest
from crash_choice import choose, essential
from crash_matrix import Case, all_cases
from crash_stage import Stage
from crash_stories import Report, run
from process_watch import separately
from run_seed import SEED
from stack import build_directory

REPEAT = int(os.environ.get("CONCORDAT_CRASH_REPEAT", "1"))
LANES = 3
WORKER = os.environ.get("PYTEST_XDIST_WORKER", "")
# With these a worker of pytest-xdist runs all tests of a file, as the one process does without it.
WHOLE_FILES = ("no", "loadfile", "loadscope")
REPETITION = f"CONCORDAT_SEED={SEED} repeats this choice of cases"


class Lanes:
    """Runs the chosen cases on several stages side by side, for a case mostly waits: for elections and restarts.

    A lane is a thread, and stages live and die in it, because their processes die with the thread that started them.
    A case that fails costs its lane the stage, which the next one must not find in disorder. A stage gets a folder of
    its own below `folder`; pytest's factory of folders would not do here, for it serves one thread only.
    """

    def __init__(self, folder: Path, cases: list[Case], lanes: int) -> None:
        self.folder = folder
        self._reports: dict[Case, Future] = {}
        self._waiting: Queue[Case | None] = Queue()  # None ends a lane
        for case in cases:
            self._add(case)
        self._lanes = [threading.Thread(target=self._work) for _ in range(lanes)]
        for lane in self._lanes:
            lane.start()

    def _add(self, case: Case) -> None:
        self._reports[case] = Future()
        self._waiting.put(case)

    def reports(self, case: Case) -> list[Report]:
        """Waits for the case; it is run now if it was not known before."""
        if case not in self._reports:
            self._add(case)
        return self._reports[case].result()

    @separately()
    def _work(self) -> None:
        stage = None
        while (case := self._waiting.get()) is not None:
            try:
                stage = stage or Stage(Path(mkdtemp(prefix="stage-", dir=self.folder)))
                self._reports[case].set_result([run(stage, case) for _ in range(REPEAT)])
            except BaseException as error:  # belongs to the test of this case
                self._reports[case].set_exception(error)
                if stage is not None:
                    stage.close()
                stage = None
        if stage is not None:
            stage.close()

    def close(self) -> None:
        """Ends after the cases that are running."""
        with contextlib.suppress(Empty):
            while True:
                self._waiting.get_nowait()
        for _ in self._lanes:
            self._waiting.put(None)
        for lane in self._lanes:
            lane.join()


@pytest.fixture(scope="module")
def lanes(request, tmp_path_factory):
    """All chosen cases are on their way at once; a worker that gets single tests runs each when it is asked for."""
    folder = tmp_path_factory.mktemp("crash-points")
    if request.config.getoption("dist", "no") in WHOLE_FILES:
        chosen = [item.callspec.params["case"] for item in request.session.items
                  if item.path == request.path and "case" in item.callspec.params]
        opened = Lanes(folder, chosen, min(LANES, len(chosen)))
    else:
        opened = Lanes(folder, [], 1)
    yield opened
    opened.close()


@pytest.fixture(scope="module")
def table():
    """Rows of the cases, printed and written when the last one is done; each worker of pytest-xdist has its file."""
    rows = []
    yield rows
    head = ("protocol", "story", "role", "point", "k", "hits", "outcome", "settled ms", "case ms")
    widths = [max(len(row[column]) for row in [head, *rows]) for column in range(len(head))]
    text = "\n".join("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
                     for row in [head, *rows])
    results = build_directory().parent / "results"
    results.mkdir(parents=True, exist_ok=True)
    written = results / f"crash-points{WORKER and '-'}{WORKER}.txt"
    written.write_text(f"{text}\n{REPETITION}\n")
    print(f"\n{text}\n{len(rows)} crashes, written to {written}\n{REPETITION}")


def marked_cases():
    cases = choose(all_cases(), dict(os.environ), SEED)
    always = essential(cases, SEED)
    return [case if case in always else pytest.param(case, marks=pytest.mark.sampled("case", keep=5)) for case in cases]


@pytest.mark.parametrize("case", marked_cases(), ids=lambda case: case.label)
def test_a_crash_at_this_point_leaves_one_outcome(lanes, table, case):
    """The point is reached, its process dies there, and everybody agrees afterwards."""
    print(REPETITION)
    for report in lanes.reports(case):
        table.append((f"{case.protocol}x{len(case.branches)}", case.story, case.role, case.name, str(case.k),
                      str(report.hits), report.outcome, f"{report.settle_seconds * 1000:.0f}",
                      f"{report.seconds * 1000:.0f}"))
