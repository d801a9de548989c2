"""Counts PostgreSQL's instructions for a branch through the SQL functions, in per cent of the bare statements."""

import json

from backend_instructions import prices
from postgres import PostgresCluster
from sql_service import Calls
from stack import SOURCE
from test_hot_paths import compare

CALL = json.dumps(
    {
        "operation": "prepare",
        "epoch": 1001,
        "attempt": 1,
        "participant": "inventory",
        "participants": [{"branch": 1, "participant": "orders", "base_url": "http://orders:8080"}],
        "capability": "4f2a" * 8,
        "coordinators": ["http://coordinator:8700"],
        "use": "{0}-{0}.{0}.{0}".format("4f2a" * 4),  # the client has named the xid
    }
)
PAYLOAD, DIGEST, BATCH = '{"sku": "lamp", "quantity": 1}', "0d91347dbb9845f5", 8
SET_UP = (
    "PREPARE work (text) AS INSERT INTO item VALUES ($1)",
    "PREPARE enter (text, text, text, text) AS SELECT concordat_enter($1, 0, $2, $3, $4)",
    "PREPARE enter_all (text) AS SELECT concordat_enter_all($1)",
    "PREPARE claim (text, text) AS SELECT concordat_claim_call($1, 0, $2)",
)


def test_a_branch_needs_no_more_instructions_of_postgresql():
    with PostgresCluster() as server:
        server.create_database("costs")
        schema = (SOURCE / "migrations/participant.sql").read_text(encoding="utf-8")
        server.execute("costs", f"{schema}; CREATE TABLE item (id text PRIMARY KEY)")
        calls = Calls(server.url("costs"))
        with calls.connection, calls.connection.transaction(force_rollback=True):
            ending = calls.call("claim", "XID", 0).removesuffix("; BEGIN")
        server.stop()

        def branch(xid, claim, end):
            return ["BEGIN", *claim, f"EXECUTE work('{xid}')", end, f"COMMIT PREPARED 'concordat:{xid}:0'"]

        def batch(xid):
            return json.dumps([[f"{xid}-{number}", 0, CALL, PAYLOAD, DIGEST] for number in range(BATCH)])

        def claim(xid):
            return [f"EXECUTE claim('{xid}', '{CALL}')"]

        ways = {
            "bare": lambda xid: branch(xid, [], f"PREPARE TRANSACTION 'concordat:{xid}:0'"),
            "claim to commit": lambda xid: branch(xid, claim(xid), ending.replace("XID", xid)),
            "record": lambda xid: [f"EXECUTE enter('{xid}', '{CALL}', '{PAYLOAD}', '{DIGEST}')"],
            "records of eight": lambda xid: [f"EXECUTE enter_all('{batch(xid)}')"],
        }
        counted = prices(server, "costs", SET_UP, ways)
    bare = counted.pop("bare")
    compare("per cent of bare SQL", {name: 100 * count // bare for name, count in counted.items()}, 1.15)
