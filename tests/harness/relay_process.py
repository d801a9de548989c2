"""A concordat-relay process, and the other programs of tests/integration/relay, as the tests drive them."""

import json
import os
import signal
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from held_threads import held, threads_named
from process_watch import Watch
from stack import DEADLINE_SECONDS, program, wait_until

LOG_TAIL = 4000  # characters


def pause(seconds):
    """For what has no condition to wait for: that nothing happens meanwhile."""
    time.sleep(seconds)


class Relay:
    """One relay on one database. Options are given as section__key=value."""

    def __init__(self, folder, url, bootstrap, command=None, **options):
        settings = {
            "database__conninfo": url,
            "kafka__bootstrap_servers": bootstrap,
            "http__port": 0,
            "http__admin": "true",
            "log__level": "info",
        }
        settings.update(options)
        self.host = settings.get("http__address", "127.0.0.1")
        folder.mkdir(parents=True, exist_ok=True)
        self.log_path = folder / f"relay-{time.monotonic_ns()}.log"
        arguments = [f"--{name.replace('__', '.', 1)}={value}" for name, value in settings.items()]
        self.watch = Watch("concordat-relay", lambda: self.log()[-LOG_TAIL:])
        with open(self.log_path, "wb") as log:
            self.process = self.watch.popen(
                [*(command or [program("concordat-relay")]), *arguments], stdin=subprocess.DEVNULL, stderr=log)
        self.port = wait_until(lambda: self.event("started"), self.log)["http_port"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    # -------------------------------------------------------------- life

    def terminate(self, seconds=DEADLINE_SECONDS):
        """SIGTERM; the exit code."""
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(seconds)

    def kill(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
        self.process.wait()

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def loop_held(self):
        """The relay's loop, its first thread, stands still; the threads of its Kafka client go on."""
        return held([self.process.pid])

    def log_held(self):
        """Nobody reads the relay's log."""
        return held(threads_named(self.process.pid, "log"))

    def memory_bytes(self):
        status = Path(f"/proc/{self.process.pid}/status").read_text(encoding="utf-8")
        peak = next(line for line in status.splitlines() if line.startswith("VmHWM"))
        return int(peak.split()[1]) * 1024

    def processor_seconds(self):
        """Used by all its threads since it was started."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    # -------------------------------------------------------------- what it says

    def log(self):
        return self.log_path.read_text(encoding="utf-8", errors="replace")

    def events(self, name):
        found = []
        for line in self.log().splitlines():
            try:
                entry = json.loads(line)
            except ValueError:
                continue  # a line that is being written
            if entry.get("event") == name:
                found.append(entry)
        return found

    def event(self, name):
        return next(iter(self.events(name)), None)

    def told(self, *names):
        """The first event with one of these names. A log is written a little later than what it tells of has an effect."""
        return wait_until(lambda: next(filter(None, map(self.event, names)), None), self.log)

    def get(self, path):
        """(status, parsed body)"""
        return self._call(urllib.request.Request(f"http://{self.host}:{self.port}{path}"))

    def post(self, path, body):
        return self._call(urllib.request.Request(
            f"http://{self.host}:{self.port}{path}", data=json.dumps(body).encode(), method="POST",
            headers={"Content-Type": "application/json"}))

    def metrics(self):
        with urllib.request.urlopen(f"http://{self.host}:{self.port}/metrics", timeout=30) as answer:
            lines = answer.read().decode().splitlines()
        return {name: float(value) for name, value in
                (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))}

    def metric(self, name):
        return self.metrics()[f"concordat_outbox_{name}"]

    def wait_deleted(self, count):
        """The relay counts deletions when the database has answered; others see them a moment earlier."""
        wait_until(lambda: self.metric("deleted_total") >= count, self.log)
        assert self.metric("deleted_total") == count

    def reasons(self):
        """What /readyz gives as reasons for not being ready."""
        status, body = self.get("/readyz")
        assert (status == 503) == bool(body["reasons"])
        return body["reasons"]

    def wait_ready(self):
        wait_until(lambda: self.get("/readyz")[0] == 200, self.log)

    def _call(self, request):
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return answer.status, json.loads(answer.read())
        except urllib.error.HTTPError as error:
            return error.code, json.loads(error.read())


def probe(*arguments):
    """Runs kafka_probe; its output."""
    done = subprocess.run([program("kafka_probe"), *map(str, arguments)], capture_output=True, text=True,
                          check=False, timeout=180)
    assert done.returncode == 0, done.stderr
    return done.stdout


def records(bootstrap, *topics):
    """Every record of the topics, in offset order within each partition."""
    return [json.loads(line) for line in probe("dump", bootstrap, *topics).splitlines()]


def header(record, name):
    return next((value for key, value in record["headers"] if key == name), None)


class MockCluster:
    """librdkafka's mock cluster in a process of its own."""

    def __init__(self, partitions, *topics):
        self.watch = Watch("Kafka's mock cluster", lambda: "(it has no log)")
        self.process = self.watch.popen(
            [program("kafka_probe"), "mock", str(partitions), *topics], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.bootstrap = self.process.stdout.readline().strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.watch.release()
        self.process.stdin.close()
        self.process.wait(DEADLINE_SECONDS)

    def order(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        assert self.process.stdout.readline().strip() == "ok"


class Worker:
    """An inbox_worker process."""

    def __init__(self, folder, bootstrap, url, topic, *arguments):
        folder.mkdir(parents=True, exist_ok=True)
        self.log_path = folder / f"worker-{time.monotonic_ns()}.log"
        self.watch = Watch("inbox_worker", lambda: self.log()[-LOG_TAIL:])
        with open(self.log_path, "wb") as log:
            self.process = self.watch.popen(
                [program("inbox_worker"), "--bootstrap", bootstrap, "--url", url, "--topic", topic,
                 *map(str, arguments)],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def log(self):
        return self.log_path.read_text(encoding="utf-8", errors="replace")

    def terminate(self):
        """SIGTERM; its counts."""
        self.process.send_signal(signal.SIGTERM)
        output, _ = self.process.communicate(timeout=DEADLINE_SECONDS)
        assert self.process.returncode == 0, self.log()
        return json.loads(output)

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
