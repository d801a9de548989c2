"""What nodes of released versions have stored, in stored/: tests open it with this version.

    stored.unpack("0.1.0", folder)     the data directory of a node, and what it must know
    stored.backup("0.2.0", folder)     a backup of that node, which its own version has saved

stored/special has what only older programs could make. test_stored_data.py describes each file.
As a program, this file stores the directory and the backup of the last release:

    PYTHONPATH=scripts:tests/harness build/venv/bin/python tests/integration/upgrades/stored.py
"""

from __future__ import annotations

import hashlib
import json
import lzma
import socket
import tarfile
import tempfile
import urllib.request
from pathlib import Path

ARCHIVES = Path(__file__).resolve().parent / "stored"


def numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, version.split(".")))


def since(first: str) -> list[str]:
    """The stored versions from this one on."""
    stored = (path.name.removesuffix(".tar.xz") for path in ARCHIVES.glob("*.tar.xz"))
    return sorted((one for one in stored if numbers(one) >= numbers(first)), key=numbers)


SETTINGS = {"log.snapshot_after": "64KiB"}
UNHEARD = "unheard"  # committed, and its participant has not heard of it
# The age of an archive must not matter. So the service has always forgotten its keys, and is asked for them.
REPEATS = {
    "repeats": "Idempotency-Key",
    "remembers": "3s",
    "lingers": "1s",
    "ask": {"path": "/find?order={/payload/order}&key={/key}", "found": "/0"},
}
CARDS = {
    "do": {"path": "/do", "result": {"id": {"$": "/body/id"}}, **REPEATS},
    "undo": {"path": "/undo", "body": {"order": {"$": "/result/id"}}, **REPEATS},
}
HOOKED = {"do": {"path": "/do", "answers": {"202": "wait"}, "body": {"hook": {"$": "/hook"}}}}
POLL = {"path": "{/headers/location}", "at": "/state", "done": ["ready"], "wait": ["running"]}
FILMS = {"do": {"path": "/do", "repeats": True, "answers": {"202": "wait"}, "poll": POLL, "result": {"$": "/body/url"}}}
TICKETS = {"do": {"path": "/do", "repeats": True}, "undo": {"path": "/undo", "seals": True, **REPEATS}}
JOINED = {"callers": ["shop", "orders"], "endpoint": "POST /debit"}
SHARDS = ["north", "south"]
DATABASE = "d" * 16
FOREIGN_STAMP = f"{'a' * 16}-{'b' * 16}"


def unpack(version: str, folder: Path) -> dict:
    with tarfile.open(ARCHIVES / f"{version}.tar.xz") as archive:
        archive.extractall(folder)  # of this repository
    return json.loads((folder / "known.json").read_text(encoding="utf-8"))


def backup(name: str, folder: Path) -> Path:
    file = folder / "backup"
    file.write_bytes(lzma.decompress((ARCHIVES / f"{name}.backup.xz").read_bytes()))
    return file


def plain_step(name: str, order: str, **more) -> dict:
    return {"name": name, "participant": "cards", "payload": {"order": order}, **more}


def register_level_4(cluster, orders_url: str, cards_url: str, call_timeout: str) -> None:
    from stack import register_participant

    register_participant(cluster, "orders", orders_url)
    register_participant(cluster, "tenants", orders_url, metadata={"tenant": "X-Tenant"})
    register_participant(cluster, "cards", cards_url, call_timeout=call_timeout, plain=CARDS)
    register_participant(cluster, "hooked", cards_url, plain={**HOOKED, "hooks_url": cluster.urls[0]})


def register_level_5(cluster, suffix: str, orders_url: str, plain_url: str, call_timeout: str) -> None:
    from stack import register_participant

    register_participant(cluster, f"account{suffix}", orders_url)
    register_participant(cluster, f"paused{suffix}", orders_url)
    register_participant(cluster, f"films{suffix}", plain_url, call_timeout=call_timeout, plain=FILMS)
    register_participant(cluster, f"tickets{suffix}", plain_url, call_timeout=call_timeout, plain=TICKETS)


