"""Snapshots, restore points and lost commits with real databases, by the commands of the manual."""

import json
import os
import re
import shlex
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import manual
import pytest
from snapshots import PATIENT, cut_snapshots, database_options
from stack import Cluster, Program, call, free_ports, metric, program, register_participant, wait_until
from stock_bank import BALANCED, NAMES, ROWS, UNITS, StockBank, transfer_body
from stub import Stub

CUTS, RESTORE = "docs/guides/cuts.md", "docs/operating/restore.md"
NO_SNAPSHOT = 125


@pytest.fixture(scope="module")
def running_bank(tmp_path_factory):
    folder = tmp_path_factory.mktemp("bank")
    with Cluster(1, folder, {"participants.recheck_after": "50ms"}) as cluster, ExitStack() as stack:
        [node] = cluster.nodes
        node.command += ["--member", node.members[0]]  # a node tells its URL only if it is a named member
        node.command += ["--peer-listen", node.members[0].split(",")[1]]
        cluster.start()
        yield StockBank(stack, cluster, folder)


@pytest.fixture
def bank(running_bank):
    running_bank.start_services()
    running_bank.begin_period()
    return running_bank


@pytest.fixture
def shell(bank, tmp_path):
    """shell(script, status=0, **variables) runs a script with the variables that the manual uses."""
    environment = os.environ | {name.upper(): url for name, url in bank.urls.items()}
    environment["PATH"] = f"{program('concordat').parent}:{bank.servers['orders'].binaries}:{os.environ['PATH']}"
    environment |= {"CONCORDAT_SERVER": bank.cluster.urls[0], "STATE": str(tmp_path / "state")}

    def run(script, status=0, **variables):
        done = subprocess.run(
            ["sh", "-ec", script],
            env=environment | variables,
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done

    return run


def block(page, words):
    """The block of the page that has these words. Its cuts get more time and attempts."""
    found = manual.block(page, words)
    return re.sub(r"concordat (snapshot|restore-point)", rf"\g<0> {shlex.join(PATIENT)}", found)


def snapshot_command(urls, *command, options=PATIENT):
    return shlex.join(["concordat", "snapshot", *options, *database_options(urls), "--", *command])


def point_command(urls, *options):
    without = [f"--without={name}" for name in NAMES if name not in urls]
    words = ["concordat", "-o", "json", "restore-point", "p", *PATIENT, *database_options(urls), *without, *options]
    return f'rm -f "$STATE"; {shlex.join(words)} --state "$STATE"'


@contextmanager
def proxy_to(bank, change):
    """Yields the URL of a proxy. Like a follower, it does not serve the state of a cut.

    change(method, path, answer) returns another status and document, or None.
    """

    def forward(method, path, _headers, body):
        path = "/v1/cuts/1-1/state" if path.endswith("/state") else path
        answer = call(method, bank.cluster.urls[0] + path, json.loads(body or "null"))
        if changed := change(method, path, answer):
            return changed[0], json.dumps(changed[1]).encode()
        return answer.status, answer.text.encode()

    with Stub(forward, raw=True) as proxy:
        yield proxy.url


def breaking_first_cut(bank, meanwhile=lambda: None):
    is_broken = threading.Event()

    def change(method, _path, _answer):
        if method != "DELETE" or is_broken.is_set():
            return None
        is_broken.set()
        meanwhile()
        answer = call("DELETE", f"{bank.cluster.urls[0]}/v1/cuts/1-1")
        return answer.status, answer.json

    return proxy_to(bank, change)


def listing(bank, change):
    """A proxy that answers with change(participants) instead of the registry's list."""
    return proxy_to(bank, lambda _, path, answer: path == "/v1/participants" and change(answer.json["participants"]))


def without_ids(*names):
    def change(participants):
        return 200, {
            "participants": [one | {"database": None} if one["name"] in names else one for one in participants]
        }

    return change


@contextmanager
def half_saga(bank, participant):
    """An open saga with one step at this participant. Yields its xid."""
    xid = bank.new_xid("interactive")
    url = f"{bank.cluster.urls[0]}/v1/transactions/{xid}"
    assert call("PUT", url, {"protocol": "saga", "mode": "interactive", "timeout": "5m"}).status == 201
    try:
        assert call("POST", f"{url}/steps", transfer_body("saga", participant, participant, 0)["steps"][0]).status < 300
        yield xid
    finally:
        call("POST", f"{url}/abort", {"wait_for": "completion"})


@contextmanager
def second_name(bank, folder, url):
    """Runs the participant `returns` on this database."""
    node, [port] = bank.cluster.urls[0], free_ports(1)
    command = [program("inventory-service"), "--name=returns", f"--database={url}", f"--coordinator={node}"]
    service = Program("returns", [*command, f"--listen=127.0.0.1:{port}"], folder / "returns.log")
    service.start()
    try:
        service.wait_for_url(f"{node}/v1/participants/returns")
        yield
    finally:
        service.kill()
        wait_until(
            lambda: call("DELETE", f"{node}/v1/participants/returns").status in (204, 404), "the name is removed"
        )


def commit(bank, kind, giver="orders", taker="inventory"):
    return wait_until(lambda: bank.transfer(kind, giver, taker, ROWS - 1), f"a {kind} transfer commits")


def test_reports_add_up_under_load(bank):
    with bank.load(4):
        for _ in range(8):
            with cut_snapshots(bank.cluster.urls, bank.urls) as snapshots:
                bank.wait_for_commits(2)  # the hold has ended, although the command still runs
                bank.check_cut(snapshots)


def test_dumps_and_reports_show_the_cut_and_nothing_later(bank, shell, tmp_path):
    commit(bank, "2pc")
    bank.wait_until_settled()
    spoil = 'psql -Xqc "UPDATE stock SET quantity = quantity + 1" "$INVENTORY"\n'
    report = block(CUTS, "psql").replace("NORTH", "ORDERS").replace("SOUTH", "INVENTORY")
    (tmp_path / "report").write_text(spoil + report.replace("sum(balance) FROM account", "sum(quantity) FROM stock"))
    dump = block(CUTS, "pg_dump").replace("pg_dump", "sh report; pg_dump", 1)
    assert list(map(int, shell(dump).stdout.split())) == [ROWS * UNITS - 1, ROWS * UNITS + 1]
    server = bank.servers["payments"]
    for name, change in (("orders", -1), ("inventory", 1)):
        server.create_database(name)
        shell(f"psql -Xq1 -v ON_ERROR_STOP=1 -f {name}.sql {server.url(name)}")
        assert server.execute(name, "SELECT sum(quantity) FROM stock") == [(ROWS * UNITS + change,)]
        server.drop_database(name)


def test_a_broken_cut_is_repeated_with_new_snapshots(bank):
    def take_one():
        bank.servers["orders"].execute("postgres", "UPDATE stock SET quantity = quantity - 1 WHERE sku = 's0'")

    with breaking_first_cut(bank, take_one) as proxy, cut_snapshots([proxy], bank.urls) as snapshots:
        assert bank.books(snapshots).missing == 1


def test_a_broken_cut_is_never_handed_out(bank, shell):
    with breaking_first_cut(bank) as proxy:
        done = shell(
            snapshot_command(bank.urls, "echo", "ran", options=["--attempts=1"]), NO_SNAPSHOT, CONCORDAT_SERVER=proxy
        )
    assert done.stdout == "" and "--limit" in done.stderr


@pytest.mark.parametrize("style", ["prepared", "reserved"])
def test_half_a_transaction_that_the_group_does_not_know_breaks_the_cut(bank, shell, style):
    """A restored group has lost the transaction, and only one participant has committed it."""
    xid, late = bank.new_xid("2pc"), bank.servers["inventory"]
    bank.services["inventory"].kill()
    outcome = f"INSERT INTO concordat_outcome (xid, branch, outcome) VALUES ('{xid}', {{}}, 'committed')"
    vote, finish = {
        "prepared": (
            f"BEGIN; {outcome.format(1)}; PREPARE TRANSACTION 'own:{xid}:1'",
            f"COMMIT PREPARED 'own:{xid}:1'",
        ),
        "reserved": (
            f"INSERT INTO concordat_branch (xid, branch, reserved) VALUES ('{xid}', 1, true)",
            f"{outcome.format(1)}; DELETE FROM concordat_branch WHERE reserved",
        ),
    }[style]
    late.execute("postgres", vote)
    try:
        shell(snapshot_command(bank.urls, "true"))
        bank.servers["orders"].execute("postgres", outcome.format(0))
        once = snapshot_command(bank.urls, "true", options=["--attempts=1", "--limit=2s"])
        wait_until(lambda: f"{xid} is committed in only some" in shell(once, NO_SNAPSHOT).stderr, "the xid is named")
    finally:
        late.execute("postgres", finish)
    shell(snapshot_command(bank.urls, "true"))


def test_the_command_gets_its_arguments_and_signals_and_sets_the_status(bank, shell):
    assert (
        shell(snapshot_command(bank.urls, "printf", "%s|", "[a,b]", "", "--limit", "txn")).stdout
        == "[a,b]||--limit|txn|"
    )
    shell(snapshot_command(bank.urls, "no-such-program"), 127)
    shell(snapshot_command(bank.urls, "sh", "-c", "trap 'exit 9' TERM; kill $PPID; while :; do :; done"), 9)


def test_a_snapshot_cuts_every_name_that_may_use_its_databases(bank, shell, tmp_path):
    server, urls = bank.servers["orders"], {"orders": bank.urls["orders"]}
    server.execute("postgres", "CREATE ROLE older LOGIN; GRANT SELECT ON concordat_outcome, concordat_branch TO older")

    def listed(node=bank.cluster.urls[0], urls=urls):
        with cut_snapshots([node], urls) as snapshots:
            return snapshots.sagas

    with second_name(bank, tmp_path, urls["orders"]), half_saga(bank, "returns") as here:
        with half_saga(bank, "payments") as elsewhere:
            assert listed() == {here}
            assert listed(urls={"orders": urls["orders"].replace(server.user, "older")}) == {here, elsewhere}
            with listing(bank, without_ids("payments")) as proxy:
                assert listed(proxy) == {here, elsewhere}
            with listing(bank, lambda _: (403, {"code": "forbidden"})) as proxy:
                assert listed(proxy) == {here, elsewhere}
                shell(snapshot_command({"nobody": urls["orders"]}, "true"), NO_SNAPSHOT, CONCORDAT_SERVER=proxy)

        not_yet = ["returns"]

        def registers_late(participants):
            hidden = not_yet and not_yet.pop()
            return 200, {"participants": [one for one in participants if one["name"] != hidden]}

        with listing(bank, registers_late) as proxy:
            assert listed(proxy) == {here}
        point = json.loads(shell(point_command(urls | {"returns": urls["orders"]})).stdout)
        assert [one["participants"] for one in point["databases"]] == [["orders", "returns"]]


def test_a_snapshot_cuts_the_names_of_other_schemas(bank):
    server = bank.servers["orders"]
    [(other,)] = bank.servers["payments"].execute("postgres", "SELECT id FROM concordat_identity")
    server.execute("postgres", f"""CREATE SCHEMA "a b"; CREATE TABLE "a b".concordat_identity AS SELECT '{other}' id""")
    try:
        with half_saga(bank, "payments") as xid, cut_snapshots(bank.cluster.urls, {"orders": server.url()}) as cut:
            assert cut.sagas == {xid}
    finally:
        server.execute("postgres", 'DROP SCHEMA "a b" CASCADE')


@pytest.mark.parametrize("route", ["/v1/participants", "/v1/participants/orders/recheck"])
def test_an_election_skips_no_check(bank, shell, route):
    failures = []

    def change(_method, path, answer):
        if path == route and failures:
            return failures.pop()
        return path.endswith("/orders/recheck") and (200, answer.json | {"lost_count": 1})

    with proxy_to(bank, change) as proxy:
        for command, code in (snapshot_command(bank.urls, "true"), NO_SNAPSHOT), (point_command(bank.urls), 1):
            failures.append((503, {"code": "no-leader"}))
            assert "orders: it has lost commits" in shell(command, code, CONCORDAT_SERVER=proxy).stderr


def test_a_command_never_sees_half_a_saga_unless_it_asks(bank, shell):
    command = [program("concordat"), "-s", bank.cluster.urls[0], "snapshot", *PATIENT, *database_options(bank.urls)]
    with half_saga(bank, "orders") as xid:
        once = snapshot_command(bank.urls, "echo", "ran", options=["--attempts=1", "--limit=2s"])
        wait_until(lambda: "add --with-sagas" in shell(once, NO_SNAPSHOT).stderr, "the way out is named")
        report = ["--", "sh", "-c", 'cat "$CONCORDAT_CUT_SAGAS_FILE"; echo ran']
        waiting = subprocess.Popen([*command, *report], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert any(f"the saga {xid} is unfinished" in line for line in waiting.stderr)
    assert (waiting.communicate(timeout=90)[0], waiting.returncode) == ("ran\n", 0)


def test_another_user_reads_the_sagas_from_a_file_that_is_removed(bank, shell, tmp_path):
    as_other = "runuser -u postgres --" if os.geteuid() == 0 else ""
    report = f'F=$CONCORDAT_CUT_SAGAS_FILE; echo "$F"; stat -c %a "$F" "${{F%/*}}"; {as_other} cat "$F"; exit 3'
    tmp_path.chmod(0o700)
    with half_saga(bank, "orders") as xid:
        command = snapshot_command(bank.urls, "sh", "-ec", report, options=[*PATIENT, "--with-sagas"])
        done = shell(f"umask 077; {command}", 3, TMPDIR=str(tmp_path))
    file, *rest = done.stdout.split()
    assert rest == ["644", "711", xid] and not Path(file).parent.exists()


def test_refusals_name_their_remedy_and_no_password(bank, shell):
    nowhere = f"postgresql://me:hush@127.0.0.1:{free_ports(1)[0]}/x"
    everything = shlex.join(database_options(bank.urls))
    for arguments, status, words in (
        (f"snapshot --database {nowhere} -- true", 2, "PARTICIPANT=URL"),
        ("snapshot --database orders= -- true", 2, "PARTICIPANT=URL"),
        (f"snapshot --database orders={nowhere.replace('postgresql', 'mysql')} -- true", 2, "the call cut"),
        (f"snapshot {everything} --database orders=$ORDERS -- true", 2, "named twice"),
        (f"snapshot {everything} --limit 3s -- true", 2, "1ms to 2s"),
        (f"snapshot --database orders={nowhere} -- true", NO_SNAPSHOT, "database of orders"),
        ("snapshot --database nobody=$ORDERS -- true", NO_SNAPSHOT, "participant list"),
        (f"snapshot --database orders={bank.servers['orders'].url('template1')} -- true", NO_SNAPSHOT, "search_path"),
        ("snapshot --database orders=$PAYMENTS -- true", NO_SNAPSHOT, "it belongs to payments"),
        ('snapshot --database "orders=$PAYMENTS\r\n" -- true', NO_SNAPSHOT, "it belongs to payments"),
        (f"restore-point p {everything} --slot orders --state new", 2, "PARTICIPANT=SLOT"),
        (f"restore-point p {everything} --slot orders=gone --state new", 1, "no physical slot gone"),
        (f"restore-point p {everything} --unchecked nobody --state new", 2, "has no --database"),
        (f'restore-point "it\'s" {everything} --state new', 2, "characters"),
        (f"restore-point p {everything} --state .", 2, "not a new file"),
        (f"restore-point p {everything} --state . --keep 1", 2, "plain file"),
        (f"restore-point p {everything} --state new --keep 0", 2, "1 to"),
        (f"restore-point p {everything} --state no/folder", 1, "cannot be written"),
        (f"restore-point p {everything} --database nobody=$ORDERS --state new", 4, "named nobody"),
        ("restore-point p --database orders=$ORDERS --without payments --state new", 1, "given for inventory\n"),
    ):
        done = shell(f"concordat {arguments}", status)
        assert words in done.stderr and "hush" not in done.stderr and done.stdout == "", arguments


def test_the_printed_grants_are_enough(bank, shell):
    server = bank.servers["orders"]
    server.execute("postgres", "CREATE ROLE reporter LOGIN")
    url = server.url().replace(server.user, "reporter")
    snapshot, point = snapshot_command({"orders": url}, "true"), point_command({"orders": url})
    server.execute("postgres", re.search("GRANT .*", shell(snapshot, NO_SNAPSHOT).stderr)[0])
    shell(snapshot)
    remedy = re.search("concordat schema apply .*", shell(point, 1).stderr)[0]
    shell(remedy.replace("URL", '"$ORDERS"').replace("ROLE", "reporter"))
    done = shell(point)
    assert list(json.loads(done.stdout)["wal_files"]) == ["orders"]

    server.execute("postgres", "REVOKE SELECT ON concordat_branch, concordat_identity FROM reporter")
    server.execute("postgres", re.search("GRANT .*", shell(point, 1).stderr)[0])
    assert json.loads(shell(f"{point} --strict").stdout)["unchecked"] == []


def test_the_backup_role_of_schema_apply_is_enough(bank, shell):
    server = bank.servers["orders"]
    server.execute("postgres", "CREATE ROLE nightly LOGIN")
    shell('concordat schema apply --database "$ORDERS" --grant backup=nightly')
    urls = {"orders": server.url().replace(server.user, "nightly")}
    shell(snapshot_command(urls, "true"))
    assert json.loads(shell(point_command(urls)).stdout)["unchecked"] == []


def newest_point(bank):
    return call("GET", f"{bank.cluster.urls[0]}/v1/restore-point").json


def cuts_so_far(bank):
    return [
        line for line in call("GET", f"{bank.cluster.urls[0]}/metrics").text.splitlines() if "concordat_cut" in line
    ]


@pytest.mark.parametrize("has_ids", [True, False])
def test_a_restore_point_refuses_foreign_databases_before_it_cuts(bank, shell, tmp_path, has_ids):
    commit(bank, "2pc")
    bank.wait_until_settled()
    orders, inventory, bare = bank.urls["orders"], bank.urls["inventory"], bank.servers["orders"].url("template1")
    foreign = "it belongs to orders" if has_ids else "inventory works in another database"
    with listing(bank, without_ids(*(() if has_ids else NAMES))) as proxy:
        before = cuts_so_far(bank)
        for urls, words in (
            ({"orders": orders, "inventory": orders}, foreign),
            ({"orders": inventory, "inventory": orders}, foreign),
            ({"orders": orders, "inventory": bank.urls["payments"]}, foreign.replace("orders", "payments")),
            ({"orders": bare, "inventory": inventory}, "no tables of Concordat"),
        ):
            assert words in shell(point_command(urls), 1, CONCORDAT_SERVER=proxy).stderr
        assert cuts_so_far(bank) == before != [] and not (tmp_path / "state").exists()
        shell(point_command({"orders": orders, "inventory": inventory}), CONCORDAT_SERVER=proxy)


def test_the_database_of_a_plain_service_needs_no_tables(bank, shell):
    register_participant(bank.cluster, "mail", "http://127.0.0.1:9", plain={"do": {"path": "/send", "repeats": True}})
    try:
        point = point_command({"mail": bank.servers["orders"].url("template1")})
        assert "--unchecked mail" in shell(point, 1).stderr
        shell(f"{point} --unchecked mail")

        server = bank.servers["orders"]  # the consent for `mail` says nothing about the WAL of `orders`
        point = point_command({"mail": server.url("template1"), "orders": server.url()}, "--unchecked=mail")
        with server.archiving_by("/bin/true"):
            assert "add --unchecked orders" in shell(point, 1).stderr
            shell(f"{point} --unchecked orders")
        with server.archiving_by("false"):
            assert "has not archived" in shell(f"{point} --wait 1", 7).stderr
    finally:
        call("DELETE", f"{bank.cluster.urls[0]}/v1/participants/mail")


def test_a_point_that_is_not_archived_fails_without_a_state(bank, shell, tmp_path):
    server, before = bank.servers["payments"], newest_point(bank).get("name")
    with server.archiving_by("false"):
        server.execute("postgres", "SELECT pg_create_restore_point('fails'), pg_switch_wal()")
        wait_until(
            lambda: server.execute("postgres", "SELECT 1 FROM pg_stat_archiver WHERE failed_count > 0"), "it fails"
        )
        done = shell(point_command({"payments": server.url()}, "--wait=1"), 7)
    expected = rf"127.0.0.1:{server.port} of payments has not archived \w{{24}}: the archiver fails at \w{{24}}"
    assert re.search(expected, done.stderr) and done.stdout == "" and list(tmp_path.iterdir()) == []
    assert newest_point(bank).get("name") == before
    point = json.loads(shell(point_command(bank.urls)).stdout)
    assert all((bank.servers[name].archive / point["wal_files"][name]).exists() for name in NAMES)


def test_a_server_without_an_archiver_needs_a_slot_or_consent(bank, shell, tmp_path):
    server, received = bank.servers["payments"], tmp_path / "wal"
    point = point_command({"payments": server.url()})
    received.mkdir()
    shell(point)
    command = [server.binaries / "pg_receivewal", "-d", server.url(), "-D", received, "--slot=keeper", "--synchronous"]
    receiver = Program("pg_receivewal", command, tmp_path / "receiver.log")
    server.execute("postgres", "SELECT pg_create_physical_replication_slot('keeper', true)")
    with server.archiving_by("/bin/true"):
        kept = shutil.copy(tmp_path / "state", tmp_path / "state-20000101T000000Z")
        refused = shell(f"{point} --keep 1", 1).stderr
        assert "archive_command keeps nothing" in refused and "--slot payments=" in refused
        assert list(tmp_path.glob("state*")) == [kept]
        assert json.loads(shell(f"{point} --unchecked payments").stdout)["unchecked"] == ["payments"]
        assert "the slot keeper has no receiver" in shell(f"{point} --slot payments=keeper --wait 1", 7).stderr
        receiver.start()
        try:
            made = json.loads(shell(f"{point} --slot payments=keeper").stdout)
        finally:
            receiver.kill()
    assert any(received.glob(made["wal_files"]["payments"] + "*"))
    drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active"
    wait_until(lambda: server.execute("postgres", drop), "the slot is dropped")


def test_the_state_names_its_point_and_no_other_is_restored(bank, shell, tmp_path):
    server = bank.servers["orders"]
    [(before,)] = server.execute("postgres", "SELECT pg_current_wal_insert_lsn()::text")
    point = json.loads(shell(point_command({"orders": server.url()})).stdout)
    name, [mark] = point["restore_point"], point["databases"]
    facts = f"""SELECT system_identifier::text, timeline_id, '{mark["lsn"]}'::pg_lsn > '{before}',
        pg_walfile_name('{mark["lsn"]}') FROM pg_control_system(), pg_control_checkpoint()"""
    assert server.execute("postgres", facts) == [(mark["system"], mark["timeline"], True, point["wal_files"]["orders"])]
    recorded = newest_point(bank)
    assert (recorded["name"], recorded["databases"], recorded["without"]) == (name, [mark], ["inventory", "payments"])
    inspected = shell(block(RESTORE, "--inspect")).stdout
    assert (
        f"restore point {name} of {point['at']}\n" in inspected and "not in the point: inventory, payments" in inspected
    )
    assert f"(system {mark['system']}, timeline {mark['timeline']}, LSN {mark['lsn']})" in inspected

    shell("concordat cluster save backup")
    for arguments, status, words in (
        (f"--restore state --point {name}0", 65, f"the state of the restore point {name},"),
        ("--restore state --point ''", 65, "and not of ''"),
        (f"--restore backup --point {name}", 65, "names no restore point"),
        (f"--restore . --point {name}", 65, "--point needs one"),
        (f"--point {name}", 2, "--restore"),
    ):
        assert words in shell(f"concordatd --data data {arguments}", status).stderr
        assert not (tmp_path / "data").exists()
    assert f"restore point {name} " in shell("concordatd --data data --restore state").stdout


def test_a_standby_is_refused_alone_and_skipped_among_several_hosts(bank, shell):
    server = bank.servers["payments"]
    bank.services["payments"].kill()
    (server.data / "standby.signal").touch()
    shutil.chown(server.data / "standby.signal", server.data.owner())
    server.restart()
    try:
        assert "Name the primary" in shell(snapshot_command(bank.urls, "true"), NO_SNAPSHOT).stderr
        urls = {"orders": bank.urls["orders"].replace("@", f"@127.0.0.1:{server.port},")}
        shell(snapshot_command(urls, "true"))
        assert list(json.loads(shell(point_command(urls)).stdout)["wal_files"]) == ["orders"]
        shell(f"concordat schema apply --database {shlex.quote(urls['orders'])} --grant backup={server.user}")
    finally:
        server.execute("postgres", "SELECT pg_promote()")


def test_the_leader_notices_lost_commits_and_lists_exactly_those(bank, shell):
    kinds, server, node = ("2pc", "3pc", "1pc", "saga"), bank.servers["inventory"], bank.cluster.urls[0]
    for kind in kinds:
        commit(bank, kind, "inventory", "orders")
    bank.wait_until_settled()
    assert shell("concordat participant recheck inventory").stdout == ""
    server.back_up()
    lost = {kind: commit(bank, kind, "inventory", "orders") for kind in kinds}
    commit(bank, "2pc", "orders", "payments")
    bank.wait_until_settled()
    server.go_back()
    server.start()

    commit(bank, "2pc")
    wait_until(lambda: metric(node, "concordat_lost_commits"), "the leader notices", explain=bank.log_tails)
    bank.wait_until_settled()
    wait_until(lambda: "lost_commits" in shell("concordat participant list").stdout, "the leader pauses it")
    shell(block(RESTORE, "participant pause"))
    listed = shell(block(RESTORE, "recheck inventory\n"), status=1)
    assert sorted(line.split()[0] for line in listed.stdout.splitlines()[1:]) == sorted(lost.values())
    assert re.search(r"all commits since \d{4}-", listed.stderr)
    assert shell("concordat participant recheck inventory --show", status=1).stdout == listed.stdout
    health = shell("concordat participant list --health").stdout
    assert re.search(r"^inventory .* lost_commits +4 +\w{16} \(pinned\)( +\d+ms)?$", health, re.MULTILINE)

    assert "inventory: it has lost commits" in shell(point_command(bank.urls), 1).stderr
    assert "inventory: it has lost commits" in shell(snapshot_command(bank.urls, "true"), NO_SNAPSHOT).stderr
    shell(snapshot_command({"orders": bank.urls["orders"]}, "true"))

    expected = bank.servers["orders"].execute("postgres", block(RESTORE, "jsonb_array_elements"))
    present = server.execute("postgres", "SELECT xid, branch::text FROM concordat_outcome WHERE outcome = 'committed'")
    assert set(expected) - set(present) == {(lost["2pc"], "0"), (lost["3pc"], "0")}
    shell(block(RESTORE, "participant repaired"), COUNT="4")
    wait_until(lambda: not metric(node, "concordat_lost_commits"), "the alarm ends")
    shell(point_command(bank.urls))
    server.execute("postgres", "DELETE FROM concordat_alarm")
    assert "not checked again: 4" in shell("concordat participant recheck inventory").stderr
    assert not server.execute("postgres", "SELECT xid FROM concordat_alarm")
    commit(bank, "2pc")


def begin_half_transfers(bank):
    """Transfers that have reached orders, and wait for payments or for their client. Returns their xids by kind."""
    xids = {kind: bank.new_xid(kind) for kind in ("2pc", "3pc", "saga", "interactive")}
    for row, (kind, xid) in enumerate(xids.items(), start=10):
        url = f"{bank.cluster.urls[0]}/v1/transactions/{xid}"
        if kind in ("2pc", "3pc", "saga"):
            body = transfer_body(kind, "orders", "payments", row) | {"timeout": "5m"}
            assert call("PUT", url, body, headers={"Prefer": "respond-async"}).status == 202
        else:
            assert call("PUT", url, {"protocol": "saga", "mode": "interactive", "timeout": "5m"}).status == 201
            call("POST", f"{url}/steps", transfer_body("saga", "orders", "payments", row)["steps"][0])
    wait_until(lambda: f"concordat:{xids['2pc']}:0" in bank.prepared() and bank.books().missing == 2, "orders is done")
    return xids


def on_all_servers(bank, work):
    with ThreadPoolExecutor(len(NAMES)) as pool:
        list(pool.map(work, bank.servers, bank.servers.values()))


@pytest.mark.parametrize("tool", ["pg_basebackup", "pgbackrest"])
def test_point_in_time_recovery_ends_with_equal_books(bank, shell, tool):
    [node] = bank.cluster.nodes
    if tool == "pgbackrest":
        on_all_servers(bank, lambda _, server: server.use_pgbackrest())
        on_all_servers(bank, lambda _, server: server.pgbackrest("backup", "--type=full"))
    else:
        on_all_servers(bank, lambda _, server: server.back_up())
    with bank.load(4):
        bank.wait_for_commits(10)
    bank.wait_until_settled()
    bank.services["payments"].kill()
    halves = begin_half_transfers(bank)
    before = []
    with (
        bank.load(3, names=("orders", "inventory")),
        breaking_first_cut(bank, lambda: before.append(commit(bank, "2pc"))) as proxy,
    ):
        created = shell(block(RESTORE, "restore-point"), CONCORDAT_SERVER=proxy)
    bank.start_services()
    shell("concordat txn retry --all")
    wait_until(lambda: bank.unfinished() == {halves["interactive"]}, "the old group finishes the transfers")
    after = commit(bank, "2pc")
    if tool == "pgbackrest":  # its default is this backup, from which no recovery reaches the point
        on_all_servers(bank, lambda _, server: server.pgbackrest("backup", "--type=incr"))

    bank.stop_services()
    node.kill()
    inspected = shell(block(RESTORE, "--inspect")).stdout
    point = re.search(r"restore point (\S+)", inspected)[1]
    assert point == created.stdout.strip()

    def recover(name, server):
        mark = re.search(rf"{name} needs its WAL up to (?P<file>\w+) .* timeline (?P<timeline>\d+)", inspected)
        if tool == "pgbackrest":
            server.kill()
            server.recover(block(RESTORE, "pgbackrest"), POINT=point, TIMELINE="current", WAL_FILE=mark["file"])
        else:
            server.go_back()
            server.recover(block(RESTORE, "recovery.signal"), POINT=point, TIMELINE=mark["timeline"])

    on_all_servers(bank, recover)
    assert f"concordat:{halves['2pc']}:0" in bank.prepared()  # during a stall, a ballot may abort the 3pc one
    assert {halves["saga"], halves["interactive"]} <= bank.books().halves
    shutil.rmtree(node.data)
    restore = re.sub(r"concordatd --config \S+ --data \S+", shlex.join(node.command), block(RESTORE, "--restore "))
    shell(restore, POINT=point)
    bank.cluster.start()
    bank.start_services()
    wait_until(lambda: bank.unfinished() == {halves["interactive"]}, "only the open saga is left", 120, bank.log_tails)
    shell(block(RESTORE, "txn abort").replace("--yes", "--yes --wait 60"))
    bank.wait_until_settled()

    assert bank.books() == BALANCED
    committed = {xid for (xid,) in bank.everywhere("SELECT xid FROM concordat_outcome WHERE outcome = 'committed'")}
    assert before[0] in committed and after not in committed
    assert bank.alarms() == []
    with bank.load(2), cut_snapshots(bank.cluster.urls, bank.urls) as snapshots:
        bank.check_cut(snapshots)
