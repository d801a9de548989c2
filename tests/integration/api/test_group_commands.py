"""`concordat group add`, and the requests of operators that concern all groups."""

import json
import os
import re
import subprocess
from contextlib import ExitStack

import manual
import pytest
from api_client import Api
from callers import SUBMISSION, Group
from checks import Check, ReportingService, concordat
from fake_participant import FakeParticipant, answer
from installation import Installation, stem_for
from stack import Cluster, call, program, register_participant, trust, wait_until

PLAIN = {"do": {"path": "/do", "repeats": "Idempotency-Key", "body": {"cents": 12345678901234567890123}}}


@pytest.fixture
def groups(tmp_path):
    with Installation(tmp_path) as three:
        yield three


@pytest.fixture
def stock(groups):
    with FakeParticipant() as participant:
        register_participant(groups["a"], "stock", participant.url)
        groups.add("b", "c")
        yield participant


@pytest.fixture
def api(groups, specification):
    return Api(groups.url("b"), specification)


def registrations(groups):
    return [call("GET", f"{groups.url(name)}/v1/participants").text.partition("recheck_since")[0] for name in "abc"]


def lists(groups):
    return [[one["name"] for one in call("GET", f"{groups.url(name)}/v1/groups").json["groups"]] for name in "abc"]


def test_the_example_of_the_guide(groups):
    def without_addresses(text):
        return [re.sub(r"\b[0-9a-f]{16} +\S+", "", line).split() for line in text.splitlines()]

    environment = {"CONCORDAT_SERVER": groups.url("a"), "NODES_OF_B": groups.url("b")}
    environment["PATH"] = f"{program('concordat').parent}:{os.defpath}"
    with FakeParticipant() as inventory:
        register_participant(groups["a"], "inventory", inventory.url)
        assert groups.command("selftest").returncode == 0
        script = manual.block("docs/guides/groups.md", "group add")
        printed = subprocess.check_output(["sh", "-ec", script], env=environment, text=True)
    assert without_addresses(printed) == without_addresses(manual.block("docs/guides/groups.md", "STATE"))


def test_a_dev_node_is_refused_before_the_list_changes(groups, tmp_path):
    (tmp_path / "dev").mkdir()
    with Cluster(1, tmp_path / "dev") as dev:
        dev.nodes[0].command.append("--dev")
        dev.start()
        command = [program("concordat"), "-s", groups.url("a"), "group", "add", "b", dev.urls[0], "--first", "a"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode != 0, "runs with --dev" in done.stderr) == (True, True), done.stderr
    assert call("GET", f"{groups.url('a')}/v1/groups").json["groups"] == []


def test_a_new_group_gets_all_registrations(groups):
    register_participant(groups["a"], "cards", "http://127.0.0.1:1", plain=PLAIN, metadata={"tenant": "X-Tenant"})
    register_participant(groups["a"], "stock", "http://127.0.0.1:2", database="4f2a0d91347dbb98", call_timeout="3s")
    register_participant(groups["c"], "mail", "http://127.0.0.1:3")
    old = {"base_url": "http://127.0.0.1:4", "plain": PLAIN}  # without default answers, as 0.9.0 has stored it
    assert (
        call("PUT", f"{groups.url('a')}/v1/participants/old", old, headers={"Concordat-Copy": "true"}).json["plain"]
        == PLAIN
    )
    groups.command("participant", "pause", "stock")
    groups.add("b", "c", "b")
    [everywhere] = set(registrations(groups))
    assert all(
        word in everywhere for word in ("12345678901234567890123", "X-Tenant", "paused", "mail", '"pinned":true')
    )
    assert lists(groups) == [["a", "b", "c"]] * 3
    assert [line.split()[::3] for line in groups.command("group", "list").stdout.splitlines()[1:]] == [
        [name, "ok"] for name in "abc"
    ]


def test_a_wrong_group_is_refused_before_anything_changes(groups):
    def refused(*words):
        done = groups.command("group", "add", *words)
        assert done.returncode != 0 and lists(groups) == [["a", "b"], ["a", "b"], []]
        return done.stderr

    groups.add("b")
    assert "leads to shard b" in refused("c", groups.url("b"))
    assert "--replace" in refused("b", groups.url("c"))
    assert "different clusters" in refused("c", groups.url("c"), groups.url("b"))
    assert "a-z" in refused("C", groups.url("c"))
    register_participant(groups["a"], "stock", "http://127.0.0.1:1")
    register_participant(groups["c"], "stock", "http://127.0.0.1:2")
    assert "another service" in refused("c", groups.url("c"))
    call("POST", f"{groups.url('c')}/v1/sessions", {"key": "one-session", "owner": "shop"})
    assert "has sessions" in refused("c", groups.url("c"))


