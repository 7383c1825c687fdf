"""The layouts in which users run a cluster, with the settings that they would write for Apache Kafka."""
import os
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path

PROTOCOLS = {"plaintext": "PLAINTEXT", "sasl": "SASL_PLAINTEXT", "mtls": "SSL"}
USERS = ("admin", "app", "stranger")  # with ACLs: a super user, one with access to all data, and one with no access
PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
# The network and I/O threads of a layout's nodes. The pytest plugin adds the other layouts; elsewhere they have the broker's default.
THREADS = {"combined-mtls": 4, "separate-mtls": 4}


def thread_settings(by_default=None):
    """So many network and I/O threads, unless KVORUM_TEST_THREADS says otherwise. None leaves it to the broker."""
    count = os.environ.get("KVORUM_TEST_THREADS") or by_default
    return {} if count is None else {"num.network.threads": count, "num.io.threads": count}


def password(user):
    return f"{user}-only-for-tests"


def jaas(user, admitted=()):
    """A JAAS entry that logs in as the user, and admits the others."""
    others = "".join(f' user_{name}="{password(name)}"' for name in admitted)
    return f'{PLAIN_MODULE} required username="{user}" password="{password(user)}"{others};'


@dataclass(frozen=True)
class Layout:
    separate: bool  # three controllers apart from the brokers
    security: str  # a key of PROTOCOLS; it applies to clients, between brokers and to the controllers

    def __str__(self):
        return f"{'separate' if self.separate else 'combined'}-{self.security}"

    @property
    def protocol(self):
        return PROTOCOLS[self.security]

    @property
    def has_acls(self):
        return self.security == "mtls"

    def host(self, node_id):
        """With TLS each node has its own address, so that its certificate is valid for no other node."""
        return f"127.0.1.{node_id}" if self.security == "mtls" else "127.0.0.1"

    def certificate_names(self, node):
        return [f"IP:{node.host}"]

    def listeners(self, node):
        """{name: port}"""
        return (({self.protocol: node.port} if "broker" in node.roles else {}) |
                ({"CONTROLLER": node.controller_port} if "controller" in node.roles else {}))


LAYOUTS = {str(layout): layout for layout in (Layout(s, security) for s in (False, True) for security in PROTOCOLS)}
DEFAULT = LAYOUTS["combined-plaintext"]
ALL = list(LAYOUTS.values())
WITHOUT_TLS = [layout for layout in ALL if layout.security != "mtls"]
PLAINTEXT = [layout for layout in ALL if layout.security == "plaintext"]


class Credentials:
    """One cluster's certificates and passwords, as settings for its nodes and for each kind of client."""

    def __init__(self, layout, directory):
        self.layout, self.dir = layout, Path(directory)
        self.authority = self.certificate("authority") if layout.security == "mtls" else None

    def certificate(self, name, alternative_names=()):
        """The path of CN=name's certificate, made at first use. PATH.key is its key, and PATH.store has both.

        This uses the openssl command instead of pki.py, so that every suite's Python can run it."""
        path = self.dir / f"{name}.pem"
        if not path.exists():
            command = ["openssl", "req", "-x509", "-config", os.devnull, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                       "-noenc", "-days", "365", "-subj", f"/CN={name}", "-keyout", f"{path}.key", "-out", path]
            if name == "authority":
                command += ["-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=keyCertSign"]
            else:
                command += ["-addext", "basicConstraints=CA:FALSE", "-CA", self.authority, "-CAkey", f"{self.authority}.key"]
            command += ["-addext", "subjectAltName=" + ",".join(alternative_names)] if alternative_names else []
            subprocess.run(command, capture_output=True, check=True)
            Path(f"{path}.store").write_text(Path(f"{path}.key").read_text() + path.read_text())
        return path

    def node_settings(self, node):
        layout = self.layout
        settings = {"listeners": ",".join(f"{name}://{node.host}:{port}" for name, port in layout.listeners(node).items())}
        settings |= thread_settings(THREADS.get(str(layout)))
        if layout != DEFAULT:
            settings |= {"controller.listener.names": "CONTROLLER",
                         "listener.security.protocol.map": f"CONTROLLER:{layout.protocol},{layout.protocol}:{layout.protocol}",
                         "inter.broker.listener.name": layout.protocol}
        if layout.security == "sasl":
            settings |= {"sasl.enabled.mechanisms": "PLAIN",
                         "sasl.mechanism.controller.protocol": "PLAIN",
                         "sasl.mechanism.inter.broker.protocol": "PLAIN",
                         "listener.name.controller.plain.sasl.jaas.config": jaas("node", ["node"]),
                         "listener.name.sasl_plaintext.plain.sasl.jaas.config": jaas("node", ["node", *USERS])}
        if layout.security == "mtls":
            names = ["admin", *(f"node-{n.id}" for n in node.cluster.nodes)]
            settings |= self.stores(self.certificate(f"node-{node.id}", layout.certificate_names(node))) | {
                "ssl.client.auth": "required",
                "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": ";".join(f"User:{name}" for name in names)}
        return settings

    def stores(self, certificate):
        return {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{certificate}.store",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority}

    def java(self, user="admin"):
        """Properties of Kafka's Java client."""
        properties = {"security.protocol": self.layout.protocol}
        if self.layout.security == "sasl":
            properties |= {"sasl.mechanism": "PLAIN", "sasl.jaas.config": jaas(user)}
        if self.layout.security == "mtls":
            properties |= self.stores(self.certificate(user))
        return properties

    def command_flags(self, user="admin"):
        """For the admin command and Kafka's tools."""
        if self.layout.security == "plaintext":
            return []
        path = os.path.join(self.dir, f"{user}.properties")
        if not os.path.exists(path):
            with open(path, "w") as f:
                f.writelines(f"{key}={value}\n" for key, value in self.java(user).items())
        return ["--command-config", path]

    def librdkafka(self, user="app"):
        if self.layout.security == "sasl":
            return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user,
                    "sasl.password": password(user)}
        if self.layout.security == "mtls":
            certificate = self.certificate(user)
            return {"security.protocol": "SSL", "ssl.ca.location": str(self.authority),
                    "ssl.certificate.location": str(certificate), "ssl.key.location": f"{certificate}.key"}
        return {}

    def codec(self, user="app"):
        """Keyword arguments of schema_client.Client."""
        if self.layout.security == "sasl":
            return {"user": user, "password": password(user)}
        if self.layout.security == "mtls":
            context = ssl.create_default_context(cafile=self.authority)
            context.load_cert_chain(f"{self.certificate(user)}.store")
            return {"tls": context}
        return {}
