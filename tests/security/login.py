"""SASL settings for test clusters, and logins written out by hand."""
import struct

import scram
import wire

HANDSHAKE, AUTHENTICATE = 17, 36
UNSUPPORTED_MECHANISM, ILLEGAL_STATE, AUTHENTICATION_FAILED = 33, 34, 58
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
PASSWORD = "s3cret, with = and spaces"
PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"
OAUTH_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"


def sasl_settings(directory, signer):
    """Every mechanism admits alice. Writes the files password, token and jwks into the directory."""
    (directory / "password").write_text(PASSWORD + "\n")
    (directory / "token").write_text(signer.token())
    (directory / "jwks").write_text(signer.jwks())
    return {
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        "listener.name.client.plain.sasl.jaas.config": f'{PLAIN_MODULE} required user_alice="{PASSWORD}" user_bob="{PASSWORD}";',
        "kvorum.initial.user": "alice",
        "kvorum.initial.password.file": directory / "password",
        "sasl.oauthbearer.jwks.endpoint.url": f"file://{directory}/jwks",
        "sasl.oauthbearer.expected.issuer": "idp",
        "sasl.oauthbearer.expected.audience": "other, kafka",
    }


class Refused(Exception):
    """A refused login. The arguments are the error code and the message."""


class Login:
    """One exchange on a wire.Connection. With version 0, messages have no Kafka header."""

    def __init__(self, connection, mechanism, version=1):
        self.connection, self.mechanism, self.version = connection, mechanism, version
        self.lifetime_ms = self.challenge = None
        response = connection.call(HANDSHAKE, version, wire.string(mechanism))
        error, offered = response.take(">h"), response.array(response.string)
        if error:
            raise Refused(error, ",".join(offered))

    def step(self, text):
        message = struct.pack(">i", len(text.encode())) + text.encode()
        if self.version == 0:
            self.connection.send_raw(message)
            return self.connection.receive_exactly(int.from_bytes(self.connection.receive_exactly(4), "big")).decode()
        response = self.connection.call(AUTHENTICATE, 1, message)
        error, why, reply = response.take(">h"), response.string(), response.bytes(response.take(">i"))
        if error:
            raise Refused(error, why)
        self.lifetime_ms = response.take(">q")
        return reply.decode()

    def scram(self, user, password):
        def step(text):
            reply = self.step(text)
            if reply.startswith("r="):
                self.challenge = dict(field.split("=", 1) for field in reply.split(","))
            return reply
        scram.log_in(step, self.mechanism, user, password)

    def run(self, user="alice", secret=PASSWORD):
        if self.mechanism == "PLAIN":
            assert self.step(f"\0{user}\0{secret}") == ""
        elif self.mechanism == "OAUTHBEARER":
            self.challenge = self.step(f"n,,\1auth=Bearer {secret}\1\1")
            if self.challenge:
                self.step("\1")
            assert not self.challenge
        else:
            self.scram(user, secret)
        return self


def is_served(connection, padding=0):
    """Whether a Metadata request gets a response. It names `padding` topics of 200 bytes."""
    try:
        connection.call(wire.METADATA, 4, wire.array([wire.string("t" * 200)] * padding) + b"\0")
    except (wire.Closed, ConnectionError):
        return False
    return True


def outcome(cluster, mechanism, user="alice", secret=PASSWORD, node=1):
    """"served", "closed", or the message of a refusal."""
    with cluster.connect(node) as connection:
        try:
            Login(connection, mechanism).run(user, secret)
        except Refused as refusal:
            return refusal.args[1]
        except (wire.Closed, ConnectionError):
            return "closed"
        return "served" if is_served(connection) else "closed"
