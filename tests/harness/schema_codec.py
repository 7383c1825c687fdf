"""Encodes any request and decodes its response, as dictionaries with the field names of proto/kafka/schema.

Fields that a version lacks are dropped, and missing ones take their default. Tagged fields are read but not written.
"""
import functools
import json
import struct
from pathlib import Path

from kw_schema import Schema

ROOT = Path(__file__).resolve().parents[2]
APIS = {s.api["name"]: s for s in map(Schema, (ROOT / "proto/kafka/schema").glob("*.kw")) if s.api}
NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d"}
EMPTY = {"uuid": bytes(16), "string": "", "bytes": b"", "records": b""}


class Reader:
    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, form):
        size = struct.calcsize(form)
        value = struct.unpack_from(form, self.data, self.at)
        self.at += size
        return value[0]

    def bytes(self, size):
        self.at += size
        if self.at > len(self.data):
            raise struct.error(f"{size} bytes wanted, up to {self.at} of {len(self.data)}")
        return self.data[self.at - size:self.at]

    def string(self):
        size = self.take(">h")
        return None if size < 0 else self.bytes(size).decode()

    def array(self, read):
        return [read() for _ in range(max(0, self.take(">i")))]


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


@functools.cache
def fields_of(layout, version):
    """A struct that two fields share carries the versions of the first."""
    return [f for f in layout.untagged() if f.versions.covers(layout.versions) or f.versions.low <= version <= f.versions.high]


class Codec:
    def __init__(self, api, version):
        since = APIS[api].api["flexible"]
        self.version, self.flexible = version, since is not None and version >= since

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
        for field in fields_of(layout, self.version):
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
        values = {f.name: self.read_field(reader, f) for f in fields_of(layout, self.version)}
        for _ in range(read_varint(reader) if self.flexible else 0):
            tag = read_varint(reader)
            data = Reader(reader.bytes(read_varint(reader)))
            values |= {f.name: self.read_field(data, f) for f in layout.tagged() if f.tag == tag}
        return values


class Request:
    """In the newest version by default. The body starts after the header's client id."""

    def __init__(self, api, version=None, /, **fields):
        self.api, self.key = api, APIS[api].api["key"]
        self.codec = Codec(api, versions(api)[-1] if version is None else version)
        self.version = self.codec.version
        self.body = b"\0" * self.codec.flexible + self.codec.write(APIS[api].messages[0].root, fields)

    def decode(self, reader):
        """The response, from after its correlation id."""
        if self.codec.flexible and self.api != "ApiVersions":
            assert read_varint(reader) == 0
        return self.codec.read(reader, APIS[self.api].messages[1].root)
