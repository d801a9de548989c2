"""Backups and restore points while a group has nodes of earlier versions."""

import subprocess

import pytest
import released
from archived_postgres import ArchivedPostgres
from snapshots import PATIENT
from stack import Cluster, call, program, register_participant, wait_until


@pytest.mark.programs_of(released.commit_of("0.5.0"))
def test_version_0_5_0_gives_a_restore_point_and_opens_its_state(tmp_path):
    def run(*command):
        done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
        assert done.returncode == 0, done.stderr
        return done

    with Cluster(1, tmp_path) as group, ArchivedPostgres() as server:
        [node] = group.nodes
        node.command[0] = str(released.program(released.commit_of("0.5.0"), "concordatd"))
        group.start()
        register_participant(group, "stock", "http://127.0.0.1:9")
        run(program("concordat"), "schema", "apply", "--database", server.url())
        options = [*PATIENT, f"--database=stock={server.url()}", "--state", tmp_path / "state"]
        made = run(program("concordat"), "-s", node.url, "restore-point", "p", *options)
        assert "the cluster has not recorded it" in made.stderr
        node.kill()
        restored = run(node.command[0], "--data", tmp_path / "new", "--restore", tmp_path / "state")
        assert "1 participants" in restored.stdout


@pytest.mark.programs_of(released.commit_of("0.4.0"))
def test_backups_during_an_upgrade(tmp_path):
    """Nodes of version 0.4.0 confirm no state themselves."""
    file = tmp_path / "backup"

    def save(node):
        return subprocess.run(
            [program("concordat"), "-s", node.url, "cluster", "save", file],
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )

    with Cluster(3, tmp_path, {"api.leader_wait": "500ms"}) as group:
        for node in group.nodes:
            node.command[0] = str(released.program(released.commit_of("0.4.0"), "concordatd"))
        group.start()
        register_participant(group, "stock", "http://127.0.0.1:9")
        upgraded = group.follower()
        upgraded.kill()
        upgraded.command[0] = str(program("concordatd"))
        group.restart_the_dead()
        for node in group.nodes:
            wait_until(lambda node=node: ", 1 participant, " in save(node).stderr, "it saves", explain=group.log_tails)
        good = file.read_bytes()
        survivor = next(node for node in group.nodes if node is not upgraded)
        for node in group.nodes:
            if node is not survivor:
                node.kill()
        assert save(survivor).returncode == 7 and file.read_bytes() == good
        assert call("HEAD", f"{survivor.url}/v1/node/state").status == 200, "the old node itself would give a state"
