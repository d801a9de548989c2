"""`concordat cluster save --keep` deletes old backups, but never the last sound one, and no other file."""

import os
import subprocess
from pathlib import Path

import pytest
from stack import Cluster, program

OLD = [f"shop-200{year}0101T000000Z.state" for year in range(4)]
LATEST = "shop-latest.state"


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("node")) as one:
        one.start()
        yield one.urls[0]


def save(url: str, file: Path | str, keep: int, has_space: bool = True) -> subprocess.CompletedProcess[str]:
    limit = [] if has_space else ["sh", "-c", 'trap "" XFSZ; ulimit -f 0; exec "$@"', "sh"]
    command = [*limit, program("concordat"), "-s", url, "cluster", "save", file, "--keep", str(keep)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def fill(url: str, folder: Path, *names: str) -> None:
    state = subprocess.check_output([program("concordat"), "-s", url, "cluster", "save", "-"], timeout=60)
    for name in names:
        (folder / name).write_bytes(state)


def names_in(folder: Path) -> list[str]:
    return sorted(file.name for file in folder.iterdir())


def test_the_newest_backups_stay(url, tmp_path):
    fill(url, tmp_path, *reversed(OLD))
    done = save(url, tmp_path / LATEST, 3)
    *old, new, latest = names_in(tmp_path)
    assert (done.returncode, old, latest) == (0, OLD[2:], LATEST)
    assert (tmp_path / new).samefile(tmp_path / latest)
    assert f"keeps {tmp_path / new}" in done.stderr


def test_other_files_stay(url, tmp_path):
    """The last backup of a lost group, those of other releases, copies by hand, and a command's unfinished file."""
    others = [f"{LATEST}.00000000000000ab-17", f"shop-2-{OLD[0][5:]}", f"bank-{OLD[0][5:]}", f"{OLD[0]}.gz"]
    others += ["shop-before-upgrade.state", f"{LATEST}.mine.tmp"]
    fill(url, tmp_path, *OLD, *others, f"{LATEST}.1.tmp")
    for file in tmp_path.iterdir():
        os.utime(file, (0, 0))
    fill(url, tmp_path, f"{LATEST}.2.tmp")
    assert save(url, tmp_path / LATEST, 1).returncode == 0
    left = set(names_in(tmp_path))
    assert left >= {*others, f"{LATEST}.2.tmp", LATEST}
    assert left.isdisjoint([*OLD, f"{LATEST}.1.tmp"])


def test_a_full_volume_gets_room_and_keeps_a_sound_backup(url, tmp_path):
    fill(url, tmp_path, *OLD)
    (tmp_path / OLD[3]).write_bytes(b"damaged")
    assert "cannot be written" in save(url, tmp_path / LATEST, 1, has_space=False).stderr
    assert names_in(tmp_path) == OLD[2:]


def test_the_last_backup_of_a_lost_cluster_stays(url, tmp_path, tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("lost")) as lost:
        lost.start()
        fill(lost.urls[0], tmp_path, *OLD[:2])
    fill(url, tmp_path, *OLD[2:])
    assert save(url, tmp_path / LATEST, 1).returncode == 0
    assert names_in(tmp_path)[:-2] == [OLD[1]]


def test_an_unreadable_backup_is_neither_replaced_nor_deleted(url, tmp_path):
    fill(url, tmp_path, LATEST, *OLD)
    for name in LATEST, OLD[0]:
        (tmp_path / name).chmod(0)
    limit = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    command = [*limit, program("concordat"), "-s", url, "cluster", "save", tmp_path / LATEST, "--keep=1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and "move it away" in done.stderr
    (tmp_path / LATEST).unlink()
    subprocess.run(command, timeout=60, check=True)
    assert names_in(tmp_path)[:-2] == [OLD[0]]


def test_the_new_backup_stays_when_the_clock_went_back(url, tmp_path):
    fill(url, tmp_path, "shop-99990101T000000Z.state")
    assert save(url, tmp_path / "shop.state", 1).returncode == 0
    dated, latest = names_in(tmp_path)
    assert (tmp_path / dated).samefile(tmp_path / latest)


def test_without_a_new_state_nothing_is_deleted(url, tmp_path):
    fill(url, tmp_path, *OLD)
    assert save(f"{url}/missing", tmp_path / LATEST, 1).returncode != 0
    assert "1 to" in save(url, tmp_path / LATEST, 0).stderr
    assert "plain file" in save(url, "-", 1).stderr
    assert names_in(tmp_path) == OLD
