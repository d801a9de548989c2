"""Only the role that prepared a branch, or a superuser, may finish it: what that means for logins and for the work."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from branch_process import BranchService, Database, exchange
from stack import wait_until

INSERT = "INSERT INTO item VALUES ('a', 1)"

CreateRole = Callable[..., str]


@pytest.fixture
def role(database: Database) -> Iterator[CreateRole]:
    """role(name, *member_of): makes a role that may use the tables, and returns its name, which no other test has."""
    database.service().stop()  # which has made the tables
    made = []

    def create(name: str, *member_of: str) -> str:
        made.append(f"{name}_{database.name}")
        database.execute(f"CREATE ROLE {made[-1]} LOGIN")
        database.execute(f"GRANT ALL ON ALL TABLES IN SCHEMA public TO {made[-1]}")
        database.execute(f"GRANT CREATE ON SCHEMA public TO {made[-1]}")
        for other in member_of:
            database.execute(f"GRANT {other} TO {made[-1]}")
        return made[-1]

    yield create
    for service in database.services:
        if service.process.poll() is None:
            service.stop()
    for (gid,) in database.execute(f"SELECT gid FROM pg_prepared_xacts WHERE database = '{database.name}'"):
        database.execute(f"ROLLBACK PREPARED '{gid}'")
    for name in made:
        database.execute(f"DROP OWNED BY {name}")
        database.execute(f"DROP ROLE {name}")


def service_of(database: Database, login: str, **options: object) -> BranchService:
    return database.service(url=database.url.replace("concordat@", f"{login}@"), **options)


@pytest.mark.parametrize("style", ["prepared", "reservation"])
@pytest.mark.parametrize("change", ["SET LOCAL ROLE {}", "SET ROLE {}", "SET SESSION AUTHORIZATION {}"])
def test_work_may_change_its_role(database: Database, role: CreateRole, change: str, style: str) -> None:
    """Work for a tenant under the tenant's role must end like any other, and leave the session as it was."""
    tenant = role("tenant")
    database.execute(f"REVOKE ALL ON concordat_outcome, concordat_branch FROM {tenant}")
    login = "concordat" if "AUTHORIZATION" in change else role("app", tenant)
    service = service_of(database, login, style=style, connections=1)
    as_tenant = [change.format(tenant), INSERT]
    for xid, vote in (("x", "yes"), ("r", "read_only"), ("y", "yes")):
        assert service.prepare(xid, *as_tenant, vote=vote).vote == vote
        assert service.commit(xid).status == 200
    assert service.prepare("z", *as_tenant).vote == "yes"
    assert service.abort("z").status == 200
    alone = service.operation("commit-one-phase", "o", payload={"steps": as_tenant, "confirm": as_tenant})
    assert alone.outcome == "committed"
    assert service.prepare("last", "INSERT INTO item SELECT current_user, 2").vote == "yes"
    assert service.commit("last").status == 200
    assert database.count(login) == 1


def test_deferred_triggers_run_under_the_role_of_the_work(database: Database, role: CreateRole) -> None:
    """A trigger that waits for the end of the transaction belongs to the work, and may look at who did it."""
    tenant = role("tenant")
    database.execute("CREATE TABLE seen (name text)")
    database.execute(f"GRANT INSERT ON seen TO {tenant}")
    database.execute("CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS "
                     "$$ BEGIN INSERT INTO seen VALUES (current_user); RETURN NULL; END $$")
    database.execute("CREATE CONSTRAINT TRIGGER late AFTER INSERT ON item INITIALLY DEFERRED "
                     "FOR EACH ROW EXECUTE FUNCTION see()")
    service = service_of(database, role("app", tenant))
    assert service.prepare("x", f"SET LOCAL ROLE {tenant}", INSERT).vote == "yes"
    assert service.commit("x").status == 200
    assert database.execute("SELECT name FROM seen") == [(tenant,)]


