"""Encrypted connections of nodes: with clients, participants and each other."""

import http.client
import re
import signal
import socket
import ssl
import subprocess

import pytest
from certificates import Certificates
from fake_participant import FakeParticipant
from stack import SOURCE, Cluster, call, metric, program, register_participant, trust, wait_until


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """Certificates; call() trusts their authority while these tests run."""
    certificates = Certificates(tmp_path_factory.mktemp("certificates"))
    trust(certificates.trust())
    yield certificates
    trust(None)


@pytest.fixture(scope="module")
def encrypted(made, tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("encrypted"), made.settings(), scheme="https") as cluster:
        cluster.start()
        yield cluster.nodes[0]


def port_of(node):
    return int(node.url.rpartition(":")[2])


def run(*command, **options):
    return subprocess.run(
        [str(part) for part in command], check=False, capture_output=True, text=True, timeout=60, **options)


def submit(node, xid, participant, timeout="30s"):
    answer = call("PUT", f"{node.url}/v1/transactions/{xid}",
                  {"branches": [{"participant": participant, "payload": 1}], "timeout": timeout})
    assert answer.status in (200, 201), answer.text
    return answer.json


# ------------------------------------------------------------------------------------------- clients


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_both_versions_of_tls(encrypted, made, version):
    context = made.trust()
    context.minimum_version = context.maximum_version = version
    with (socket.create_connection(("127.0.0.1", port_of(encrypted))) as plain,
          context.wrap_socket(plain, server_hostname="localhost") as secure):
        secure.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        answer = b"".join(iter(lambda: secure.recv(4096), b""))
    assert answer.startswith(b"HTTP/1.1 200 "), answer


def test_an_expired_certificate_is_tried_again(tmp_path):
    """Renewal mends it, and so does the right time: the service manager must start the node again, not give it up."""
    run("openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=localhost",
        "-keyout", tmp_path / "own.key", "-out", tmp_path / "asked.pem")
    run("openssl", "x509", "-req", "-days", "0", "-in", tmp_path / "asked.pem", "-signkey", tmp_path / "own.key",
        "-out", tmp_path / "own.pem")
    settings = [f"--set=tls.{name}={tmp_path / file}" for name, file in (("certificate_file", "own.pem"), ("key_file", "own.key"))]
    start = [program("concordatd"), "--data", tmp_path / "data", "--listen", "127.0.0.1:0", *settings]
    ended = wait_until(lambda: "expired" in (done := run(*start, "--check-config")).stderr and done, "its time is over")
    unit = (SOURCE / "cmake/package/concordatd/concordatd.service").read_text(encoding="utf-8")
    final = unit.partition("RestartPreventExitStatus=")[2].split("\n", 1)[0].split()
    assert str(ended.returncode) in final, "who asks about the settings hears that they do not serve"
    started = run(*start)
    assert "expired" in started.stderr
    assert str(started.returncode) not in final and started.returncode != 0


def test_weak_suites_are_refused(encrypted, made):
    """What scanners complain about: encryption in CBC mode."""
    for suites, is_served in (("AESGCM", True), ("ECDHE-ECDSA-AES128-SHA256:ECDHE-RSA-AES128-SHA256", False)):
        context = made.trust()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(suites)
        with socket.create_connection(("127.0.0.1", port_of(encrypted))) as plain:
            try:
                context.wrap_socket(plain, server_hostname="localhost").close()
                served = True
            except ssl.SSLError:
                served = False
        assert served is is_served, suites


def test_curl_checks_the_certificate(encrypted, made):
    assert run("curl", "-sS", "--noproxy", "*", "--cacert", made.authority, f"{encrypted.url}/livez").returncode == 0
    refused = run("curl", "-sS", "--noproxy", "*", f"{encrypted.url}/livez")
    assert refused.returncode == 60, refused.stderr


def test_a_plain_request_is_told_to_use_https(encrypted):
    answer = call("GET", encrypted.url.replace("https", "http") + "/livez")
    assert answer.status == 400 and "use https://" in answer.text, answer


def test_command_line(encrypted, made):
    """With --ca it works; without, the message names the cause."""
    concordat = [program("concordat"), "--server", encrypted.url]
    done = run(*concordat, "--ca", made.authority, "cluster", "status")
    assert done.returncode == 0, done.stderr
    unknown = run(*concordat, "cluster", "status")
    assert unknown.returncode == 3 and "certificate of 127.0.0.1 is refused" in unknown.stderr, unknown
    missing = run(*concordat, "--ca", "/nowhere.pem", "cluster", "status")
    assert missing.returncode == 3 and "/nowhere.pem cannot be read: No such file" in missing.stderr, missing
    as_curl = run(*concordat, "--ca", made.authority, "--curl", "cluster", "status")
    assert run("sh", "-c", as_curl.stdout).returncode == 0, as_curl.stdout