def add_callers(cluster, folder: Path) -> None:
    """Runs the node with an access file, so that it stores the caller of a transaction and a forbidden request."""
    from stack import call, wait_until

    (node,), access = cluster.nodes, folder / "callers"
    roles = {"shop": "client", "audit": "operator"}
    lines = [f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in roles.items()]
    access.write_text("".join(lines), encoding="utf-8")
    node.command += ["--set", f"api.access_file={access}"]
    node.start()
    node.wait_for_url(f"{node.url}/healthz")

    def ask(caller: str, method: str, path: str, body: dict | None = None):
        return call(method, f"{node.url}/v1/{path}", body, headers={"Authorization": f"Bearer {caller}"})

    assert ask("shop", "PUT", "transactions/owned", {"mode": "interactive"}).status == 201
    assert ask("shop", "DELETE", "participants/orders").status == 403
    wait_until(lambda: "refused" in ask("audit", "GET", "audit").text, "the audit trail has the forbidden request")
    assert node.terminate() == 0
    del node.command[-2:]


def add_level_6(cluster, suffix: str) -> None:
    """Stores a pinned database, a lost and a repaired commit, a resolution and a restore point."""
    from fake_participant import FakeParticipant
    from stack import call, wait_until

    def ask(method: str, path: str, body: dict | None = None) -> dict:
        told = call(method, f"{cluster.urls[0]}/v1/{path}", body)
        assert told.status in (200, 201, 202), told
        return told.json

    name, xids = f"stock{suffix}", (f"lost{suffix}", f"repaired{suffix}")
    with FakeParticipant() as stock:
        ask("PUT", f"participants/{name}?renew=true", {"base_url": stock.url})
        for xid in xids:
            branches = [{"participant": one, "payload": {}} for one in (name, "orders")]
            ask("PUT", f"transactions/{xid}", {"branches": branches, "wait_for": "completion"})
        stock.lost.update(xids)
        ask("POST", f"participants/{name}/recheck")
        wait_until(lambda: ask("GET", f"participants/{name}/recheck")["state"] == "finished", "the losses are listed")
        ask("POST", f"participants/{name}/repairs", {"xid": xids[1], "reason": "booked again"})
        inquiry = f"{cluster.urls[0]}/v1/g/{FOREIGN_STAMP}/v1/inquiry/resolved{suffix}"
        assert call("GET", inquiry, headers={"Concordat-Branch": f"0 {name}"}).status == 421
        ask("POST", f"transactions/resolved{suffix}/resolve", {"outcome": "committed", "reason": "paid", "force": True})
        gone = stock.url.replace("127.0.0.1", "127.0.4.1")
        ask("PUT", f"participants/{name}", {"base_url": gone, "database": DATABASE})
    ask("PUT", "restore-point", {"name": f"nightly{suffix}", "databases": [{"participants": [name]}]})


def add_version_7(cluster, suffix: str) -> None:
    """Stores an address that a replica has announced, and one that an operator has set. Nothing answers at either."""
    from stack import call

    with socket.socket() as absent:
        absent.bind(("127.0.4.1", 0))  # no later test listens at this address
        gone = f"http://127.0.4.1:{absent.getsockname()[1]}"
        for name in ("announced", "chosen"):
            url = f"{cluster.urls[0]}/v1/participants/{name}{suffix}"
            told = call("PUT", url, {"base_url": f"{gone}/replica"}, headers={"Concordat-Database": DATABASE})
            assert told.status in (200, 201), told
        told = call("PUT", url, {"base_url": f"{gone}/balancer", "database": DATABASE})
        assert told.status == 200, told


def make_shard(program: str, folder: Path) -> Path:
    """Returns a data directory with a list of groups. It is separate, because such a node routes requests elsewhere."""
    from stack import Cluster, call, wait_until

    folder.mkdir()
    with Cluster(1, folder, SETTINGS) as cluster, socket.socket() as absent:
        absent.bind(("127.0.4.1", 0))  # it refuses connections, and no later test listens at this address
        (node,) = cluster.nodes
        node.command[0] = program
        cluster.start()
        ids = call("GET", f"{node.url}/v1/groups").json["id"], "b" * 16
        urls = node.url.replace("127.0.0.1", "127.0.4.1"), f"http://127.0.4.1:{absent.getsockname()[1]}"
        groups = [{"name": name, "id": one, "urls": [url]} for name, one, url in zip(SHARDS, ids, urls, strict=True)]
        assert call("PUT", f"{node.url}/v1/groups", {"groups": groups}).status == 200

        def has_snapshot() -> bool:
            point = {"name": "filling", "databases": [{"participants": [f"p{number:020}" for number in range(50)]}]}
            told = call("PUT", f"{node.url}/v1/restore-point", point)
            assert told.status in (200, 503), told  # the node stores it, although the other group is absent
            return any(node.data.glob("snapshot-*"))

        if folder.name.endswith("-snapshot"):
            wait_until(has_snapshot, "the node has written a snapshot")
        assert node.terminate() == 0
    return node.data


