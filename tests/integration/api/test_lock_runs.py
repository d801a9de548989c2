"""`concordat lock run`: jobs that several machines start."""

import os
import signal
import subprocess
import uuid
from pathlib import Path

import pytest
from process_watch import freeze
from stack import QUICK, Cluster, call, program, wait_until


@pytest.fixture
def job(cluster, tmp_path, request):
    """job(command, …): starts it under a lock of this test; `job.out` is where commands leave lines."""
    started = []

    def start(command, *options, url=None, stdin=subprocess.DEVNULL, lock=request.node.name):
        process = subprocess.Popen(
            [program("concordat"), "lock", "run", lock, *options, "--", "sh", "-c", command], cwd=tmp_path,
            env={**os.environ, "CONCORDAT_SERVER": url or cluster.nodes[0].url}, stdin=stdin, stderr=subprocess.PIPE, text=True)
        started.append(process)
        return process

    start.name = request.node.name
    start.lines = lambda: (tmp_path / "out").read_text().split() if (tmp_path / "out").exists() else []
    yield start
    for process in started:
        if process.poll() is None:
            process.kill()
        process.communicate()


def test_three_machines_run_it_once(job):
    """All start it at the same time; the one that has it first does it, the others see that it is done."""
    every = [job("echo begins >> out; sleep 0.3; echo ends >> out", "--once", "report-17") for _ in range(3)]
    assert [one.wait(30) for one in every] == [0, 0, 0]
    assert job.lines() == ["begins", "ends"]


def test_one_after_the_other(job):
    every = [job("echo $CONCORDAT_LOCK_TOKEN >> out; echo x >> out; sleep 0.2; echo x >> out") for _ in range(3)]
    assert [one.wait(30) for one in every] == [0, 0, 0]
    lines = job.lines()
    tokens = lines[::3]
    assert tokens == sorted(set(tokens)) and lines[1::3] == lines[2::3] == ["x"] * 3


def test_what_failed_is_run_again(job):
    assert job("exit 7", "--once", "report-18").wait(30) == 7
    assert job("echo done >> out", "--once", "report-18").wait(30) == 0
    assert job.lines() == ["done"]


def test_an_empty_name_runs_nothing(job, cluster):
    """A script whose variable is empty would do its work each time."""
    for words in (("--once", ""), ("--once=",)):
        assert job("echo ran >> out", *words).wait(30) == 2
    assert job.lines() == []
    for option in ("--xid", "--idempotency-key"):
        done = subprocess.run([program("concordat"), "-s", cluster.nodes[0].url, "txn", "submit", option, ""],
                              capture_output=True, text=True, timeout=30, check=False)
        assert done.returncode == 2 and f"{option}: must not be empty" in done.stderr, done.stderr


def test_a_machine_that_dies(job):
    """Nobody frees its lock; the next one has it when the lease is over."""
    dies = job("echo begins >> out; exec sleep 60", "--ttl", "3s")
    wait_until(job.lines, "it runs")
    after = job("echo next >> out")
    dies.kill()
    assert after.wait(30) == 0
    assert job.lines() == ["begins", "next"]


# A script that starts a program, which makes a session of its own, as daemons do.
DAEMON = "setsid sh -c 'echo $$ >> pids; while :; do sleep 0.1; done' & echo $$ >> pids; wait"


def is_alive(pid):
    try:
        return "State:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False


def end_one_of_the_two_around_a_command(job, tmp_path, number):
    """Kills the front (0) or the keeper (1), and returns when the next one has had the lock."""
    (tmp_path / "pids").write_text("")
    dies = job(DAEMON, "--ttl", "3s")
    pids = wait_until(lambda: (tmp_path / "pids").read_text().split()[1:] and (tmp_path / "pids").read_text().split(), "both run")
    keeper = Path(f"/proc/{dies.pid}/task/{dies.pid}/children").read_text().split()[0]
    after = job(f"kill -0 {pids[0]} 2> /dev/null || kill -0 {pids[1]} 2> /dev/null || echo alone >> out")
    os.kill((dies.pid, int(keeper))[number], signal.SIGKILL)
    assert after.wait(30) == 0


def test_nothing_of_a_lost_run_is_alive_when_the_next_one_begins(job, tmp_path):
    end_one_of_the_two_around_a_command(job, tmp_path, 0)
    end_one_of_the_two_around_a_command(job, tmp_path, 1)
    assert job.lines() == ["alone", "alone"]


def family_of(pid):
    children = [int(child) for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]
    return [pid, *children]


