"""Machines on which the manual's commands run as typed. Each has its own network, /etc and /var/lib.

`ssh HOST COMMAND` enters such a machine, and `systemctl` runs the ExecStart of a unit. All users have one id, so
the owners of files are not tested here. Use this only in a test with @in_own_network.
"""

import contextlib
import os
import resource
import shutil
import signal
import subprocess
from pathlib import Path

from machines import Machine, make_machines
from postgres import _bin_directory
from process_watch import is_alive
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

    def __init__(self, folder, names, own_name="test"):
        self.folder, self.postgres_programs = folder, _bin_directory()
        self.machines, self._programs = {}, {name: [] for name in names}
        folders = (folder / "bin", program("concordat").parent, self.postgres_programs, os.environ["PATH"])
        self._environment = {"PATH": ":".join(map(str, folders)), "HOSTS": str(folder)}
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
            "reaper",
            ["unshare", "--pid", "--ipc", "--kill-child", "sh", "-c", "touch up; sleep inf; :"],
            folder / "log",
        )
        self.reaper.start()
        wait_until((folder / "up").exists, "the first process runs")
        for number, name in enumerate(names, 1):
            self.machines[name] = Machine(name, f"10.9.0.{number}", folder / "hosts")
            self._boot(self.machines[name])

    def _boot(self, machine):
        root = self.folder / machine.name
        for name in ("etc/default", "etc/cron.daily", "etc/sysctl.d", "etc/systemd/system", "lib"):
            (root / name).mkdir(parents=True)
        for unit in (SOURCE / "cmake/package").glob("*/*.service"):
            shutil.copy(unit, root / "etc/systemd/system")
        users = [*((name, 0) for name in USERS), ("database", 1)]
        (root / "etc/passwd").write_text("".join(f"{name}:x:{uid}:{uid}::/var/lib:/bin/sh\n" for name, uid in users))
        java = (path.name for path in Path("/etc").glob("java-*"))
        for name in ("hosts", "group", "nsswitch.conf", "ld.so.cache", "alternatives", "ssl", *java):
            (root / "etc" / name).symlink_to(self.folder / "system-etc" / name)
        mounts = ("--bind etc /etc", "--bind lib /var/lib", "--bind ../mnt /mnt", "-t tmpfs shared /dev/shm")
        boot = "".join(f"mount {what}; " for what in mounts) + "touch up; exec sleep inf"
        command = ["unshare", "--mount", "sh", "-ec", boot]
        first = Program(machine.name, command, root / "boot.log", prepare=machine.enter)
        first.start()
        wait_until((root / "up").exists, f"{machine.name} is up")
        (root / "pid").write_text(str(first.pid))

    def run(self, name, commands, seconds=300):
        """Runs them in one shell that stops at the first error, and returns their standard output."""
        done = subprocess.run(
            [
                "nsenter",
                f"--pid=/proc/{self.reaper.pid}/ns/pid_for_children",
                f"--ipc=/proc/{self.reaper.pid}/ns/ipc",
                "timeout",
                str(seconds),
                self.folder / "bin/ssh",
                name,
                commands,
            ],
            env=self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{done.stdout[-3000:]}\n{done.stderr[-3000:]}\n{self.log_tails()}"
        return done.stdout

    def start(self, name, script, variables=None, arguments=()):
        """Starts a script that must keep running. Call it on the test's main thread, with which the script ends."""
        variables = self._environment | {"HOME": "/var/lib", "LANG": "C.UTF-8"} | (variables or {})
        command = ["nsenter", "--target", self._first_process(name), "--net", "--mount", "env", "-i"]
        command += [*map("=".join, variables.items()), "bash", "-ec", script, name, *arguments]
        started = Program(name, command, self.folder / name / f"lib/program-{len(self._programs[name])}.log")
        self._programs[name].append(started)
        started.start()

    def start_haproxy(self, name, settings):
        most = min(4000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] * 2 // 5)  # Each connection needs two files.
        (self.folder / name / "etc/haproxy.cfg").write_text(f"global\n    nbthread 1\n    maxconn {most}\n{settings}")
        self.start(name, "exec /usr/sbin/haproxy -db -f /etc/haproxy.cfg")

    def alias(self, alias, name):
        """From now on the alias leads to this machine."""
        with open(self.folder / "hosts", "r+") as file:  # Programs may read it now, so it must never be empty.
            lines = [line for line in file if line.split()[1:] != [alias]]
            file.seek(0)
            file.write("".join(lines) + f"{self.machines[name].address:15} {alias}\n")  # It never gets shorter.

    def stop(self, name):
        """Asks all programs of a machine to stop, the newest first, and waits until they have."""
        for started in reversed(self._programs[name]):
            started.terminate()
        self._signal(name, signal.SIGTERM)
        wait_until(lambda: not self.processes(name), f"the programs of {name} stop", explain=self.log_tails)

    def switch_off(self, name):
        """Kills all programs of a machine. Its files stay, and it can run others."""
        for started in self._programs[name]:
            started.kill()
        wait_until(lambda: not self._signal(name, signal.SIGKILL), f"{name} is off")

    def processes(self, name):
        """Returns the ids of the processes that run on a machine."""
        first, found = self._first_process(name), []
        network = os.readlink(f"/proc/{first}/ns/net")
        for pid in {int(entry) for entry in os.listdir("/proc") if entry.isdecimal()} - {first}:
            with contextlib.suppress(OSError):  # The process has ended, or belongs to another user.
                if os.readlink(f"/proc/{pid}/ns/net") == network and is_alive(pid):
                    found.append(pid)
        return found

    def _signal(self, name, number):
        found = self.processes(name)
        for pid in found:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return found

    def _first_process(self, name):
        return int((self.folder / name / "pid").read_text())

    def log_tails(self):
        logs = sorted(self.folder.glob("*-*/lib/*.log"))
        return "\n".join(f"--- {log}\n{log.read_text(errors='replace')[-1000:]}" for log in logs)
