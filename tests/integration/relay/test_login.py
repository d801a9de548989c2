"""The relay under a login of its own: with a password, and with the rights that the documentation names."""

import pytest
from relay_process import Worker
from rights import printed_grants
from stack import wait_until

PASSWORD = "a'b\\c d?e@f/g%41"


@pytest.fixture
def login(outbox):
    """The only one that the server asks for its password."""
    for role in ("shop", "relay"):
        outbox.execute(f"CREATE ROLE {role} LOGIN")
    outbox.execute("ALTER ROLE relay PASSWORD '" + PASSWORD.replace("'", "''") + "'")
    outbox.execute(printed_grants())
    with outbox.postgres.asking_for_password("relay"):
        yield outbox
    for role in ("shop", "relay"):
        outbox.execute(f"DROP OWNED BY {role}; DROP ROLE {role}")


@pytest.mark.parametrize("form", ["URL", "keywords"])
def test_relay_works_with_what_it_is_granted(login, form):
    """What the connection string says wins over the relay's own settings, and takes the password from the file."""
    topic = login.topic()
    password = login.folder / "password"
    password.write_text(f"{PASSWORD}\n")
    address = f"127.0.0.1:{login.postgres.port}"
    conninfo = (f"postgresql://relay@{address}/{login.database}?application_name=mine" if form == "URL" else
                f"host=127.0.0.1 port={login.postgres.port} user=relay dbname={login.database} application_name=mine")
    with login.relay(database__conninfo=conninfo, database__password_file=password):
        login.publish(topic, "key", "payload")
        login.wait_empty()
        names = login.execute("SELECT DISTINCT usename, application_name FROM pg_stat_activity WHERE usename = 'relay'")
        assert names == [("relay", "mine")]
    wait_until(lambda: login.execute("SELECT count(*) FROM pg_stat_activity WHERE usename = 'relay'") == [(0,)],
               "its sessions to end")
    assert len(login.records(topic)) == 1


def test_password_is_replaced_while_relay_and_inbox_run(login):
    """As tokens are that last for minutes: connections that are there stay, and new ones use what the file says now."""
    topic = login.topic()
    login.make_effect_table()
    login.execute("GRANT shop TO relay; GRANT SELECT, INSERT ON effect TO relay; GRANT USAGE ON SEQUENCE effect_n_seq TO relay")
    file = login.folder / "password"
    url = login.url.replace("concordat@", "relay@")
    file.write_text(f"{PASSWORD}\n")
    with (login.relay(database__conninfo=url, database__password_file=file) as relay,
          Worker(login.folder, login.kafka.bootstrap, url, f"outbox.event.{topic}", "--password-file", file) as worker):
        for turn in range(1, 3):
            login.publish(topic, "key", "payload")
            wait_until(lambda turn=turn: login.execute("SELECT count(*) FROM effect") == [(turn,)],
                       lambda: relay.log() + worker.log())
            file.write_text("token-2\r\n")
            login.execute("ALTER ROLE relay PASSWORD 'token-2'")
            login.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'relay'")