def add_level_5(cluster, orders, plain, suffix: str) -> None:
    """Stores one of everything that version 0.5.0 has added. The names end with `suffix`."""
    from fake_participant import answer
    from stack import call, wait_until

    def ask(method: str, path: str, body: dict, **headers: str) -> None:
        told = call(method, f"{cluster.urls[0]}/v1/{path}", body, headers=headers)
        assert told.status in (200, 201, 202), told

    def begin(name: str, script: list, **members) -> None:
        seen = len(plain.calls)
        plain.script(*script)
        step = {"name": name, "participant": name + suffix, "payload": {"order": name + suffix}, **members}
        saga = {"protocol": "saga", "timeout": "3s", "steps": [step]}
        ask("PUT", f"transactions/{name}{suffix}", saga, Prefer="respond-async")
        wait_until(lambda: len(plain.calls) >= seen + len(script), f"{name} has made its calls")

    register_level_5(cluster, suffix, orders.url, plain.url, "10m")
    ask("POST", f"participants/paused{suffix}/pause", {"reason": "upgrade"})
    begin("films", [(202, {}, {"Location": f"/jobs/7{suffix}"}), "held"], pivot=True)
    begin("tickets", [422, "held"], compensation={})
    path = f"transactions/joined{suffix}"
    ask("PUT", path, {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "10m"})
    ask("POST", f"{path}/steps", {"name": "debit", "participant": f"account{suffix}", "joined": JOINED})
    orders.script("commit", answer(503))
    ask("POST", f"{path}/commit", {"steps": ["debit"], "wait_for": "decision"})


def add_level_4(url: str, cards, suffix: str) -> dict:
    """Stores one of everything that version 0.4.0 has added. The names end with `suffix`."""
    from stack import call, wait_until

    def ask(method: str, path: str, body: dict, **headers: str) -> dict:
        answer = call(method, url + path, body, headers=headers)
        assert answer.status in (200, 201, 202), answer
        return answer.json

    def begin(name: str, script: list, *steps: dict) -> None:
        seen = len(cards.calls)
        cards.script(*script)
        saga = {"protocol": "saga", "timeout": "3s", "steps": list(steps)}  # passed when a test opens the archive
        ask("PUT", f"/v1/transactions/{name}{suffix}", saga, Prefer="respond-async")
        wait_until(lambda: len(cards.calls) >= seen + len(script), f"{name} has made its calls")

    seen = len(cards.calls)
    begin("paying", ["held"], plain_step("pay", f"paying{suffix}", pivot=True))
    pay = plain_step("pay", f"refunding{suffix}", compensation={})
    begin("refunding", ["work", 422, "held"], pay, plain_step("tip", "refused", pivot=True))
    held_calls = (cards.calls[seen], cards.calls[-1])
    unanswered = {json.loads(one.body)["order"]: one.headers["idempotency-key"] for one in held_calls}
    begin("accepted", [202], {"name": "ship", "participant": "hooked", "payload": {}, "pivot": True})
    hook = json.loads(cards.calls[-1].body)["hook"].removeprefix(url)
    late = {"name": "late", "participant": "tenants", "payload": {}, "delay": "8760h"}
    begin("delayed", ["work"], plain_step("pay", f"delayed{suffix}", pivot=True), late)

    job = {"owner": f"shop/billing{suffix}", "ttl": "60s"}
    held = ask("POST", "/v1/locks", {**job, "claim": f"slot{suffix}", "locks": [{"name": f"eu/a{suffix}", "slots": 3}]})
    under = f"{held['session']}/{held['claim']}"
    ask("POST", "/v1/locks", {**job, "claim": f"inner{suffix}", "under": under, "locks": [{"name": f"inner{suffix}"}]})
    ask("POST", f"/v1/sessions/{held['session']}/metadata", {"metadata": {"url": "http://moved"}})
    ask("POST", "/v1/locks/report/done", {"name": f"monday{suffix}"})
    return {"unanswered": unanswered, "hook": hook}


