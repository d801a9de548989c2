"""`concordat check` with scripted services. tests/integration/orders and mysql plant faults in real databases."""

import contextlib
import hashlib
import json
import re
import socket
from concurrent.futures import ThreadPoolExecutor

import manual
import pytest
import yaml
from certificates import Certificates
from checks import DATABASE, SOUND_FACTS, Check, ReportingService, check_until, concordat
from plain_service import PlainService
from stack import SOURCE, Cluster, call, metric, register_participant, wait_until

PAGE = "docs/operating/check.md"
SETTINGS = {
    "participants.recheck_after": "1s",
    "check.accept": "no-spare-node",
}
POINT = {"name": "nightly-1", "databases": [{"participants": ["stock"], "timeline": 1, "lsn": "0/3000090"}]}
POINT["databases"][0]["system"] = SOUND_FACTS["database"]["system"]


@pytest.fixture
def service():
    with ReportingService() as one:
        yield one


@pytest.fixture
def start(tmp_path, service):
    """start(**settings): a sound group of one node, with the participant `stock`."""
    with contextlib.ExitStack() as stack:

        def start(**settings):
            group = stack.enter_context(Cluster(1, tmp_path, SETTINGS | settings))
            group.start()
            register_participant(group, "stock", service.url, database=DATABASE)
            assert call("PUT", f"{group.urls[0]}/v1/restore-point", POINT).status in (200, 204)
            return group

        yield start


def restart(group, *arguments):
    [node] = group.nodes
    node.terminate()
    node.command += arguments
    node.start()


def submit(group, xid, *participants):
    branches = [{"participant": name, "payload": {}} for name in participants]
    assert (
        call("PUT", f"{group.urls[0]}/v1/transactions/{xid}", {"branches": branches}).member("outcome") == "committed"
    )


def test_a_failure_is_printed_with_cause_and_remedy_until_it_is_accepted(start, service):
    group = start()
    assert concordat(group.urls, "check").returncode == 0
    service.facts["database"]["settings"]["fsync"] = "off"
    done = concordat(group.urls, "check")
    assert done.returncode == 1
    printed = re.sub(r"is \d+s old", "is 9h old", done.stdout.replace("accepted  no-spare-node", "holds"))
    printed = printed.replace("Callers on loopback need no token", "")
    assert printed.split() == manual.block(PAGE, "GUARANTEE").split()
    for name in ("fsync", "survives-crash"):
        check = Check(group.urls, "--accept", name)
        assert (check.code, check.verdicts["survives-crash"]) == (0, "accepted")
    assert Check(group.urls, "--accept", "full-page-writes,events-arrive").code == 1
    service.facts["database"]["settings"] |= {"fsync": "on", "synchronous_standby_names": "", "archive_mode": "off"}
    commands = [block.split()[1:] for block in manual.blocks(PAGE, "sh")]
    assert [concordat(group.urls, *command).returncode for command in commands] == [1, 0]
    misspelt = Check(group.urls, "--accept", "fsnyc")
    assert misspelt.code != 0
    assert misspelt.text.count("'fsnyc', which is no guarantee") == 1


@pytest.mark.parametrize(
    ("status", "answer", "cause"),
    [
        (404, {"status": 404}, "status 404"),
        (401, {}, "status 401"),
        (502, "<h1>Bad gateway</h1>", "status 502"),
        (200, "<h1>Welcome</h1>", "not the document"),
        (200, {"status": 200}, "not the document"),
        (200, b"[" * 500_000, "not the document"),
        (200, SOUND_FACTS | {"database": SOUND_FACTS["database"] | {"settings": {}}}, "not the document"),
        (200, {"service": SOUND_FACTS["service"], "problem": "no connection"}, "no connection"),
        (0, {}, "does not answer"),
    ],
    ids=["absent", "secret", "gateway", "page", "empty", "deep", "partial", "problem", "reset"],
)
def test_without_facts_the_guarantees_are_unknown(start, service, status, answer, cause):
    group = start()
    service.status, service.facts = status, answer
    check = check_until(group.urls, ["no-facts"])
    assert cause in check.findings["no-facts"]["cause"]
    assert (check.verdicts["survives-crash"], check.verdicts["losses-are-found"]) == ("unknown", "holds")
    is_down = status in (0, 401, 502) or cause == "no connection"
    assert check.verdicts["transactions-commit"] == ("unknown" if is_down else "holds")


