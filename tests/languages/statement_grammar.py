"""Generates valid SQL whose comments, strings and names are easy to misread.

In a rule, `<name>` stands for one alternative of another rule, and `~` for white space or a comment. The statements
need the table of TABLE. Each write changes its rows, and each change of a setting gives that a new value.
"""

import random
import re

TABLE = "CREATE TABLE t (v int, merge int)", "INSERT INTO t VALUES (1, 1)"
PARAMETERS = ("app.given", "true", "false")
SETTINGS = ("app.tenant", "app.given", "app.größe", "session.id", "app.a$b", "search_path", "timezone", "role")

_SHARED = {
    "bait": ["; DELETE FROM t", " FOR UPDATE ", "pg_notify(", "; RESET app.tenant;", "release_lock(", "(", "é"],
    "query": ["SELECT~<value>~FROM t", "SELECT~<value>,~<value>~FROM t", "SELECT */*<bait>*/ FROM t"],
    "read": ["<query>", "(~<query>~)", "<query>~<lock>", "WITH~a AS (SELECT max(merge) FROM t)~<query>"],
    "write": ["INSERT~INTO t VALUES (2, 2)", "update~t~SET~v = v + length(concat(<value>, 1))", "Delete~FROM t"],
    "text": ["~<statement>", "<statement>~;", "<read>;~<statement>", "<statement>~;~<read>"],
}
_SPACES = [" ", " ", " ", "\n", "\t", "\r\n", "/*<bait>*/", "/* ' */", " -- <bait>'\n", " --\n"]
_VALUES = ["v", "'<bait>'", "'it''s <bait>'", "''", "replace('a', 'b', '<bait>')"]

RULES = {
    "postgresql": _SHARED
    | {
        "space": [*_SPACES, "/* /* */<bait>*/", " --<bait>\r"],
        "value": [
            *_VALUES,
            r"'\'",
            r"E'\'<bait>'",
            r"e'''\'<bait>'",
            "$a$'<bait>$a$",
            "$é$<bait>$é$",
            "1 # 2",
            '(SELECT 1 AS "<bait>")',
            "(SELECT 1 AS pg_notify)",
            "(SELECT max(load) FROM abs(1) AS load)",
            "(SELECT substring('a' FROM 1 FOR key) FROM abs(1) AS key)",
            "(SELECT lock IN (1) FROM abs(1) AS lock)",
        ],
        "lock": ["FOR~UPDATE", "for~no~key~update", "FOR~SHARE", "FOR~KEY~SHARE"],
        "call": ["pg_notify~('a', 'b')", "pg_advisory_xact_lock~(1)", "pg_advisory_unlock_all()", "abs(1)"],
        "name": ["app.tenant", "App.Tenant", "app.größe", "session.id", "app.a$b", "search_path"],
        "assignment": ["<name>~=~1", '"app"."tenant" TO 1', '"app.tenant" = 1', "TIME~ZONE~3", "ROLE~pg_monitor"],
        "set": ["SET~LOCAL~<assignment>", "set~<assignment>", "SET~SESSION~<assignment>", "SET~LOCAL~SCHEMA~'a'"],
        "constant": ["'<name>'", "E'<name>'", "$n$<name>$n$", "'<name>'::varchar(20)", "CAST('<name>' AS text)"],
        "computed": ["'app.' || 'tenant'", "'app' || '.tenant'", "'app'::text || '.tenant'", "lower('<name>')"],
        "new": ["'x'", "concat('x', false)", "ARRAY[1, 2]::text", "set_config('app.inner', 'x', true)"],
        "scope": [
            "true",
            "FALSE",
            "'t'",
            "'n'",
            "'off'::boolean",
            "CAST(0 AS boolean)",
            "1 = 1",
            "false OR true",
            "0::int < 1",
        ],
        "config": ["set_config~(~<constant>~,~<new>,~<scope>~)", "pg_catalog.set_config(<computed>, <new>, true)"],
        "dynamic": [
            "'SET LOCAL <name> = ''x'''",
            "format('set local <name> = %L', 1)",
            "$d$~SET~LOCAL~<assignment>$d$",
            "'SET LOCAL ROLE ' || 'pg_monitor'",
            "'SELECT set_config(''<name>'', ''x'', true)'",
            "'SET LOCAL app.given = 1; SET LOCAL <name> = 1'",
            "format('SET LOCAL %s = 1', '<name>')",
            "format('SET LOCAL app.%I = 1', 'tenant')",
            "'SET LOCAL ' || '<name> = 1'",
        ],
        "step": ["<set>", "PERFORM~<config>", "PERFORM~<call>", "EXECUTE~<dynamic>", "IF true THEN~<step>; END IF"],
        "block": [
            "DO~$$~BEGIN~<step>;~END $$",
            "DO LANGUAGE 'plpgsql' $body$BEGIN NULL;~<step>; END$body$",
            "DO 'BEGIN PERFORM set_config(''<name>'', ''x'', true); END'",
        ],
        "statement": [
            "<read>",
            "<write>",
            "<set>",
            "<block>",
            "<block>",
            "SELECT~<config>",
            "SELECT~<call>",
            "SELECT set_config($1, <new>, $2)",
            "SELECT set_config(CAST($1 AS text), <new>, $3::boolean)",
            "<write>~RETURNING~<config>",
            "WITH a AS (~<write>~)~<query>",
            "WITH a AS (<query>)~<write>",
            "TRUNCATE~t",
            "LOCK~t",
            "NOTIFY~a",
            "SHOW~timezone",
            "SAVEPOINT~a",
            "SET~CONSTRAINTS ALL DEFERRED",
        ],
    },
    "mysql": _SHARED
    | {
        "space": [*_SPACES, "/* /* <bait>*/", " #<bait>'\n", " -- \r<bait>\n"],
        "value": [*_VALUES, r"'\'<bait>'", r'"\"<bait>"', r"'\\'", "1--1", "(SELECT 1 AS `a<bait>a`)"],
        "lock": ["FOR~UPDATE", "LOCK~IN~SHARE~MODE", "/*!50000 FOR UPDATE */", "/*! FOR */ UPDATE"],
        "statement": [
            "<read>",
            "<write>",
            "REPLACE~INTO t VALUES (3, 3)",
            "/*!50000 DELETE */~FROM t",
            "/*! */ <write>",
            "SET~@a = 1",
            "SET~@a = abs(1)",
            "SET @a = (SELECT v FROM t~<lock>)",
            "/*!40101 SET NAMES utf8mb4 */",
            "SET~SESSION~sql_notes = 1",
            "SHOW~STATUS WHERE Variable_name IN ('a')",
            "DO~RELEASE_LOCK('a')",
            "DO 'SET LOCAL a.b = 1'",
            "SET STATEMENT sql_notes = 1 FOR~<write>",
        ],
    },
}


def generate(rng: random.Random, dialect: str, rule: str = "text") -> str:
    alternative = rng.choice(RULES[dialect][rule])
    return re.sub(r"<(\w+)>|~", lambda found: generate(rng, dialect, found[1] or "space"), alternative)
