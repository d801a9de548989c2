"""A slip that would drop a setting stops the start. A setting that has no effect gets a warning."""

import subprocess

import pytest
from stack import program

REQUIRED = {
    "concordatd": ["--data", "data"],
    "concordat-relay": ["--database.conninfo=dbname=shop", "--kafka.bootstrap_servers=127.0.0.1:9092"],
}


def check(folder, name, *options, status=0, **environment):
    command = [program(name), *REQUIRED[name], *options, "--check-config"]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == status, done.stderr
    return done.stderr


@pytest.mark.parametrize(
    ("name", "typed", "meant"),
    [
        ("concordatd", "CONCORDAT_API_ACCESS_FILE", "CONCORDAT_API__ACCESS_FILE"),
        ("concordatd", "CONCORDAT_ACCESS_FILE", "CONCORDAT_API__ACCESS_FILE"),
        ("concordatd", "CONCORDAT_API_ACCES_FILE", "CONCORDAT_API__ACCESS_FILE"),
        ("concordatd", "CONCORDATD_API__ACCESS_FILE", "CONCORDAT_API__ACCESS_FILE"),
        ("concordatd", "concordat_api__access_file", "CONCORDAT_API__ACCESS_FILE"),
        ("concordat-relay", "CONCORDAT_RELAY_KAFKA_CA_FILE", "CONCORDAT_RELAY_KAFKA__CA_FILE"),
        ("concordat-relay", "CONCORDAT_RELAY_KAFKA_PROPERTIES_ACKS", "CONCORDAT_RELAY_KAFKA__PROPERTIES__<NAME>"),
    ],
)
def test_a_variable_that_is_nearly_right(tmp_path, name, typed, meant):
    assert f"{typed} is not a setting; did you mean {meant}?" in check(tmp_path, name, status=2, **{typed: "value"})


def test_a_variable_that_a_script_passes_on_is_no_slip(tmp_path):
    assert "did you mean" in check(tmp_path, "concordatd", CONCORDAT_DATA_DIRECTORY="data")
    assert "did you mean" in check(tmp_path, "concordatd", "--node-id", "1", CONCORDAT_NODE_ID="1")


@pytest.mark.parametrize("name", REQUIRED)
def test_variables_of_other_programs_get_no_warning(tmp_path, name):
    others = {"CONCORDAT_CA_FILE": "a", "CONCORDAT_RELAY_PORT": "1", "CONCORDAT_RELAY_HTTP_PORT": "tcp://10.0.0.1:80"}
    others["CONCORDAT_RELAY_TOKEN_FILE"] = "a"
    assert "did you mean" not in check(tmp_path, name, **others)


@pytest.mark.parametrize("key", ["api.enforce_owners", "participants.protect_names"])
def test_a_protection_cannot_be_switched_off(tmp_path, key):
    assert f"{key}=false has no effect" in check(tmp_path, "concordatd", "--set", f"{key}=false")
    assert "no effect" not in check(tmp_path, "concordatd", "--set", f"{key}=true")


def test_a_new_node_with_a_port_for_peers_needs_members(tmp_path):
    """It would bootstrap a cluster alone. A node that has data knows its members."""
    assert "node.members: is missing" in check(tmp_path, "concordatd", "--peer-listen", "127.0.0.1:8701")
    peers = ("--peer-listen", "0.0.0.0:8701", "--insecure")
    assert "node.members: is missing" in check(tmp_path, "concordatd", *peers, status=2)
    command = [program("concordatd"), *REQUIRED["concordatd"], "--listen", "127.0.0.1:0", "--until-eof"]
    subprocess.run(command, cwd=tmp_path, stdin=subprocess.DEVNULL, timeout=60, check=True)
    assert "node.members" not in check(tmp_path, "concordatd", *peers)


def test_a_node_suggests_its_own_spelling_of_the_relays_setting(tmp_path):
    command, variables = [program("concordatd"), "--check-config"], {"CONCORDAT_LOG__LEVEL": "debug"}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert "did you mean 'logging.level'?" in done.stderr