def test_silent_services_are_asked_at_once_and_hide_no_failure(start, service):
    """One after the other they would outlast the command's patience."""
    group = start()
    service.facts["service"]["strict"] = False
    with contextlib.ExitStack() as stack:
        for number in range(100):
            silent = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            register_participant(group, f"silent-{number}", f"http://127.0.0.1:{silent.getsockname()[1]}")
        check = check_until(group.urls, ["no-facts", "not-strict"])
    [line] = [one for one in check.guarantees if one["name"] == "survives-crash"]
    assert sum(len(finding["subjects"]) for finding in line["findings"]) == 100


def test_a_service_s_text_stays_text_and_out_of_remedies(start, service):
    group = start()
    service.facts["database"]["unsafe_tables"] = ["a\x1b[2J\nholds\u009b0m; DROP TABLE b" + "x" * 5000]
    printed = concordat(group.urls, "check").stdout
    assert [line for line in printed.splitlines() if "DROP" in line] == [printed.splitlines()[-2]]
    assert len(printed) < 2000
    assert not {"\x1b", "\u009b"} & set(printed)


def test_the_leader_checks_by_itself_for_the_metric(start, service):
    group = start(**{"check.interval": "50ms"})
    wait_until(lambda: metric(group.urls[0], "concordat_guarantee_holds") == 9, "all hold")
    service.facts["database"]["outbox"]["dead"] = 1
    line = 'concordat_guarantee_holds{guarantee="events-arrive"} 0'
    wait_until(lambda: line in call("GET", f"{group.urls[0]}/metrics").text, "the metric shows the failure")
    assert metric(group.urls[0], "concordat_guarantee_holds") == 8


def test_servers_of_two_groups_are_not_checked_as_one(start, tmp_path):
    group = start()
    (tmp_path / "other").mkdir()
    with Cluster(1, tmp_path / "other") as other:
        command = other.nodes[0].command
        command[command.index("stack")] = "staging"
        other.start()
        for name in ("check", "selftest"):
            done = concordat([*group.urls, *other.urls], name)
            assert done.returncode == 7
            assert '"staging"' in done.stdout + done.stderr


def test_an_open_node_is_named_until_it_has_tokens_and_tls(start, tmp_path):
    group = start()
    port = group.urls[0].rpartition(":")[2]
    command = group.nodes[0].command
    command[command.index("--listen") + 1] = f"0.0.0.0:{port}"
    restart(group, "--set", "api.insecure=true")
    check_until(group.urls, ["no-access-file", "no-tls"])
    (tmp_path / "token").write_text("secret-of-ann")
    (tmp_path / "callers").write_text(f"token viewer ann {hashlib.sha256(b'secret-of-ann').hexdigest()}\n")
    certificates = Certificates(tmp_path / "tls")
    settings = certificates.settings() | {"api.access_file": tmp_path / "callers"}
    restart(group, *(word for key, value in settings.items() for word in ("--set", f"{key}={value}")))
    urls, options = [f"https://127.0.0.1:{port}"], ("--ca", certificates.authority, "--token-file", tmp_path / "token")
    assert not check_until(urls, [], *options).advice
    callers = (tmp_path / "callers").read_text()
    (tmp_path / "callers").write_text(callers + "tokn viewer bob\n")
    assert check_until(urls, ["file-refused"], *options).verdicts["only-known-callers"] == "fails"
    (tmp_path / "callers").write_text(callers)
    check_until(urls, [], *options)


def test_a_service_off_loopback_needs_a_secret_and_tls(start, service, tmp_path):
    """A call to 0.0.0.0 stays on loopback."""
    certificates = Certificates(tmp_path / "tls")
    (tmp_path / "secret").write_text("0123456789abcdef0123456789abcdef")
    group = start(**{"tls.ca_file": certificates.authority, "participants.secret_file": tmp_path / "secret"})
    service.facts["service"]["has_secret"] = False
    check_until(group.urls, [])
    register_participant(group, "stock", service.url.replace("127.0.0.1", "0.0.0.0"), database=DATABASE)
    check_until(group.urls, ["no-secret", "participant-without-tls"])
    with ReportingService(tls=certificates.served()) as safe:
        url = f"https://0.0.0.0:{safe.url.rpartition(':')[2]}"
        register_participant(group, "stock", url, database=DATABASE, tls_name="localhost")
        check_until(group.urls, [])
    secret = concordat(group.urls, "participant", "secret", "stock", "--group-secret-file", tmp_path / "secret").stdout
    assert safe.questions[-1]["Authorization"] == f"Bearer {secret.strip()}"


