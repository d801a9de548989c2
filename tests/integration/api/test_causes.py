"""What the command line says of wrong input names the cause, and where it is: the address, the file, the line."""

import contextlib
import socket
import subprocess
import threading

import pytest
from certificates import Certificates
from stack import free_ports, program


def complaint(*command):
    done = subprocess.run([program("concordat"), *map(str, command)], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0
    return done.stderr


@pytest.fixture
def joined(tmp_path):
    """Two certificates, as `cat` joins them when the first has no end of its last line."""
    text = Certificates(tmp_path / "made").authority.read_text(encoding="ascii")
    file = tmp_path / "joined.pem"
    file.write_text(text.strip() + text, encoding="ascii")
    return file


def test_refused_connections():
    [port] = free_ports(1)
    told = complaint("--server", f"http://localhost:{port}", "txn", "get", "x")
    assert f"127.0.0.1:{port}: Connection refused" in told


def test_joined_certificates_of_a_database(joined):
    """libpq reads them when a server has said that it speaks TLS."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def speak_tls():
            with contextlib.suppress(OSError):  # until the test is over
                while True:
                    client, _ = server.accept()
                    with client:
                        client.recv(8)
                        client.sendall(b"S")

        thread = threading.Thread(target=speak_tls)
        thread.start()
        told = complaint("schema", "apply", "--database",
                         f"host=127.0.0.1 port={server.getsockname()[1]} dbname=x user=x sslmode=verify-ca sslrootcert={joined}")
        server.shutdown(socket.SHUT_RDWR)
        thread.join()
    assert f'"{joined}": bad end line' in told


def test_authorities_that_cannot_sign(tmp_path):
    made, other = Certificates(tmp_path / "made"), Certificates(tmp_path / "other")
    key = made.folder / "ca.key"
    key.write_bytes((other.folder / "ca.key").read_bytes())
    assert f"{key} does not belong to the certificate in {made.authority}" in complaint("tls", "init", made.folder)
    key.unlink()
    assert f"{key} cannot be read: No such file" in complaint("tls", "init", made.folder)
    assert "--host 'a b': is no host name" in complaint("tls", "init", other.folder, "--host", "a b")


def test_a_file_that_is_not_there_is_the_only_complaint(tmp_path):
    told = complaint("txn", "submit", tmp_path / "missing.json")
    assert told == f"concordat: {tmp_path}/missing.json cannot be read: No such file or directory\n"
