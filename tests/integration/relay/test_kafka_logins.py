"""Relay and inbox log in at a broker that asks for tokens of an identity provider, or for Kerberos."""

import pytest
from certificates import Certificates
from identity_provider import IdentityProvider
from kafka import KafkaBroker
from kerberos import REALM, KerberosRealm
from relay_process import Worker
from stack import wait_until
from test_command_line import run

LOGINS = "org.apache.kafka.common.security.oauthbearer"


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """A broker that knows both ways in; topics are made by its password, for kafka_probe knows no other."""
    folder = tmp_path_factory.mktemp("logins")
    made = Certificates(folder / "certificates")
    with (IdentityProvider(folder / "provider", {"relay": "a+b%c:d"}, tls=made.served()) as provider,
          KerberosRealm(folder / "realm") as realm):
        provider.authority = made.authority
        service = f"kafka/127.0.0.1@{REALM}"
        settings = {
            "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER,GSSAPI",
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{provider.keys}",
            "sasl.oauthbearer.expected.issuer": "test",
            "listener.name.client.oauthbearer.sasl.jaas.config": f"{LOGINS}.OAuthBearerLoginModule required;",
            "listener.name.client.oauthbearer.sasl.server.callback.handler.class": f"{LOGINS}.OAuthBearerValidatorCallbackHandler",
            "listener.name.client.gssapi.sasl.jaas.config":
                "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
                f'keyTab="{realm.keytab(service)}" principal="{service}";',
            "sasl.kerberos.service.name": "kafka",
            "auto.create.topics.enable": "true",
        }
        java = {"org.apache.kafka.sasl.oauthbearer.allowed.urls": f"file://{provider.keys}",
                "java.security.krb5.conf": realm.configuration}
        with KafkaBroker(settings, sasl_users={"admin": "admin"}, system_properties=java) as broker:
            yield broker, provider, realm


def guarded(broker, mechanism, **options):
    """Of a relay. The broker makes the topics, which no other test's broker does."""
    return {"bootstrap": broker.bootstrap, "kafka__security_protocol": "sasl_plaintext", "kafka__sasl_mechanism": mechanism,
            "kafka__properties.allow.auto.create.topics": "true", **options}


def test_relay_has_a_token_of_the_identity_provider(world, outbox, tmp_path, monkeypatch):
    """A wrong secret is said, and a corrected one needs no restart. A token is renewed before it ends."""
    broker, provider, _ = world
    monkeypatch.setattr(provider, "seconds", 4)
    secret = tmp_path / "secret"
    secret.write_text("guess\n", encoding="utf-8")
    with outbox.relay(**guarded(broker, "OAUTHBEARER", kafka__sasl_username="relay", kafka__sasl_password_file=secret,
                                kafka__sasl_token_url=provider.url, kafka__sasl_token_scope="publish all",
                                kafka__sasl_token_ca_file=provider.authority)) as relay:
        outbox.publish_many("tokens", 20)
        wait_until(lambda: "invalid_client" in relay.reasons().get("kafka", ""), relay.log)
        secret.write_text("a+b%c:d\n", encoding="utf-8")
        outbox.wait_empty(relay.log)
        wait_until(lambda: relay.reasons() == {}, relay.log)
        asked = len(provider.requests)
        wait_until(lambda: len(provider.requests) > asked, relay.log)
        assert "guess" not in relay.log() and "a+b" not in relay.log()
    assert {form["scope"] for form in provider.requests} == {"publish all"}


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