def test_missing_spot_checks_fail_but_the_short_recheck_of_a_busy_cluster_does_not(start):
    group = start(**{"transactions.finished_retained": "2", "participants.recheck_after": "0s"})
    for number in range(8):
        submit(group, f"order-{number}", "stock")
    check = check_until(group.urls, ["no-spot-checks"])
    assert "reaches back only" in check.text
    check_until(group.urls, [], "--accept", "short-recheck,no-spot-checks")


def test_a_fail_over_leaves_the_outcomes_unknown_until_the_next_restore_point(start, service):
    group = start()
    service.facts["database"]["timeline"] = 2
    assert check_until(group.urls, ["new-timeline"]).verdicts["one-outcome"] == "unknown"
    point = POINT | {"databases": [POINT["databases"][0] | {"timeline": 2}]}
    call("PUT", f"{group.urls[0]}/v1/restore-point", point)
    check_until(group.urls, [])


def test_the_default_of_postgresql_without_prepared_transactions_is_named(start, service):
    service.facts["database"]["settings"]["max_prepared_transactions"] = "0"
    check_until(start().urls, ["no-prepared-slots"])


def test_a_logical_subscriber_must_not_stand_in_for_a_standby(start, service):
    service.facts["database"]["synchronous_subscribers"] = ["reports"]
    check = check_until(start().urls, ["subscriber-as-standby"])
    assert check.verdicts["survives-failover"] == "fails"
    assert "reports" in check.findings["subscriber-as-standby"]["cause"]


def test_a_server_that_keeps_the_locks_of_a_vanished_replica_gets_advice(start, service):
    urls = start().urls
    service.facts["database"]["silent_client_seconds"] = 7875
    wait_until(lambda: "keeps-silent-clients" in check_until(urls, []).advice, "the check advises TCP limits")
    service.facts["database"]["silent_client_seconds"] = 10
    wait_until(lambda: "keeps-silent-clients" not in check_until(urls, []).advice, "the advice ends")


@pytest.mark.parametrize(
    "error",
    [
        'connection to server at "db-1" (10.0.0.7), port 5432 failed: FATAL:  sorry, too many clients already',
        "the facts cannot be read: FATAL: remaining connection slots are reserved for roles with the SUPERUSER",
        'the facts cannot be read: too many connections for role "db-1_user"',
        "error 1040: Too many connections",
        "error 1226: User 'db-1_user' has exceeded the 'max_user_connections' resource (current value: 9)",
    ],
)
def test_a_service_without_a_connection_to_a_full_database_names_no_host_or_user(start, service, error):
    del service.facts["database"]
    service.facts["problem"] = error
    check = check_until(start().urls, ["no-facts"])
    assert "no free connections" in check.advice["no-free-connections"]["cause"]
    assert "db-1" not in check.text


def test_statistics_that_prepares_displace_get_advice(start, service):
    service.facts["database"]["settings"]["pg_stat_statements.track_utility"] = "on"
    urls = start().urls
    advice = wait_until(lambda: Check(urls).advice.get("tracks-prepares"), "the advice")
    assert "SET pg_stat_statements.track_utility = off" in advice["remedy"]


def test_a_clean_up_that_is_slow_or_fails_gets_advice(start, service):
    urls = start().urls
    service.facts["database"]["has_age_indexes"] = False
    for seconds, error, advice in ((3601, "", True), (3000, "", False), (0, "disk full", True)):
        service.facts["clean_up"] = {"behind_seconds": seconds, "error": error}
        wanted = {"no-age-indexes"} | ({"clean-up-behind"} if advice else set())
        wait_until(lambda wanted=wanted: set(check_until(urls, []).advice) == wanted, f"the advice is {wanted}")


def test_a_problem_of_the_readiness_check_is_passed_on(start, service):
    service.facts["database"]["problem"] = "the database takes no writes"
    assert "takes no writes" in check_until(start().urls, ["database-problem"]).findings["database-problem"]["cause"]


def test_an_old_restore_point_is_named(start):
    group = start(**{"check.restore_point_age": "1ms"})
    check_until(group.urls, ["old-restore-point"])
    restart(group, "--set", "check.restore_point_age=1h")
    check_until(group.urls, [])


