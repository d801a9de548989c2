"""What `concordatd --sample-config` says a reload takes, a running node takes: each setting shows it in its own way."""

import json
import signal
import socket
import ssl
import subprocess
from itertools import count

import pytest
from certificates import Certificates
from fake_participant import FakeParticipant, answer, hang
from plain_service import PlainService
from stack import Cluster, call, metric, program, register_participant, trust, wait_until

MARK = " (a reload takes it)"
# What the node starts with, so that nothing below happens before the reload.
AT_FIRST = {
    "logging.level": "warning", "api.body_limit": "4MiB", "api.header_timeout": "10m", "api.idle_timeout": "10m",
    "participants.recheck_after": "0s",
    "participants.breaker_failures": "1000000", "transactions.retry_initial": "10m", "transactions.retry_cap": "10m"}
_numbers = count()


def marked_settings():
    """Keys of the settings that are taken, from the program's own table."""
    sample = subprocess.run([program("concordatd"), "--sample-config"], check=True, capture_output=True, text=True).stdout
    section, is_marked, keys = "", False, set()
    for line in sample.splitlines():
        name = line.strip().partition(":")[0]
        if line and not line.startswith(" "):
            section = name
        elif is_marked and not name.startswith("#"):
            keys.add(f"{section}.{name}")
        is_marked = line.endswith(MARK)
    return keys


class Scene:
    """A node behind TLS, and participants: one that is sound, one that is slow, one that fails to commit, one of strangers."""

    def __init__(self, folder):
        for name in ("own", "strange"):
            (folder / name).mkdir()
        self.folder = folder
        self.made = Certificates(folder / "own")
        self.others = Certificates(folder / "strange")
        self.client = self.made.trust()
        self.client.load_verify_locations(self.others.authority)
        self.settings = folder / "concordatd.yaml"
        self.write({})
        self.cluster = Cluster(1, folder, scheme="https")
        self.node = self.cluster.nodes[0]
        self.node.command += ["--config", str(self.settings)]
        self.participants = {"sound": FakeParticipant(), "slow": FakeParticipant(), "failing": FakeParticipant(),
                             "strange": FakeParticipant(self.others.served())}
        self.participants["slow"].script("prepare", hang())
        self.participants["failing"].script("commit", answer(500))

    def __enter__(self):
        trust(self.client)
        self.plain = PlainService()
        self.cluster.start()
        for name, participant in self.participants.items():
            register_participant(self.cluster, name, participant.url)
        return self

    def __exit__(self, *_):
        self.cluster.close()
        self.plain.stop()
        trust(None)
        for participant in self.participants.values():
            participant.close()

    def write(self, changes):
        sections = {}
        for key, value in (AT_FIRST | self.made.settings() | changes).items():
            section, _, name = key.partition(".")
            sections.setdefault(section, {})[name] = value
        self.settings.write_text(json.dumps(sections))

    def connect(self):
        port = int(self.node.url.rpartition(":")[2])
        plain = socket.create_connection(("127.0.0.1", port), timeout=30)
        return self.client.wrap_socket(plain, server_hostname="localhost")

    def submit(self, *participants, payload=1, wait=1, **members):
        """One more transaction; the answer says what became of it within these seconds. One participant alone has no prepare."""
        branches = [{"participant": name, "payload": payload} for name in participants]
        return call("PUT", f"{self.node.url}/v1/transactions/t{next(_numbers)}", {"branches": branches, **members},
                    headers={"Prefer": f"wait={wait}"})

    def ends(self, sent):
        """Whether the node ends a connection that sent this and no more."""
        try:
            with self.connect() as connection:
                connection.sendall(sent)
                connection.settimeout(1)
                return connection.recv(100) is not None
        except TimeoutError:
            return False

    def is_full(self, sent=b""):
        """Whether the node refuses what comes while it has this connection."""
        try:
            with self.connect() as connection:
                connection.sendall(sent)
                return self.submit("sound", payload="x" * 8000).status in (0, 503)
        except ssl.SSLError:  # a refusal without TLS: the connection before this one still counts
            return True

    def tries(self):
        """How often a commit that fails is tried within a second. The next transaction makes all that wait due."""
        begun = self.submit("failing", "sound", wait_for="completion")
        return len(self.participants["failing"].of(begun.member("xid"), "commit"))

    def headers_of(self, name, line):
        (self.folder / "headers").mkdir()
        self.file(f"headers/{name}", f"{self.plain.url}\n{line}\n")
        return str(self.folder / "headers")

    def plain_call(self):
        register_participant(self.cluster, "plain", self.plain.url, plain={"do": {"path": "/do"}})
        call("POST", f"{self.node.url}/v1/transactions", {"protocol": "saga", "steps": [{"name": "a", "participant": "plain", "payload": {}, "pivot": True}]})
        return self.plain.calls[-1]

    def serial(self):
        with self.connect() as connection:
            return connection.getpeercert()["serialNumber"]

    def file(self, name, text):
        path = self.folder / name
        path.write_text(text)
        return str(path)


