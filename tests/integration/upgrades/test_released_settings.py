"""The programs of this version read the configuration files of the last release."""

import subprocess

import released
import yaml
from stack import program


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def settings(text):
    return {(section, key, str(value)) for section, keys in yaml.safe_load(text).items() for key, value in keys.items()}


def test_a_node_takes_every_released_setting(tmp_path):
    file = tmp_path / "node.yaml"
    file.write_text(run(released.program(released.LAST, "concordatd"), "--sample-config"), encoding="utf-8")
    run(program("concordatd"), "--config", file, "--data", tmp_path / "data", "--check-config")


def test_a_relay_takes_every_released_setting(tmp_path):
    file = tmp_path / "relay.yaml"
    file.write_text(released.text(released.LAST, "cmake/package/concordat-relay/relay.yaml"), encoding="utf-8")
    complete = run(released.program(released.LAST, "concordat-relay"), "--config", file, "--print-config")
    file.write_text(complete, encoding="utf-8")
    run(program("concordat-relay"), "--config", file, "--check-config")
    assert settings(complete) <= settings(run(program("concordat-relay"), "--config", file, "--print-config"))
