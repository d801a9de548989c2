"""The script by which the chart's backups get their dates, and old ones are deleted."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

SCRIPT = Path(os.environ["CONCORDAT_SOURCE_DIR"]) / "helm/concordat/files/keep-backups.sh"
OLD = [f"shop-200{year}0101T000000Z.state" for year in range(4)]


def keep(folder: Path, count: int, *names: str) -> int:
    for name in names:
        (folder / name).write_text(name, encoding="utf-8")
    return subprocess.run(
        ["sh", SCRIPT, folder / "shop", str(count)], capture_output=True, timeout=60, check=False
    ).returncode


def test_the_newest_backups_stay(tmp_path):
    assert keep(tmp_path, 3, *reversed(OLD), "shop-latest.state") == 0
    assert [file.read_text(encoding="utf-8") for file in sorted(tmp_path.glob("shop-2*"))] == [
        *OLD[2:],
        "shop-latest.state",
    ]


def test_other_files_stay(tmp_path):
    """The last backup of a lost group, those of releases that share the volume, and copies by hand."""
    others = {
        "shop-latest.state.00000000000000ab-17",
        f"shop-2-{OLD[0][5:]}",
        f"bank-{OLD[0][5:]}",
        "shop-before-upgrade.state",
    }
    assert keep(tmp_path, 1, *OLD, *others, "shop-latest.state") == 0
    left = {file.name for file in tmp_path.iterdir()}
    assert left >= others | {"shop-latest.state"}
    assert left.isdisjoint(OLD)


def test_without_a_new_backup_nothing_is_deleted(tmp_path):
    assert keep(tmp_path, 1, *OLD) != 0
    assert sorted(file.name for file in tmp_path.iterdir()) == OLD
