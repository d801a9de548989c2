"""A setting that has no effect gets a warning, and the program still starts."""

import subprocess

import pytest
from stack import program

REQUIRED = {
    "concordatd": ["--data", "data"],
    "concordat-relay": ["--database.conninfo=dbname=shop", "--kafka.bootstrap_servers=127.0.0.1:9092"],
}


def warnings(folder, name, **environment):
    command = [program(name), *REQUIRED[name], "--check-config"]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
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
    assert f"{typed} is ignored; did you mean {meant}?" in warnings(tmp_path, name, **{typed: "value"})


@pytest.mark.parametrize("name", REQUIRED)
def test_variables_of_other_programs_get_no_warning(tmp_path, name):
    assert "ignored" not in warnings(tmp_path, name, CONCORDAT_CA_FILE="a", CONCORDAT_RELAY_PORT="1")


def test_owners_without_an_access_file(tmp_path):
    (tmp_path / "callers").write_text("certificate operator ops\n")
    owners = {"CONCORDAT_API__ENFORCE_OWNERS": "true"}
    assert "has no effect without api.access_file" in warnings(tmp_path, "concordatd", **owners)
    assert "no effect" not in warnings(tmp_path, "concordatd", CONCORDAT_API__ACCESS_FILE="callers", **owners)


def test_a_node_suggests_its_own_spelling_of_the_relays_setting(tmp_path):
    command, variables = [program("concordatd"), "--check-config"], {"CONCORDAT_LOG__LEVEL": "debug"}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert "did you mean 'logging.level'?" in done.stderr