def test_a_list_only_grows(groups, api):
    groups.add("b")
    a, b, c = map(groups.entry, "abc")
    for wrong in ([b, a], [a, c], [a, c, b], [a, b | {"name": "z"}], [a, b, b], [b], [a, b | {"urls": ["b:8700"]}]):
        api.problem("PUT", "/v1/groups", 400, "invalid-request", {"groups": wrong})
    assert lists(groups)[1] == ["a", "b"]


def restored_elsewhere(groups, name, folder):
    """A group at another address, from a backup that is taken now."""
    folder.mkdir()
    assert groups.command("cluster", "save", folder / "state", at=name).returncode == 0
    copy = groups.enter_context(Cluster(1, folder))
    subprocess.run([*map(str, copy.nodes[0].command), "--restore", folder / "state"], check=True, capture_output=True)
    copy.start()
    return copy


def test_all_groups_move_to_other_addresses(groups, tmp_path):
    groups.add("b", "c")
    copies = {name: restored_elsewhere(groups, name, tmp_path / f"new-{name}") for name in "abc"}

    def move(name):
        return concordat(copies["a"].urls, "group", "add", name, *copies[name].urls)

    assert "another copy" in move("a").stderr
    for name in "abc":
        groups[name].close()
    assert [move(name).returncode for name in "abc"] == [7, 7, 0]
    assert concordat(copies["c"].urls, "group", "list").returncode == 0


def test_a_moved_group_writes_no_old_address_back(groups, tmp_path):
    groups.add("b", "c")
    copies = {name: restored_elsewhere(groups, name, tmp_path / f"new-{name}") for name in "bc"}
    for name in copies:
        groups[name].close()
    assert [concordat(copy.urls, "group", "add", name, *copy.urls).returncode for name, copy in copies.items()] == [
        7,
        0,
    ]


def test_the_other_groups_raise_an_alarm_about_one_without_their_list(groups, tmp_path):
    forgetful = restored_elsewhere(groups, "a", tmp_path / "old-a")
    groups.add("b")
    body = {"groups": [groups.entry("a") | {"urls": forgetful.urls}, groups.entry("b")]}
    assert call("PUT", f"{groups.url('b')}/v1/groups", body).status == 200
    finding = wait_until(lambda: Check(groups["b"].urls, "--group", "b").findings.get("unlisted-groups"), "it is named")
    assert (finding["verdict"], finding["subjects"]) == ("fails", ["group a"])


def test_a_lost_group_is_replaced(groups):
    groups.add("b")
    groups["b"].close()
    assert groups.command("group", "add", "b", groups.url("c"), "--replace").returncode == 0
    stem = stem_for("ba")
    assert call("PUT", f"{groups.url('a')}/v1/transactions/{stem}", {"mode": "interactive"}).json["xid"] == f"{stem}._b"


@pytest.mark.usefixtures("stock")
def test_changes_of_participants_reach_all_groups_or_fail(groups, api):
    register_participant(groups["c"], "mail", "http://127.0.0.1:1")
    assert api("POST", "/v1/participants/stock/pause", {}).json["paused"]
    [everywhere] = set(registrations(groups))
    assert "mail" in everywhere and "paused" in everywhere
    groups["c"].close()
    problem = api.problem("DELETE", "/v1/participants/mail", 503, "not-ready")
    assert (problem["effect"], "group c" in problem["detail"]) == ("unknown", True)
    assert groups.command("participant", "resume", "stock").returncode == 6
    groups["c"].start()
    assert [api("DELETE", "/v1/participants/mail").status for _ in range(2)] == [204, 404]
    assert all("mail" not in one for one in registrations(groups))


def test_a_recheck_finds_the_losses_of_every_group(groups, stock, api):
    xids = [
        api("PUT", f"/v1/transactions/{stem_for(order)}", SUBMISSION).json["xid"] for order in ("abc", "bca", "cab")
    ]
    assert groups.command("participant", "recheck", "stock").returncode == 0
    stock.lost = set(xids[1:])
    done = groups.command("--output", "json", "participant", "recheck", "stock")
    recheck = json.loads(done.stdout)
    assert (done.returncode, recheck["checked"], [one["xid"] for one in recheck["lost"]]) == (1, 3, xids[1:])
    left = api("POST", "/v1/participants/stock/repairs", {"xid": xids[2], "reason": "by hand"}).json
    assert ([one["xid"] for one in left["lost"]], left["repaired_count"]) == ([xids[1]], 1)
    groups["c"].close()
    assert groups.command("participant", "recheck", "stock", "--show").returncode == 7


