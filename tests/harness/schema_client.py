"""Sends any request in any version, as dictionaries with the field names of proto/kafka/schema.

Fields that a version lacks are dropped, and missing ones take their default. Tagged fields are read but not written.
"""
import json
import struct
from pathlib import Path

import wire
from kw_schema import Schema

ROOT = Path(__file__).resolve().parents[2]
APIS = {s.api["name"]: s for s in map(Schema, (ROOT / "proto/kafka/schema").glob("*.kw")) if s.api}
NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d"}
EMPTY = {"uuid": bytes(16), "string": "", "bytes": b"", "records": b""}


def versions(api):
    known = APIS[api].api["versions"]
    return range(known.low, known.high + 1)


def write_varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + write_varint(number >> 7)


def read_varint(reader):
    byte = reader.take("B")
    return byte if byte < 128 else byte & 127 | read_varint(reader) << 7


def default(field):
    if field.default:
        return json.loads(field.default)
    return [] if field.array else EMPTY.get(field.base, 0)


class Codec:
    def __init__(self, api, version):
        since = APIS[api].api["flexible"]
        self.version, self.flexible = version, since is not None and version >= since

    def fields(self, layout):
        """A struct that two fields share carries the versions of the first."""
        return [f for f in layout.untagged() if f.versions.covers(layout.versions) or f.versions.low <= self.version <= f.versions.high]

    def write_size(self, value, form):
        size = -1 if value is None else len(value)
        return write_varint(size + 1) if self.flexible else struct.pack(form, size)

    def write_item(self, field, value):
        if field.pointer:
            return b"\1" + self.write(field.struct, value) if value else b"\xff"
        if field.is_struct:
            return self.write(field.struct, value)
        if field.base in NUMBERS:
            return struct.pack(NUMBERS[field.base], value)
        if field.base == "uuid":
            return value
        data = value.encode() if isinstance(value, str) else value
        return self.write_size(data, ">h" if field.base == "string" else ">i") + (data or b"")

    def write(self, layout, values):
        assert set(values) <= {f.name for f in layout.fields}, f"{layout.stem} lacks one of {list(values)}"
        data = b""
        for field in self.fields(layout):
            value = values.get(field.name, default(field))
            if field.array:
                data += self.write_size(value, ">i") + b"".join(self.write_item(field, item) for item in value or [])
            else:
                data += self.write_item(field, value)
        return data + b"\0" * self.flexible

    def read_size(self, reader, form):
        return read_varint(reader) - 1 if self.flexible else reader.take(form)

    def read_item(self, reader, field):
        if field.is_struct:
            return None if field.pointer and reader.take("b") < 0 else self.read(reader, field.struct)
        if field.base in NUMBERS:
            return reader.take(NUMBERS[field.base])
        size = 16 if field.base == "uuid" else self.read_size(reader, ">h" if field.base == "string" else ">i")
        if size < 0:
            return None
        return reader.bytes(size).decode() if field.base == "string" else reader.bytes(size)

    def read_field(self, reader, field):
        if field.array:
            return [self.read_item(reader, field) for _ in range(self.read_size(reader, ">i"))]
        return self.read_item(reader, field)

    def read(self, reader, layout):
        values = {f.name: self.read_field(reader, f) for f in self.fields(layout)}
        for _ in range(read_varint(reader) if self.flexible else 0):
            tag = read_varint(reader)
            data = wire.Reader(reader.bytes(read_varint(reader)))
            values |= {f.name: self.read_field(data, f) for f in layout.tagged() if f.tag == tag}
        return values


class Client(wire.Connection):
    def __init__(self, port, user=None, password=None, host="127.0.0.1", timeout=90, tls=None):
        """With a user, logs in by SASL PLAIN."""
        super().__init__(port, timeout, host, tls)
        if user:
            assert self.request("SaslHandshake", mechanism="PLAIN")["error_code"] == 0
            assert self.request("SaslAuthenticate", auth_bytes=f"\0{user}\0{password}")["error_code"] == 0

    def request(self, api, version=None, /, **fields):
        """In the newest version by default."""
        codec = Codec(api, versions(api)[-1] if version is None else version)
        request, response = APIS[api].messages
        reader = self.call(APIS[api].api["key"], codec.version, b"\0" * codec.flexible + codec.write(request.root, fields))
        if codec.flexible and api != "ApiVersions":
            assert read_varint(reader) == 0
        return codec.read(reader, response.root)


def leaves(value, name=""):
    """(field name, value) of everything in a response."""
    if isinstance(value, dict):
        return [leaf for key, item in value.items() for leaf in leaves(item, key)]
    if isinstance(value, list):
        return [leaf for item in value for leaf in leaves(item, name)]
    return [(name, value)]


def errors(response):
    return {value for name, value in leaves(response) if name.endswith("error_code") and value}
