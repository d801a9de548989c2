"""The example of docs/guides/tenants.md, with a real node and a role to which the policy applies."""

import contextlib
import json

import pytest
import secret_files
from guide_snippets import run, snippets
from language import Language
from stack import Cluster, Program, call, free_ports, wait_until

pytestmark = pytest.mark.timeout(func_only=True)
SERVER = """
import sys, psycopg, socketserver
from wsgiref.simple_server import WSGIServer, make_server
from concordat_sdk import Participants
from concordat_sdk.psycopg import PsycopgStore

database, node, port, secret_file = sys.argv[1:]
store = PsycopgStore(lambda: psycopg.connect(database))
service = Participants(store, coordinators=[node], url=f"http://127.0.0.1:{port}", secret_file=secret_file, **options)
service.on("wallets")(pay)
service.start()
threaded = type("Server", (socketserver.ThreadingMixIn, WSGIServer), {})
make_server("127.0.0.1", int(port), service.wsgi, threaded).serve_forever()
"""


def test_only_the_tenants_row_changes(postgres, new_database, tmp_path):
    language, database, (port,) = Language("python"), new_database(), free_ports(1)
    language.install()
    postgres.execute(database, snippets("tenants", "sql")[0])
    granted = run(f"concordat schema apply --database {postgres.url(database)} --grant service=wallets")
    assert granted.returncode == 0, granted
    (tmp_path / "wallets.py").write_text(snippets("tenants", "python")[0] + SERVER)
    secret, login = secret_files.file_for("wallets"), f"postgresql://wallets@{postgres.url(database).partition('@')[2]}"
    with Cluster(1, tmp_path, secret_files.node_settings()) as cluster, contextlib.ExitStack() as running:
        cluster.start()
        [node] = cluster.urls
        *python, _ = language.command("inventory")
        variables = map("=".join, language.environment().items())
        command = ["env", *variables, *python, tmp_path / "wallets.py", login, node, port, secret]
        service = Program("wallets", command, tmp_path / "wallets.log")
        service.start()
        running.callback(service.kill)
        wait_until(lambda: call("GET", f"{node}/v1/participants/wallets").member("metadata_keys"), "it registers")
        done = run(snippets("tenants", "sh")[0], CONCORDAT_SERVER=node)
        assert done.returncode == 0, done
        assert postgres.execute(database, "SELECT balance FROM wallet ORDER BY tenant") == [(70,), (100,)]

        check = f"concordat -o json participant check http://127.0.0.1:{port} --secret-file {secret} --only result"
        check += """ --yes '{"name": "ada", "amount": 1}' --no '{"name": "nobody", "amount": 1}'"""
        assert "--metadata KEY=VALUE" in run(check).stderr
        findings = json.loads(run(f"{check} --metadata tenant=globex").stdout)
        assert [(one["check"], one["verdict"]) for one in findings] == [
            ("result", "right"),
            ("killed_result", "skipped"),
        ]
