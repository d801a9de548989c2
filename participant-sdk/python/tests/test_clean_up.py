"""The schedule and the warnings of clean-up, on a clock that the test moves."""

from types import SimpleNamespace

from concordat_sdk._internal.participant import clean_up
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.metrics import Metrics


def test_clean_up_retries_each_minute_and_warns_once(monkeypatch, caplog):
    results = [True, OSError("full"), OSError("full"), OSError("denied"), False, False]

    async def delete_batch():
        if isinstance(result := results.pop(0), Exception):
            raise result
        return result

    cleaner = clean_up.CleanUp(SimpleNamespace(spawn=lambda job: run(job())), Metrics(), delete_batch)
    for now, results_left, behind, error in (
        (0, 4, 0, "full"),
        (59, 4, 59, "full"),
        (60, 3, 60, "full"),
        (3601, 2, 3601, "denied"),
        (3661, 1, 0, ""),
        (7260, 1, 0, ""),
        (7261, 0, 0, ""),
    ):
        monkeypatch.setattr(clean_up, "monotonic", lambda now=now: now)
        cleaner.watch()
        cleaner.start_if_due(lambda: False)
        assert (len(results), cleaner.status()) == (results_left, {"behind_seconds": behind, "error": error})
    events = [line.partition(":")[0] for line in caplog.messages if line.startswith("clean_up_")]
    assert events == ["clean_up_failed", "clean_up_behind", "clean_up_failed"]
