"""Stand-ins for S3, STS and the credential services, in a network that has only loopback. botocore checks their signatures."""
import contextlib
import ctypes
import hashlib
import json
import os
import re
import socket
import subprocess
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest import mock
from urllib.parse import parse_qsl, unquote, urlsplit
from urllib.request import urlopen

import claims
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from load import wait_until

CLONE_NEWNET = 0x40000000
SECRET = "hidden-secret"  # of every key that a test makes up
Response = tuple[int, bytes, dict[str, str]]


@contextlib.contextmanager
def only_loopback(home: str) -> Iterator[None]:
    """For this thread and all that it starts. The machine's AWS settings and proxies are hidden too."""
    libc = ctypes.CDLL(None, use_errno=True)
    environment = {name: value for name, value in os.environ.items() if not re.match(r"AWS_|.*_PROXY$", name.upper())}
    environment |= {"HOME": home, "AWS_EC2_METADATA_DISABLED": "true", "BOTO_CONFIG": os.devnull}
    # A claim of ports holds only in its own network.
    with (open("/proc/thread-self/ns/net") as outside, mock.patch.dict(os.environ, environment, clear=True),
          mock.patch.object(claims, "unused_ports", [])):
        assert libc.unshare(CLONE_NEWNET) == 0, "a network namespace needs root"
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            assert [link["ifname"] for link in json.loads(subprocess.check_output(["ip", "-j", "link"])) if "UP" in link["flags"]] == ["lo"]
            yield
        finally:
            assert libc.setns(outside.fileno(), CLONE_NEWNET) == 0


def error(status: int, code: str) -> Response:
    return status, f"<Error><Code>{code}</Code></Error>".encode(), {}


def xml(**fields: object) -> str:
    return "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())


@dataclass
class Grant:
    who: str
    token: str
    expires: int


@dataclass
class Request:
    server: str
    method: str
    key: str
    headers: dict[str, str]
    body: bytes
    key_id: str = ""
    region: str = ""
    who: str = ""  # how the signer has got its credentials


