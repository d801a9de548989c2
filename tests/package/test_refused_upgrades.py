"""An upgrade from 0.9.0 stops before it changes anything, if the new program would refuse the settings."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator

import pytest
import released
from machine import Machine

NODE, RELAY = "concordatd", "concordat-relay"
FILES = {NODE: "/etc/concordat/concordatd.yaml", RELAY: "/etc/concordat/relay.yaml"}
OPTIONS = f"CONCORDATD_OPTIONS='--config {FILES[NODE]}'"
TLS = "tls: {certificate_file: /etc/concordat/localhost.pem, key_file: /etc/concordat/localhost.key}\n"
OPEN = TLS + "api: {listen: '0.0.0.0:8700'}\n"
KAFKA = "kafka:\n  bootstrap_servers: 127.0.0.1:1\n"
ADMIN = KAFKA + "http: {address: 0.0.0.0, admin: true}\n"
CA = KAFKA + "  ca_file: /etc/concordat/ca.pem\n"
LOGIN = KAFKA + "  sasl_mechanism: PLAIN\n  sasl_username: relay\n  sasl_password_file: /etc/concordat/token\n"
CLEAN_UP = f"""
    systemctl stop {NODE} {RELAY} 2>/dev/null || true
    systemctl reset-failed
    rm -rf /etc/concordat /etc/default/concordat* /etc/systemd/system/concordat*.d /var/lib/concordat
"""


@pytest.fixture(scope="module")
def machine(booted: Machine, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """It sees /mnt/old-NAME.deb, which is today's package with the version and the program of 0.9.0."""
    for name in FILES:
        folder = tmp_path_factory.mktemp("old") / name
        subprocess.run(["dpkg-deb", "--raw-extract", booted.shared / f"{name}.deb", folder], check=True)
        shutil.copy(released.program(released.commit_of("0.9.0"), name), folder / "usr/bin" / name)
        subprocess.run(["sed", "-i", "s/^Version: .*/Version: 0.9.0/", folder / "DEBIAN/control"], check=True)
        package = booted.shared / f"old-{name}.deb"
        subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", folder, package], check=True)
    yield booted
    booted.run(f"{CLEAN_UP} dpkg --install /mnt/{NODE}.deb /mnt/{RELAY}.deb")


def start_old(machine: Machine, name: str, settings: str, variables: str) -> None:
    (machine.shared / "settings").write_text(settings)
    (machine.shared / "variables").write_text(f"{OPTIONS if name == NODE else ''}\n{variables}\n")
    machine.run(f"""
        {CLEAN_UP}
        command -v concordat || dpkg --install /mnt/{NODE}.deb
        {name} --version | grep -F 0.9.0 || dpkg --install /mnt/old-{name}.deb
        concordat tls init /etc/concordat
        echo {"t" * 32} > /etc/concordat/token
        echo certificate operator ops > /etc/concordat/access
        cp /mnt/settings {FILES[name]}
        cp /mnt/variables /etc/default/{name}
        chmod -R a+rX /etc/concordat
        systemctl daemon-reload
        systemctl start {name}
    """)


def process_of(machine: Machine, name: str) -> str:
    return machine.run(f"systemctl is-active --quiet {name} && systemctl show --value --property=MainPID {name}")


@pytest.mark.parametrize(
    ("name", "settings", "variables", "advice"),
    [
        (NODE, OPEN, "", "or set api.insecure"),
        (NODE, TLS, "CONCORDAT_API__LISTEN=0.0.0.0:8700", "or set api.insecure"),
        (NODE, TLS, "CONCORDAT_API_ACCESS_FILE=/etc/concordat/access", "CONCORDAT_API__ACCESS_FILE? Rename"),
        (NODE, TLS + "---\napi: {access_file: /etc/concordat/access}\n", "", "Move its settings into the first"),
        (NODE, TLS, "CONCORDATD_OPTIONS=", "runs without /etc/concordat/concordatd.yaml"),
        (RELAY, KAFKA + "  linger: 1ms\n  linger: 2ms\n", "", "'kafka.linger' stands in line 3, too. Keep only one"),
        (RELAY, ADMIN, "", "Set http.token_file"),
        (RELAY, CA, "", "Set kafka.security_protocol to ssl"),
        (RELAY, LOGIN + "  properties: {security.protocol: SSL}\n", "", "Set kafka.security_protocol to sasl_ssl"),
    ],
    ids=["open", "by a variable", "misspelt", "documents", "ignored", "repeated", "admin", "unused CA", "unused login"],
)
def test_the_old_program_stays(machine: Machine, name: str, settings: str, variables: str, advice: str) -> None:
    start_old(machine, name, settings, variables)
    before = process_of(machine, name)
    assert advice in machine.run(f"! dpkg --install /mnt/{name}.deb")
    assert process_of(machine, name) == before
    assert "0.9.0" in machine.run(f"{name} --version")
    assert machine.run(f"dpkg-query --show --showformat='${{Status}}' {name}") == "install ok installed"


@pytest.mark.parametrize(
    ("name", "settings", "variables", "drop_in"),
    [
        (NODE, "", "", ""),
        (NODE, "# No settings yet.\n", "CONCORDATD_OPTIONS=", ""),
        (NODE, OPEN, "CONCORDAT_API__ACCESS_FILE=/etc/concordat/access", ""),
        (NODE, OPEN, "", "CONCORDAT_API__INSECURE=true"),
        (RELAY, ADMIN, "CONCORDAT_RELAY_OPTIONS=--http.token_file=/etc/concordat/token", ""),
        (RELAY, CA + "  properties: {security.protocol: SSL}\nhttp: {admin: true}\n", "", ""),
    ],
    ids=["loopback", "bare", "tokens", "insecure", "admin with a token", "TLS by a property"],
)
def test_a_correct_set_up_passes(machine: Machine, name: str, settings: str, variables: str, drop_in: str) -> None:
    start_old(machine, name, settings, variables)
    machine.run(f"""
        mkdir /etc/systemd/system/{name}.service.d
        printf '[Service]\\nEnvironment={drop_in}\\n' > /etc/systemd/system/{name}.service.d/own.conf
        systemctl daemon-reload
    """)
    before = process_of(machine, name)
    assert machine.run(f"dpkg --no-triggers --install /mnt/{name}.deb 2>&1 >/dev/null") == ""
    if name == RELAY:  # Its unit counts as started before the program has read its settings.
        machine.run("timeout 60 sh -c 'until curl --silent --fail http://127.0.0.1:9464/livez; do sleep 0.1; done'")
    assert process_of(machine, name) != before
