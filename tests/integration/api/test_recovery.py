"""`concordatd --restore` and `--set-aside` verify first, delete no log, and can be repeated."""

import hashlib
import os
import shutil
import subprocess
from datetime import datetime
from pathlib import Path

import manual
import pytest
from stack import QUICK, Cluster, Node, call, program, wait_until

PAGE = "docs/operating/members-and-backup.md"
SMALL = QUICK | {"log.segment_size": "1MiB"}
REFUSED = 65


def commit(node: Node, xid: str) -> None:
    def is_committed() -> bool:
        call("PUT", f"{node.url}/v1/transactions/{xid}", {"mode": "interactive"})
        return call("POST", f"{node.url}/v1/transactions/{xid}/commit", {}).member("outcome") == "committed"

    wait_until(is_committed, f"{xid} commits", explain=node.log_tail)


def knows(node: Node, xid: str) -> bool:
    def status() -> int | None:
        found = call("GET", f"{node.url}/v1/transactions/{xid}").status
        return found if found in (200, 404) else None

    return wait_until(status, "the group answers", explain=node.log_tail) == 200


def succeeds(node: Node, *words: object) -> bool:
    command = [program("concordat"), "--server", node.url, *map(str, words)]
    return subprocess.run(command, capture_output=True, timeout=60, check=False).returncode == 0


def save(node: Node, file: Path) -> None:
    wait_until(lambda: succeeds(node, "cluster", "save", file), "the state is saved")