def make(program: Path, version: str) -> None:
    from fake_participant import FakeParticipant, answer
    from plain_service import PlainService
    from stack import Cluster, call, register_participant, wait_until

    known: dict = {"outcomes": {}, "token": 0}
    with tempfile.TemporaryDirectory() as name, FakeParticipant() as orders, PlainService() as cards, FakeParticipant() as account:
        folder = Path(name)
        with Cluster(1, folder, SETTINGS) as cluster:
            (node,) = cluster.nodes
            node.command[0] = str(program)
            add_callers(cluster, folder)
            cluster.start()
            register_participant(cluster, "orders", orders.url)

            def submit(xid: str, body: dict, **headers: str) -> None:
                told = call("PUT", f"{node.url}/v1/transactions/{xid}", body, headers=headers)
                known["outcomes"][xid] = told.member("outcome")
                assert known["outcomes"][xid], told

            register_level_4(cluster, orders.url, cards.url, "10m")
            known["level_4"] = {"-snapshot": add_level_4(node.url, cards, "-snapshot")}
            known["group_id"] = call("GET", f"{node.url}/v1/cluster").json["group_id"]
            add_level_5(cluster, account, cards, "-snapshot")
            known["stamp"] = call("GET", f"{node.url}/v1/cluster").json["stamp"]
            add_level_6(cluster, "-snapshot")
            add_version_7(cluster, "-snapshot")
            branches = {"branches": [{"participant": "orders", "payload": {"filling": "x" * 20_000}}] * 2}
            for number in range(12):
                submit(f"kept-{number}", {**branches, "metadata": {"order": str(number)}})
            submit("three-phase", {**branches, "protocol": "3pc"})
            orders.script("prepare", answer(200, vote="no", reason="out of stock"))
            submit("refused", branches)
            orders.script("prepare", answer(200, vote="yes"))
            submit("trip", {"protocol": "saga", "steps": [{"name": "hotel", "participant": "orders", "payload": {}, "pivot": True}]})
            claim = {"owner": "job", "key": "first-key", "ttl": "60s", "claim": "first-claim", "locks": [{"name": "nightly"}]}
            known["token"] = call("POST", f"{node.url}/v1/locks", claim).json["locks"][0]["token"]
            known["level_4"]["-log"] = add_level_4(node.url, cards, "-log")
            add_level_5(cluster, account, cards, "-log")
            add_level_6(cluster, "-log")
            add_version_7(cluster, "-log")
            orders.script("commit", answer(503))
            submit(UNHEARD, branches | {"wait_for": "decision"})
            wait_until(lambda: any(one.xid == UNHEARD and one.operation == "commit" for one in orders.calls), "the decision was sent")
            # Other tests get these ports of 127.0.0.1 later, and must not get the calls.
            gone = [one.url.replace("127.0.0.1", "127.0.4.1") for one in (orders, cards)]
            register_level_4(cluster, *gone, "500ms")
            for suffix in known["level_4"]:
                register_level_5(cluster, suffix, *gone, "500ms")
            node.kill()
        (folder / "known.json").write_text(json.dumps(known, indent=1), encoding="utf-8")
        ARCHIVES.mkdir(exist_ok=True)
        with tarfile.open(ARCHIVES / f"{version}.tar.xz", "w:xz") as archive:
            for part in ("known.json", node.data.name):
                archive.add(folder / part, arcname=part)
            for part in ("shard-snapshot", "shard-log"):
                archive.add(make_shard(node.command[0], folder / part), arcname=f"{part}/{node.data.name}")


def make_backup(program: Path, version: str) -> None:
    from stack import Cluster

    with tempfile.TemporaryDirectory() as name, Cluster(1, Path(name), SETTINGS) as cluster:
        unpack(version, Path(name))
        cluster.nodes[0].command[0] = str(program)
        cluster.start()
        with urllib.request.urlopen(f"{cluster.urls[0]}/v1/node/state", timeout=60) as state:
            (ARCHIVES / f"{version}.backup.xz").write_bytes(lzma.compress(state.read()))


if __name__ == "__main__":
    import released

    for step in (make, make_backup):
        step(released.program(released.LAST, "concordatd"), released.VERSIONS[released.LAST])