# ------------------------------------------------------------------------------------- participants


def test_participants_behind_https(encrypted, made):
    """The certificate must name the URL's host, or what the registration says."""
    with FakeParticipant(made.served()) as participant:
        register_participant(Only(encrypted), "encrypted", participant.url)
        assert submit(encrypted, "over-tls", "encrypted")["outcome"] == "committed"
        register_participant(Only(encrypted), "named", participant.url, tls_name="localhost")
        assert submit(encrypted, "by-name", "named")["outcome"] == "committed"
        register_participant(Only(encrypted), "misnamed", participant.url, tls_name="orders.example")
        aborted = submit(encrypted, "misnamed", "misnamed", timeout="4s")
        assert aborted["outcome"] == "aborted", aborted
        assert "certificate of orders.example is refused" in str(aborted), aborted


def test_public_authorities_vouch_only_for_plain_services(made, tmp_path, monkeypatch):
    signed = {"own": made, "public": Certificates(tmp_path / "public"), "unknown": Certificates(tmp_path / "unknown")}
    monkeypatch.setenv("SSL_CERT_FILE", str(signed["public"].authority))

    def is_trusted(name, url, **definition):
        register_participant(nodes, name, url, **definition)
        path = f"{nodes.urls[0]}/v1/transactions/{name}"
        step = {"name": "pay", "participant": name, "payload": {}, "compensation": None}
        call("PUT", path, {"protocol": "saga", "steps": [step]}, headers={"Prefer": "respond-async"})
        ends = '"outcome":"committed"|certificate of 127.0.0.1 is refused'
        return "committed" in wait_until(lambda: re.search(ends, call("GET", path).text), "the call ends")[0]

    with Cluster(1, tmp_path, made.settings(), scheme="https") as nodes:
        nodes.start()
        plain = {"do": {"path": "/v1/branches/x/0/commit", "repeats": "Idempotency-Key"}}
        for name, certificates in signed.items():
            with FakeParticipant(certificates.served()) as server:
                assert is_trusted(f"plain-{name}", server.url, plain=plain) == (name != "unknown")
                server.breaches.clear()  # a plain service is not called by the participants' contract
                # It must not get the connection that the plain service has left open.
                assert is_trusted(f"participant-{name}", server.url) == (name == "own")


class Only:
    """One node, as register_participant() wants it."""

    def __init__(self, node):
        self.nodes = [node]
        self.log_tails = node.log_tail


# ------------------------------------------------------------------------------------------ rotation


def serial_of(node, made):
    with (socket.create_connection(("127.0.0.1", port_of(node))) as plain,
          made.trust().wrap_socket(plain, server_hostname="localhost") as secure):
        return secure.getpeercert()["serialNumber"]


def test_new_certificates_while_connections_live(encrypted, made):
    """SIGHUP: new connections get the new certificate, and one from before goes on. A file that cannot serve is told."""
    kept = http.client.HTTPSConnection("127.0.0.1", port_of(encrypted), context=made.trust())

    def alive():
        kept.request("GET", "/livez")
        with kept.getresponse() as answer:
            answer.read()
            return answer.status == 200

    assert alive()
    socket_before = kept.sock
    before = serial_of(encrypted, made)
    assert 3645 < metric(encrypted.url, "concordat_tls_certificate_days") <= 3650
    Certificates(made.folder)
    encrypted.send_signal(signal.SIGHUP)
    wait_until(lambda: serial_of(encrypted, made) != before, "the new certificate is shown", explain=encrypted.log_tail)
    assert alive() and kept.sock is socket_before

    key = made.key.read_text()
    made.key.write_text(key[:100])
    encrypted.send_signal(signal.SIGHUP)
    wait_until(lambda: f"{made.key} is cut off" in encrypted.log_text(), "the log names the file", explain=encrypted.log_tail)
    made.key.write_text(key)
    assert alive()


# ------------------------------------------------------------------------------------------- changing over


