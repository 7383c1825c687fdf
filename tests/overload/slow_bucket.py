"""An S3 server in memory, on loopback, whose downloads of chosen objects crawl."""
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit


class SlowBucket(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects = {}
        self.crawls = lambda key, first: False  # by the object, and the first byte that is asked for
        self.crawled = 0
        self.healed = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.healed.set()
        self.shutdown()
        self.server_close()

    def settings(self):
        return {"rsm.config.storage.s3.bucket.name": "slow", "rsm.config.storage.s3.region": "us-east-1",
                "rsm.config.storage.s3.endpoint.url": f"http://127.0.0.1:{self.server_port}",
                "rsm.config.storage.aws.access.key.id": "test", "rsm.config.storage.aws.secret.access.key": "test"}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(ConnectionError):
            super().handle()

    def log_message(self, *_):
        pass

    @property
    def key(self):
        return unquote(urlsplit(self.path).path).removeprefix("/slow").lstrip("/")

    def respond(self, status, body=b"", headers=(), crawls=False):
        self.send_response(status)
        for name, value in (("Content-Length", len(body)), *headers):
            self.send_header(name, value)
        self.end_headers()
        self.server.crawled += crawls
        while crawls and body and not self.server.healed.wait(0.25):
            self.wfile.write(body[:4])
            body = body[4:]
        self.wfile.write(body)

    def do_PUT(self):
        self.server.objects[self.key] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200, headers=[("ETag", '"x"')])

    def do_DELETE(self):
        self.server.objects.pop(self.key, None)
        self.respond(204)

    def do_GET(self):
        if not self.key:
            self.respond(200, self.listing(dict(parse_qsl(urlsplit(self.path).query))).encode())
        elif (data := self.server.objects.get(self.key)) is None:
            self.respond(404, b"<Error><Code>NoSuchKey</Code></Error>")
        else:
            first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
            part = data[first:last + 1]
            self.respond(206 if part else 416, part, [("Content-Range", f"bytes {first}-{first + len(part) - 1}/{len(data)}")],
                         self.server.crawls(self.key, first))

    def listing(self, query):
        prefix, entries = query.get("prefix", ""), set()
        for key, data in self.server.objects.copy().items():
            if not key.startswith(prefix):
                continue
            if "delimiter" in query and (end := key.find("/", len(prefix))) >= 0:
                entries.add(f"<CommonPrefixes><Prefix>{key[:end + 1]}</Prefix></CommonPrefixes>")
            else:
                entries.add(f"<Contents><Key>{key}</Key><Size>{len(data)}</Size><LastModified>2020-01-01T00:00:00.000Z</LastModified></Contents>")
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(sorted(entries))}</ListBucketResult>"
