"""The shipping example refuses a bad file of Kafka properties, and does not print the secrets in it."""

import subprocess

import pytest
from stack import program


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (None, "cannot be read"),
        ("sasl.password hidden\n", "must be NAME=VALUE"),
    ],
)
def test_a_bad_file_of_kafka_properties_stops_the_start(tmp_path, text, complaint):
    file = tmp_path / "kafka.properties"
    if text is not None:
        file.write_text(text, "utf-8")
    flags = ["--database", "postgresql://127.0.0.1:1/shop", "--kafka", "127.0.0.1:1", "--kafka-properties-file", file]
    done = subprocess.run([program("shipping-service"), *flags], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert complaint in done.stderr and str(file) in done.stderr and "hidden" not in done.stderr
