"""Real S3 servers on loopback, without update checks or telemetry, and a small client to look into them."""
import contextlib
import functools
import hashlib
import hmac
import http.client
import json
import os
import shutil
import signal
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Self
from urllib.parse import quote
from xml.etree import ElementTree

from brokers import free_ports
from layouts import LAYOUTS, Credentials
from load import Failure, wait_until

KINDS = ("minio", "seaweedfs")
HOST, REGION, BUCKET = "127.0.0.1", "us-east-1", "kvorum"
ACCESS_KEY, SECRET_KEY = "test-access-key", "test-secret-key"


@functools.cache
def program(kind: str) -> str:
    setup = subprocess.run([Path(__file__).with_name("s3-setup"), kind], stdout=subprocess.PIPE, text=True, check=True)
    return setup.stdout.strip()


def signed_headers(method: str, host: str, path: str, query: str, body: bytes) -> dict[str, str]:
    moment = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    payload = hashlib.sha256(body).hexdigest()
    headers = {"host": host, "x-amz-content-sha256": payload, "x-amz-date": moment}
    names, scope = ";".join(headers), f"{moment[:8]}/{REGION}/s3/aws4_request"
    request = "\n".join([method, path, query, *(f"{k}:{v}" for k, v in headers.items()), "", names, payload])
    text = "\n".join(["AWS4-HMAC-SHA256", moment, scope, hashlib.sha256(request.encode()).hexdigest()])
    key = f"AWS4{SECRET_KEY}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return headers | {
        "authorization": f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope},SignedHeaders={names},Signature={key.hex()}"}


class Server:
    """One server with one bucket. As a context it is started, and at the end killed and its data removed.

    With https, which only MinIO has here, `authority` is the file of its CA."""

    def __init__(self, kind: str, directory: str | Path, https: bool = False) -> None:
        self.kind = kind
        self.program = program(kind)
        self.port, *self.other_ports = free_ports(8)
        self.dir = Path(directory) / f"{kind}-{self.port}"
        self.log = self.dir.with_suffix(".log")
        self.endpoint = f"{'https' if https else 'http'}://{HOST}:{self.port}"
        self.process: subprocess.Popen | None = None
        self.authority = self.make_certificates() if https else None

    def make_certificates(self) -> Path:
        folder = self.dir / "certs"
        folder.mkdir(parents=True)
        credentials = Credentials(LAYOUTS["combined-mtls"], folder)
        certificate = credentials.certificate("s3", [f"IP:{HOST}"])
        shutil.copy(certificate, folder / "public.crt")
        shutil.copy(f"{certificate}.key", folder / "private.key")
        return credentials.authority

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        shutil.rmtree(self.dir, ignore_errors=True)

    def settings(self) -> dict[str, str]:
        """What a broker needs to use the bucket."""
        return {"rsm.config.storage.s3.bucket.name": BUCKET,
                "rsm.config.storage.s3.endpoint.url": self.endpoint,
                "rsm.config.storage.s3.region": REGION,
                "rsm.config.storage.aws.access.key.id": ACCESS_KEY,
                "rsm.config.storage.aws.secret.access.key": SECRET_KEY}

    def command(self) -> list[str]:
        if self.kind == "minio":
            return [self.program, "server", "--quiet", "--address", f"{HOST}:{self.port}", "--certs-dir", str(self.dir / "certs"),
                    str(self.dir / "data")]
        identities = self.dir / "identities.json"
        identities.write_text(json.dumps({"identities": [
            {"name": "test", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
             "actions": ["Admin", "Read", "Write", "List"]}]}))
        ports = ["s3.port.grpc", *(f"{part}.port{grpc}" for part in ("master", "volume", "filer") for grpc in ("", ".grpc"))]
        return [self.program, "server", f"-dir={self.dir / 'data'}", f"-ip={HOST}", f"-ip.bind={HOST}", "-s3",
                f"-s3.port={self.port}", f"-s3.config={identities}", "-s3.port.iceberg=0", "-master.telemetry=false",
                "-master.electionTimeout=1s", "-master.volumeSizeLimitMB=1024", "-volume.max=100",
                "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
                *(f"-{name}={port}" for name, port in zip(ports, self.other_ports, strict=True))]

    def start(self) -> None:
        """Also after kill(), with the same data and port. Returns when the bucket takes writes."""
        (self.dir / "data").mkdir(parents=True, exist_ok=True)
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.dir), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                       "MINIO_CALLHOME_ENABLE": "off", "MINIO_CI_CD": "on", "MINIO_ROOT_USER": ACCESS_KEY,
                       "MINIO_ROOT_PASSWORD": SECRET_KEY}
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command(), cwd=self.dir, env=environment, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        wait_until(f"{self.kind} to take writes", self.writable, 120, 0.1)

    def writable(self) -> bool:
        if self.process.poll() is not None:
            raise Failure(f"{self.kind} exited with status {self.process.returncode}: {self.log.read_text()[-1500:]}")
        with contextlib.suppress(OSError, http.client.HTTPException):
            return (self.status("PUT") in (200, 409) and self.status("PUT", "ready", b"x" * 4096) == 200
                    and self.status("DELETE", "ready") == 204)
        return False

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Connections are accepted, and get no response."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def connect(self) -> http.client.HTTPConnection:
        if not self.authority:
            return http.client.HTTPConnection(HOST, self.port, timeout=60)
        return http.client.HTTPSConnection(HOST, self.port, timeout=60, context=ssl.create_default_context(cafile=self.authority))

    @contextlib.contextmanager
    def request(self, method: str, key: str = "", body: bytes = b"",
                query: dict[str, str] | None = None) -> Iterator[http.client.HTTPResponse]:
        path = quote(f"/{BUCKET}/{key}" if key else f"/{BUCKET}")
        text = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted((query or {}).items()))
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, f"{path}?{text}" if text else path, body,
                               signed_headers(method, f"{HOST}:{self.port}", path, text, body))
            yield connection.getresponse()

    def status(self, method: str, key: str = "", body: bytes = b"") -> int:
        with self.request(method, key, body) as response:
            return response.status

    def objects(self, prefix: str = "") -> dict[str, int]:
        """The size of each object."""
        found, query = {}, {"list-type": "2", "prefix": prefix}
        while True:
            with self.request("GET", query=query) as response:
                if response.status != 200:
                    raise Failure(f"{self.kind} responded to a listing with HTTP {response.status}")
                page = ElementTree.parse(response)
            found |= {entry.findtext("{*}Key"): int(entry.findtext("{*}Size")) for entry in page.iterfind("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return {key: size for key, size in found.items() if not key.endswith("/")}
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")

    def keys(self, prefix: str = "") -> list[str]:
        return sorted(self.objects(prefix))

    def download(self, key: str) -> int:
        """Reads an object, discards it and returns its size."""
        buffer, size = bytearray(1 << 20), 0
        with self.request("GET", key) as response:
            if response.status != 200:
                raise Failure(f"{self.kind} responded to a download of {key} with HTTP {response.status}")
            while count := response.readinto(buffer):
                size += count
        return size