HALF_A_BODY = b"POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000\r\n\r\n" + b" " * 8000
# New values, which may depend on the scene, and what only happens with them.
SIGNS = [
    ({"logging.level": "info"}, lambda on: '"reloaded"' in on.node.log_text()),
    ({"api.access_file": lambda on: on.file("callers", f"token viewer ann {'0' * 64}\n")}, lambda on: on.submit("sound").status == 401),
    ({"api.body_limit": "1KiB"}, lambda on: on.submit("sound", payload="x" * 2000).status == 413),
    ({"api.max_buffered_size": "1KiB"}, lambda on: on.is_full(HALF_A_BODY)),
    ({"api.header_timeout": "300ms"}, lambda on: on.ends(b"GET /livez")),
    ({"api.idle_timeout": "100ms"}, lambda on: on.ends(b"")),
    ({"api.max_connections": "1"}, lambda on: on.is_full()),
    ({"api.max_connections_per_address": "1"}, lambda on: on.is_full()),
    ({"tls.certificate_file": lambda on: str(on.others.certificate), "tls.key_file": lambda on: str(on.others.key)},
     lambda on: on.serial() != on.first_serial),
    ({"tls.ca_file": lambda on: str(on.others.authority)},
     lambda on: on.submit("strange", timeout="500ms").member("outcome") == "committed"),
    ({"participants.secret_file": lambda on: on.file("secret", "0123456789abcdef0123456789abcdef\n")},
     lambda on: on.submit("sound") and "authorization" in on.participants["sound"].calls[-1].headers),
    ({"participants.headers_directory": lambda on: on.headers_of("plain", "X-Key: 1")}, lambda on: "x-key" in on.plain_call().headers),
    ({"participants.recheck_after": "1ms"}, lambda on: on.submit("sound") and on.participants["sound"].probes),
    ({"check.accept": "survives-failover"}, lambda on: '"accepted"' in call("GET", f"{on.node.url}/v1/check").text),
    ({"transactions.default_timeout": "100ms"}, lambda on: on.submit("slow", "sound").member("outcome") == "aborted"),
    ({"transactions.finished_age": "1s"},
     lambda on: on.submit("sound") and call("GET", f"{on.node.url}/v1/transactions/{on.first_xid}").member("details_expired")),
    ({"transactions.max_timeout": "1h"}, lambda on: on.submit("sound", timeout="2h").status == 400),
    ({"transactions.max_branches": "1"}, lambda on: on.submit("sound", "sound").status == 422),
    ({"transactions.max_in_flight": "1"}, lambda on: on.submit("slow", "sound", wait=0).status == 503),
    ({"transactions.max_pending_size": "16MiB"}, lambda on: on.submit("slow", "sound", payload="x" * 900_000, wait=0).status == 503),
    ({"transactions.attention_after": "1ms"},
     lambda on: on.submit("slow", "sound") and metric(on.node.url, "concordat_transactions_needing_attention")),
    ({"transactions.retry_initial": "10ms"}, lambda on: on.tries() >= 2),
    ({"transactions.retry_initial": "10ms", "transactions.retry_cap": "10ms"}, lambda on: on.tries() >= 20),
]


def test_each_taken_setting_has_a_sign():
    """Whoever marks another one in the table says here how a running node shows it."""
    assert {key for changes, _ in SIGNS for key in changes} == marked_settings()


@pytest.mark.parametrize(("changes", "sign"), SIGNS, ids=[",".join(changes) for changes, _ in SIGNS])
def test_taken(tmp_path, changes, sign):
    with Scene(tmp_path) as scene:
        scene.first_serial = scene.serial()
        scene.first_xid = scene.submit("sound").member("xid") if "transactions.finished_age" in changes else None
        assert not sign(scene)
        scene.write({key: value(scene) if callable(value) else value for key, value in changes.items()})
        scene.node.send_signal(signal.SIGHUP)
        wait_until(lambda: sign(scene), f"{changes} shows", explain=scene.node.log_tail)
