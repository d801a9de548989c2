"""Opening a resource and readiness: tables, rights, passwords, TLS, and the settings that would lose something."""

import contextlib
import subprocess

import pytest
from certificates import Certificates
from mysql_branches import Database, new_name, work
from mysql_server import PASSWORD, USER, MysqlServer
from stack import StackFailure, program, wait_until

ROWS = "SELECT, INSERT, UPDATE, DELETE"


@pytest.mark.parametrize("style", ["reservations_on_mariadb"])
def test_xa_on_mariadb_is_refused(database):
    said = database.service(start=False, style="xa").run_to_its_end()
    assert said.startswith("refused: the server is MariaDB") and "MysqlReservationResource" in said


def test_readiness_names_settings_that_lose_commits(database):
    service = database.service()
    settings = [("innodb_flush_log_at_trx_commit", "2", "1"), ("sync_binlog", "0", "1"), ("binlog_format", "STATEMENT", "ROW")]
    for name, bad, good in settings + [("xa_detach_on_prepare", "OFF", "ON")] * (database.style == "xa"):
        database.execute(f"SET GLOBAL {name} = {bad}")
        try:
            assert service.problem().startswith(f"{name} is {bad}")
        finally:
            database.execute(f"SET GLOBAL {name} = {good}")
    assert service.problem() == ""


def test_readiness_names_a_table_without_transactions(database):
    database.execute("CREATE TABLE visits (a int) ENGINE = MyISAM")
    service = database.service()
    assert "the table visits uses MyISAM" in service.problem()
    assert database.service(ignored_tables=["visits"]).problem() == ""
    database.execute("ALTER TABLE visits ENGINE = InnoDB")
    assert service.problem() == ""


def test_a_read_only_server_gives_no_answers(database):
    """It may be a replica that lags: a branch that it does not know is not lost."""
    user = new_name()
    database.service()
    database.server.create_user(user, ROWS + (", XA_RECOVER_ADMIN" if database.style == "xa" else ""))
    url = database.server.url(database.name, login=f"{user}:{PASSWORD}")
    service = database.service(url=url)
    database.execute("SET GLOBAL read_only = ON")
    try:
        assert service.once("commit", "unknown").status in (500, 503)
        assert service.once("prepare", "a", work("a")).status in (500, 503)
        assert "read-only" in service.problem()
        assert database.service(start=False, url=url).run_to_its_end().startswith("later: the server is read-only")
    finally:
        database.execute("SET GLOBAL read_only = OFF")
    assert (service.ask("prepare", "a", work("a")).vote, service.problem()) == ("yes", "")


@pytest.mark.parametrize("style", ["reservations_on_mariadb"])
def test_a_reader_whose_engine_is_read_only_is_left(database):
    """Aurora's readers have read_only = 0. A pool that kept their connections would fail long after the failover."""
    with MysqlServer("mariadb") as reader:
        reader.create_database(database.name)
        reader.apply_schema(database.name)
        reader.terminate()
        reader.command.append("--innodb-read-only")
        reader.start()
        said = database.service(start=False, url=reader.url(database.name)).run_to_its_end()
    assert said.startswith("later: the server is read-only")


@pytest.mark.parametrize("style", ["xa_on_mysql"])
@pytest.mark.parametrize(("decision", "variable"), [("commit", "super_read_only"), ("abort", "read_only")])
def test_a_read_only_server_ends_no_prepared_branch(database, decision, variable):
    """MySQL would obey on a connection from before the switch-over, and its successor would keep the branch."""
    service = database.service()
    assert [service.ask("prepare", xid, work(xid)).vote for xid in ("a", "warm")] == ["yes"] * 2
    assert service.ask(decision, "warm").status == 200
    database.execute(f"SET GLOBAL {variable} = ON")
    try:
        answer = service.once(decision, "a")
        assert database.undecided() == ["a"]
        assert answer.status == 503 and "read-only" in answer.reason
    finally:
        database.execute("SET GLOBAL read_only = OFF")
    assert service.ask(decision, "a").status == 200


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_a_commit_that_a_switch_over_overtakes_is_not_acknowledged(database, pool):
    service = database.service()
    assert service.ask("prepare", "a", work("a")).vote == "yes"
    try:
        with database.server.connect(None) as administrator:
            administrator.query("FLUSH TABLES WITH READ LOCK")
            commit = pool.submit(service.once, "commit", "a")
            database.wait_for_statement("XA COMMIT%", administrator)
            administrator.query("SET GLOBAL super_read_only = ON")
        assert commit.result().status == 500
    finally:
        database.execute("SET GLOBAL read_only = OFF")
    assert (service.ask("commit", "a").outcome, database.count("a")) == ("committed", 1)


