"""The installed service under systemd: its data, its settings, upgrades, failures and removal."""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest
from machine import Machine

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])
INSTALL = "dpkg --install /mnt/concordatd.deb"
INSTALL_EARLIER = "dpkg --install /mnt/earlier.deb && systemctl daemon-reload"
LEADS = "timeout 60 sh -c 'until concordat participant list > /dev/null 2>&1; do sleep 0.1; done'"
REMEMBER = f"{LEADS} && concordat participant set order --url http://127.0.0.1:8080"
REMEMBERED = f"{LEADS} && concordat participant list | grep order"
IS_MOVED = "test -d /var/lib/concordat && test ! -L /var/lib/concordat && test ! -e /var/lib/private/concordat"
TAKE_PORT = "systemd-run --unit=other --socket-property=ListenStream=127.0.0.1:8700 true"
SETTINGS = """
    mkdir -p /etc/concordat
    printf 'node:\\n  data_directory: /srv/concordat\\n' > /etc/concordat/concordatd.yaml
"""
NAME_SETTINGS = """echo 'CONCORDATD_OPTIONS="--config /etc/concordat/concordatd.yaml"' > /etc/default/concordatd"""


@pytest.fixture
def machine(booted) -> Machine:
    """With the package installed, and nothing of the test before."""
    booted.run(f"""
        systemctl stop concordatd other.socket 2>/dev/null || true
        systemctl reset-failed
        umount --quiet /var/lib/concordat /var/lib/private/concordat || true
        rm -rf /etc/concordat /etc/default/concordatd /etc/systemd/system/concordatd.service.d
        rm -rf /srv/concordat /var/lib/concordat /var/lib/private/concordat
        grep --quiet --no-messages User=concordat /lib/systemd/system/concordatd.service || {INSTALL}
        systemctl daemon-reload
    """)
    return booted


def state(machine: Machine, name: str) -> str:
    return machine.run(f"systemctl show --value --property={name} concordatd").strip()


def test_an_upgrade_restarts_a_running_node_with_its_data(machine):
    machine.run(f"{INSTALL_EARLIER} && systemctl start concordatd && {REMEMBER} && test -L /var/lib/concordat")
    before = state(machine, "MainPID")
    machine.run(f"{INSTALL} && {IS_MOVED} && {REMEMBERED}")
    assert state(machine, "MainPID") not in (before, "0")
    assert machine.run("find /var/lib/concordat ! -user concordat") == ""

    before = state(machine, "MainPID")
    machine.run(f"{INSTALL} && {REMEMBERED}")
    assert state(machine, "MainPID") not in (before, "0")


def test_an_upgrade_starts_no_stopped_node_and_moves_its_data(machine):
    machine.run(f"{INSTALL_EARLIER} && systemctl enable --now concordatd && {REMEMBER} && systemctl stop concordatd")
    machine.run(f"{INSTALL} && {IS_MOVED}")
    assert state(machine, "ActiveState") == "inactive"
    machine.run(f"systemctl start concordatd && {REMEMBERED}")


@pytest.mark.parametrize("next_step", [INSTALL, "systemctl start concordatd"])
def test_a_move_that_was_interrupted_is_finished(machine, next_step):
    """The power went when the link was removed and the data not yet renamed."""
    machine.run(f"systemctl start concordatd && {REMEMBER} && systemctl stop concordatd")
    machine.run("mv /var/lib/concordat /var/lib/private/concordat && chown -R 64000:64000 /var/lib/private/concordat")
    machine.run(f"{next_step} && {IS_MOVED} && systemctl start concordatd && {REMEMBERED}")
    assert machine.run("find /var/lib/concordat ! -user concordat") == ""


def test_a_disk_below_the_private_directory_stops_the_upgrade_before_it_begins(machine):
    machine.run(f"{INSTALL_EARLIER} && mkdir /var/lib/private/concordat && mount -t tmpfs disk /var/lib/private/concordat")
    said = machine.run(f"! {INSTALL}")
    assert "a disk is mounted at /var/lib/private/concordat" in said
    machine.run("systemctl cat concordatd | grep DynamicUser && umount /var/lib/private/concordat")
    machine.run("mkdir /var/lib/concordat && mount -t tmpfs disk /var/lib/concordat")
    machine.run(f"{INSTALL} && systemctl start concordatd && test -e /var/lib/concordat/identity")


