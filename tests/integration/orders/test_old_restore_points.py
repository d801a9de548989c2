"""`concordat restore-point --keep` deletes old points, and no other file."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from archived_postgres import ArchivedPostgres
from snapshots import PATIENT
from stack import Cluster, program, register_participant

FULL_DISK = ("sh", "-c", 'trap "" XFSZ; ulimit -f 0; exec "$@"', "sh")


@pytest.fixture
def clusters(tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("ours")) as ours, Cluster(1, tmp_path_factory.mktemp("other")) as other:
        for cluster in (ours, other):
            cluster.start()
            register_participant(cluster, "stock", "http://127.0.0.1:9")
        yield ours, other


@pytest.fixture
def database_url():
    with ArchivedPostgres() as server:
        yield server.url()


def test_keep_deletes_only_its_own_points_and_only_after_a_success(clusters, database_url, tmp_path):
    ours, other = clusters

    def dated(year):
        return tmp_path / f"shop-{year}0101T000000Z.point"

    def run(*words, at=ours, under=()):
        command = [*under, program("concordat"), "-s", at.urls[0], "-o", "json", *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=90, check=not under)

    def point(name, file):
        return [
            "restore-point",
            name,
            *PATIENT,
            f"--database=stock={database_url}",
            "--unchecked=stock",
            "--state",
            file,
        ]

    for year, name in ((2000, "p"), (2001, "q"), (2002, "p-2")):
        run(*point(name, dated(year)))
    run("cluster", "save", dated(2003))
    run(*point("p", dated(2004)), at=other)
    dated(9999).write_text("damaged")
    for copy in (dated(9997), dated(9998), f"{dated(2000)}.bak", tmp_path / "shop.point"):
        shutil.copy(dated(2000), copy)
    before = set(tmp_path.iterdir())
    pruning = [*point("p", tmp_path / "shop.point"), "--keep=2"]
    assert "cannot be written" in run(*pruning, under=FULL_DISK).stderr
    assert set(tmp_path.iterdir()) == before
    added = Path(json.loads(run(*pruning).stdout)["state"])
    assert set(tmp_path.iterdir()) == before - {dated(2000), dated(9997)} | {added}

    added = added.rename(dated(2005))  # The backup may get the same second.
    run("cluster", "save", tmp_path / "shop.point", "--keep=1")
    assert added.exists() and dated(2001).exists() and not dated(2003).exists()
    assert list(tmp_path.glob("shop.point.*")), "the point under that name has got another one"