def test_an_administrator_may_create_the_tables(database):
    """The service then needs rights on rows only, and for XA the right to list branches."""
    user = new_name()
    database.server.create_user(user, ROWS)
    url = database.server.url(database.name, login=f"{user}:{PASSWORD}")
    for settings in ({"url": url}, {"make_tables": False}):
        said = database.service(start=False, **settings).run_to_its_end()
        assert said.startswith("refused: the table concordat_") and "concordat schema print --for mysql" in said
    sql = subprocess.run([program("concordat"), "schema", "print", "--for", "mysql"], capture_output=True, check=True).stdout
    subprocess.run(["mariadb", "--no-defaults", "--skip-ssl", f"--socket={database.server.socket}", "-u", "root", database.name],
                   input=sql, check=True)
    service = database.service(url=url)
    if database.style == "xa":
        assert "GRANT XA_RECOVER_ADMIN" in service.problem()
        database.execute(f"GRANT XA_RECOVER_ADMIN ON *.* TO {user}")
        service = database.service(url=url)
    assert (service.problem(), service.ask("prepare", "a", work("a")).vote) == ("", "yes")
    assert service.ask("commit", "a").outcome == "committed"


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_no_yes_without_the_rights_to_abort(database):
    user = new_name()
    database.service()
    database.server.create_user(user, "SELECT, INSERT, XA_RECOVER_ADMIN")
    url = database.server.url(database.name, login=f"{user}:{PASSWORD}")
    refusal = database.service(url=url).ask("prepare", "a", work("a"))
    assert refusal.status == 409 and "command denied" in refusal.reason

    database.execute(f"GRANT {ROWS} ON *.* TO {user}", f"REVOKE XA_RECOVER_ADMIN ON *.* FROM {user}")
    service = database.service(url=url, interval_ms=50)
    refusal = service.ask("prepare", "a", work("a"))
    assert refusal.vote == "no" and "GRANT XA_RECOVER_ADMIN" in refusal.reason
    assert (service.ask("abort", "a").outcome, database.undecided()) == ("aborted", [])
    assert service.ask("commit-one-phase", "step", work("step")).outcome == "committed"

    database.execute(f"GRANT XA_RECOVER_ADMIN ON *.* TO {user}")
    assert service.ask("prepare", "b", work("b")).vote == "yes"
    database.execute(f"REVOKE XA_RECOVER_ADMIN ON *.* FROM {user}")
    wait_until(lambda: service.ask("prepare", new_name(), work("c")).vote == "no", "recovery notices the missing grant")
    for answer in (service.once("abort", "b"), service.once("prepare", "b", work("b"))):
        assert answer.status == 503 and "GRANT XA_RECOVER_ADMIN" in answer.reason
    database.execute(f"GRANT XA_RECOVER_ADMIN ON *.* TO {user}")
    assert {service.ask("abort", xid).outcome for xid in database.undecided()} == {"aborted"}


def test_the_password_may_come_from_a_file(database, tmp_path):
    file = tmp_path / "password"
    settings = {"url": database.server.url(database.name, login=USER), "password_file": str(file)}
    file.write_text("mistaken\n", encoding="utf-8")
    said = database.service(start=False, **settings).run_to_its_end()
    assert said.startswith("refused: Access denied") and "mistaken" not in said
    file.write_text(f"{PASSWORD}\n", encoding="utf-8")
    assert database.service(**settings).problem() == ""


def test_tls_verifies_the_server(tmp_path, servers):
    right, wrong = Certificates(tmp_path / "right"), Certificates(tmp_path / "wrong")
    with MysqlServer("mariadb", f"--ssl-cert={right.certificate}", f"--ssl-key={right.key}") as server:
        database = Database(server, "reservation", tmp_path)
        database.execute(f"ALTER USER {USER} REQUIRE SSL")
        url = server.url(database.name)
        try:
            assert database.service(url=f"{url}?ca={right.authority}").ask("prepare", "a", work("a")).vote == "yes"
            for refused in (f"{url}?ca={wrong.authority}", f"{servers('mariadb').url('mysql')}?ca={right.authority}"):
                assert "tls=off" in database.service(start=False, url=refused).run_to_its_end()
            assert "Access denied" in database.service(start=False, url=f"{url}?tls=off").run_to_its_end()
        finally:
            database.stop_services()


@pytest.mark.parametrize("style", ["xa_on_mysql"])
def test_a_fingerprint_accepts_the_certificate_that_mysql_generates(database, servers, tmp_path):
    """That certificate names no host."""
    data, url = database.server.directory / "data", database.server.url(database.name)
    command = ["openssl", "x509", "-in", data / "server-cert.pem", "-noout", "-fingerprint", "-sha1"]
    right, wrong = subprocess.check_output(command, text=True).strip().partition("=")[2], "0" * 40
    (tmp_path / "both").write_text(f"{wrong}\n{right}\n", encoding="ascii")
    (tmp_path / "empty").touch()

    def refusal(url):
        return database.service(start=False, url=url).run_to_its_end()

    database.execute("SET GLOBAL require_secure_transport = ON")
    try:
        for parameter in (f"fingerprint={right}", f"fingerprint_file={tmp_path}/both"):
            answer = database.service(url=f"{url}?{parameter}").ask("commit-one-phase", new_name(), work("a"))
            assert answer.outcome == "committed"
        for parameter in (f"fingerprint={wrong}", f"fingerprint_file={tmp_path}/empty", f"fingerprint_file={tmp_path}/no"):
            assert "must be the SHA-1 fingerprint" in refusal(f"{url}?{parameter}")
        assert "fingerprint=SHA1" in refusal(url)
    finally:
        database.execute("SET GLOBAL require_secure_transport = OFF")
    assert "must be the SHA-1 fingerprint" in refusal(f"{servers('mariadb').url('mysql')}?fingerprint={right}")


@pytest.mark.parametrize("style", ["reservations_on_mariadb"])
def test_a_silent_server_does_not_hold_a_call_for_ever(database):
    assert database.service().ask("prepare", "a", work("a")).vote == "yes"
    service = database.service(start=False, answer_timeout=2)
    service.watch.allow_exits(1)  # a refused start

    def has_started():
        with contextlib.suppress(StackFailure):  # a busy machine may be slower than that limit
            service.start()
        return service.is_running()

    wait_until(has_started, "the service runs", explain=service.log_tail)
    database.server.pause()
    try:
        assert service.once("commit", "a").status in (500, 503)
    finally:
        database.server.resume()
    assert service.ask("commit", "a").outcome == "committed"