def test_the_data_may_lie_on_a_disk_of_their_own(machine):
    machine.run("""
        mkdir /var/lib/concordat
        mount -t tmpfs disk /var/lib/concordat
        mkdir -m 700 /var/lib/concordat/lost+found
    """)
    machine.run(f"systemctl start concordatd && {REMEMBER} && systemctl restart concordatd && {REMEMBERED}")


def test_the_settings_name_the_data_directory(machine):
    machine.run(f"{SETTINGS} install -d -o concordat -m 700 /srv/concordat && systemctl start concordatd")
    machine.run("test -e /srv/concordat/identity && test ! -e /var/lib/concordat/identity")


def test_settings_that_come_later_do_not_make_the_node_leave_its_log(machine: Machine) -> None:
    machine.run(f"systemctl start concordatd && {REMEMBER}")
    machine.run(f"{SETTINGS} install -d -o concordat -m 700 /srv/concordat")
    assert "before you upgrade the next node" in machine.run(f"! {INSTALL}")
    said = machine.run("systemctl status --full concordatd", check=False)
    assert "this node's log is in /var/lib/concordat" in said
    assert "before you upgrade the next node" in machine.run("! dpkg --configure concordatd")
    machine.run(f"mv /var/lib/concordat/* /srv/concordat && dpkg --configure concordatd && {REMEMBERED}")


def test_an_upgrade_keeps_data_that_are_not_where_the_settings_say(machine):
    """Version 0.1.0 did not heed the setting."""
    machine.run(f"{INSTALL_EARLIER} && {SETTINGS} {NAME_SETTINGS} && systemctl start concordatd && {REMEMBER}")
    said = machine.run(f"{INSTALL} && {REMEMBERED}")
    assert "the data stay in /var/lib/concordat, although the settings name /srv/concordat" in said


@pytest.mark.parametrize(("mistake", "status", "reason"), [
    ("printf x | dd of=/var/lib/concordat/identity conv=notrunc", "65", "/var/lib/concordat/identity"),
    ("echo CONCORDATD_OPTIONS=--config=/nowhere > /etc/default/concordatd", "2", "/nowhere"),
])
def test_a_node_that_refuses_to_start_is_not_restarted_and_says_why(machine, mistake, status, reason):
    machine.run("systemctl start concordatd && systemctl stop concordatd")
    machine.run(f"{mistake} && ! systemctl start concordatd")
    assert (state(machine, "ActiveState"), state(machine, "ExecMainStatus")) == ("failed", status)
    assert reason in machine.run("systemctl status --full concordatd", check=False)


@pytest.mark.parametrize("trouble", [
    "systemctl start concordatd && systemctl kill --signal=KILL concordatd",
    f"{TAKE_PORT} && ! systemctl start concordatd",
    "echo CONCORDAT_API__ACCESS_FILE=/nowhere > /etc/default/concordatd && ! systemctl start concordatd",
], ids=["a crash", "a port that is taken", "a file that may still come"])
def test_a_node_is_restarted_after_what_may_pass(machine, trouble):
    machine.run("journalctl --rotate --vacuum-time=1s")
    machine.run(f"{trouble} && journalctl --follow --unit=concordatd | grep --max-count=1 'Scheduled restart job'")


def test_removal_stops_the_node_and_purging_keeps_the_decisions(machine):
    machine.run(f"systemctl enable --now concordatd && {REMEMBER}")
    machine.run("dpkg --remove concordatd && ! pgrep concordatd && test -e /var/lib/concordat/identity")
    said = machine.run("dpkg --purge concordatd")
    assert "/var/lib/concordat is kept" in said
    machine.run("test ! -L /etc/systemd/system/multi-user.target.wants/concordatd.service")
    machine.run(f"{INSTALL} && systemctl start concordatd && {REMEMBERED}")


def test_backup_and_restore_as_the_documentation_has_them(machine):
    page = (SOURCE / "docs/operating/members-and-backup.md").read_text(encoding="utf-8")
    save, restore, _, _, from_disk = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    machine.run(SETTINGS.replace("/srv/concordat", "/var/lib/concordat"))
    machine.run(f"systemctl start concordatd && {REMEMBER}")
    machine.run(save)
    machine.run(f"systemctl stop concordatd && rm -r /var/lib/concordat && systemctl start concordatd && ! ( {REMEMBERED} )")
    machine.run(f"{restore.rstrip()} --force && systemctl start concordatd && {REMEMBERED}")
    machine.run(f"{from_disk} systemctl start concordatd && {REMEMBERED}")
    assert machine.run("find /var/lib/concordat ! -user concordat") == ""