def offline(node: Node, *words: object, code: int = 0) -> str:
    done = subprocess.run([*map(str, [*node.command, *words])], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def log_in(folder: Path) -> dict[str, object]:
    """Its names, and its entries. Reading a log rewrites the small files, as a start does."""
    return {
        path.name: path.suffix == ".segment" and path.read_bytes() for path in folder.iterdir() if path.name != "lock"
    }


def refusal(node: Node, *words: object) -> str:
    before = log_in(node.data)
    said = offline(node, *words, code=REFUSED)
    assert log_in(node.data) == before
    return said


@pytest.fixture
def stopped(tmp_path):
    """A stopped node that has committed one, two and three. The folder `backups` has the first two."""
    backups = tmp_path / "backups"
    backups.mkdir()
    with Cluster(1, tmp_path, SMALL) as one:
        one.start()
        [node] = one.nodes
        for xid, name in (("one", "z-first"), ("two", "a-second")):
            commit(node, xid)
            save(node, backups / name)
        commit(node, "three")
        node.kill()
        yield node, backups


def test_a_group_recovers_from_its_newest_disk_by_the_manual(tmp_path):
    def follow(node: Node, words: str, state: str = "", code: int = 0) -> str:
        [line] = [line for line in manual.block(PAGE, words).splitlines() if words in line]
        ending = line.partition("--data /var/lib/concordat ")[2].replace("/var/lib/concordat", str(node.data))
        return offline(node, *ending.replace("STATE", state).split(), code=code)

    with Cluster(3, tmp_path, SMALL) as three:
        three.start()
        newest = three.wait_for_leader()
        older, lost = (node for node in three.nodes if node is not newest)
        commit(newest, "one")
        save(older, tmp_path / "saved")
        older.kill()
        commit(newest, "two")
        three.close()
        shutil.rmtree(lost.data)
        assert "Check --data" in offline(lost, "--set-aside", "any", code=REFUSED)
        lost.data.mkdir()
        assert "has no log" in offline(lost, "--set-aside", "any")
        assert "holds no log" in follow(lost, "--restore /var/lib", code=REFUSED)

        # The operator begins with the backup. The disk that knows more refuses to give way.
        state = offline(lost, "--restore", tmp_path / "saved").split()[-1]
        assert "restore from this directory" in refusal(newest, "--set-aside", state)
        logs = {node: log_in(node.data) for node in three.nodes}
        for _ in range(2):
            state = follow(newest, "--restore /var/lib").split()[-1]
            for node in (older, lost):
                follow(node, "--set-aside", state)
        assert "is the restored one" in refusal(newest, "--set-aside", state)
        assert {node: log_in(node.data / "former-1") for node in three.nodes} == logs

        for node in (older, lost, newest):
            node.start()
        for node in (older, lost):
            add = ("member", "add", node.number, "--yes", "--reason", "restored")
            wait_until(lambda add=add: succeeds(newest, *add), "the node is taken in", explain=three.log_tails)
            node.wait_until_ready()
        assert knows(lost, "two")


def test_a_newer_disk_gives_way_only_by_force(stopped):
    node, backups = stopped
    for flags in ((), ("--replace",)):
        assert "may hold decisions" in refusal(node, "--restore", backups, *flags)
    before = log_in(node.data)
    assert "use --force" in refusal(node, "--restore", backups, "--replace", "--accept-age")
    assert offline(node, "--restore", backups, "--force").endswith("--set-aside any\n")
    assert log_in(node.data / "former-1") == before
    node.start()
    assert (knows(node, "two"), knows(node, "three")) == (True, False)
    assert "does a node run on it" in offline(node, "--set-aside", "any", code=REFUSED)
    node.kill()
    assert "may hold decisions" in refusal(node, "--restore", backups)

    offline(node, "--restore", node.data / "former-1", "--force")
    node.start()
    assert knows(node, "three")


@pytest.mark.parametrize(("days", "cause"), [(-31, "31 days old"), (1, "minutes behind")])
def test_a_backup_of_the_wrong_age_needs_consent(tmp_path, days, cause):
    def varint(number: int) -> bytes:
        return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)

    file = tmp_path / "saved"
    with Cluster(1, tmp_path, SMALL) as one:
        one.start()
        [node] = one.nodes
        assert succeeds(node, "participant", "set", "stock", "--url", "http://127.0.0.1:9")
        [action] = wait_until(lambda: call("GET", f"{node.url}/v1/audit").json["actions"], "the trail has it")
        save(node, file)
    at = round(datetime.fromisoformat(action["at"]).timestamp() * 1000)
    content = file.read_bytes()[:-32].replace(varint(at), varint(at + days * 86_400_000))
    file.write_bytes(content + hashlib.sha256(content).digest())
    shutil.rmtree(node.data)
    node.data.mkdir()
    said = refusal(node, "--restore", file, "--replace")
    assert cause in said and "use --accept-age" in said
    assert "excludes" in offline(node, "--restore", file, "--save", tmp_path / "other", code=2)
    said = offline(node, "--restore", file, "--accept-age")
    assert cause in said and "--set-aside any" not in said, "the other nodes still guard their newer logs"
    assert cause in offline(node, "--restore", file, "--force")


