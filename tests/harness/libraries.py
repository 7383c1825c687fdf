"""The process of one client library, which runs any number of producers and consumers on command. applications/README.md has the protocol."""
import contextlib
import itertools
import json
import os
import re
import subprocess
import threading
from concurrent.futures import Future
from datetime import UTC, datetime

from needs import need
from programs import ROOT

ALL_MODES = ("default", "idempotent", "transactional")
# Java and franz-go are idempotent by default. NestJS has no transactions of its own, but requests with replies.
MODES = {"kafkajs": ALL_MODES, "nestjs": ("default", "idempotent", "requests"), "confluent-js": ALL_MODES, "librdkafka": ALL_MODES,
         "java": ("default", "transactional"), "franz-go": ("default", "transactional"), "sarama": ALL_MODES, "aiokafka": ALL_MODES,
         "kafka-go": ("default",)}
# Every library has these too. Their groups start without offsets, and the second never commits.
UNCOMMITTED_MODES = ("new", "manual")
EXITED = "the process has exited"


def command(library):
    return need(f"tests/applications/setup {library}").splitlines()


def advised_settings(library):
    """What the manual advises for a lost machine."""
    title = {"confluent-js": "Confluent's JavaScript"}.get(library, library)
    section = (ROOT / "deploy/docs/clients.md").read_text().split("## When a machine is lost")[1].split("\n#")[0]
    [row] = re.findall(rf"^\|[^|]*\b{title}\b[^|]*\|([^|]*)", section, re.MULTILINE | re.IGNORECASE)
    return dict(re.findall(r"`([\w.]+)=(\w+)`", row))


def tls_files(cluster):
    """Returns the TLS files that a Library needs, or None if the cluster has no TLS."""
    credentials = cluster.credentials
    return credentials.authority and {"ca": str(credentials.authority), "store": f"{credentials.certificate('app')}.store"}


class Library:
    def __init__(self, name, bootstrap, log, tls=None, settings=None, enter=(), generated=None):
        """`enter` is a command that enters the network of the process. `generated` is a GeneratedCluster's client_folder."""
        folder, variables = generated or (None, {})
        self.logs_in = bool(generated)
        self.name, self.log = name, open(log, "a", buffering=1)  # noqa: SIM115 - until remove()
        self.listeners = {}  # by a client's name: an object with on_record and on_error
        self.pending, self.numbers, self.lock, self.exited = {}, itertools.count(), threading.Lock(), False
        options = json.dumps({"brokers": bootstrap.split(","), "tls": tls, "settings": settings or {}, "generated": bool(generated)})
        self.process = subprocess.Popen([*enter, *command(name), options], cwd=folder, env=os.environ | variables,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True, errors="replace", bufsize=1)
        self.readers = [threading.Thread(target=target, daemon=True) for target in (self.read_events, self.read_log)]
        for reader in self.readers:
            reader.start()

    def ask(self, client, *words):
        """A future of the command's error text, or of None."""
        result, number = Future(), str(next(self.numbers))
        line = " ".join(map(str, (number, client, *words))) + "\n"
        with self.lock, contextlib.suppress(BrokenPipeError):
            if self.exited:
                result.set_result(EXITED)
            else:
                self.pending[number] = result
                self.write_log("> " + line)
                self.process.stdin.write(line)
        return result

    def write_log(self, line):
        self.log.write(f"{datetime.now(UTC):%T.%f} {line}")

    def read_log(self):
        for line in self.process.stderr:
            self.write_log(line)

    def read_events(self):
        for line in self.process.stdout:
            self.write_log(line)
            match line.split():
                case ["done", number]:
                    self.pending.pop(number).set_result(None)
                case ["failed", number, *text]:
                    self.pending.pop(number).set_result(" ".join(text) or "failed")
                case ["record", client, topic, partition, offset, value]:
                    self.listeners[client].on_record(client, topic, int(partition), int(offset), value)
                case ["error", client, *text]:
                    self.listeners[client].on_error(" ".join(text))
        with self.lock:
            self.exited = True
        for result in self.pending.values():
            result.set_result(EXITED)

    def remove(self):
        self.process.kill()
        self.process.wait()
        for reader in self.readers:
            reader.join()
        self.log.close()
