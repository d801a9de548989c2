"""The commands for maintenance: retry and abort by filter, pause and resume, and the states of a recheck."""

import json
import subprocess

import pytest
from api_client import transaction
from fake_participant import answer
from stack import call, program, wait_until

OK, USAGE, NOT_FOUND, CONFLICT, OUTCOME_UNKNOWN = 0, 2, 4, 5, 6
CONSENT = ("--yes", "--reason", "maintenance")


@pytest.fixture
def concordat(api):
    def run(*arguments, status=OK):
        done = subprocess.run(
            [program("concordat"), "--server", api.url, *arguments], capture_output=True, text=True, check=False
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done

    return run


def states(done):
    return {item["xid"]: item.get("outcome") for item in json.loads(done.stdout)["transactions"]}


def wait_for_end(api, xid):
    wait_until(lambda: api("GET", f"/v1/transactions/{xid}").json["state"] == "committed", f"{xid} is finished")


def test_abort_by_filter_reads_all_pages_and_spares_the_rest(concordat, api, xid):
    matching = [f"{xid}.a{number}" for number in range(201)]
    for name in (*matching, f"{xid}.b"):
        assert call("PUT", f"{api.url}/v1/transactions/{name}", {"mode": "interactive", "timeout": "10m"}).status == 201
    abort = ("-o", "json", "txn", "abort", "--wait", "60", "--xid-prefix")
    assert "--yes" in concordat(*abort, xid, "--reason", "test", status=USAGE).stderr
    assert states(concordat(*abort, f"{xid}.a", "--dry-run", *CONSENT)) == dict.fromkeys(matching)
    assert states(concordat(*abort, f"{xid}.a", *CONSENT)) == dict.fromkeys(matching, "aborted")
    assert states(concordat(*abort, xid, *CONSENT)) == {f"{xid}.b": "aborted"}


def test_retry_by_filter_and_of_a_finished_transaction(concordat, api, make_participant, xid):
    busy = make_participant()
    busy.script("commit", answer(503, retry_after_ms=60000, reason="busy"))
    api("PUT", f"/v1/transactions/{xid}", transaction(busy, make_participant(), wait_for="decision"))
    wait_until(lambda: "busy" in api("GET", f"/v1/transactions/{xid}").text, "the first commit has failed")
    assert xid not in concordat("txn", "abort", "--participant", busy.name, "--dry-run").stdout
    retry = ("txn", "retry", "--participant", busy.name, "--decision-reason", "all_voted_yes")
    assert xid in concordat(*retry, "--dry-run").stdout
    assert "retry_requested" not in api("GET", f"/v1/transactions/{xid}").text
    assert f"{xid} is being retried" in concordat(*retry).stderr
    assert "retry_requested" in api("GET", f"/v1/transactions/{xid}").text
    busy.script("commit", answer(200, outcome="committed"))
    wait_until(lambda: "0 transactions match" in concordat(*retry).stderr, "it is finished")
    assert "finished; nothing to retry" in concordat("txn", "retry", xid).stderr


@pytest.mark.parametrize(
    "arguments",
    [
        ("txn", "retry"),
        ("txn", "abort", *CONSENT),
        ("txn", "abort", "t1", "--yes"),
        ("txn", "abort", "t1", "--all", *CONSENT),
        ("txn", "abort", "t1", "--dry-run", *CONSENT),
        ("txn", "abort", "--search", "", *CONSENT),
        ("participant", "recheck", "a", "--clear"),
        ("participant", "recheck", "a", "--clear", "--show", *CONSENT),
    ],
)
def test_an_unclear_request_is_not_sent(concordat, arguments):
    concordat(*arguments, status=USAGE)


def test_pause_and_resume(concordat, make_participant):
    name = make_participant().name
    submit = ("txn", "submit", f"--branch={name}=1", "--wait", "60")
    concordat("participant", "pause", name, "--reason", "new disks")
    rows = {line.split()[0]: line for line in concordat("participant", "list").stdout.splitlines()}
    assert rows[name][rows["NAME"].index("PAUSED") :].startswith("yes")
    assert "participant-paused" in concordat(*submit, status=CONFLICT).stderr
    assert "new disks" in concordat("audit").stdout
    assert "PAUSED" not in concordat("participant", "resume", name).stdout
    concordat(*submit)
    concordat("participant", "pause", "nobody", status=NOT_FOUND)


def test_only_a_finished_recheck_is_a_success(concordat, api, make_participant, xid):
    down = make_participant()
    recheck = ("participant", "recheck", down.name)
    assert "has no recheck" in concordat(*recheck, "--show", status=OUTCOME_UNKNOWN).stderr
    api("PUT", f"/v1/transactions/{xid}", transaction(down, make_participant()))
    wait_for_end(api, xid)
    assert "lost 0 of 1" in concordat(*recheck).stderr
    down.script("commit", answer(503, reason="down"))
    assert "still runs" in concordat(*recheck, "--wait", "0", status=OUTCOME_UNKNOWN).stderr
    concordat(*recheck, "--clear", *CONSENT)


def test_a_token_for_cuts(concordat, tmp_path):
    made = concordat("--token-file", tmp_path / "token", "access", "token", "reports", "--role", "cut")
    assert made.stdout.startswith("token cut reports ")


def test_completion_offers_filters_roles_and_participants(concordat, api, make_participant):
    name, script = make_participant().name, concordat("completion", "bash").stdout
    for typed, offered in (
        ("snap", "snapshot"),
        ("access token x --role cu", "cut"),
        ("txn retry --decision-reason all_v", "all_voted_yes"),
        ("txn abort --participant fake", name),
        ("participant pause fake", name),
    ):
        words = [str(program("concordat")), "--server", api.url, *typed.split()]
        probe = f'{script}\nCOMP_WORDS=("$@")\nCOMP_CWORD={len(words) - 1}\n_concordat\necho "${{COMPREPLY[*]}}"'
        command = ["bash", "-c", probe, "bash", *words]
        wait_until(
            lambda command=command, offered=offered: offered in subprocess.check_output(command, text=True).split(),
            f"{typed} offers {offered}",
        )
