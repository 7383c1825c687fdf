"""A cluster whose brokers serve the schema registry."""
import base64
import contextlib
import hashlib
import http.client
import json
import ssl
import uuid
from dataclasses import dataclass
from urllib.parse import quote

from admin_command import Admin
from claims import free_ports
from layouts import USERS, jaas, password
from load import wait_until

PATIENCE = 90  # seconds
CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


def record(*fields, name="Order"):
    """An Avro record. A field that is only a name is a string with a default."""
    return {"type": "record", "name": name,
            "fields": [{"name": f, "type": "string", "default": ""} if isinstance(f, str) else f for f in fields]}


def body_of(schema, schema_type=None, **members):
    """The body of a registration. schema is text, or a value to write as JSON."""
    return {"schema": schema if isinstance(schema, str) else json.dumps(schema),
            **({"schemaType": schema_type} if schema_type else {}), **members}


def guid_of(text):
    """Of a schema without references, metadata and rules."""
    return str(uuid.UUID(bytes=hashlib.md5(text.encode()).digest()))


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self):
        return json.loads(self.text)


class Registry:
    """In a layout with mutual TLS it has HTTPS, and logins go to one more listener, which has SASL."""

    def __init__(self, bench, nodes=3, settings=None):
        self.bench = bench
        self.cluster = bench.cluster(nodes, settings)
        self.admin = Admin(bench.binary, self.cluster.brokers)
        self.authority = self.cluster.credentials.authority
        self.tls = ssl.create_default_context(cafile=self.authority) if self.authority else None
        self.has_logins = bench.layout.security != "plaintext"
        for broker in self.cluster.brokers:
            broker.registry_port, broker.login_port = free_ports(2)
            self.configure(broker, settings)

    def configure(self, broker, settings=None):
        """Writes the settings for the broker's next start. An empty kvorum.registry.listener turns the registry off."""
        own = {"kvorum.registry.listener": self.url_of(broker)}
        if self.tls:
            usual = self.cluster.credentials.node_settings(broker)
            own |= {"listeners": f"{usual['listeners']},LOGIN://{broker.host}:{broker.login_port}",
                    "listener.security.protocol.map": usual["listener.security.protocol.map"] + ",LOGIN:SASL_SSL",
                    "listener.name.login.sasl.enabled.mechanisms": "PLAIN",
                    "listener.name.login.plain.sasl.jaas.config": jaas("admin", USERS)}
        broker.write_config(self.bench.settings(own | (settings or {})))

    def start(self):
        self.bench.start(self.cluster)
        return self

    def url(self, node=1):
        return self.url_of(self.cluster.broker(node))

    def url_of(self, broker):
        return f"http{'s' if self.tls else ''}://{broker.host}:{broker.registry_port}"

    @property
    def urls(self):
        return [self.url(broker.id) for broker in self.cluster.brokers]

    def client_config(self, user="app"):
        """For confluent_kafka's SchemaRegistryClient."""
        return ({"url": ",".join(self.urls)} | ({"ssl.ca.location": str(self.authority)} if self.tls else {}) |
                ({"basic.auth.user.info": f"{user}:{password(user)}"} if self.has_logins else {}))

    def request(self, method, path, body=None, node=1, user="admin", headers=None, source=None):
        """One attempt. body is bytes, or a value to write as JSON. With user=None it sends no login. source is our address."""
        broker = self.cluster.broker(node)
        sent = {"Content-Type": CONTENT_TYPE}
        if self.has_logins and user:
            sent["Authorization"] = "Basic " + base64.b64encode(f"{user}:{password(user)}".encode()).decode()
        connection = (http.client.HTTPSConnection(broker.host, broker.registry_port, timeout=PATIENCE, context=self.tls) if self.tls
                      else http.client.HTTPConnection(broker.host, broker.registry_port, timeout=PATIENCE))
        connection.source_address = source and (source, 0)
        with contextlib.closing(connection):
            connection.request(method, path, body if body is None or isinstance(body, bytes) else json.dumps(body), sent | (headers or {}))
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read().decode())

    def call(self, method, path, body=None, **options):
        """Retries while the response is 503, which a busy machine can cause at any time."""
        return wait_until(f"a response to {method} {path}",
                          lambda: (r := self.request(method, path, body, **options)).status != 503 and r, PATIENCE)

    def ok(self, method, path, body=None, **options):
        """The JSON of a response that must succeed."""
        response = self.call(method, path, body, **options)
        assert response.status == 200, response.text
        return response.json()

    def error(self, method, path, body=None, **options):
        """The error_code of a response that must fail."""
        response = self.call(method, path, body, **options)
        assert response.status != 200, response.text
        error = response.json()
        assert error["message"] and str(error["error_code"]).startswith(str(response.status)), response.text
        return error["error_code"]

    def register(self, subject, schema, schema_type=None, **members):
        """Returns the id."""
        return self.ok("POST", f"/subjects/{quote(subject, safe='')}/versions", body_of(schema, schema_type, **members))["id"]

    def leader(self):
        """The broker that leads _schemas."""
        def find():
            [topic] = self.admin.json("topic", "describe", "_schemas")["topics"]
            return max(topic["partitions"][0]["leader"] or 0, 0)
        return self.cluster.broker(wait_until("_schemas has a leader", find))
