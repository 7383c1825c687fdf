"""Signed tokens, and an OAuth provider on loopback."""
import base64
import json
import select
import socket
import ssl
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Signer:
    def __init__(self):
        self.key, self.id = rsa.generate_private_key(65537, 2048), uuid.uuid4().hex

    def jwk(self, **members):
        modulus = self.key.public_key().public_numbers().n.to_bytes(256, "big")
        return {"kty": "RSA", "kid": self.id, "n": encode(modulus), "e": "AQAB", **members}

    def jwks(self):
        return json.dumps({"keys": [self.jwk()]})

    def token(self, sub="alice", seconds=7200, header=None, **claims):
        now = int(time.time())
        claims = {"sub": sub, "iss": "idp", "aud": "kafka", "iat": now, "exp": now + seconds, **claims}
        content = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", **(header or {"kid": self.id})}, claims))
        return f"{content}.{encode(self.key.sign(content.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, status, text):
        self.send_response(status)
        if self.server.location:
            self.send_header("Location", self.server.location)
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(f"{len(text):x}{self.server.chunk_extension}\r\n{text}\r\n0\r\n\r\n".encode())

    def do_GET(self):
        self.server.fetches += 1
        self.server.responsive.wait()
        self.respond(self.server.status, self.server.document or self.server.signer.jwks())

    def do_CONNECT(self):
        """As a proxy, it leads every host name to the provider behind it."""
        self.send_response(200)
        self.end_headers()
        self.close_connection = True
        with socket.create_connection(self.server.behind.server_address) as upstream:
            other = {upstream: self.connection, self.connection: upstream}
            while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                other[source].sendall(data)

    def do_POST(self):
        form = self.rfile.read(int(self.headers["Content-Length"]))
        known = self.headers["Authorization"] == "Basic " + base64.b64encode(b"app:app-secret").decode()
        if known and form == b"grant_type=client_credentials&scope=a%20b":
            self.respond(200, json.dumps({"access_token": self.server.signer.token("app"), "expires_in": 7200}))
        else:
            self.respond(401, "{}")


class Provider(ThreadingHTTPServer):
    """GET returns the keys, and POST a token. With an identity it serves https, and with client_ca only to its clients."""

    def __init__(self, identity=None, client_ca=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.signer, self.status, self.fetches, self.responsive = Signer(), 200, 0, threading.Event()
        self.chunk_extension = ""
        self.document = self.location = self.behind = None
        self.responsive.set()
        self.url = f"{'https' if identity else 'http'}://127.0.0.1:{self.server_port}/oauth?realm=test"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.pem)
            if client_ca:
                context.verify_mode = ssl.CERT_REQUIRED
                context.load_verify_locations(client_ca.cert)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.responsive.set()
        self.shutdown()
        self.server_close()
