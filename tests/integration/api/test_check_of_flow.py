"""The guarantee transactions-commit of `concordat check`, and its metrics."""

import threading

import pytest
from certificates import Certificates
from checks import Check, ReportingService, concordat
from fake_participant import FakeParticipant, answer
from stack import Cluster, call, free_ports, metric, register_participant, trust, wait_until
from stub import Stub


@pytest.fixture
def group(tmp_path):
    with Cluster(1, tmp_path) as one, FakeParticipant() as orders:
        one.start()
        register_participant(one, "orders", orders.url)
        yield one


def order(group, protocol="2pc", **options):
    parts = [{"participant": name, "payload": {}} for name in ("orders", "stock")]
    steps = [part | {"name": part["participant"], "compensation": {}} for part in parts]
    body = {"protocol": protocol, **options} | ({"steps": steps} if protocol == "saga" else {"branches": parts})
    return call("POST", f"{group.urls[0]}/v1/transactions", body).json


def named(group, *options):
    check = Check(group.urls, *options)
    [line] = [one for one in check.guarantees if one["name"] == "transactions-commit"]
    return {finding["condition"]: finding["subjects"] for finding in line["findings"]}


@pytest.mark.parametrize("protocol", ["2pc", "3pc", "saga"])
def test_conflicts_count_and_a_sold_out_article_does_not(group, protocol):
    def refuse(count, **why):
        stock.script("prepare", answer(200, vote="no", **why))
        stock.script("commit-one-phase", answer(200, outcome="aborted", **why))
        return [order(group, protocol) for _ in range(count)][-1]

    with FakeParticipant() as stock:
        register_participant(group, "stock", stock.url)
        assert refuse(7, reason="sold out")["outcome"] == "aborted"
        refuse(2, kind="conflict", reason="conflict: lock timeout")
        assert named(group) == {}
        last = refuse(1, kind="conflict", reason="conflict: lock timeout")
        assert named(group) == {"many-aborts": ["stock"]}
        ratio = 'concordat_participant_abort_ratio{participant="stock"}'
        wait_until(lambda: metric(group.urls[0], ratio) == pytest.approx(0.3), "the metric agrees")
        assert "\nconflict " in concordat(group.urls, "txn", "get", last["xid"]).stdout
        refuse(6, reason="sold out")
        assert named(group) == {}


def test_a_dead_service_is_named_unless_it_is_paused(group):
    register_participant(group, "stock", f"http://127.0.0.1:{free_ports(1)[0]}")
    assert named(group) == {"no-facts": ["stock"]}
    series = 'concordat_check_findings{guarantee="transactions-commit",condition="no-facts",subject="stock"}'
    assert metric(group.urls[0], series) == 1
    assert [order(group, timeout="200ms")["reason"] for _ in range(3)] == ["deadline_passed"] * 3
    assert concordat(group.urls, "participant", "pause", "stock").returncode == 0
    assert set(named(group)) == {"many-aborts"}
    assert "stock" in named(group)["many-aborts"]


def test_a_slow_service_is_named_with_its_latency(group):
    """Its work outlasts the first call, so it takes at least that call's time limit."""
    calls, ended = [], threading.Event()

    def respond(_method, path, *_):
        calls.append(path)
        if len(calls) == 1:
            ended.wait()
        elif len(calls) == 2:
            return 503, {"status": 503, "retry_after_ms": 0, "reason": "still running"}
        return 200, {"status": 200, "vote": "yes"}

    with Stub(respond) as stock:
        register_participant(group, "stock", stock.url, call_timeout="1s")
        outcome = order(group)["outcome"]
        ended.set()
        assert outcome == "committed"
        latency = call("GET", f"{group.urls[0]}/v1/participants/stock?health=true").json["health"]["latency_ms"]
        assert f"stock: it takes {latency} ms" in concordat(group.urls, "check").stdout
        assert f" {latency}ms" in concordat(group.urls, "participant", "list", "--health").stdout
        assert named(group) == {}


def test_the_end_of_a_services_certificate_is_announced_until_it_is_renewed(tmp_path):
    """The server keeps the keys of its session tickets, as one does that reloads its files."""
    made = Certificates(tmp_path / "tls")
    made.date(-352, 13)
    context = made.served()
    with Cluster(1, tmp_path, {"tls.ca_file": str(made.authority)}) as group, ReportingService(tls=context) as stock:
        group.start()
        register_participant(group, "stock", stock.url)
        assert named(group) == {"certificate-expires": ["stock"]}
        assert "expires in 12d" in Check(group.urls).findings["certificate-expires"]["cause"]
        made.date(-350, 15)
        context.load_cert_chain(made.certificate, made.key)
        assert named(group) == {}
        for begin, end, is_due in ((-0.6, 0.4, False), (-0.9, 0.1, True), (-1, 365 * 400, False)):
            made.date(begin, end)
            with ReportingService(tls=made.served()) as other:
                register_participant(group, "stock", other.url)
                assert named(group) == ({"certificate-expires": ["stock"]} if is_due else {})


def test_the_end_of_the_nodes_certificates_is_announced(tmp_path, request):
    made = Certificates(tmp_path / "tls")
    made.date(-352, 13)
    trust(made.trust())
    request.addfinalizer(lambda: trust(None))
    with Cluster(3, tmp_path, made.settings(), scheme="https") as group:
        group.start()
        assert named(group, "--ca", made.authority) == {"certificate-expires": ["node 1", "node 2", "node 3"]}
