"""Transactions of all kinds behind an HAProxy that delays calls and repeats slow ones, also at a full replica."""

import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from run_seed import generator, generator_for
from secret_files import node_settings
from stack import Cluster, Program, call, free_ports, register_participant, wait_until

STYLES = {"bank": "prepared", "stock": "prepared", "seats": "reservation"}
KINDS = ("single", "single", "2pc", "3pc", "interactive", "saga", "saga", "interactive saga")
DEFAULTS = """
defaults
    mode http
    timeout connect 30s
    timeout client 60s
    timeout server 1s
    retries 2
    retry-on response-timeout empty-response conn-failure
    option redispatch 1
frontend full
    bind 127.0.0.1:{full}
    http-request return status 503 content-type application/json string '{{"status": 503, "retry_after_ms": 300}}'
"""
BALANCER = """
listen {name}
    bind 127.0.0.1:{port}
    tcp-request inspect-delay 400ms
    tcp-request content accept if {{ rand(10) gt 0 }}
    tcp-request content accept if WAIT_END
    balance random
    server first 127.0.0.1:{first}
    server second 127.0.0.1:{second}
    server full 127.0.0.1:{full}
"""


@pytest.fixture
def url(databases, tmp_path):
    with Cluster(1, tmp_path, node_settings()) as group:
        group.start()
        full, *ports = free_ports(4)
        settings = DEFAULTS.format(full=full)
        for (name, style), database, port in zip(STYLES.items(), databases, ports, strict=True):
            options = {
                "style": style,
                "interval_ms": 500,
                "grace_ms": 2000,
                "coordinator": group.urls,
                "connections": 10,
                "participant": name,
            }
            first, second = (database.service(**options).port for _ in range(2))
            settings += BALANCER.format(name=name, port=port, first=first, second=second, full=full)
            register_participant(group, name, f"http://127.0.0.1:{port}")
        (tmp_path / "haproxy.cfg").write_text(settings, encoding="utf-8")
        proxy = Program("haproxy", ["/usr/sbin/haproxy", "-db", "-f", tmp_path / "haproxy.cfg"], tmp_path / "proxy.log")
        proxy.start()
        try:
            proxy.wait_for_url(f"http://127.0.0.1:{ports[-1]}/readyz")
            yield group.urls[0]
        finally:
            proxy.kill()


def work(choice, xid, amount):
    """Some of it outlasts the proxy's patience."""

    def slow():
        return ["SELECT pg_sleep(1.5)"] * (choice.random() < 0.08)

    book, release = (f"INSERT INTO item VALUES ('{xid}', {one})" for one in (amount, -amount))
    vote = "no" if amount > 0 and choice.random() < 0.05 else "yes"
    return {"steps": [book, *slow()], "confirm": slow(), "release": [release], "vote": vote}


def step(choice, xid, name, may_be_pivot):
    forms = [{"hold": True}, {"compensation": {"payload": work(choice, xid, -1)}}] + [{"pivot": True}] * may_be_pivot
    return {"name": name, "participant": name, "payload": work(choice, xid, 1), **choice.choice(forms)}


def transact(url, xid):
    """Returns the kind, the outcome that the client is told, and the participants."""
    choice, target = generator_for(xid), f"{url}/v1/transactions/{xid}"
    kind = choice.choice(KINDS)
    names = choice.sample(list(STYLES), 1 if kind == "single" else choice.choice([2, 3]))
    begin = {"protocol": "3pc" if kind == "3pc" else "2pc", "timeout": choice.choice(["1s", "3s", "30s"])}
    member, parts = "branches", [{"participant": name, "payload": work(choice, xid, 1)} for name in names]
    if "saga" in kind:
        begin["protocol"], member = "saga", "steps"
        parts = []
        while all("hold" in part for part in parts):  # the API refuses a saga that only holds
            parts = [step(choice, xid, name, kind == "saga" and name == names[-1]) for name in names]
    last = ("PUT", target, begin | {member: parts})
    if "interactive" in kind:
        assert call("PUT", target, begin | {"mode": "interactive"}, 60).status in (200, 201)
        is_whole = all(is_accepted(call("POST", f"{target}/{member}", part, 60)) for part in parts)
        last = ("POST", f"{target}/abort", None)
        if is_whole:
            last = ("POST", f"{target}/commit", {"steps": names} if "saga" in kind else None)

    def outcome():
        answer = call(*last, 60)
        assert answer.status not in (400, 404, 422), answer.text
        return answer.member("outcome") or call("GET", target).member("outcome")

    told = wait_until(outcome, f"{xid} has an outcome", 240)
    wait_until(lambda: call("GET", target).member("finished_at"), f"{xid} has ended", 240)
    return kind, told, names


def is_accepted(answer):
    assert answer.status not in (400, 404, 422), answer.text
    return answer.status in (200, 201) and answer.member("phase") != "refused"


@pytest.mark.timeout(1800)
def test_the_books_are_as_the_clients_were_told(url, databases, request):
    generator(request.node.name)
    xids = [f"t{number}" for number in range(int(os.environ.get("CONCORDAT_TRANSACTIONS", "60")))]
    with ThreadPoolExecutor(24) as pool:
        told = dict(zip(xids, pool.map(lambda xid: transact(url, xid), xids), strict=True))
    print(sorted(Counter(one[:2] for one in told.values()).items()))
    assert {outcome for _, outcome, _ in told.values()} == {"committed", "aborted"}
    for name, database in zip(STYLES, databases, strict=True):
        at_work = (
            "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' UNION SELECT 1 FROM concordat_branch WHERE reserved"
        )
        wait_until(lambda database=database, at_work=at_work: not database.execute(at_work), "all branches have ended")
        booked = dict(database.execute("SELECT name, sum(value) FROM item GROUP BY name HAVING sum(value) <> 0"))
        assert booked == {
            xid: 1 for xid, (_, outcome, names) in told.items() if outcome == "committed" and name in names
        }
        assert database.alarms() == []
