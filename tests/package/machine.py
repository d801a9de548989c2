"""A machine with systemd in namespaces of this one: packages are installed and services run there as on a server, and
nothing of it remains. Needs root, or sudo."""

from __future__ import annotations

import socket
import struct
import subprocess
import uuid
from pathlib import Path

from needs import ROOT

SCRIPT = Path(__file__).with_name("machine.sh")


def cgroups() -> Path:
    """Where this system has the second version of cgroups."""
    for line in Path("/proc/self/mounts").read_text(encoding="utf-8").splitlines():
        _, folder, kind, *_ = line.split()
        if kind == "cgroup2":
            return Path(folder)
    raise AssertionError("no cgroup2 is mounted")


def sender_of(readiness: socket.socket, words: bytes) -> str:
    """The process, by its id here, that sends these words as the first one."""
    while True:
        message, control, _, _ = readiness.recvmsg(4096, socket.CMSG_SPACE(struct.calcsize("3i")))
        if words in message:
            return str(struct.unpack("3i", control[0][2])[0])


class Machine:
    """`shared` is a folder that the machine sees as /mnt."""

    def __init__(self, folder: Path, shared: Path) -> None:
        self.shared = shared
        self._cgroup = cgroups() / f"concordat-test-{uuid.uuid4().hex[:8]}"
        # The shell enters the cgroup first: it is then the root of all that systemd sees.
        start = ('mkdir "$0" && echo $$ > "$0/cgroup.procs" && '
                 'exec unshare --mount --uts --ipc --net --cgroup --pid --fork --kill-child "$@"')
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as readiness:
            readiness.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
            readiness.settimeout(60)
            readiness.bind(str(shared / "ready"))
            self._process = subprocess.Popen([*ROOT, "sh", "-c", start, self._cgroup, SCRIPT, folder, shared])
            self._systemd = sender_of(readiness, b"READY=1")

    def run(self, script: str, *, check: bool = True) -> str:
        """What a shell prints there, errors included."""
        done = subprocess.run(
            [*ROOT, "nsenter", "--all", "--target", self._systemd, "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
             "HOME=/root", "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", script],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, text=True, timeout=90,
            check=False)
        assert not check or done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def stop(self) -> None:
        """With its first process all others end, and the mounts go."""
        subprocess.run([*ROOT, "kill", "-KILL", self._systemd], check=True)
        self._process.wait(timeout=30)
        subprocess.run([*ROOT, "find", self._cgroup, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";"], check=True)
