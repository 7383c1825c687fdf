"""SASL settings that stop the start, and the sources of users."""
import pytest
from applying import AUTHORIZER
from login import PLAIN_MODULE, outcome
from programs import check_config
from secured import wait_for

MECHANISMS = "sasl.enabled.mechanisms"
JAAS = "listener.name.sasl_plaintext.plain.sasl.jaas.config"
JWKS_URL = "sasl.oauthbearer.jwks.endpoint.url"
VALID = {"listeners": "SASL_PLAINTEXT://127.0.0.1:9092", MECHANISMS: "PLAIN", JAAS: f'{PLAIN_MODULE} required user_a="s3cret";'}


@pytest.mark.parametrize("settings, message", [
    ({MECHANISMS: None}, "GSSAPI (Kerberos), but no keytab. Set sasl.enabled.mechanisms"),
    ({MECHANISMS: "PLAIN,DIGEST-MD5"}, "DIGEST-MD5 is not supported"),
    ({JAAS: None}, "has no users"),
    ({JAAS: VALID[JAAS][:-1]}, "sasl.jaas.config, line 1: expected ';'"),
    ({JAAS: 'com.example.Ldap required password="s3cret";'}, "sasl.jaas.config: the login module com.example.Ldap"),
    ({JAAS: PLAIN_MODULE + ' required user_a="${env:s3cret}";'}, "placeholder"),
    ({JAAS: None, "kvorum.sasl.jaas.file": "/missing"}, "cannot read the JAAS file /missing"),
    ({"listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class": "a.B"}, "sasl.server.callback.handler.class is a.B"),
    ({"listener.name.sasl_plaintext.plain.connections.max.reauth.ms": "1h"}, "connections.max.reauth.ms must be a whole number"),
    ({"delegation.token.secret.key": "s3cret"}, "Delegation tokens are not supported"),
    ({"kvorum.initial.user": "admin"}, "set both"),
    ({"kvorum.initial.user": "admin", "kvorum.initial.password.file": "/missing"}, "kvorum.initial.password.file: cannot read"),
    ({JAAS: None, "client.users": "a,b", "client.passwords": "s3cret"}, "one password for each"),
    ({MECHANISMS: "OAUTHBEARER"}, "without signing keys"),
    ({MECHANISMS: "OAUTHBEARER", JWKS_URL: "file:" + __file__}, "not a JSON object"),
    ({MECHANISMS: "OAUTHBEARER", JWKS_URL: "/jwks.json"}, "must start with"),
    ({MECHANISMS: "OAUTHBEARER", JWKS_URL: "https://idp.localhost/keys"}, "would accept tokens of any issuer"),
])
def test_refused_settings(settings, message):
    result = check_config(VALID | settings)
    assert result.returncode == 2 and message in result.stderr and "s3cret" not in result.stderr


@pytest.mark.parametrize(("settings", "starts"), [
    ({}, False), ({"super.users": None}, False), ({"super.users": "User:ANONYMOUS2"}, False),
    ({"listeners": VALID["listeners"]}, False),  # the voters give it a controller listener
    ({"super.users": "User:admin; User:ANONYMOUS"}, True), ({"allow.everyone.if.no.acl.found": "true"}, True),
    ({"authorizer.class.name": None}, True), ({"listeners": VALID["listeners"], "controller.quorum.voters": None}, True),
    ({"listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "kvorum.peer.sasl.mode": "accept",
      "sasl.mechanism.controller.protocol": "PLAIN",
      "listener.name.controller.plain.sasl.jaas.config": f'{PLAIN_MODULE} required username="n" password="p" user_n="p";'}, True)])
def test_acls_need_nodes_that_log_in(settings, starts):
    result = check_config(VALID | AUTHORIZER | {
        "super.users": "User:admin", "node.id": 1, "listeners": VALID["listeners"] + ",CONTROLLER://127.0.0.1:9093",
        "controller.quorum.voters": "1@127.0.0.1:9093"} | settings)
    assert (result.returncode, "ACLs are on, but listener CONTROLLER admits nodes" in result.stderr) == (0 if starts else 2, not starts), result.stderr
    assert "ANONYMOUS" not in result.stderr


def test_first_password_with_a_trailing_space(tmp_path):
    (tmp_path / "password").write_text("s3cret \n")
    result = check_config(VALID | {"kvorum.initial.user": "admin", "kvorum.initial.password.file": tmp_path / "password"})
    assert result.returncode == 2 and "white space" in result.stderr


def test_users_on_a_line_of_their_own_are_not_logged():
    """The line before them lacks its backslash, so they become keys."""
    result = check_config(VALID | {"user_b": '"s3cret";'})
    assert "user_b" in result.stderr and "s3cret" not in result.stderr


def test_jaas_file_from_kafka_opts(new_cluster, tmp_path, monkeypatch):
    (tmp_path / "jaas").write_text(f"""KafkaServer {{ {PLAIN_MODULE} required user_general="a"; }};
        client.KafkaServer {{ {PLAIN_MODULE} required username="broker" password="b" user_own="c"; }};
        Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required user_zookeeper="d"; }};""")
    monkeypatch.setenv("KAFKA_OPTS", f"-Xmx1g -Djava.security.auth.login.config={tmp_path}/jaas")
    cluster = new_cluster(protocol="SASL_PLAINTEXT", settings={MECHANISMS: "PLAIN"})
    users = {"general": "a", "broker": "b", "own": "c", "zookeeper": "d"}
    assert [user for user, password in users.items() if outcome(cluster, "PLAIN", user, password) == "served"] == ["own"]


def test_users_of_the_bitnami_image(new_cluster, monkeypatch):
    monkeypatch.setenv("KAFKA_CLIENT_USERS", "a,b")
    monkeypatch.setenv("KAFKA_CLIENT_PASSWORDS", "one,two")
    cluster = new_cluster(protocol="SASL_PLAINTEXT")
    wait_for(lambda: outcome(cluster, "SCRAM-SHA-256", "a", "one") == "served", "the first users")
    assert outcome(cluster, "PLAIN", "b", "two") == "served" != outcome(cluster, "PLAIN", "b", "one")
