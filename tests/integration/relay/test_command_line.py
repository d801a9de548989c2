"""The command line: configuration errors are found before anything starts."""

import os
import signal
import subprocess
import urllib.request

import pytest
import yaml

from certificates import Certificates
from stack import Program, free_ports, program, wait_until


def run(*arguments, **environment):
    return subprocess.run([program("concordat-relay"), *arguments], capture_output=True, text=True, check=False,
                          timeout=30, env={**os.environ, **environment})


def test_every_complaint_comes_at_once_with_its_origin(tmp_path):
    """File, environment and flag are named, and the nearest option of an unknown one."""
    file = tmp_path / "relay.yaml"
    file.write_text("kafka:\n  bootstrap_servers: b:9092\n  lingr: 5ms\n", encoding="utf-8")
    done = run("--config", str(file), "--http.port=70000", CONCORDAT_RELAY_LEASE__DURATOIN="5s")
    assert done.returncode == 2
    lines = done.stderr.splitlines()
    assert f"{file}:3: unknown setting 'kafka.lingr'; did you mean 'kafka.linger'?" in lines
    assert "CONCORDAT_RELAY_LEASE__DURATOIN: unknown setting 'lease.duratoin'; did you mean 'lease.duration'?" in lines
    done = run("--http.port=70000", CONCORDAT_RELAY_LEASE__DURATION="soon")
    assert [line.split(":")[0] for line in done.stderr.splitlines()] == [
        "lease.duration (environment)", "http.port (flag)", "kafka.bootstrap_servers is needed"]


def test_printed_configuration_is_a_configuration_file(tmp_path):
    """What --print-config prints is accepted by --config and means the same."""
    first = run("--kafka.bootstrap_servers=b:9092", "--policy.topics.order.placed=skip", "--print-config",
                CONCORDAT_RELAY_KAFKA__LINGER="7ms")
    assert first.returncode == 0
    file = tmp_path / "relay.yaml"
    file.write_text(first.stdout, encoding="utf-8")
    second = run("--config", str(file), "--print-config")
    assert second.returncode == 0, second.stderr
    assert yaml.safe_load(second.stdout) == yaml.safe_load(first.stdout)
    assert yaml.safe_load(first.stdout)["kafka"]["linger"] == "7ms"


def test_endpoint_speaks_tls(outbox, tmp_path):
    """Metrics, health and the operator's commands; a file that does not fit is found before the start."""
    made = Certificates(tmp_path / "certificates")
    made.date(-1, 13)
    with outbox.relay(http__certificate_file=made.certificate, http__key_file=made.key, kafka__certificate_file=made.certificate,
                      kafka__key_file=made.key) as relay:
        url = f"https://127.0.0.1:{relay.port}"
        with urllib.request.urlopen(f"{url}/metrics", context=made.trust(), timeout=30) as answer:
            metrics = answer.read().decode()
        assert all(f'concordat_outbox_certificate_days{{use="{use}"}} 12.9' in metrics for use in ("http", "kafka"))
        shown = subprocess.run([program("concordat"), "--relay", url, "--ca", made.authority, "outbox", "status"], capture_output=True,
                               text=True, timeout=30, check=False)
        assert shown.returncode == 0, shown.stderr
    wrong = run("--kafka.bootstrap_servers=b:9092", f"--http.certificate_file={made.authority}", f"--http.key_file={made.key}",
                "--check-config")
    assert (wrong.returncode, "http" in wrong.stderr) == (2, True)


def test_check_config_starts_nothing():
    """Valid: exit code 0; unknown argument: exit code 2."""
    assert run("--kafka.bootstrap_servers=b:9092", "--check-config").returncode == 0
    assert run("--kafka.bootstrap_servers=b:9092", "--chekc-config").returncode == 2


@pytest.mark.parametrize("conninfo", [
    "postgresql+psycopg2://relay:topsecret@db/orders",
    '"postgresql://relay:topsecret@db/orders"',
    "postgresql://relay:topsecret%@db/orders",
    "postgresql://relay:top/secret@db/orders",
    "host=db password=top secret",
    "Host=db;Password=topsecret",
    "host=db;Pwd=topsecret",
    "relay:topsecret=1@tcp(db)/orders",
    "db:5432:orders:relay:topsecret",
    "mysql://relay:top/secret@db/orders",
    "mariadb://relay@db/orders?password=topsecret",
])
def test_a_connection_string_that_cannot_be_read(conninfo):
    """It is refused with the cause, and its password stands nowhere: neither in the complaint nor in the printed settings."""
    given = {"CONCORDAT_RELAY_DATABASE__CONNINFO": conninfo, "CONCORDAT_RELAY_KAFKA__BOOTSTRAP_SERVERS": "b:9092"}
    for arguments in (["--check-config"], []):  # a relay starts only with a string that the check has refused
        done = run(*arguments, **given)
        assert done.returncode == 2
        assert done.stderr.startswith("database.conninfo (environment): "), done.stderr
        assert "secret" not in done.stderr + done.stdout
    printed = run("--print-config", **given)
    assert printed.returncode == 0
    assert "***" in printed.stdout and "secret" not in printed.stdout


def test_the_fields_of_a_token_request_are_not_printed():
    printed = run("--kafka.bootstrap_servers=b:9092", "--kafka.sasl_token_url=https://login/token?key=hush",
                  "--kafka.sasl_token_form=key=hush", "--print-config").stdout
    assert "https://login/token?***" in printed and "hush" not in printed


def test_an_argument_that_holds_a_password():
    """What a service prints goes to its log."""
    for name, argument in (("concordat-relay", "postgresql://relay:topsecret@db"), ("concordat", "http://ann:topsecret@node"),
                           ("concordatd", "--api.listne=http://ann:topsecret@node"),
                           ("concordat-relay", "relay:topsecret@tcp(db)/orders"), ("concordat", "Host=db;Pwd=topsecret")):
        done = subprocess.run([program(name), argument], capture_output=True, text=True, check=False, timeout=30)
        assert done.returncode == 2, (name, done)
        assert "***" in done.stderr and "secret" not in done.stderr + done.stdout, done.stderr


def test_a_running_relay_takes_what_the_reference_says(tmp_path):
    """The log's level, by which it can say at all what needs a restart."""
    marked = [line.split("`")[1] for line in run("--print-reference").stdout.splitlines() if "(a reload takes it)" in line]
    assert marked == ["log.level"], "show here how the relay takes another one"
    settings, log = tmp_path / "relay.yaml", tmp_path / "log"
    settings.write_text("log:\n  level: error\n", encoding="utf-8")
    port, nobody = free_ports(2)
    command = [program("concordat-relay"), f"--config={settings}", f"--http.port={port}",
               f"--database.conninfo=host=127.0.0.1 port={nobody}", f"--kafka.bootstrap_servers=127.0.0.1:{nobody}"]
    relay = Program("relay", command, log)
    relay.start()
    try:
        relay.wait_for_url(f"http://127.0.0.1:{port}/livez")
        settings.write_text("log:\n  level: info\nkafka:\n  linger: 7ms\n", encoding="utf-8")
        relay.send_signal(signal.SIGHUP)
        wait_until(lambda: '"event":"reloaded"' in relay.log_text(), "the log tells of it", explain=relay.log_tail)
        assert '"needs_restart":"kafka.linger"' in relay.log_text()
    finally:
        relay.kill()
