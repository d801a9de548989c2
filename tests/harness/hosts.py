"""Machines on which the manual's commands run as typed. Each has its own network, /etc and /var/lib.

`ssh HOST COMMAND` enters such a machine, and `systemctl` runs the ExecStart of a unit. All users have one id, so
the owners of files are not tested here. Use this only in a test with @in_own_network.
"""

import os
import shutil
import subprocess

from machines import Machine, make_machines
from postgres import _bin_directory
from stack import SOURCE, Program, program, wait_until

USERS = ("root", "concordat", "concordat-relay", "shop", "postgres")
SSH = """
pid=$(cat "$HOSTS/$1/pid"); shift
exec nsenter --target "$pid" --net --mount \\
    env -i PATH="$PATH" HOSTS="$HOSTS" HOME=/var/lib bash -e -o pipefail -c "$*"
"""
# PostgreSQL refuses to run as root.
AS_POSTGRES = 'exec unshare --user --map-user=1 --map-group=1 "$@"'
SYSTEMCTL = r"""
if [ "$*" = "restart postgresql" ]; then
    exec as-postgres pg_ctl restart --pgdata /var/lib/postgresql --log /var/lib/postgresql.log
fi
[ "$1 $2" = "enable --now" ]
unit=/etc/systemd/system/$3.service
settings=$(sed -n 's/^EnvironmentFile=-\?//p' "$unit")
set -a
[ ! -e "$settings" ] || . "$settings"
eval "exec $(sed -n 's,^ExecStart=/usr/\(local/\)\?bin/,,p' "$unit")" </dev/null >"/var/lib/$3.log" 2>&1 &
"""


class Hosts:
    """All machines share /mnt. They know the test's own process as `own_name`, and end with that process."""

    def __init__(self, folder, names, own_name):
        self.folder = folder
        for name in ("bin", "mnt/backup", "system-etc"):
            (folder / name).mkdir(parents=True)
        for name, script in {"ssh": SSH, "as-postgres": AS_POSTGRES, "systemctl": SYSTEMCTL}.items():
            (folder / "bin" / name).write_text(f"#!/bin/sh -e\n{script}")
            (folder / "bin" / name).chmod(0o755)
        make_machines(0, folder)
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n10.9.0.254 {own_name}\n")
        subprocess.run(["mount", "--rbind", "/etc", folder / "system-etc"], check=True)
        # All commands run in this namespace of processes, so that no daemon outlives the test.
        self.reaper = Program(
            "reaper", ["unshare", "--pid", "--kill-child", "sh", "-c", "touch up; sleep inf; :"], folder / "log"
        )
        self.reaper.start()
        wait_until((folder / "up").exists, "the first process runs")
        for number, name in enumerate(names, 1):
            self._boot(Machine(name, f"10.9.0.{number}", folder / "hosts"))

    def _boot(self, machine):
        root = self.folder / machine.name
        for name in ("etc/default", "etc/cron.daily", "etc/systemd/system", "lib"):
            (root / name).mkdir(parents=True)
        for unit in (SOURCE / "cmake/package").glob("*/*.service"):
            shutil.copy(unit, root / "etc/systemd/system")
        users = [*((name, 0) for name in USERS), ("database", 1)]
        (root / "etc/passwd").write_text("".join(f"{name}:x:{uid}:{uid}::/var/lib:/bin/sh\n" for name, uid in users))
        for name in ("hosts", "group", "nsswitch.conf", "ld.so.cache", "alternatives", "ssl"):
            (root / "etc" / name).symlink_to(self.folder / "system-etc" / name)
        boot = "mount --bind etc /etc; mount --bind lib /var/lib; mount --bind ../mnt /mnt; touch up; exec sleep inf"
        command = ["unshare", "--mount", "sh", "-ec", boot]
        first = Program(machine.name, command, root / "boot.log", prepare=machine.enter)
        first.start()
        wait_until((root / "up").exists, f"{machine.name} is up")
        (root / "pid").write_text(str(first.pid))

    def run(self, name, commands, seconds=300):
        """Runs them in one shell that stops at the first error, and returns their standard output."""
        folders = (self.folder / "bin", program("concordat").parent, _bin_directory(), os.environ["PATH"])
        environment = {"PATH": ":".join(map(str, folders)), "HOSTS": str(self.folder)}
        done = subprocess.run(
            [
                "nsenter",
                f"--pid=/proc/{self.reaper.pid}/ns/pid_for_children",
                "timeout",
                str(seconds),
                self.folder / "bin/ssh",
                name,
                commands,
            ],
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{done.stdout[-3000:]}\n{done.stderr[-3000:]}\n{self.log_tails()}"
        return done.stdout

    def log_tails(self):
        return "\n".join(f"--- {log}\n{log.read_text()[-1000:]}" for log in self.folder.glob("*-?/lib/*.log"))