def test_a_plain_group_changes_over(made, tmp_path):
    """Node by node, in the three rounds of docs/operating/security.md, while every node goes on deciding."""
    encrypted = [part for name, value in made.settings().items() for part in ("--set", f"{name}={value}")]
    both = [*encrypted, "--set", "tls.accept_plain=true"]
    with Cluster(3, tmp_path) as cluster, FakeParticipant() as participant:
        cluster.start()
        register_participant(cluster, "any", participant.url)
        plain = {node.number: list(node.command) for node in cluster.nodes}
        for scheme, settings in (("http", both), ("https", both), ("https", encrypted)):
            for node in cluster.nodes:
                assert node.terminate() == 0
                node.command = [part.replace(",http://", f",{scheme}://") for part in plain[node.number]] + settings
                node.url = node.url.replace("http://", f"{scheme}://")
                node.start()
                node.wait_until_ready()
                cluster.wait_for_leader()
                for one in cluster.nodes:
                    xid = f"{scheme}-{len(settings)}-{node.number}-{one.number}"
                    assert submit(one, xid, "any")["outcome"] == "committed"
        answer = call("GET", cluster.nodes[0].url.replace("https", "http") + "/livez")
        assert answer.status == 400, answer


# ------------------------------------------------------------------------------------------ settings


def check(tmp_path, **settings):
    options = [part for name, value in settings.items() for part in ("--set", f"{name.replace('__', '.')}={value}")]
    return run(program("concordatd"), "--check-config", "--data", tmp_path, *options)


def test_keys_of_every_form(made, tmp_path):
    """RSA and EC, PKCS#1, PKCS#8 and SEC1; one that has a password is refused with the way out."""
    def openssl(*command):
        done = run("openssl", *command, cwd=tmp_path)
        assert done.returncode == 0, done.stderr

    openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "rsa.key", "-out", "rsa.pem", "-subj", "/CN=a")
    openssl("rsa", "-in", "rsa.key", "-traditional", "-out", "pkcs1.key")
    openssl("ec", "-in", made.key, "-out", "sec1.key")
    openssl("ecparam", "-name", "prime256v1", "-out", "parameters")
    with_parameters = tmp_path / "with-parameters.key"
    with_parameters.write_text((tmp_path / "parameters").read_text() + (tmp_path / "sec1.key").read_text())
    for certificate, key in ((tmp_path / "rsa.pem", "rsa.key"), (tmp_path / "rsa.pem", "pkcs1.key"),
                             (made.certificate, "sec1.key"), (made.certificate, "with-parameters.key")):
        done = check(tmp_path, tls__certificate_file=certificate, tls__key_file=tmp_path / key)
        assert done.returncode == 0, (key, done.stderr)
    for form in (("pkcs8", "-topk8", "-in", made.key, "-passout", "pass:x", "-out", "secret.key"),
                 ("rsa", "-in", "rsa.key", "-traditional", "-aes128", "-passout", "pass:x", "-out", "secret.key")):
        openssl(*form)
        done = check(tmp_path, tls__certificate_file=made.certificate, tls__key_file=tmp_path / "secret.key")
        assert done.returncode == 2 and "secret.key is protected by a password" in done.stderr, done.stderr


def test_off_loopback(made, tmp_path):
    """It needs TLS without plain connections and an access file, or else api.insecure."""
    (tmp_path / "callers").write_text("certificate operator ops\n")
    files = {name.replace(".", "__"): value for name, value in made.settings().items()}
    callers = {"api__access_file": str(tmp_path / "callers")}
    assert check(tmp_path, api__listen="0.0.0.0:0", **files, **callers).returncode == 0
    for settings in ({}, files, callers, {**files, **callers, "tls__accept_plain": "true"}):
        assert check(tmp_path, api__listen="0.0.0.0:0", api__insecure="true", **settings).returncode == 0
        done = check(tmp_path, api__listen="0.0.0.0:0", **settings)
        assert done.returncode == 2 and "api.insecure" in done.stderr and "concordat init" in done.stderr, done.stderr


def test_a_new_participant_on_the_network_needs_https(made, tmp_path):
    """One that was registered without TLS before may stay so. No transaction names these, and no check calls them."""
    def register(name, url):
        return call("PUT", f"{node.url}/v1/participants/{name}", {"base_url": url})

    with Cluster(1, tmp_path, {**made.settings(), "check.interval": "0s"}, scheme="https") as cluster:
        [node] = cluster.nodes
        node.command += ["--insecure"]
        cluster.start()
        assert register("old", "http://old.invalid").status == 200
        node.terminate()
        node.command.pop()
        cluster.start()
        assert register("old", "http://replica.invalid").status == 200
        for url in ("http://127.0.0.1:9", "https://new.invalid"):
            assert register("new", url).status == 200
            refused = register("new", "http://new.invalid")
            assert refused.status == 400 and "api.insecure" in refused.member("detail")
        # An operator has put a proxy with TLS before the service, whose renewals change no address.
        renewed = call("PUT", f"{node.url}/v1/participants/new?renew=true", {"base_url": "http://new.invalid", "wants_secret": True})
        assert (renewed.member("base_url"), len(renewed.json["secrets"])) == ("https://new.invalid", 1)
