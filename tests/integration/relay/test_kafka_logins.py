"""Relay and inbox log in at a broker in each way that the manual names."""

import ctypes
import subprocess
from contextlib import contextmanager

import pytest
from certificates import Certificates
from kafka import KAFKA_3, VERSION, KafkaBroker
from kafka_tls import PASSWORD, SCRAM, USER, TlsListeners
from kerberos import REALM
from relay_process import Worker
from stack import wait_until
from test_command_line import run

HAS_OLD_LIBRARY = ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x02060100
ADVICE = "SCRAM with Kafka 4 needs 2.6.1 or newer"


def guarded(broker, mechanism, **options):
    """Of a relay. The broker makes the topics, which no other test's broker does."""
    return {"bootstrap": broker.bootstrap, "kafka__security_protocol": "sasl_plaintext", "kafka__sasl_mechanism": mechanism,
            "kafka__properties.allow.auto.create.topics": "true", **options}


def test_relay_has_a_token_of_the_identity_provider(world, outbox, tmp_path, monkeypatch):
    """A wrong secret is said, and a corrected one needs no restart. A token is renewed before it ends."""
    broker, provider, _ = world
    monkeypatch.setattr(provider, "seconds", 4)
    earlier = len(provider.requests)
    secret = tmp_path / "secret"
    secret.write_text("guess\n", encoding="utf-8")
    with outbox.relay(**guarded(broker, "OAUTHBEARER", kafka__sasl_username="relay", kafka__sasl_password_file=secret,
                                kafka__sasl_token_url=f"{provider.url}?tenant=a/", kafka__sasl_token_scope="publish all",
                                kafka__sasl_token_form="audience=kafka&resource=a%26b",
                                kafka__sasl_token_ca_file=provider.authority)) as relay:
        outbox.publish_many("tokens", 20)
        wait_until(lambda: "invalid_client" in relay.reasons().get("kafka", ""), relay.log)
        secret.write_text("a+b%c:d\n", encoding="utf-8")
        outbox.wait_empty(relay.log)
        wait_until(lambda: relay.reasons() == {}, relay.log)
        asked = len(provider.requests)
        wait_until(lambda: len(provider.requests) > asked, relay.log)
        assert "guess" not in relay.log() and "a+b" not in relay.log()
    wanted = {"scope": "publish all", "query": "tenant=a/", "audience": "kafka", "resource": "a&b"}
    assert all(wanted.items() <= form.items() for form in provider.requests[earlier:])


def test_token_may_come_from_a_file(world, outbox, tmp_path):
    """As Kubernetes and others renew it."""
    broker, provider, _ = world
    token = tmp_path / "token"
    token.write_text(provider.token("relay"), encoding="ascii")
    with outbox.relay(**guarded(broker, "OAUTHBEARER", kafka__sasl_token_url=f"file://{token}")) as relay:
        outbox.publish_many("files", 20)
        outbox.wait_empty(relay.log)


def test_inbox_has_tokens_by_the_properties_of_librdkafka(world, outbox, tmp_path):
    """Its dead-letter topic as well, whatever librdkafka was built with."""
    broker, provider, _ = world
    outbox.make_effect_table()
    properties = {"security.protocol": "sasl_plaintext", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.method": "oidc",
                  "sasl.oauthbearer.token.endpoint.url": provider.url, "sasl.oauthbearer.client.id": "relay",
                  "sasl.oauthbearer.client.secret": "a+b%c:d", "sasl.oauthbearer.extensions": "traceId=1,tenant=shop",
                  "https.ca.location": provider.authority}
    token = tmp_path / "token"
    token.write_text(provider.token("relay"), encoding="ascii")
    with outbox.relay(**guarded(broker, "OAUTHBEARER", kafka__sasl_token_url=f"file://{token}")) as relay:
        outbox.publish("inbox", "a", "good")
        outbox.publish("inbox", "a", "bad")
        outbox.wait_empty(relay.log)
    with Worker(tmp_path, broker.bootstrap, outbox.url, "outbox.event.inbox", "--fail-value", "bad", "--no-retry",
                "--fail-times", "-1", "--dead-letter", "aside",
                *(part for name, value in properties.items() for part in ("--property", f"{name}={value}"))) as worker:
        wait_until(lambda: "dead_lettered" in worker.log(), worker.log)
        assert outbox.execute("SELECT value FROM effect") == [("good",)]


@pytest.mark.parametrize(("settings", "complaint"), [
    ({"mechanism": "OAUTHBEARER"}, "kafka.sasl_token_url is needed with kafka.sasl_mechanism OAUTHBEARER"),
    ({"mechanism": "OAUTHBEARER", "token_url": "https://login/token"}, "kafka.sasl_password_file is needed with"),
    ({"mechanism": "GSSAPI"}, "kafka.sasl_keytab_file is needed with kafka.sasl_mechanism GSSAPI"),
    ({"mechanism": "GSSAPI", "username": "relay", "keytab_file": "/no/keytab"}, "kafka.sasl_keytab_file /no/keytab cannot be read"),
    ({"mechanism": "GSSAPI", "username": "relay", "keytab_file": "/dev/null"}, "install krb5-user"),
    ({"mechanism": "PLAIN"}, "kafka.sasl_username is needed"),
    ({"mechanism": "PLAIN", "username": "relay", "password_file": "/no/password"}, "/no/password cannot be read"),
    ({"mechanism": "OAUTHBEARER", "token_url": "file:///token"}, None),
])
def test_what_a_login_lacks_is_found_before_the_start(settings, complaint):
    done = run("--kafka.bootstrap_servers=b:9092", "--kafka.security_protocol=sasl_ssl", "--check-config",
               *(f"--kafka.sasl_{name}={value}" for name, value in settings.items()), PATH="/no/programs")
    assert done.returncode == (2 if complaint else 0)
    assert (complaint or "valid") in done.stderr


