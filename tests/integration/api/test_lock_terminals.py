"""`concordat lock run` in a terminal behaves like `flock` and `timeout --foreground`: the shell keeps its jobs."""

import os
import pty
import select
import signal
import sys
import time
from pathlib import Path

import pytest
from stack import call, program, wait_until


class Shell:
    """bash in a terminal of its own."""

    def __init__(self, folder, url):
        self.text = b""
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.chdir(folder)
            os.environ.update(PS1="$ ", TERM="dumb", CONCORDAT_SERVER=url, PATH=f"{program('concordat').parent}:{os.environ['PATH']}")
            os.execvp("bash", ["bash", "--norc", "--noediting", "-i"])

    def type(self, text):
        os.write(self.terminal, text.encode())

    def says(self, wanted, seconds=20):
        """Whether it does, in time; what came before is forgotten."""
        end = time.monotonic() + seconds
        while wanted not in self.text and time.monotonic() < end:
            if select.select([self.terminal], [], [], 0.1)[0]:
                self.text += os.read(self.terminal, 4096)
        before, found, self.text = self.text.partition(wanted)
        return bool(found) or before

    def answers(self):
        self.type("\necho alive $((6*7))\n")
        return self.says(b"alive 42") is True

    def close(self):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        os.close(self.terminal)


@pytest.fixture
def shell(cluster, tmp_path):
    one = Shell(tmp_path, cluster.nodes[0].url)
    yield one
    one.close()


def state(cluster, lock):
    return call("GET", f"{cluster.nodes[0].url}/v1/locks/{lock}").json["state"]


def test_a_job_in_the_background_leaves_the_shell_its_terminal(shell):
    shell.type("concordat lock run background -- sh -c 'echo be''gins; exec sleep 0.5' &\n")
    assert shell.says(b"begins") is True
    assert shell.answers()
    shell.type("wait $!; echo status $?\n")
    assert shell.says(b"status 0") is True


def test_a_stopped_job_gives_the_shell_back_and_keeps_its_lock(shell, cluster, tmp_path):
    shell.type("concordat lock run stopped --ttl 3s -- sh -c 'echo $$ > pid; echo be''gins; read -r line; echo got $line'\n")
    assert shell.says(b"begins") is True
    shell.type("\x1a")
    assert shell.says(b"Stopped") is True
    # The shell knows only of its own child. Until the command has stopped as well, it may read what is typed.
    status = Path(f"/proc/{int((tmp_path / 'pid').read_text())}/status")
    wait_until(lambda: "State:\tT" in status.read_text(), "the command is stopped")
    assert shell.answers()
    waited = [program("concordat"), "-s", cluster.nodes[0].url, "lock", "run", "stopped", "--wait", "5s", "--", "true"]
    assert os.spawnv(os.P_WAIT, waited[0], list(map(str, waited))) == 124  # longer than a lease without renewal
    shell.type("fg\n")
    shell.type("a line\n")
    assert shell.says(b"got a line") is True
    wait_until(lambda: state(cluster, "stopped") == "free", "the lock is free")


def test_a_pager_behind_the_job_reads_keys(shell):
    """Job and pager are in the foreground together, as without the lock."""
    pager = "sh -c 'head -n 1; read -r key < /dev/tty; echo pa''ger got $key; touch seen; cat'"
    shell.type(f"concordat lock run paged -- sh -c 'echo be''gins; until [ -e seen ]; do sleep 0.1; done; echo en''ds' | {pager}\n")
    assert shell.says(b"begins") is True
    shell.type("q\n")
    assert shell.says(b"pager got q") is True
    assert shell.says(b"ends") is True
    shell.type("echo status ${PIPESTATUS[0]}\n")
    assert shell.says(b"status 0") is True


# The program around it passes signals on in their order: a second SIGINT would be there before the SIGUSR1.
COUNTS_KEYS = """
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGUSR1})
print("begins", flush=True)
first = signal.sigwaitinfo({signal.SIGINT})
os.kill(os.getpgrp(), signal.SIGUSR1)
signal.sigwait({signal.SIGUSR1})
print("from the terminal:", first.si_pid == 0, "again:", signal.SIGINT in signal.sigpending())
"""


def test_a_key_ends_the_command_once(shell, tmp_path):
    """Ctrl-C reaches it from the terminal, and not a second time by way of the program around it."""
    (tmp_path / "counts.py").write_text(COUNTS_KEYS)
    shell.type(f"concordat lock run key -- '{sys.executable}' counts.py\n")
    assert shell.says(b"begins") is True
    shell.type("\x03")
    assert shell.says(b"from the terminal: True again: False") is True
