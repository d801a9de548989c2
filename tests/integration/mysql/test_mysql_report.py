"""The reporting program of docs/guides/cuts.md."""

import manual
from fake_participant import FakeParticipant
from stack import SOURCE, Cluster, register_participant

NAMES = ("orders", "inventory")


def test_the_report_reads_the_state_of_its_cut(server, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(SOURCE / "participant-sdk/python/src")
    from concordat_sdk import Client

    server.create_database("report")
    server.execute("report", "CREATE TABLE stock (quantity int)", "INSERT INTO stock VALUES (10)")
    with (
        server.connect("report") as orders,
        server.connect("report") as inventory,
        FakeParticipant() as service,
        Cluster(1, tmp_path) as cluster,
    ):
        cluster.start()
        for name in NAMES:
            register_participant(cluster, name, service.url)
        program = {"client": Client(cluster.urls), "orders": orders.cursor(), "inventory": inventory.cursor()}
        exec(manual.block("docs/guides/cuts.md", "def begin(cut)"), program)  # noqa: S102
        server.execute("report", "UPDATE stock SET quantity = 9")
        for name in NAMES:
            program[name].execute("SELECT quantity FROM stock")
            assert program[name].fetchall() == ((10,),)
        assert list(program["sagas"]) == []
