"""`concordat schema apply --grant`. test_rights.py runs a service with these privileges."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from branch_process import Database
from stack import SOURCE, program

ODD = "A\"; DROP TABLE item; --' \\ $grant$ {} ü"
ROLES = ("keeper", "shop", "relay", "backup", '"' + ODD.replace('"', '""') + '"')


@pytest.fixture
def owner(database: Database) -> Iterator[str]:
    """The URL of a role that is no superuser. It has its own schema, and withholds functions from PUBLIC."""
    for role in ROLES:
        database.execute(f"CREATE ROLE {role} LOGIN")
    database.execute("CREATE SCHEMA AUTHORIZATION keeper")
    database.execute("ALTER DEFAULT PRIVILEGES FOR ROLE keeper REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
    yield database.url.replace("concordat@", "keeper@")
    for role in ROLES:
        database.execute(f"DROP OWNED BY {role} CASCADE; DROP ROLE {role}")


def apply(url: str, grant: str) -> subprocess.CompletedProcess[str]:
    command = [program("concordat"), "schema", "apply", "--database", url, "--grant", grant]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_an_owner_needs_a_superuser_only_once_and_only_for_backups(database: Database, owner: str) -> None:
    page = (SOURCE / "docs/operating/postgresql.md").read_text(encoding="utf-8")
    (command,) = re.findall(r"```sh\n(concordat schema apply .*?)```", page, re.DOTALL)
    variables = os.environ | {"OWNER_URL": owner, "PATH": str(Path(program("concordat")).parent)}
    first = subprocess.run(["/bin/sh", "-c", command], env=variables, capture_output=True, text=True, check=False)
    assert first.returncode == 1 and "As a superuser" in first.stderr, first.stderr
    database.execute("ALTER ROLE shop SET search_path = keeper, public; GRANT INSERT ON item TO shop")
    service = database.service(url=owner.replace("keeper@", "shop@"), schema="there")
    assert service.prepare("a", "INSERT INTO item VALUES ('a', 1)").vote == "yes"
    assert service.commit("a").status == 200
    service.stop()
    assert database.execute("SELECT has_function_privilege('shop', 'keeper.concordat_answer'::regproc, 'EXECUTE')") == [
        (True,)
    ]

    database.execute(re.findall("GRANT .*", first.stderr)[0])
    subprocess.run(["/bin/sh", "-c", command], env=variables, check=True)

    database.execute("GRANT SELECT ON keeper.concordat_schema_version TO shop")
    not_the_owner = apply(owner.replace("keeper@", "shop@"), "service=relay")
    assert not_the_owner.returncode == 1 and "Connect as their owner" in not_the_owner.stderr


def test_a_name_is_only_text(database: Database, owner: str) -> None:
    for wrong in ("shop", "services=shop", "service=", "service=public", "service=a\nb"):
        assert apply(owner, wrong).returncode == 2, wrong
    assert database.execute("SELECT to_regclass('keeper.concordat_outcome')") == [(None,)]
    done = apply(owner, f"service={ODD}")
    assert (done.returncode, done.stderr, database.count()) == (0, "", 0)
    grantees = "SELECT DISTINCT grantee::text FROM information_schema.table_privileges WHERE table_schema = 'keeper'"
    assert set(database.execute(grantees)) == {("keeper",), (ODD,)}
    unknown = apply(owner, "relay=Relay")
    assert unknown.returncode == 1 and 'role "Relay" does not exist. Check its spelling' in unknown.stderr
