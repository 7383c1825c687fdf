"""The cluster that `kvorum init` writes, with TLS, SCRAM and ACLs. Its ports are fixed, so each node needs a network of its own."""
import contextlib
import re
import shutil
import ssl
from pathlib import Path

import wire
from brokers import Cluster
from layouts import password
from load import wait_until
from programs import kvorum

ACCESS = """users:
  - {name: app, password-file: app.password}
acls:
  - {principals: ["User:app"], operations: [all], resources: ["topic:*", "group:*", "transactional-id:*"]}
"""


class GeneratedCredentials:
    """The credentials of a generated cluster, with the interface of layouts.Credentials."""

    def __init__(self, prod):
        self.prod = prod

    def password(self, user):
        return (self.prod / f"{user}.password").read_text().strip()

    def command_flags(self, user="admin"):
        assert user == "admin"
        return ["--command-config", str(self.prod / "admin.properties")]

    def codec(self, user="app"):
        context = ssl.create_default_context(cafile=self.prod / "ca.pem")
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as the admin command does, so that only the clients under test need a root CA
        return {"tls": context, "mechanism": "SCRAM-SHA-512", "user": user, "password": self.password(user)}


class GeneratedCluster(Cluster):
    """A cluster whose files differ from the generated ones only in their paths, and in `settings`. `own_ca` has the contents of ca.key and
    ca.pem, by name."""

    def __init__(self, binary, places, settings=None, keep=False, own_ca=None, command=None):
        """`command` is the admin command, if `binary` has none."""
        super().__init__(binary, len(places), keep=keep, places=places)
        self.command, self.prod = command or binary, Path(self.dir) / "prod"
        self.credentials = GeneratedCredentials(self.prod)
        self.prod.mkdir()
        for name, data in (own_ca or {}).items():
            (self.prod / name).write_bytes(data)
        self.init_output = self.type("init", *(node.host for node in self.brokers), "--dir", "prod")
        for node in self.brokers:
            node.port, node.controller_port = 9092, 9093
            self.install(node)
            text = (self.prod / "hosts" / node.host / "server.properties").read_text()
            text = text.replace("/etc/kvorum", f"{node.dir}-etc").replace("/var/lib/kvorum", node.dir)
            Path(node.config).write_text(text + "".join(f"{key}={value}\n" for key, value in (settings or {}).items()))

    def type(self, *words):
        result = kvorum(*words, binary=self.command, cwd=self.dir, env={"HOME": self.dir})
        assert result.returncode == 0, f"{words}\n{result.stdout}{result.stderr}"
        return result.stdout + result.stderr

    def install(self, node):
        self.type("install", f"prod/hosts/{node.host}", "--to", f"{node.dir}-etc")

    def form(self):
        """Starts the nodes, and adds the user `app` with access to all data."""
        def serves(node, user):
            with contextlib.suppress(OSError, AssertionError, wire.Closed), node.connect(user=user) as client:
                found = client.request("Metadata", 12, topics=[{"name": "missing"}], allow_auto_topic_creation=False)
                return len(found["brokers"]) == len(self.brokers) and found["topics"][0]["error_code"] == wire.UNKNOWN_TOPIC_OR_PARTITION
            return False

        self.start()
        wait_until("the brokers", lambda: all(serves(node, "admin") for node in self.brokers), 400, 0.5)
        (self.prod / "app.password").write_text(password("app"))
        (self.prod / "app.yaml").write_text(ACCESS)
        self.type("apply", "prod/app.yaml", "--yes", "--profile", "prod", "--timeout", "60s")
        wait_until("the user's access", lambda: all(serves(node, "app") for node in self.brokers), 120, 0.5)

    def client_folder(self, name="application"):
        """A copy of client/ in which the user `app` is filled in, and the variables for kafkajs.cjs."""
        folder = Path(shutil.copytree(self.prod / "client", Path(self.dir) / name))
        values = {"USER": "app", "PASSWORD": password("app")}
        for path in folder.glob("*.properties"):
            path.write_text(re.sub("USER|PASSWORD", lambda found: values[found[0]], path.read_text()))
        return folder, {f"KAFKA_{key}": value for key, value in values.items()}