def test_a_run_that_is_killed_by_name_leaves_nothing(job, tmp_path):
    """As `pkill -9`, `pkill -9 -f` and `killall -9` do it, but among the processes of this run only."""
    (tmp_path / "pids").write_text("")
    dies = job("setsid sleep 60 2> /dev/null & echo $! > pids; wait")
    worker = int(wait_until((tmp_path / "pids").read_text, "it runs"))
    named = [pid for pid in family_of(dies.pid) for file in ("comm", "cmdline")
             if any(word in Path(f"/proc/{pid}/{file}").read_text() for word in ("concordat", job.name, "sleep"))]
    try:
        for pid in reversed(dict.fromkeys(named)):  # none of them sees the end of another
            freeze(pid)
        for pid in reversed(dict.fromkeys(named)):
            os.kill(pid, signal.SIGKILL)
        assert job(f"kill -0 {worker} 2> /dev/null || echo alone >> out").wait(60) == 0
        assert job.lines() == ["alone"]
    finally:
        if is_alive(worker):
            os.kill(worker, signal.SIGKILL)


def test_what_a_command_leaves_behind_ends_with_it(job, tmp_path):
    assert job("setsid sleep 60 & echo $! > pid; exit 3").wait(30) == 3
    assert not is_alive((tmp_path / "pid").read_text().strip())


def test_a_job_that_is_ended_while_it_waits_leaves_its_place(job, cluster, request):
    has = job("echo has >> out; read -r line", stdin=subprocess.PIPE)
    wait_until(job.lines, "it runs")
    waits = job("echo never >> out", "--ttl", "60s")
    waiting = lambda: call("GET", f"{cluster.nodes[0].url}/v1/locks/{request.node.name}").json["waiting"]
    wait_until(lambda: waiting() == 1, "it waits")
    waits.send_signal(signal.SIGTERM)
    assert waits.wait(30) == 128 + signal.SIGTERM
    assert waiting() == 0
    has.communicate("\n")
    assert job.lines() == ["has"]


def test_a_lock_within_itself(job, request):
    """A job that calls another one under the same lock does not wait for itself."""
    inner = f"'{program('concordat')}' -s http://127.0.0.1:9 lock run {request.node.name} -- echo inside"
    assert job(f"{inner} >> out").wait(30) == 0
    assert job.lines() == ["inside"]


def test_some_machines_at_a_time(job):
    """Each finds a number of its own, for instance for its share of the work."""
    two = [job("echo $CONCORDAT_LOCK_SLOT >> out; read -r line", "--slots", "2", stdin=subprocess.PIPE) for _ in range(2)]
    wait_until(lambda: sorted(job.lines()) == ["1", "2"], "both run")
    assert job("echo third >> out", "--slots", "2", "--try").wait(30) == 124
    for one in two:
        one.communicate("\n", timeout=30)
    assert job("echo $CONCORDAT_LOCK_SLOT >> out", "--slots", "2").wait(30) == 0
    assert job.lines()[2:] == ["1"]


def test_crossed_jobs_do_not_wait_for_each_other(job):
    """One has A and wants B, the other has B and wants A: the last one hears so, and the first goes on."""
    inner = f"exec '{program('concordat')}' lock run {job.name}"
    both = [job(f"echo a >> out; until grep -q b out; do sleep 0.1; done; {inner}-b -- true"),
            job(f"echo b >> out; until grep -q a out; do sleep 0.1; done; {inner} -- true", lock=f"{job.name}-b")]
    errors = [one.communicate(timeout=60)[1] for one in both]
    assert sorted(one.returncode for one in both) == [0, 124], errors
    assert sum("lock-deadlock" in text for text in errors) == 1


def test_a_lock_is_watched(cluster, job, request):
    """A line for who has it now, and one for each change."""
    watch = subprocess.Popen([program("concordat"), "-s", cluster.nodes[0].url, "lock", "watch", request.node.name],
                             stdout=subprocess.PIPE, text=True)
    try:
        assert watch.stdout.readline().split() == [request.node.name, "0", "(free)"]
        holder = job("read -r line", "--owner", "shop/billing-2", stdin=subprocess.PIPE)
        assert watch.stdout.readline().split()[2] == "shop/billing-2"
        holder.communicate("\n", timeout=30)
        assert watch.stdout.readline().split() == [request.node.name, "0", "(free)"]
        claim = {"claim": uuid.uuid4().hex, "locks": [{"name": request.node.name}], "ttl": "30s", "owner": "billing-3",
                 "metadata": {"url": "http://a", "zone": "b"}}
        taken = call("POST", f"{cluster.nodes[0].url}/v1/locks", claim)
        assert taken.status == 200, taken
        assert watch.stdout.readline().split()[2:] == ["billing-3", "(url=http://a", "zone=b)"]
    finally:
        watch.kill()
        watch.communicate()


