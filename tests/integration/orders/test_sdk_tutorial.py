"""docs/sdk/tutorial.md, typed as it stands, by a user who has nothing running."""

import os
import re
import subprocess
import tempfile

import needs
import pytest
from isolated_shell import output_of
from manual import blocks
from stack import program

WITH_TLS = """
    concordat tls init /tmp/certificates --host localhost,127.0.0.1
    cd /tmp/certificates
    export CONCORDAT_SERVER=https://127.0.0.1:8700 CONCORDAT_CA=ca.pem CURL_CA_BUNDLE=ca.pem
    export CONCORDAT_TLS__CERTIFICATE_FILE=localhost.pem CONCORDAT_TLS__KEY_FILE=localhost.key
    export CONCORDAT_TLS__CA_FILE=ca.pem
    export SERVICE_CERTIFICATE=localhost.pem SERVICE_KEY=localhost.key SERVICE_CA=ca.pem
    concordatd --dev &
    inventory-service --listen 127.0.0.1:8082 --coordinator $CONCORDAT_SERVER --database $shop/inventory &
    until concordat participant list | grep https://127.0.0.1:8082; do sleep 1; done
    curl -sS --retry 9 --retry-connrefused -X PUT https://127.0.0.1:8082/stock/lamp -d '{"quantity": 3}'
    concordat txn submit --completion --branch inventory='{"sku": "lamp", "quantity": 2}'
"""


def commands(folder):
    """All blocks but the one that builds. The page's ports are free in a network of its own; its files are ours."""
    build, *tutorial, remove, stop = (
        block.replace("/tmp", str(folder)) for block in blocks("docs/sdk/tutorial.md", "sh")
    )
    assert "cmake --build" in build
    return "".join(["set -m\n", *tutorial, remove, 'echo "removed: $?"\n', stop])


def test_commands_work_as_typed(tmp_path):
    needs.namespaces()
    script = tmp_path / "typed"
    script.write_text(commands(tmp_path))
    text = output_of(script)
    for expected in (
        r"^xid +order-1$.*?^outcome +committed$",
        r"order-2 is aborted: inventory: out of stock",
        r" gid *\n-+\n[^\n]*order-3",
        r'"step":"place","participant":"orders","phase":"undo(ing|ne)"',
        r"^ 1 +\| +2\n 3 +\| +2\n\(2 rows\)",
        r"^ lamp \| +6$",
        r"^removed: 0$",
    ):
        assert re.search(expected, text, re.MULTILINE | re.DOTALL), f"{expected} is missing in:\n{text}"
    assert not (tmp_path / "shop").exists()


@pytest.mark.parametrize("page", ["docs/sdk/tutorial.md", "docs/start.md"])
def test_root_starts_and_stops_the_databases(page):
    needs.success("root's right to make namespaces", *needs.ROOT, "unshare", "--net", "--pid", "--fork", "true")
    *steps, stop = blocks(page, "sh")
    [databases] = [block for block in steps if "initdb" in block]
    with tempfile.TemporaryDirectory() as folder:  # the user postgres cannot enter pytest's folders
        os.chmod(folder, 0o1777)
        script = f"ip link set lo up\nsleep infinity &\n{databases}{stop}".replace("/tmp", folder)
        done = subprocess.run(
            [
                *needs.ROOT,
                "env",
                "-i",
                f"PATH={program('concordat').parent}:/usr/sbin:/usr/bin",
                "unshare",
                "--net",
                "--pid",
                "--kill-child",
                "bash",
                "-ec",
                script,
            ],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        assert os.listdir(folder) == []


def test_environment_variables_switch_on_tls_for_node_service_and_command_line(tmp_path):
    needs.namespaces()
    *steps, stop = blocks("docs/sdk/tutorial.md", "sh")
    [databases] = [block for block in steps if "initdb" in block]
    script = tmp_path / "typed"
    script.write_text((databases + WITH_TLS + stop).replace("/tmp", str(tmp_path)))
    text = output_of(script)
    assert re.search(r"^outcome +committed$", text, re.MULTILINE), text