def test_a_unit_with_two_logs_advises_no_move(tmp_path):
    for folder in "stale", "real":
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "identity").touch()
    (tmp_path / "concordatd.yaml").write_text(f"node:\n  data_directory: {tmp_path / 'real'}\n")
    unit = {"CONFIGURATION_DIRECTORY": str(tmp_path), "STATE_DIRECTORY": str(tmp_path / "stale")}
    done = subprocess.run([program("concordatd")], env=unit, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2 and "--inspect" in done.stderr and "Move" not in done.stderr


def test_a_command_that_stays_in_a_start_script_replaces_no_log(stopped):
    node, backups = stopped
    offline(node, "--save", backups / "last")
    assert "use --replace" in refusal(node, "--restore", backups)
    assert "former-1" in offline(node, "--restore", backups, "--replace")


def test_other_files_in_a_data_directory_are_no_log_and_stay(stopped):
    node, backups = stopped
    others = {".gitkeep": b"", "notes.tmp": b"mine", "backup": (backups / "a-second").read_bytes()}
    for restores in (False, True):
        shutil.rmtree(node.data)
        node.data.mkdir()
        for name, content in (others | {"identity.tmp": b"", "cut.tmp": b"", "last-backup": b""}).items():
            (node.data / name).write_bytes(content)
        if restores:
            offline(node, "--restore", node.data / "backup")
        node.start()
        assert knows(node, "two") == restores
        node.kill()
        assert [file.name for file in node.data.glob("[cin]*.tmp")] == ["notes.tmp"]
        (node.data / "last-backup").touch(exist_ok=False)  # the new log has not inherited the old one's
        offline(node, "--set-aside", "any")
        assert not (node.data / "last-backup").exists()
        assert {name: (node.data / name).read_bytes() for name in others} == others


def test_a_disk_that_may_only_be_read_is_not_reported_as_in_use(stopped, tmp_path):
    node, _ = stopped
    (node.data / "lock").chmod(0o400)
    if os.geteuid() == 0:  # root could write to the file in spite of its mode
        node.command = ["setpriv", "--bounding-set=-dac_override", *node.command]
    assert "needs the right to write" in offline(node, "--save", tmp_path / "saved", code=REFUSED)


def test_a_source_is_verified_before_anything_changes(stopped, tmp_path):
    node, backups = stopped
    second = backups / "a-second"
    second.write_bytes(second.read_bytes()[:-1])
    broken = shutil.copytree(node.data, tmp_path / "broken")
    (broken / "identity").unlink()
    (tmp_path / "empty").mkdir()
    for source, cause in ((second, "damaged"), (broken, "identity"), (tmp_path / "empty", "no sound backup")):
        assert cause in refusal(node, "--restore", source, "--force")
    for state in ("", "17", "0-1-2"):
        assert "takes the state" in refusal(node, "--set-aside", state)

    (node.data / "vote").write_bytes(b"x")
    assert "cannot be read" in refusal(node, "--restore", backups, "--replace")
    said = offline(node, "--restore", backups, "--force")
    assert f"skipped {second}" in said and f"source: {backups / 'z-first'}" in said


def test_the_backup_of_a_group_that_began_empty_is_not_taken_for_the_newest(stopped):
    node, backups = stopped
    offline(node, "--set-aside", "any")
    node.start()
    for number in range(5):
        commit(node, f"other-{number}")
    save(node, backups / "other")
    node.kill()
    said = refusal(node, "--restore", backups, "--force")
    assert "several clusters" in said and "a-second" in said and "z-first" not in said
    assert "may hold decisions" in refusal(node, "--restore", backups / "a-second", "--replace")


def test_a_restore_that_was_interrupted_after_any_step_is_finished(stopped, tmp_path):
    """The steps are those of coordinator/app/log_swap.hpp."""
    node, _ = stopped
    old = shutil.copytree(node.data, tmp_path / "old")
    offline(node, "--restore", node.data)
    new = shutil.copytree(node.data, tmp_path / "new", ignore=shutil.ignore_patterns("former-1"))
    steps = [
        ("recovery.tmp", "recovery"),
        *((name, f"recovery/old/{name}") for name in sorted(log_in(old))),
        ("recovery/old", "former-1"),
        *((f"recovery/new/{name}", name) for name in sorted(log_in(new))),
        ("recovery", "recovery.tmp"),
    ]

    def interrupt(count: int) -> None:
        shutil.rmtree(node.data)
        shutil.copytree(old, node.data)
        shutil.copytree(new, node.data / "recovery.tmp/new")
        (node.data / "recovery.tmp/old").mkdir()
        for source, target in steps[:count]:
            (node.data / source).rename(node.data / target)

    for count in range(len(steps) + 1):
        interrupt(count)
        assert "3 transactions" in offline(node, "--restore", node.data), count
        assert log_in(node.data / "former-1") == log_in(old), count
        assert not list(node.data.glob("recovery*")), count
    interrupt(3)
    node.start()
    assert knows(node, "three")
    assert log_in(node.data / "former-1") == log_in(old)