def test_a_cut_holds_every_group(groups, stock, api):
    stock.script("commit-one-phase", answer(503))
    saga = {"protocol": "saga", "steps": [{"name": "take", "participant": "stock", "payload": 1, "pivot": True}]}
    sagas = [
        api("PUT", f"/v1/transactions/{stem_for(order)}", saga, {"Prefer": "respond-async"}).json["xid"]
        for order in ("abc", "bca", "cab")
    ]
    cut = api("POST", "/v1/cuts", {"limit": "2s"}, {"Concordat-Group": "b"}).json
    assert cut["sagas"] == sagas
    assert call("DELETE", f"{groups.url('c')}/v1/cuts/{cut['cut']}").json["cut"] == cut["cut"]

    cut = api("POST", "/v1/cuts", {"limit": "2s"}).json["cut"]
    groups["c"].close()
    assert api("DELETE", f"/v1/cuts/{cut}").status >= 500
    assert "group c" in api("POST", "/v1/cuts", {}).json["detail"]
    groups["c"].start()
    api.problem("DELETE", f"/v1/cuts/{cut}", 409, "cut-broken")


def test_a_new_group_breaks_an_open_cut(groups, api):
    for names in ("ab", "abc"):
        cut = call("POST", f"{groups.url('a')}/v1/cuts", {"limit": "200ms"}).json["cut"]
        groups.store_list(names, at=names)
        assert "every shard" in api.problem("DELETE", f"/v1/cuts/{cut}", 409, "cut-broken")["detail"]


def test_the_check_covers_all_groups(groups):
    with ReportingService() as service:
        service.facts["service"]["groups"] = 3
        register_participant(groups["a"], "stock", service.url, database=service.facts["database"]["ids"][0])
        groups.add("b")
        assert "knows of 2" in Check(groups["b"].urls).findings["unlisted-groups"]["cause"]
        groups.add("c")
        assert "unlisted-groups" not in Check(groups["b"].urls).findings
        service.facts["shares_pooler"] = True
        assert "shared-pooler" in Check(groups["b"].urls).advice

        xid = call("PUT", f"{groups.url('a')}/v1/transactions/{stem_for('cab')}", {"mode": "interactive"}).json["xid"]
        for old, is_forgotten in ((xid, False), ("lost-1._b", True)):
            service.facts["database"]["prepared"] = {"count": 1, "old": [{"xid": old, "branch": 0, "age_seconds": 900}]}
            finding = Check(groups["a"].urls).findings.get("forgotten-branch", {})
            assert finding.get("verdict") == ("fails" if is_forgotten else None)

        groups["c"].close()
        groups["c"].nodes[0].command += ["--set", "log.fsync=false"]
        silent = Check(groups["a"].urls)
        assert silent.findings["no-group-facts"]["subjects"] == ["group c"] and "holds" not in silent.verdicts.values()
        groups["c"].start()
        assert Check(groups["a"].urls).findings["log-fsync"]["cause"].startswith("group c: ")


def test_a_caller_keeps_its_name_and_role_in_another_group(tmp_path):
    """The groups have one authority and one access file. Their nodes have no role."""
    first = Group(tmp_path, "serverAuth,clientAuth")
    settings = dict(word.split("=", 1) for word in map(str, first.cluster.nodes[0].command) if "=" in word)
    (tmp_path / "b").mkdir()
    with ExitStack() as stack, FakeParticipant() as stock:
        stack.callback(trust, None)
        trust(first.people["ops"])
        a, b = (
            stack.enter_context(one) for one in (first.cluster, Cluster(3, tmp_path / "b", settings, scheme="https"))
        )
        a.start()
        b.start()
        register_participant(a, "stock", stock.url)
        (tmp_path / "token").write_text("admin")
        options = ("--ca", settings["tls.ca_file"], "--token-file", tmp_path / "token")
        done = concordat(a.urls, *options, "group", "add", "b", ",".join(b.urls))
        assert done.returncode == 0, done.stderr
        for node in a.nodes:
            target = f"/v1/transactions/{stem_for('ba')}"
            assert first.ask("stock", node, "PUT", target, SUBMISSION).status == 403
            got = wait_until(
                lambda n=node, t=target: first.ask("shop", n, "PUT", t, SUBMISSION).member("caller"), "it runs"
            )
            assert got == "shop"
        forged = {"Concordat-Forwarded": "group; caller=ops"}
        assert first.ask("shop", b.leader(), "POST", "/v1/participants/stock/pause", {}, forged).status == 403