def test_a_commit_that_blocks_cuts_is_named_but_a_branch_of_a_running_transaction_is_not(start, service):
    group = start()
    service.commits = False
    submit(group, "late", "stock", "stock")
    service.facts["database"]["prepared"]["old"] = [{"xid": "late", "branch": 0, "age_seconds": 70}]
    assert "late" in check_until(group.urls, ["commit-blocks-cuts"]).findings["commit-blocks-cuts"]["cause"]
    service.commits, service.facts = True, SOUND_FACTS
    check_until(group.urls, [])


def test_a_step_in_doubt_is_named_until_an_operator_answers(start):
    group = start()
    with PlainService() as mail:
        register_participant(group, "mail", mail.url, plain={"do": {"path": "/do"}})
        mail.script("silent")
        saga = {"protocol": "saga", "steps": [{"name": "send", "participant": "mail", "payload": {}, "pivot": True}]}
        call("PUT", f"{group.urls[0]}/v1/transactions/letter", saga, headers={"Prefer": "respond-async"})
        check_until(group.urls, ["saga-needs-help"])
        answer = {"step": "send", "done": True, "reason": "in the outbox"}
        assert call("POST", f"{group.urls[0]}/v1/transactions/letter/answer", answer).status == 200
        assert "External HTTP APIs, which are not checked: 1" in json.dumps(check_until(group.urls, []).guarantees)


def follow(group, finding, **placeholders):
    """Runs the command at the end of a remedy."""
    words = finding["remedy"].rpartition("concordat ")[2].split()
    done = concordat(group.urls, *(placeholders.get(word, word) for word in words))
    assert done.returncode == 0, done.stderr


def test_a_pause_and_a_missing_pin_are_advice_with_a_command(start, service):
    group = start()
    url, headers = f"{group.urls[0]}/v1/participants/order", {"Concordat-Database": DATABASE}
    assert call("PUT", url, {"base_url": service.url}, headers=headers).status in (200, 201)
    assert call("PUT", f"{url}?renew=true", {"base_url": service.url}, headers=headers).status == 204
    assert call("PUT", url, {"base_url": service.url, "database": "any"}).status == 200
    done = concordat(group.urls, "check")
    assert done.returncode == 0
    assert manual.block(PAGE, "(advice)").strip() in done.stdout
    assert concordat(group.urls, "participant", "pause", "stock", "--reason", "tested").returncode == 0
    assert set(check_until(group.urls, [], "--accept", "not-pinned").advice) == {"paused"}
    for advice in Check(group.urls).advice.values():
        follow(group, advice)
    assert not check_until(group.urls, []).advice


def test_parallel_prepares_are_advice(start):
    group = start(**{"transactions.prepare_in_order": "false"})
    advice = check_until(group.urls, []).advice
    assert set(advice) == {"prepares-not-ordered"}
    assert "transactions.prepare_in_order" in advice["prepares-not-ordered"]["remedy"]
    assert not check_until(group.urls, [], "--accept", "prepares-not-ordered").advice


def is_cut_off(group, **options):
    """Asks the API, because the command would wait for the next registration."""
    answer = call("GET", f"{group.urls[0]}/v1/check", **options)
    assert answer.status == 200
    return answer.member("verdict") == "fails" and "cannot-reach-nodes" in answer.text


def test_a_failed_registration_counts_only_if_it_lasts(start, service):
    group = start()
    service.facts["failed_registrations"] = [{"status": 0, "error": "connection refused"}]
    with ThreadPoolExecutor() as pool:
        running = pool.submit(Check, group.urls)
        wait_until(lambda: len(service.questions) > 1, "the check asks again")
        service.facts["failed_registrations"] = []
        assert running.result().code == 0
    service.facts["failed_registrations"] = [{"status": 0, "error": "connection refused"}]
    assert not check_until(group.urls, ["cannot-reach-nodes"]).advice


def test_a_service_needs_the_role_participant_under_any_name(start, service, tmp_path):
    group = start()
    tokens, lines = {}, ""
    for role in ("client", "participant", "viewer"):
        lines += concordat(group.urls, "access", "token", role, "--role", role, "--token-file", tmp_path / role).stdout
        tokens[role] = {"Authorization": f"Bearer {(tmp_path / role).read_text().strip()}"}
    (tmp_path / "callers").write_text(lines)
    restart(group, "--set", f"api.access_file={tmp_path / 'callers'}")
    check_until(group.urls, [], "--token-file", tmp_path / "viewer")
    for role in ("client", "participant"):
        refusal = call("PUT", f"{group.urls[0]}/v1/participants/stock", {"base_url": service.url}, headers=tokens[role])
        assert refusal.status == 403
        service.facts["failed_registrations"] = [{"status": 403, "error": refusal.member("detail")}]
        assert is_cut_off(group, headers=tokens["viewer"]) == (role == "client")
    (tmp_path / "unlisted").write_text("x" * 32)
    assert "unlisted has the right token" in Check(group.urls, "--token-file", tmp_path / "unlisted").text
    assert "Set --token-file" in Check(group.urls).text