class Cloud:
    """Servers with one bucket `bucket` and one set of credentials. A response from `hook` replaces that of S3."""

    def __init__(self, host: str = "127.0.0.1") -> None:
        self.host = host
        self.servers: dict[str, ThreadingHTTPServer] = {}
        self.objects: dict[str, bytes] = {}
        self.grants: dict[str, Grant] = {}
        self.requests: list[Request] = []  # to S3
        self.rejected: list[str] = []
        self.lifetime = 3600
        self.sts_error: tuple[int, str] | None = None
        self.sts_failures = 0
        self.hook: Callable[[Request], Response | None] = lambda request: None
        self.connections: set[object] = set()
        self.lock = threading.Lock()

    def url(self, name: str = "main") -> str:
        cloud = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self) -> None:
                size = int(self.headers.get("content-length", 0))
                request = Request(name, self.command, unquote(urlsplit(self.path).path).removeprefix("/bucket/"),
                                  {key.lower(): value for key, value in self.headers.items()}, self.rfile.read(size))
                if len(request.body) < size:
                    return
                with cloud.lock:
                    status, body, headers = cloud.respond(request, self.path)
                self.send_response_only(status)
                for header in (headers | {"Content-Length": str(len(body))}).items():
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(body)

            def handle(self) -> None:
                cloud.connections.add(self)
                with contextlib.suppress(ConnectionError):
                    super().handle()
                cloud.connections.remove(self)

            do_GET = do_PUT = do_POST = do_DELETE = serve

        if name not in self.servers:
            server = self.servers[name] = ThreadingHTTPServer((self.host, 0), Handler)
            server.socket.listen(socket.SOMAXCONN)
            threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        return f"http://{self.host}:{self.servers[name].server_port}"

    def wait_idle(self) -> None:
        """Until the requests of a killed client have taken effect. Connections are accepted in their order."""
        urlopen(f"{self.url()}/latest/").close()
        wait_until("all connections have ended", lambda: not self.connections)

    def close(self) -> None:
        for server in self.servers.values():
            server.shutdown()
            server.server_close()

    def settings(self) -> dict[str, str]:
        return {"rsm.config.storage.s3.bucket.name": "bucket", "rsm.config.storage.s3.endpoint.url": self.url()}

    def grant(self, who: str, token_name: str = "Token") -> dict[str, Any]:
        key_id = f"ASIA{len(self.grants)}"
        grant = self.grants[key_id] = Grant(who, f"{uuid.uuid4()}+/=", int(time.time()) + self.lifetime)
        return {"AccessKeyId": key_id, "SecretAccessKey": SECRET + key_id, token_name: grant.token,
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(grant.expires))}

    def authenticate(self, r: Request, path: str, service: str) -> str | None:
        """The error code, if there is one."""
        found = re.search(r"Credential=(.*?)/\d+/(.*?)/.*SignedHeaders=(.*?), ?Signature=(.*)", r.headers["authorization"])
        assert found
        r.key_id, r.region, names, signature = found.groups()
        grant, token = self.grants.get(r.key_id), r.headers.get("x-amz-security-token")
        r.who = grant.who if grant else " ".join(filter(None, [r.key_id, token]))
        signed = AWSRequest(r.method, f"http://{r.headers['host']}{path}", {name: r.headers[name] for name in names.split(";")}, r.body)
        signed.context["timestamp"] = r.headers["x-amz-date"]
        signer = S3SigV4Auth(Credentials(r.key_id, SECRET + (r.key_id if grant else "")), service, r.region)
        canonical = signer.canonical_request(signed)
        if (signature != signer.signature(signer.string_to_sign(signed, canonical), signed)
                or any(name.startswith("x-amz-") and name not in names.split(";") for name in r.headers)
                or (service == "sts" and not canonical.endswith(hashlib.sha256(r.body).hexdigest()))):
            return "SignatureDoesNotMatch"
        if grant and token != grant.token:
            return "InvalidToken"
        return "ExpiredToken" if grant and time.time() >= grant.expires else None

    def sts(self, r: Request) -> Response:
        form = dict(parse_qsl(r.body.decode()))
        action = form["Action"]
        code = self.authenticate(r, "/", "sts") if action == "AssumeRole" else None
        if failure := (403, code) if code else self.sts_error:
            self.sts_failures += 1
            return failure[0], xml(ErrorResponse=xml(Error=xml(Code=failure[1], Message=SECRET))).encode(), {}
        session = re.sub(r"^(botocore-session-\d+|kvorum)$", "", form["RoleSessionName"])
        parts = [r.who, form.get("WebIdentityToken"), f">{r.server}>", form["RoleArn"].split("/")[-1], session,
                 form.get("ExternalId"), form.get("DurationSeconds")]
        credentials = xml(Credentials=xml(**self.grant(" ".join(filter(None, parts)), "SessionToken")))
        return 200, xml(**{f"{action}Response": xml(**{f"{action}Result": credentials})}).encode(), {}

    def s3(self, r: Request, query: dict[str, str]) -> Response:
        if "list-type" in query:
            prefix = query.get("prefix", "")
            keys = {key for key in self.objects if key.startswith(prefix)}
            if "delimiter" in query:
                keys = {prefix + "".join(key[len(prefix):].partition("/")[:2]) for key in keys}
            rest = sorted(key for key in keys if key > query.get("continuation-token", ""))
            page = rest[:7]  # so that clients must follow the token
            text = "".join(xml(CommonPrefixes=xml(Prefix=key)) if key.endswith("/") else
                           xml(Contents=xml(Key=key, Size=len(self.objects[key]), LastModified="2026-01-01T00:00:00Z")) for key in page)
            text += xml(IsTruncated="false") if page == rest else xml(IsTruncated="true", NextContinuationToken=page[-1])
            return 200, xml(ListBucketResult=text).encode(), {}
        if r.method == "PUT":
            self.objects[r.key] = r.body
            return 200, b"", {"ETag": '"1"'}
        if r.method == "DELETE":
            self.objects.pop(r.key, None)
            return 204, b"", {}
        if r.key not in self.objects:
            return error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", r.headers["range"]))
        part = self.objects[r.key][first:last + 1]
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(self.objects[r.key])}"}

    def respond(self, r: Request, path: str) -> Response:
        if r.method == "POST":
            return self.sts(r)
        if path.startswith("/agent"):
            return 200, json.dumps(self.grant(f"container {r.headers.get('authorization')}")).encode(), {}
        if path.startswith("/latest/"):
            return 200, json.dumps(self.grant("instance")).encode() if path.endswith("/name") else b"name", {}
        if code := self.authenticate(r, path, "s3"):
            self.rejected.append(code)
            return error(403, code)
        self.requests.append(r)
        return self.hook(r) or self.s3(r, dict(parse_qsl(urlsplit(path).query)))
