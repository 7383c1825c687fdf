"""Runs schema_tool.c, which describes its requests."""
import json
import os
import subprocess
from base64 import b64decode, b64encode
from pathlib import Path

BUILD = Path(os.environ.get("BUILD", Path(__file__).parents[2] / "build"))
SEED = int(os.environ.get("SEED", "1"))
HEADER = b"\0\0\0\0\1"


def exchange(command, requests):
    lines = [json.dumps(request).encode() for request in requests]
    responses = subprocess.run(command, input=b"\n".join(lines), stdout=subprocess.PIPE, check=True).stdout.splitlines()
    assert len(responses) == len(lines)
    return [json.loads(line) for line in responses]


def ours(kind, requests):
    return exchange([BUILD / "tests/registry/schema_tool"], ({"type": kind, **request} for request in requests))


def framed(payload):
    return b64encode(HEADER + payload).decode()


def unframed(record):
    assert isinstance(record, str), record
    assert b64decode(record).startswith(HEADER)
    return b64decode(record)[len(HEADER):]