LASTING = {
    "row security": "ALTER TABLE {table} ENABLE ROW LEVEL SECURITY",
    "missing right": "REVOKE INSERT ON {table} FROM {login}",
    "missing table": "ALTER TABLE {table} RENAME TO gone",
}


@pytest.mark.parametrize("style", ["prepared", "reservation"])
@pytest.mark.parametrize("table", ["concordat_outcome", "concordat_branch"])
@pytest.mark.parametrize("cause", LASTING)
def test_what_does_not_pass_by_itself_is_refused_at_once(database: Database, role: CreateRole, cause: str, table: str, style: str) -> None:
    """Asked again until the transaction's deadline, the others' rows would stay locked meanwhile."""
    login = role("app")
    service = service_of(database, login, style=style, schema="there")
    assert service.prepare("x", INSERT).vote == "yes"
    assert service.commit("x").status == 200
    database.execute(LASTING[cause].format(table=table, login=login))
    refused = service.prepare("y", {"throw": "sold out"} if style == "reservation" else INSERT)
    assert refused.status == 409, refused
    assert table in refused.text
    assert "SQLSTATE 42" in refused.text


def test_login_that_was_replaced(database: Database, role: CreateRole) -> None:
    """Until the new login may act as the old one, service and log must say whose the branches are and what helps."""
    common = role("common")
    old, new = role("old", common), role("new")
    before = service_of(database, old)
    for xid in ("c", "a"):
        assert before.prepare(xid, INSERT).vote == "yes"
    before.stop()
    after = service_of(database, new, interval_ms=50)
    refused = after.commit("c")
    assert (refused.status, "42501" in refused.reason) == (503, True)
    assert after.why_not_ready() == "", "a replica with the old login may still be finishing them"
    remedy = f"GRANT {old} TO {new}; ALTER ROLE {new} SET role = {old}"
    assert remedy in wait_until(lambda: after.why_not_ready(), "the branches are overdue", seconds=90)
    assert f"ALTER ROLE {old} SET role = {common}" in service_of(database, common).why_not_ready()
    wait_until(lambda: any(line.startswith("alarm store_problem") and remedy in line for line in after.lines), "the alarm")
    database.execute(remedy)
    assert exchange(after.port, "GET", "/readyz").status == 200
    assert after.commit("c").status == 200
    assert after.abort("a").status == 200
    assert (database.prepared(), database.count()) == ([], 1)
    assert after.prepare("n", "INSERT INTO item SELECT current_user, 2").vote == "yes"
    assert after.commit("n").status == 200
    assert database.count(new) == 1


def test_logins_with_a_common_role_finish_the_branches_of_each_other(database: Database, role: CreateRole) -> None:
    common = role("common")
    logins = [role(name, common) for name in ("one", "other")]
    for login in logins:
        database.execute(f"ALTER ROLE {login} SET role = {common}")
    one, other = (service_of(database, login) for login in logins)
    assert (one.prepare("x", INSERT).vote, other.prepare("y", INSERT).vote) == ("yes", "yes")
    assert (other.commit("x").status, one.commit("y").status, database.count()) == (200, 200, 2)


def test_password_is_replaced_while_the_service_runs(database: Database, role: CreateRole, tmp_path: Path) -> None:
    """Its file is read for each new connection; those that are there stay."""
    login = role("login")
    database.execute(f"ALTER ROLE {login} PASSWORD 'first'")
    file = tmp_path / "password"
    file.write_text("first\n")
    with database.cluster.asking_for_password(login):
        service = service_of(database, login, password_file=file, schema="there")
        assert service.prepare("one", INSERT).vote == "yes"
        file.write_text("second\n")
        database.execute(f"ALTER ROLE {login} PASSWORD 'second'")
        database.execute(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{login}'")
        assert service.until_done(lambda: service.commit("one")).status == 200
        service.stop()
    assert database.count() == 1
