"""`concordat lock run` where jobs really run: under nohup, in containers, on old kernels, on machines that sleep."""

import ctypes
import errno
import os
import signal
import struct
import subprocess
from pathlib import Path

import needs
import pytest
from ports import free_ports
from sleep import SleepingClock
from stack import Cluster, call, program, wait_until

WORKS = "echo begins >> out; read -r line; echo ends >> out"


class Jobs:
    """Jobs under the lock of one test."""

    def __init__(self, url, lock, folder):
        self.url, self.lock, self.folder = url, lock, folder
        self.started = []

    def start(self, command, *options, before=(), prepare=None):
        words = [*before, program("concordat"), "-s", self.url, "lock", "run", self.lock, *options,
                 "--", *SleepingClock.without, "sh", "-c", command]
        process = subprocess.Popen(words, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                   text=True, preexec_fn=prepare)  # noqa: PLW1509 (it takes no lock)
        self.started.append(process)
        return process

    def lines(self):
        out = self.folder / "out"
        return out.read_text().split() if out.exists() else []

    def waiting(self):
        return call("GET", f"{self.url}/v1/locks/{self.lock}").json["waiting"]


@pytest.fixture
def jobs(cluster, tmp_path, request):
    made = Jobs(cluster.nodes[0].url, request.node.name, tmp_path)
    yield made
    for process in made.started:
        process.kill()
        process.wait()


def test_a_machine_that_wakes_after_its_lease_ends_the_command(jobs, tmp_path):
    """Time-outs of the kernel do not count the sleep, and the node would go on renewing."""
    clock = SleepingClock(tmp_path / "slept")
    job = jobs.start(WORKS, "--ttl", "60s", before=clock.prefix)
    wait_until(jobs.lines, "it runs")
    clock.wake_after(3600)
    assert job.wait(30) == 125
    assert "the lock is lost" in job.stderr.read()
    assert jobs.lines() == ["begins"]


def test_under_nohup_a_hang_up_ends_nothing(jobs):
    job = jobs.start("echo begins >> out; read -r line; kill -HUP $$; echo ends >> out", before=["nohup"])
    wait_until(jobs.lines, "it runs")
    job.send_signal(signal.SIGHUP)
    job.communicate("\n", timeout=30)
    assert (job.returncode, jobs.lines()) == (0, ["begins", "ends"])


def test_process_1_of_a_container_ends_on_sigterm(jobs):
    """The kernel drops signals for process 1 unless it handles them. One job runs, the other one waits."""
    needs.namespaces()
    container = ["unshare", "--map-root-user", "--pid", "--kill-child", "--mount-proc", "setsid"]
    runs = jobs.start(WORKS, before=container)
    wait_until(jobs.lines, "it runs")
    waits = jobs.start(WORKS, before=container)
    wait_until(lambda: jobs.waiting() == 1, "the second one waits")
    for job in (waits, runs):
        first = int(Path(f"/proc/{job.pid}/task/{job.pid}/children").read_text())
        assert f"NSpid:\t{first}\t1\n" in Path(f"/proc/{first}/status").read_text()
        os.kill(first, signal.SIGTERM)
        assert job.wait(30) == 128 + signal.SIGTERM
        assert jobs.waiting() == 0
    assert jobs.lines() == ["begins"]


def refuse_new_system_calls():
    """Those since Linux 5.1, such as pidfd_open() and clone3(). Their numbers begin at 424 on every processor."""
    load_number, jump_if_at_least, answer = 0x20, 0x35, 0x06
    fail, allow = 0x00050000 | errno.ENOSYS, 0x7FFF0000
    steps = [(load_number, 0, 0, 0), (jump_if_at_least, 0, 1, 424), (answer, 0, 0, fail), (answer, 0, 0, allow)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    no_new_privileges, set_seccomp, by_filter = 38, 22, 2
    libc = ctypes.CDLL(None)
    assert libc.prctl(no_new_privileges, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
    assert libc.prctl(set_seccomp, ctypes.c_ulong(by_filter), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


def test_an_old_kernel_is_enough(jobs):
    assert jobs.start("setsid sleep 60 & echo $! >> out; exit 3", prepare=refuse_new_system_calls).wait(30) == 3
    assert not Path(f"/proc/{jobs.lines()[0]}").exists()
    assert jobs.start("true", "--try").wait(30) == 0


def test_the_wait_counts_while_no_coordinator_answers(jobs):
    """A client's own deadline of 30 s does not prolong it."""
    jobs.url = f"http://127.0.0.1:{free_ports(1)[0]}"
    job = jobs.start(WORKS, "--wait", "1s")
    assert job.wait(25) == 125
    assert "cannot connect" in job.stderr.read()


def test_a_job_waits_for_coordinators_that_come_late(jobs, tmp_path):
    (tmp_path / "node").mkdir()
    with Cluster(1, tmp_path / "node") as late:
        jobs.url = late.nodes[0].url
        job = jobs.start("echo done >> out", "--wait", "5m")
        assert "it goes on asking" in job.stderr.readline()
        late.start()
        assert job.wait(60) == 0
    assert jobs.lines() == ["done"]


def test_the_command_inherits_no_connection_to_the_group(jobs):
    """A daemon that the command leaves behind would keep that connection open."""
    job = jobs.start("for file in /proc/$$/fd/*; do readlink $file; done > out; true")
    assert job.wait(30) == 0
    assert [name for name in jobs.lines() if name.startswith("pipe:")]
    assert [name for name in jobs.lines() if name.startswith("socket:")] == []