def test_a_service_that_does_not_register_must_reach_a_node(start, service):
    group = start()
    service.facts["registers"] = False
    assert not is_cut_off(group)
    service.facts["unreachable"] = {f"{group.urls[0]}/livez": "no route"}
    assert is_cut_off(group)


def test_a_refused_certificate_has_its_own_remedy(start, tmp_path):
    group = start()
    with ReportingService(tls=Certificates(tmp_path / "tls").served()) as untrusted:
        register_participant(group, "stock", untrusted.url, database=DATABASE)
        assert "valid certificate" in check_until(group.urls, ["no-facts"]).findings["no-facts"]["remedy"]


def test_a_failed_registration_fails_the_check_only_if_the_service_is_cut_off(start, service):
    group = start()
    for status in (0, 401, 404):
        service.facts["failed_registrations"] = [{"status": status, "error": "as scripted"}]
        assert is_cut_off(group)
    for status in (403, 409, 503):
        service.facts["failed_registrations"] = [{"status": status, "error": "as scripted"}]
        assert "as scripted" in check_until(group.urls, []).advice["not-renewed"]["cause"]


def test_failed_probes_a_pooler_and_a_copied_database_are_advice(start, service):
    group = start(**{"check.accept": "no-spare-node,not-in-restore-point"})
    with ReportingService() as peer:
        register_participant(group, "order", peer.url, database=DATABASE)
        assert not check_until(group.urls, []).advice
        probes = service.questions[-1]["Concordat-Probe"].split()
        assert probes == [f"{group.urls[0]}/livez", f"{peer.url}/v1/branches/probe"]
        service.facts |= {"unreachable": dict.fromkeys(probes, "no route"), "shares_pooler": True}
        peer.facts["database"]["name"] = "copy"
        advice = check_until(group.urls, []).advice
    assert set(advice) == {"unreachable-node", "unreachable-peer", "shared-pooler", "shared-database-id"}
    assert advice["unreachable-peer"]["subjects"] == ["stock"]
    assert "cannot reach order" in advice["unreachable-peer"]["cause"]


def test_two_names_at_one_address_with_one_database_id_need_secrets(start, service):
    group = start(**{"check.accept": "no-spare-node,not-in-restore-point,no-secret"})
    register_participant(group, "order", service.url, database=DATABASE)
    assert not check_until(group.urls, []).advice
    service.facts["service"]["has_secret"] = False
    advice = wait_until(lambda: Check(group.urls).advice, "the check gives advice")
    assert advice["shared-address"]["subjects"] == ["order", "stock"]


def test_a_cluster_without_postgresql_needs_a_recent_backup(tmp_path):
    with Cluster(1, tmp_path, SETTINGS) as group:
        group.start()
        check = check_until(group.urls, ["no-backup"])
        assert check.verdicts["can-be-restored"] == "unknown"
        follow(group, check.findings["no-backup"], FILE=tmp_path / "backup")
        check_until(group.urls, [])
        restart(group)
        check_until(group.urls, [])
        restart(group, "--set", "check.restore_point_age=1ms")
        follow(group, check_until(group.urls, ["no-backup"]).findings["no-backup"], FILE=tmp_path / "backup")
        check_until(group.urls, ["no-backup"])


def test_a_remedy_has_no_database_id_that_a_shell_would_interpret(start, service):
    service.facts["database"]["ids"] = ["a; b"]
    remedy = check_until(start().urls, ["other-database"]).findings["other-database"]["remedy"]
    assert remedy.endswith(f"--url {service.url} --database ID")


def test_the_manual_lists_every_condition():
    schemas = yaml.load((SOURCE / "openapi.yaml").read_text(encoding="utf-8"), yaml.CSafeLoader)["components"][
        "schemas"
    ]
    page = (SOURCE / PAGE).read_text(encoding="utf-8")
    assert [name for name in schemas["CheckCondition"]["x-known-values"] if f"`{name}`" not in page] == []
