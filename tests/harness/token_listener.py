"""A further listener, with TLS and signed tokens that carry roles, for the brokers of a layout with mutual TLS."""
import ssl
from pathlib import Path

import wire
from brokers import free_ports
from oauth import Signer


class TokenListener:
    def __init__(self, cluster):
        self.cluster, self.signer = cluster, Signer()
        self.ports = dict(zip(cluster.brokers, free_ports(len(cluster.brokers))))
        self.keys = Path(cluster.dir, "jwks")
        self.keys.write_text(self.signer.jwks())

    def settings(self, node):
        """Without the roles claim, so that older releases accept them."""
        base = self.cluster.credentials.node_settings(node)
        settings = {"super.users": base["super.users"] + ";Role:root"}
        return settings if node not in self.ports else settings | {
            "listeners": f"{base['listeners']},TOKENS://{self.address(node)}",
            "listener.security.protocol.map": base["listener.security.protocol.map"] + ",TOKENS:SASL_SSL",
            "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": f"file://{self.keys}",
            "sasl.oauthbearer.expected.issuer": "idp", "sasl.oauthbearer.expected.audience": "kafka"}

    def address(self, broker):
        return f"{broker.host}:{self.ports[broker]}"

    def token(self, *roles, **options):
        return self.signer.token(realm_access={"roles": roles}, **options)

    def connect(self, broker):
        return wire.Connection(self.ports[broker], 90, broker.host, ssl.create_default_context(cafile=self.cluster.credentials.authority))

    def log_in(self, connection, *roles):
        """As alice. Repeating it on one connection is a re-authentication."""
        assert connection.request("SaslHandshake", mechanism="OAUTHBEARER")["error_code"] == 0
        response = connection.request("SaslAuthenticate", auth_bytes=f"n,,\1auth=Bearer {self.token(*roles)}\1\1")
        assert response["error_code"] == 0 and not response["auth_bytes"]
        return connection
