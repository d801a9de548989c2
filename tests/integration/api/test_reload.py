"""SIGHUP, which `systemctl reload` sends: a node goes on, with the callers and the log level that its files name now. Callers need no signal."""

import hashlib
import signal
import urllib.request

import pytest
from certificates import Certificates
from ports import free_ports
from stack import Cluster, Program, call, program, trust, wait_until


@pytest.fixture
def files(tmp_path):
    """The settings and the callers of `node`."""
    return tmp_path / "concordatd.yaml", tmp_path / "callers"


@pytest.fixture
def node(tmp_path, files):
    settings, callers = files
    callers.write_text(caller("old"))
    settings.write_text(f"api:\n  access_file: {callers}\nlogging:\n  level: warning\n")
    with Cluster(1, tmp_path) as cluster:
        one = cluster.nodes[0]
        one.command += ["--config", str(settings)]
        one.start()
        one.wait_until_ready()
        yield one


def caller(token):
    return f"token viewer {token} {hashlib.sha256(token.encode()).hexdigest()}\n"


def is_known(node, token):
    return call("GET", f"{node.url}/v1/cluster", headers={"Authorization": f"Bearer {token}"}).status == 200


def reload(node, event):
    """SIGHUP; returns when the log tells of it."""
    def told():
        assert node.is_running(), node.log_tail()
        return node.log_text().count(event) > before

    before = node.log_text().count(event)
    node.send_signal(signal.SIGHUP)
    wait_until(told, f"the log says {event}", explain=node.log_tail)


def test_reload(node, files):
    """New callers, log level and limits count at once; of other settings it says that they need a restart."""
    settings, callers = files
    callers.write_text(caller("new"))
    settings.write_text(settings.read_text().replace("warning", "info") + "log:\n  segment_size: 1MiB\n")
    reload(node, '"reloaded"')
    assert is_known(node, "new") and not is_known(node, "old")
    assert '"needs_restart":"log.segment_size"' in node.log_text()


def test_a_revoked_caller_reads_no_more_events(node, files):
    """The stream that its token has opened ends with the token."""
    request = urllib.request.Request(f"{node.url}/v1/events", headers={"Authorization": "Bearer old"})
    with urllib.request.urlopen(request, timeout=30) as events:
        assert events.readline().startswith(b":")
        files[0].write_text(files[0].read_text().replace("warning", "info"))
        files[1].write_text(caller("new"))
        reload(node, '"reloaded"')
        assert b"" in [events.readline() for _ in range(4)], "the stream goes on"


def test_callers_follow_their_file_without_a_signal(node, files, tmp_path):
    """The files are swapped as the kubelet does it: the name is a link through `..data`, which is replaced."""
    def publish(version, text):
        (tmp_path / version).mkdir()
        (tmp_path / version / "callers").write_text(text)
        (tmp_path / "..data_tmp").symlink_to(version)
        (tmp_path / "..data_tmp").replace(tmp_path / "..data")

    publish("..first", caller("old"))
    (tmp_path / "link").symlink_to("..data/callers")
    (tmp_path / "link").replace(files[1])
    request = urllib.request.Request(f"{node.url}/v1/events", headers={"Authorization": "Bearer old"})
    with urllib.request.urlopen(request, timeout=30) as events:
        publish("..second", caller("new"))
        wait_until(lambda: is_known(node, "new"), "the new caller is known", explain=node.log_tail)
        assert not is_known(node, "old")
        assert b"" in [events.readline() for _ in range(4)], "the stream goes on"
    publish("..third", caller("new") + "nonsense\n")
    wait_until(lambda: "concordat_credential_files_refused 1" in call("GET", f"{node.url}/metrics", headers={"Authorization": "Bearer new"}).text,
               "the metric counts the file", explain=node.log_tail)
    wait_until(lambda: node.log_text().count('"file_refused"') == 1, "the log names the file", explain=node.log_tail)


def test_a_reload_does_not_open_a_listener_on_the_network(tmp_path, files):
    """The new settings are safe as a whole, but the node keeps its listener until it restarts."""
    settings, callers = files
    callers.write_text(caller("old"))
    made, [port] = Certificates(tmp_path / "tls"), free_ports(1)
    settings.write_text(f"api:\n  listen: 0.0.0.0:{port}\n  access_file: {callers}\n")
    tls = [word for key, value in made.settings().items() for word in ("--set", f"{key}={value}")]
    node = Program("node", [program("concordatd"), "--data", "data", "--config", settings, *tls], tmp_path / "log")
    node.start()
    try:
        trust(made.trust())
        node.wait_for_url(f"https://127.0.0.1:{port}/healthz")
        settings.write_text(f"api:\n  listen: 127.0.0.1:{port}\n")
        reload(node, '"reload_refused"')
        assert call("GET", f"https://127.0.0.1:{port}/v1/cluster").status == 401
    finally:
        trust(None)
        node.kill()


@pytest.mark.parametrize(("of_settings", "text"), [(True, "api: [\n"), (True, "api:\n  port: 1\n"), (False, caller("old") + "nonsense\n")])
def test_what_cannot_be_read_changes_nothing(node, files, of_settings, text):
    """A mistake in a file is told, and what was in force stays."""
    files[0 if of_settings else 1].write_text(text)
    reload(node, '"reload_refused"')
    assert is_known(node, "old")
    assert node.terminate() == 0
