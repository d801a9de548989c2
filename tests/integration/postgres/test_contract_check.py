"""`concordat participant check` against the SDK: it finds nothing here, and each mistake in test_contract_mistakes.py."""

import json
import socket
import subprocess

import pytest
from secret_files import TESTER, file_for
from stack import Program, free_ports, program

WORK = "INSERT INTO item VALUES ('$id', 1)"
PAYLOADS = {
    "prepared": {"steps": [WORK], "vote": "yes"},
    "reservation": {"steps": [], "confirm": [WORK], "release": [], "vote": "yes"},
}


def check(url, yes, no, *options):
    command = [program("concordat"), "-o", "json", "participant", "check", url, "--yes", yes, "--no", no, *options]
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=200, check=False)


@pytest.mark.parametrize("style", PAYLOADS)
def test_the_sdk_keeps_to_the_contract(database, pool, tmp_path, style):
    """With its effects counted, its secret, and a kill -9 in between."""
    secret = tmp_path / "secret"
    secret.write_text("0123456789abcdef\n", encoding="utf-8")
    service = database.service(style=style, secret_file=secret, interval_ms=100, grace_ms=300)

    def start_again():
        service.process.wait(100)
        service.close_pipes()
        service.start()

    service.watch.expect_exit()  # The check kills it.
    killed = pool.submit(start_again)
    done = check(f"http://127.0.0.1:{service.port}", json.dumps(PAYLOADS[style]), json.dumps({"steps": [], "vote": "no"}),
                 "--secret-file", secret, "--restart", f"kill -9 {service.process.pid}",
                 "--count", f"""psql -At '{service.url}' -c "SELECT count(*) FROM item WHERE name = '$1'" """)
    killed.result(100)
    assert done.returncode == 0, done.stdout + done.stderr
    findings = json.loads(done.stdout)
    assert len(findings) > 50 and {finding["verdict"] for finding in findings} == {"right"}


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_the_sdk_keeps_to_the_contract_of_steps(database, pool, style):
    """With its effects counted and taken back, and a kill -9 in between."""
    service = database.service(style=style)

    def start_again():
        service.process.wait(100)
        service.close_pipes()
        service.start()

    service.watch.expect_exit()  # The check kills it.
    killed = pool.submit(start_again)
    result = {"result": "7"} if style == "prepared" else {}
    taken_back = {"steps": ["DELETE FROM item WHERE name = '$id'"], "vote": "yes"}
    done = check(f"http://127.0.0.1:{service.port}", json.dumps({"steps": [WORK], "vote": "yes", **result}), json.dumps({"steps": [], "vote": "no"}),
                 "--steps", "--undo", json.dumps(taken_back), "--secret-file", file_for(TESTER), "--restart", f"kill -9 {service.process.pid}",
                 "--count", f"""psql -At '{service.url}' -c "SELECT count(*) FROM item WHERE name = '$1'" """)
    killed.result(100)
    assert done.returncode == 0, done.stdout + done.stderr
    assert {finding["verdict"] for finding in json.loads(done.stdout)} == {"right"}


def test_two_replicas_are_one_participant(database, tmp_path):
    """Each call goes to the other one."""
    first, second = (database.service(style="prepared", interval_ms=100, grace_ms=300) for _ in range(2))
    [port] = free_ports(1)
    (tmp_path / "haproxy.cfg").write_text(f"""
defaults
    mode http
    timeout connect 30s
    timeout client 30s
    timeout server 30s
listen shop
    bind 127.0.0.1:{port}
    balance roundrobin
    server first 127.0.0.1:{first.port}
    server second 127.0.0.1:{second.port}
""", encoding="utf-8")
    balancer = Program("haproxy", ["/usr/sbin/haproxy", "-db", "-f", tmp_path / "haproxy.cfg"], tmp_path / "haproxy.log")
    balancer.start()
    try:
        balancer.wait_for_url(f"http://127.0.0.1:{port}/readyz")
        done = check(f"http://127.0.0.1:{port}", json.dumps(PAYLOADS["prepared"]), json.dumps({"steps": [], "vote": "no"}),
                     "--secret-file", file_for(TESTER))
    finally:
        balancer.kill()
    wrong = [finding for finding in json.loads(done.stdout) if finding["verdict"] == "wrong"]
    assert (done.returncode, wrong) == (0, [])


def test_work_on_one_fixed_row_is_checked_in_turns(database):
    """Otherwise the checker's own branches in doubt would lock the row for each other."""
    service = database.service(style="prepared", interval_ms=100, grace_ms=300, lock_timeout_ms=100)
    database.execute("INSERT INTO item VALUES ('account', 0)")
    yes = json.dumps({"steps": ["UPDATE item SET value = value + 1"]})
    done = check(f"http://127.0.0.1:{service.port}", yes, '{"vote": "no"}', "--only", "propose", "--secret-file", file_for(TESTER))
    assert [finding["verdict"] for finding in json.loads(done.stdout)] == ["right"] * 4, done.stdout
    assert "one after the other" in done.stderr


@pytest.fixture
def silent():
    """The URL of a server that takes calls and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"http://127.0.0.1:{server.getsockname()[1]}"


def sentence(url, yes="{}", *options):
    """What the command says when there is nothing to check."""
    done = subprocess.run([program("concordat"), "--timeout", "1", "participant", "check", url, "--yes", yes, "--no", "{}", *options],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2 and done.stdout == "" and done.stderr.count("\n") == 1, done.stdout + done.stderr
    return done.stderr


def test_says_in_a_sentence_what_cannot_be_checked(database, silent):
    url, without_file = database.service().base_url, database.service(secret_file=[]).base_url
    assert "is no participant" in sentence(f"{url}/nowhere")
    assert "no answer" in sentence(silent)
    assert "Connection refused" in sentence(f"http://127.0.0.1:{free_ports(1)[0]}")
    assert "the payload of --yes is refused: " in sentence(url, '{"steps": [], "vote": "no"}', "--secret-file", file_for(TESTER))
    assert "is no JSON" in sentence(url, "{sku: 1}")
    for options in ([], ["--steps"]):
        assert "(HTTP 401). The check needs the same secret file at both ends" in sentence(url, "{}", *options)
        assert "(HTTP 503). The check needs the same secret file at both ends" in sentence(without_file, "{}", *options)
