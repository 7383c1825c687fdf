"""TLS for the benchmark: a throwaway certificate that all brokers share and that is its own CA."""
import functools
import ssl
import subprocess
import tempfile
from pathlib import Path

import wire

# The listeners keep their names. Kafka replicates through the one for clients.
SETTINGS = {"listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "PLAINTEXT",
            "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "ssl.enabled.protocols": "TLSv1.3",
            "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256"}


@functools.cache
def directory():
    """Removed when the benchmark exits."""
    made = tempfile.TemporaryDirectory(prefix="kvorum-tls-")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench",
                    "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-keyout", "keystore.pem", "-out", "ca.pem"],
                   cwd=made.name, check=True, capture_output=True)
    with Path(made.name, "keystore.pem").open("a") as keystore:
        keystore.write(Path(made.name, "ca.pem").read_text())
    return made


def stores(settings):
    """The settings to add to these; none without TLS."""
    if "ssl.keystore.type" not in settings:
        return {}
    return {"ssl.keystore.location": f"{directory().name}/keystore.pem", "ssl.truststore.location": f"{directory().name}/ca.pem"}


def connect(broker, timeout=15):
    connection = wire.Connection(broker.port, timeout, host=broker.host)
    if broker.cluster.ca:
        context = ssl.create_default_context(cafile=broker.cluster.ca)
        connection.socket = context.wrap_socket(connection.socket, server_hostname=broker.host)
    return connection