def test_once_belongs_to_its_lock(job, cluster, tmp_path):
    """The date alone is the name that everybody thinks of first."""
    for lock in ("reports", "invoices", "reports"):
        ran = subprocess.run([program("concordat"), "-s", cluster.nodes[0].url, "lock", "run", lock, "--once", "2026-12-21", "--",
                              "sh", "-c", f"echo {lock} >> out"], cwd=tmp_path, capture_output=True, text=True, timeout=30, check=False)
        assert (ran.returncode, ran.stderr) == (0, "")
    assert job.lines() == ["reports", "invoices"]


def test_a_job_that_an_old_log_notes_as_a_transaction_does_not_run_again(job, cluster):
    """Version 0.3.0 committed a transaction without branches, and numbered the attempts after an aborted one."""
    transactions, lock = f"{cluster.nodes[0].url}/v1/transactions", f"report{uuid.uuid4().hex}"
    for xid, ending in (("monday", "commit"), ("tuesday", "abort"), ("tuesday.2", "commit"), ("friday", "abort")):
        assert call("PUT", f"{transactions}/{lock}-{xid}", {"mode": "interactive"}).status == 201
        assert call("POST", f"{transactions}/{lock}-{xid}/{ending}", {}).status == 200
    for day in ("monday", "tuesday", "friday", "sunday"):
        assert job(f"echo {day} >> out", "--once", f"{lock}-{day}", lock=lock).wait(30) == 0
    assert job.lines() == ["friday", "sunday"]
    assert call("GET", f"{transactions}/{lock}-sunday").status == 404


def test_a_node_that_never_answers(job, tmp_path):
    """It accepts connections and stands still. The others renew the lock in time."""
    (tmp_path / "group").mkdir()
    with Cluster(3, tmp_path / "group", QUICK) as three:
        three.start()
        hung = three.follower()
        runs = job("echo runs >> out; read -r line; echo ends >> out", "--ttl", "9s", stdin=subprocess.PIPE,
                   url=",".join([hung.url, *(node.url for node in three.nodes if node is not hung)]))
        wait_until(job.lines, "it runs")
        hung.pause()
        lock = next(node for node in three.nodes if node is not hung).url + "/v1/locks/" + job.name
        token = call("GET", lock).json["token"]
        # Another one asks for it, and waits for longer than the lease has without a renewal.
        waited = subprocess.run([program("concordat"), "-s", lock.partition("/v1")[0], "lock", "run", job.name, "--wait", "13s", "--", "true"],
                                capture_output=True, timeout=60, check=False)
        assert waited.returncode == 124
        assert call("GET", lock).json["token"] == token
        runs.communicate("\n", timeout=30)
        hung.resume()
        assert runs.returncode == 0
    assert job.lines() == ["runs", "ends"]


def test_try(job):
    has = job("echo has >> out; sleep 60")
    wait_until(job.lines, "it runs")
    assert job("echo two >> out", "--try").wait(30) == 124
    assert job("echo two >> out", "--wait", "1s").wait(30) == 124
    has.send_signal(signal.SIGTERM)
    assert has.wait(30) == 128 + signal.SIGTERM
    assert job("exit 3", "--try").wait(30) == 3


@pytest.mark.parametrize(("command", "status"), [("nosuchcommand", 127), ("/etc/passwd", 126)])
def test_commands_that_do_not_run(cluster, command, status):
    got = subprocess.run([program("concordat"), "-s", cluster.nodes[0].url, "lock", "run", f"bad{status}", "--", command],
                         capture_output=True, text=True, timeout=30, check=False)
    assert got.returncode == status and command in got.stderr


def test_a_command_whose_lock_is_lost(tmp_path, job):
    """The coordinators are gone: it is told to end, and killed before anybody else could begin."""
    (tmp_path / "node").mkdir()
    with Cluster(1, tmp_path / "node") as own:
        own.start()
        runs = job("trap 'echo warned >> out' TERM; echo runs >> out; while :; do sleep 0.1; done", "--ttl", "6s",
                   url=own.nodes[0].url)
        wait_until(job.lines, "it runs")
        own.nodes[0].kill()
        assert runs.wait(30) == 125
    assert job.lines() == ["runs", "warned"]


def test_the_first_lock_of_a_new_group_does_not_need_all_nodes(job, tmp_path):
    (tmp_path / "group").mkdir()
    with Cluster(3, tmp_path / "group") as three:
        three.start()
        three.follower().kill()
        assert job("echo ran >> out", url=three.wait_for_leader().url).wait(30) == 0
    assert job.lines() == ["ran"]
