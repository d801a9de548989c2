"""Each way to install the tables and procedures gives all of them, and can be repeated."""

import re
import subprocess

import pytest
import released
from mysql_branches import new_name, work
from mysql_server import PASSWORD, SCHEMA
from page_participant import Participant
from pymysql.constants import CLIENT
from stack import SOURCE, program, wait_until

SQL = SCHEMA.read_text(encoding="utf-8")
NAMES = set(re.findall(r"^CREATE \w+ IF NOT EXISTS (\w+)", SQL, re.MULTILINE))


def schema(*arguments):
    command = [program("concordat"), "schema", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


def installed(database):
    rows = database.execute("SHOW TABLES LIKE 'concordat%'")
    rows += database.execute("SELECT routine_name FROM information_schema.routines WHERE routine_schema = DATABASE()")
    return {name for (name,) in rows}


def run_whole(database, text):
    """As Prisma and golang-migrate send a file. It must fit MariaDB's default packet, not that of these servers."""
    with database.server.packets_of(16 << 20):
        connection = database.server.connect(database.name, CLIENT.MULTI_STATEMENTS)
    with connection, connection.cursor() as cursor:
        cursor.execute(text)


def test_the_packaged_files_are_what_the_command_prints():
    printed = schema("print", "--for", "mysql", "--repeatable").stdout
    copies = [SCHEMA, *SOURCE.glob("participant-sdk/**/schema-mysql.sql")]
    stale = [copy for copy in copies if copy.read_text(encoding="utf-8") != printed]
    assert stale == [], "run scripts/generate-sql, and build again"


def test_the_file_runs_twice(database):
    """The collation is Prisma's. It is the default of neither server."""
    database.execute("ALTER DATABASE COLLATE utf8mb4_unicode_ci")
    for _ in range(2):
        run_whole(database, SQL)
    assert installed(database) == NAMES
    page = Participant(database.server, database.name, reserves=database.style != "xa")
    assert page.answer("prepare", "a", payload=work("a"))["vote"] == "yes"
    assert (len(page.in_doubt()), page.answer("abort", "a")["status"]) == (1, 200)


def test_print_needs_only_create_unless_all_is_asked_for(database):
    """Scripts for version 0.4.0 give the output to a driver, or to the client of a user who may only create tables."""
    user = new_name()
    database.server.create_user(user, "CREATE")
    client = ["mariadb", "--no-defaults", "--skip-ssl", f"--socket={database.server.socket}", database.name]
    tables = schema("print", "--for", "mysql").stdout
    subprocess.run([*client, f"--user={user}", f"--password={PASSWORD}"], input=tables, text=True, check=True)
    run_whole(database, tables)
    assert installed(database) == {
        f"concordat_{name}" for name in ("outcome", "branch", "reservation", "alarm", "identity")
    }
    rest = schema("print", "--for", "mysql", "--all", "--after", "4").stdout
    subprocess.run([*client, "--user=root"], input=rest, text=True, check=True)
    assert installed(database) == NAMES


def test_apply_completes_the_tables_of_a_service_beside_its_branches(database):
    """A service in C++ needs no procedure, and no right to create one."""
    user, rights = new_name(), "CREATE, SELECT, INSERT, UPDATE, DELETE"
    database.server.create_user(user, rights + ", XA_RECOVER_ADMIN" * (database.style == "xa"))
    url = database.server.url(database.name, login=f"{user}:{PASSWORD}")
    service = database.service(url=url)
    assert (service.problem(), service.ask("prepare", "a", work("a")).vote) == ("", "yes")
    denied = schema("apply", "--database", url)
    assert denied.returncode != 0 and "CREATE ROUTINE" in denied.stderr
    database.execute(f"GRANT CREATE ROUTINE ON *.* TO {user}")
    for xid in "bc":
        done = schema("apply", "--database", url)
        assert (done.returncode, installed(database)) == (0, NAMES), done.stderr
        page = Participant(database.server, database.name, reserves=database.style != "xa")
        assert page.answer("prepare", xid, payload=work(xid))["vote"] == "yes"
    assert [page.answer("commit", xid)["outcome"] for xid in "abc"] == ["committed"] * 3


@pytest.mark.parametrize("commit", released.since("0.5.0"))
@pytest.mark.sampled("commit")
def test_a_released_database_keeps_its_rows_and_works(database, commit):
    """The released procedures write the rows. Two branches stay undecided during the upgrade."""
    run_whole(database, released.text(commit, "migrations/participant-mysql.sql"))
    before = installed(database)
    page = Participant(database.server, database.name, reserves=database.style != "xa")
    assert [page.answer("prepare", xid, payload=work(xid))["vote"] for xid in "abcd"] == ["yes"] * 4
    assert (page.answer("commit", "a")["outcome"], page.answer("abort", "b")["outcome"]) == ("committed", "aborted")
    database.execute("INSERT INTO concordat_outbox (topic, payload) VALUES ('orders', 'x')")

    done = schema("apply", "--database", database.server.url(database.name))
    assert (done.returncode, installed(database)) == (0, NAMES | before), done.stderr
    service = database.service()
    assert [service.ask("prepare", xid, work(xid)).vote for xid in "be"] == ["no", "yes"]
    assert [service.ask("commit", xid).outcome for xid in "ace"] == ["committed"] * 3
    assert page.answer("abort", "d")["outcome"] == "aborted"
    assert ([database.count(xid) for xid in "abcde"], database.undecided()) == ([1, 0, 1, 0, 1], [])
    assert database.execute("SELECT payload FROM concordat_outbox") == [(b"x",)]


def install_release(database, commit):
    for path in released.paths(commit, "migrations/participant-mysql"):
        if path.endswith(".up.sql"):
            run_whole(database, released.text(commit, path))


@pytest.mark.parametrize("commit", released.since("0.4.0"))
@pytest.mark.sampled("style")
def test_the_rows_of_every_release_survive_the_migration(database, commit):
    install_release(database, commit)
    now = "UTC_TIMESTAMP(6)"
    for xid, outcome in (("done", "committed"), ("undone", "aborted")):
        key = f"xid = '{xid}', branch = 0, reason = ''"
        database.execute(
            f"INSERT INTO concordat_outcome SET {key}, outcome = '{outcome}', decided_at = {now}",
            f"INSERT INTO concordat_reservation SET {key}, state = '{outcome}', changed_at = {now}",
        )
    database.execute(
        "INSERT INTO concordat_branch SET xid = 'promised', branch = 0, promised_round = 3",
        f"INSERT INTO concordat_alarm VALUES ('lost', 0, 'prepared_branch_lost', 'gone', 1, {now})",
    )
    tables = [name for (name,) in database.execute("SHOW TABLES LIKE 'concordat%'")]
    before = [database.execute(f"SELECT * FROM {name}") for name in tables]
    assert schema("apply", "--database", database.server.url(database.name)).returncode == 0
    assert [database.execute(f"SELECT * FROM {name}") for name in tables] == before
    service = database.service(make_tables=False)
    assert (service.problem(), service.ask("commit", "done").outcome) == ("", "committed")
    assert [service.ask("prepare", xid, work(xid)).vote for xid in ("undone", "new")] == ["no", "yes"]
    assert (service.ask("commit", "new").outcome, database.count("new")) == ("committed", 1)


@pytest.mark.parametrize("version", ["0.5.0", "0.9.0"], ids=["old_tables", "old_privileges"])
def test_a_service_waits_for_newer_tables_and_privileges(database, version):
    install_release(database, released.commit_of(version))
    user = new_name()
    database.server.create_user(user, "XA_RECOVER_ADMIN" if database.style == "xa" else "USAGE")
    for table in ("item", *(f"concordat_{name}" for name in ("outcome", "branch", "reservation", "alarm"))):
        database.execute(f"GRANT SELECT, INSERT, UPDATE, DELETE ON {table} TO {user}")
    url = database.server.url(database.name, login=f"{user}:{PASSWORD}")
    service = database.service(url=url, make_tables=False, interval_ms=50)
    assert (
        "older than version 0.9.0. As the tables' owner, run: concordat schema apply --database URL --grant"
        in service.problem()
    )
    wait_until(lambda: service.state("a") == 503, "the service has read its database")
    assert (service.once("prepare", "a", work("a")).status, database.undecided()) == (503, [])

    assert (
        schema("apply", "--database", database.server.root_url(database.name), "--grant", f"service={user}").returncode
        == 0
    )
    wait_until(lambda: not service.problem(), "the service is ready", explain=service.problem)
    assert (service.ask("prepare", "a", work("a")).vote, service.ask("commit", "a").outcome) == ("yes", "committed")


def test_apply_without_a_server_shows_no_password():
    done = schema("apply", "--database", "mysql://shop:secret@127.0.0.1:1/stock")
    assert done.returncode != 0 and "127.0.0.1" in done.stderr and "secret" not in done.stderr


def test_apply_grants_to_existing_users_and_names_a_dropped_table(database):
    apply = ("apply", "--database", database.server.root_url(database.name))
    user, odd = new_name(), "a`b'c\\;?@d"
    database.server.create_user(user, "USAGE")
    database.execute("CREATE USER `a``b'c\\;?@d`@elsewhere")
    done = schema(*apply, "--grant", f"service={user}", "--grant", f"relay={odd}@elsewhere")
    assert (done.returncode, done.stderr) == (0, "")
    assert database.execute("SELECT COUNT(*) FROM mysql.tables_priv WHERE host = 'elsewhere'") == [(5,)]
    database.execute("DROP USER `a``b'c\\;?@d`@elsewhere")
    service = database.service(url=database.server.url(database.name, login=f"{user}:{PASSWORD}"))
    assert (service.problem(), service.ask("prepare", "a", work("a")).vote) == ("", "yes")
    assert service.ask("abort", "a").status == 200

    mistyped = schema(*apply, "--grant", "service=mistyped")
    assert mistyped.returncode == 1 and "Check that this user exists" in mistyped.stderr
    printed = schema("print", "--for", "mariadb", "--after", "999999", "--grant", "service=mistyped").stdout
    assert "SET STATEMENT sql_mode = 'NO_AUTO_CREATE_USER' FOR GRANT" in printed
    assert database.execute("SELECT 1 FROM mysql.user WHERE user = 'mistyped'") == []
    assert schema(*apply, "--grant", f"backup={user}").returncode == 2

    database.execute("DROP TABLE concordat_inbox")
    done = schema(*apply)
    assert done.returncode == 0 and "created empty: concordat_inbox." in done.stderr
