"""docs/start.md and the README's example, typed as they stand, by a user who has nothing running."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import needs
from stack import SOURCE, program

SDK = SOURCE / "participant-sdk/python"
WITH_TLS = """
    concordat tls init /tmp/certificates --host localhost,127.0.0.1
    cd /tmp/certificates
    export CONCORDAT_SERVER=https://127.0.0.1:8700 CONCORDAT_CA=ca.pem CURL_CA_BUNDLE=ca.pem
    export CONCORDAT_TLS__CERTIFICATE_FILE=localhost.pem CONCORDAT_TLS__KEY_FILE=localhost.key CONCORDAT_TLS__CA_FILE=ca.pem
    export SERVICE_CERTIFICATE=localhost.pem SERVICE_KEY=localhost.key SERVICE_CA=ca.pem
    concordatd --dev &
    inventory-service --listen 127.0.0.1:8082 --coordinator $CONCORDAT_SERVER --database $shop/inventory &
    until concordat participant list | grep https://127.0.0.1:8082; do sleep 1; done
    curl -sS --retry 9 --retry-connrefused -X PUT https://127.0.0.1:8082/stock/lamp -d '{"quantity": 3}'
    concordat txn submit --completion --branch inventory='{"sku": "lamp", "quantity": 2}'
"""


def blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```", (SOURCE / page).read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)


def readme_example(folder):
    """Returns commands that restart the inventory with the README's function, and send the README's request."""
    [function], [_, request] = blocks("README.md", "python"), blocks("README.md", "sh")
    example = (SDK / "examples/inventory.py").read_text(encoding="utf-8")
    service = folder / "readme.py"
    service.write_text(example[:example.index("@service.on")] + function + example[example.index("@service.undo"):])
    return f"""kill $inventory; wait $inventory
        PORT=8082 DATABASE_URL=$shop/inventory python {service} &
        curl -so /dev/null --retry 9 --retry-connrefused 127.0.0.1:8082
        {request}
        concordat txn watch order-17
        psql $shop/inventory -c "TABLE stock"
    """


def commands(folder):
    """All blocks but the one that builds. The page's ports are free in a network of its own; its files are ours."""
    build, *tutorial, remove, stop = (block.replace("/tmp", str(folder)) for block in blocks("docs/start.md", "sh"))
    assert "cmake --build" in build
    return "".join(["set -m\n", *tutorial, readme_example(folder), remove, 'echo "removed: $?"\n', stop])


def output_of(script):
    """Runs the script in namespaces of its own, so that its processes end with it."""
    bare = {name: value for name, value in os.environ.items() if not name.startswith(("CONCORDAT_", "OTEL_"))}
    bare |= {"TMPDIR": str(script.parent), "PYTHONPATH": str(SDK / "src"),
             "PATH": f"{program('concordat').parent}:{Path(sys.executable).parent}:{bare['PATH']}"}
    isolated = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "sh", "-c",
                f"ip link set lo up && unshare --map-user=postgres timeout 240 bash {script}"]
    said = script.with_name("said")
    with said.open("w") as file:
        done = subprocess.run(isolated, cwd=SOURCE, env=bare, stdin=subprocess.DEVNULL, stdout=file,
                              stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, said.read_text()
    return said.read_text()


def test_commands_work_as_typed(tmp_path):
    needs.namespaces()
    script = tmp_path / "typed"
    script.write_text(commands(tmp_path))
    text = output_of(script)
    for expected in (
        r"^xid +order-1$.*?^outcome +committed$",
        r"order-2 is aborted: inventory: out of stock",
        r" gid *\n-+\n( concordat:order-2:0\n)?[^\n]*order-3",  # that abort may still be under way
        r'"step":"place","participant":"orders","phase":"undo(ing|ne)"',
        r"^ 1 +\| +2\n 3 +\| +2\n\(2 rows\)",
        r"^ lamp \| +6$.*order-17.*^ lamp \| +4$",
        r"^removed: 0$",
    ):
        assert re.search(expected, text, re.MULTILINE | re.DOTALL), f"{expected} is missing in:\n{text}"
    assert not (tmp_path / "shop").exists()


def test_root_starts_and_stops_the_databases():
    needs.success("root's right to make namespaces", *needs.ROOT, "unshare", "--net", "--pid", "--fork", "true")
    *steps, stop = blocks("docs/start.md", "sh")
    [databases] = [block for block in steps if "initdb" in block]
    with tempfile.TemporaryDirectory() as folder:  # the user postgres cannot enter pytest's folders
        os.chmod(folder, 0o1777)
        script = f"ip link set lo up\n{databases}sleep infinity &\n{stop}".replace("/tmp", folder)
        done = subprocess.run(
            [*needs.ROOT, "env", "-i", f"PATH={program('concordat').parent}:/usr/sbin:/usr/bin",
             "unshare", "--net", "--pid", "--kill-child", "bash", "-ec", script],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        assert os.listdir(folder) == []


def test_environment_variables_switch_on_tls_for_node_service_and_command_line(tmp_path):
    needs.namespaces()
    *steps, stop = blocks("docs/start.md", "sh")
    [databases] = [block for block in steps if "initdb" in block]
    script = tmp_path / "typed"
    script.write_text((databases + WITH_TLS + stop).replace("/tmp", str(tmp_path)))
    text = output_of(script)
    assert re.search(r"^outcome +committed$", text, re.MULTILINE), text
