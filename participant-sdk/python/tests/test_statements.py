"""What the library reads from the text of a statement."""

import json
import re

import pytest
from concordat_sdk._internal.inner import statements, tokens
from concordat_sdk._internal.inner.statements import Effect, read_statement
from support import SOURCE

VECTORS = json.loads((SOURCE / "participant-sdk/contract/statement-vectors.json").read_text())["statements"]


def in_each_style(sql, values):
    yield sql, values
    yield re.sub(r"\$(\d)", r"%(p\1)s", sql), {f"p{number}": one for number, one in enumerate(values, 1)}
    yield re.sub(r"\$\d", "%s", sql), [values[int(number) - 1] for number in re.findall(r"\$(\d)", sql)]


def test_the_vectors():
    for vector in VECTORS:
        for sql, values in in_each_style(vector["sql"], vector.get("parameters", [])):
            read = read_statement(sql, values, is_mysql=vector.get("dialect") == "mysql")
            assert read.effect.name.lower() == vector["effect"], sql
            assert {*read.local, *read.unclear} == {*vector.get("local", ())}, sql
            assert {*read.session} == {*vector.get("session", ())}, sql
            assert (read.level, read.is_read_only) == (vector.get("level"), vector.get("read_only", False)), sql
            assert read.unlocks == vector.get("unlocks", False), sql


def test_texts_and_comments_follow_the_database():
    assert read_statement(r"SELECT 'a\'; DELETE FROM t -- '").effect is Effect.WRITES
    assert read_statement(r"SELECT 'a\'; DELETE FROM t -- '", is_mysql=True).effect is Effect.UNKNOWN
    assert read_statement("/* /* */ DELETE */ SELECT $a$; COMMIT $a$").effect is Effect.UNKNOWN
    assert read_statement("# select\n/*!50000 DELETE */ FROM t", is_mysql=True).effect is Effect.WRITES
    assert read_statement("INSERT INTO t VALUES (1); commit").ends


@pytest.mark.timeout(60)
def test_long_texts_take_linear_time():
    """Any of these would take many minutes in quadratic time."""
    for piece in ("/*", "'", "$a", "%(", "set_config(", "then set ", "e'\\"):
        text = piece * (100_000 // len(piece))
        for is_mysql in (False, True):
            assert len(list(tokens.tokens_of(text, is_mysql))) <= len(text)
        assert len(text) > statements.LONGEST_CACHED and read_statement(f"DO $body$ {text} $body$")