def test_relay_has_a_ticket_of_its_keytab(world, outbox, tmp_path, monkeypatch):
    broker, _, realm = world
    monkeypatch.setenv("KRB5_CONFIG", str(realm.configuration))
    monkeypatch.setenv("KRB5CCNAME", f"FILE:{tmp_path / 'tickets'}")
    keytab = realm.keytab("relay$")  # as the accounts of machines are called
    with outbox.relay(**guarded(broker, "GSSAPI", kafka__sasl_username=f"relay$@{REALM}", kafka__sasl_keytab_file=keytab)) as relay:
        outbox.publish_many("tickets", 20)
        outbox.wait_empty(relay.log)


@contextmanager
def relay_and_consumer(outbox, address, topic, options, properties):
    """Publishes one event. The relay logs in with its `kafka` options, and the consumer with the properties."""
    outbox.publish(topic, "a", topic)
    options = {**options, "properties.allow.auto.create.topics": "true"}
    properties = {**properties, "topic.metadata.refresh.interval.ms": 200}  # the relay has yet to create the topic
    flags = [part for name, value in properties.items() for part in ("--property", f"{name}={value}")]
    with (outbox.relay(bootstrap=address, **{f"kafka__{name}": value for name, value in options.items()}) as relay,
          Worker(outbox.folder, address, outbox.url, f"outbox.event.{topic}", "--consumer", topic, *flags) as worker):
        yield relay, worker
    outbox.end_leases()


def with_password(outbox, tls, mechanism, password=PASSWORD):
    """The topic has the name of the mechanism. Both programs derive the protocol."""
    file, authority = outbox.folder / "password", tls.certificates.authority
    file.write_text(password, encoding="utf-8")
    options = {"ca_file": authority, "sasl_mechanism": mechanism,
               "sasl_username": USER, "sasl_password_file": file}
    properties = {"ssl.ca.location": authority, "sasl.mechanism": mechanism,
                  "sasl.username": USER, "sasl.password": password}
    return relay_and_consumer(outbox, tls.with_password, mechanism, options, properties)


def wait_until_handled(outbox, topic, relay, worker):
    wait_until(lambda: (topic,) in outbox.execute("SELECT value FROM effect"), lambda: relay.log() + worker.log())


def wait_until_both_say(text, relay, worker):
    wait_until(lambda: text in relay.log(), relay.log)
    wait_until(lambda: text in worker.log(), worker.log)


@pytest.mark.parametrize("mechanism", ["PLAIN", *SCRAM])
def test_a_password_works_over_tls_or_the_error_names_the_old_library(world, outbox, mechanism):
    """tests/package/campaign_release.py logs in with the library that a release bundles."""
    outbox.make_effect_table()
    with with_password(outbox, world[0].tls, mechanism) as programs:
        if mechanism in SCRAM and HAS_OLD_LIBRARY and not VERSION.startswith("3."):
            wait_until_both_say(ADVICE, *programs)
        else:
            wait_until_handled(outbox, mechanism, *programs)


def test_a_library_that_is_not_the_cause_is_not_blamed(world, outbox):
    with with_password(outbox, world[0].tls, "PLAIN" if HAS_OLD_LIBRARY else SCRAM[0], "guess") as (relay, worker):
        wait_until(lambda: "Authentication failed" in str(relay.events("kafka_trouble")), relay.log)
        wait_until(lambda: "Authentication failed" in worker.log(), worker.log)
        assert ADVICE not in relay.log() + worker.log()


def test_events_pass_through_kafka_3_with_scram(outbox, tmp_path):
    """This is the smoke test on Kafka 3, which accepts SCRAM from every librdkafka."""
    outbox.make_effect_table()
    tls = TlsListeners(Certificates(tmp_path / "certificates"))
    with KafkaBroker({"auto.create.topics.enable": "true"}, version=KAFKA_3, tls=tls):
        for mechanism in SCRAM:
            with with_password(outbox, tls, mechanism) as programs:
                wait_until_handled(outbox, mechanism, *programs)


def test_a_client_certificate_is_a_login(world, outbox):
    outbox.make_effect_table()
    tls = world[0].tls
    files = {"ca": tls.certificates.authority, "certificate": tls.certificates.certificate, "key": tls.certificates.key}
    options = {f"{name}_file": file for name, file in files.items()}
    properties = {f"ssl.{name}.location": file for name, file in files.items()}
    with relay_and_consumer(outbox, tls.with_certificate, "certified", options, properties) as programs:
        wait_until_handled(outbox, "certified", *programs)


def test_another_program_may_provide_the_kerberos_ticket(world, outbox, tmp_path, monkeypatch):
    broker, _, realm = world
    outbox.make_effect_table()
    monkeypatch.setenv("KRB5_CONFIG", str(realm.configuration))
    monkeypatch.setenv("KRB5CCNAME", f"FILE:{tmp_path / 'tickets'}")
    subprocess.run(["kinit", "-k", "-t", realm.keytab("shop"), f"shop@{REALM}"], check=True)
    renewal = "sasl.kerberos.min.time.before.relogin"
    options = {"security_protocol": "sasl_plaintext", "sasl_mechanism": "GSSAPI", f"properties.{renewal}": 0}
    properties = {"security.protocol": "sasl_plaintext", "sasl.mechanism": "GSSAPI", renewal: 0}
    with relay_and_consumer(outbox, broker.bootstrap, "renewed", options, properties) as programs:
        wait_until_handled(outbox, "renewed", *programs)
