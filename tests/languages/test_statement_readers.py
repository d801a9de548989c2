"""The four libraries read the same facts from SQL, and real databases confirm the writes and the settings.

A small program in each language gets records that are separated by the byte 0x1e. The fields of a record are the
dialect, the SQL and its parameters, separated by 0x1f. The program prints one line of facts for each record, such as
`unknown local:app.tenant unlocks`. Only the readers are compiled, so the test needs no build of a library.
"""

import json
import re
import subprocess
import sys

import psycopg
import pytest
from language import FOLDER, LANGUAGES
from mysql_server import MysqlServer
from pymysql.constants import CLIENT
from run_seed import generator
from stack import SOURCE
from statement_grammar import PARAMETERS, SETTINGS, TABLE, generate

SDK = SOURCE / "participant-sdk"
VECTORS = json.loads((SDK / "contract/statement-vectors.json").read_text(encoding="utf-8"))["statements"]
FLAGS = ("hides_setting", "unlocks", "notifies", "locks_table")
COUNT = 2000


@pytest.fixture(scope="module")
def read(tmp_path_factory):
    """read(language, records) returns a set of facts for each record."""
    built, programs = tmp_path_factory.mktemp("readers"), FOLDER / "statements"
    sources = SDK / "java/src/main/java"
    subprocess.run(["javac", "-d", built, "-sourcepath", sources, programs / "Read.java"], check=True)
    subprocess.run(["go", "build", "-C", FOLDER / "go", "-buildvcs=false", "-o", built, "./statements"], check=True)
    commands = {
        "go": [built / "statements"],
        "java": ["java", "-cp", built, "Read"],
        "python": ["env", f"PYTHONPATH={SDK}/python/src", sys.executable, "-Xutf8", programs / "read.py"],
        "typescript": ["node", programs / "read.cjs"],
    }

    def run(language, records):
        text = "\x1e".join("\x1f".join(map(str, record)) for record in records)
        printed = subprocess.check_output(commands[language], input=text, encoding="utf-8")
        return [set(line.split()) for line in printed.splitlines()]

    return run


@pytest.mark.parametrize("name", LANGUAGES)
def test_a_reader_follows_the_vectors(read, name):
    records = [(one.get("dialect", "postgresql"), one["sql"], *one.get("parameters", ())) for one in VECTORS]
    wrong = []
    for vector, facts in zip(VECTORS, read(name, records), strict=True):
        settings = [f"{scope}:{setting}" for scope in ("local", "session") for setting in vector.get(scope, ())]
        if facts != {vector["effect"], *settings, *filter(vector.get, FLAGS)}:
            wrong.append(f"{vector} is read as {facts}")
    assert not wrong, "\n".join([f"{len(wrong)} vectors fail:", *wrong])


def agreed_facts(read, dialect):
    """Maps generated statements to their facts. Fails with the shortest statements on which the readers differ."""
    rng = generator(dialect)
    texts = sorted((generate(rng, dialect) for _ in range(COUNT)), key=len)
    records = [(dialect, sql, *PARAMETERS) for sql in texts]
    results = list(zip(texts, *(read(name, records) for name in LANGUAGES), strict=True))
    differing = [f"{sql!r}: {facts}" for sql, *facts in results if any(one != facts[0] for one in facts)]
    assert not differing, "\n".join([f"{LANGUAGES} differ on {len(differing)} statements:", *differing[:10]])
    return {sql: facts[0] for sql, *facts in results}


def test_the_readers_agree_with_each_other_and_with_postgresql(read, postgres):
    postgres.create_database("statements")
    with psycopg.connect(postgres.url("statements"), autocommit=True, prepare_threshold=None) as connection:

        def settings():
            query = "SELECT name, concat(current_setting(name, true)) FROM unnest(%s::text[]) AS name"
            return set(connection.execute(query, [list(SETTINGS)]))

        connection.execute(f"{TABLE[0]}; GRANT ALL ON t TO PUBLIC".replace("TABLE", "TEMPORARY TABLE"))
        before = settings()
        for sql, facts in agreed_facts(read, "postgresql").items():
            connection.execute(f"RESET ALL; RESET ROLE; DELETE FROM t; {TABLE[1]}")
            with connection.transaction():
                connection.execute(re.sub(r"\$(\d)", lambda found: f"'{PARAMETERS[int(found[1]) - 1]}'", sql))
                changed = settings() - before
            kept = settings()
            real = {f"{'session' if (name, value) in kept else 'local'}:{name}" for name, value in changed}
            named = {fact for fact in facts if fact.partition(":")[2] in SETTINGS}
            assert (named < real) if "hides_setting" in facts else (named == real), (sql, facts, real)
            has_written = connection.execute("TABLE t").fetchall() != [(1, 1)]
            assert ("writes" in facts) == (has_written or "notifies" in facts), (sql, facts)


def test_the_readers_agree_with_each_other_and_with_mariadb(read):
    statements = agreed_facts(read, "mysql")
    with MysqlServer("mariadb", "--skip-log-bin") as server:
        server.create_database("statements")
        server.execute("statements", *TABLE)
        with server.connect("statements", CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
            for sql, facts in statements.items():
                connection.begin()
                cursor.execute(sql)
                cursor.execute("SELECT * FROM t")
                assert ("writes" in facts) == (cursor.fetchall() != ((1, 1),)), (sql, facts)
                connection.rollback()
