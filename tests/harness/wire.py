"""Connections to a broker, record batches, and the pieces to build invalid requests. Valid ones come from schema_codec."""
import socket
import struct
import time

from schema_codec import Reader, Request, read_varint

PRODUCE, FETCH, LIST_OFFSETS, METADATA, OFFSET_COMMIT, FIND_COORDINATOR, API_VERSIONS = 0, 1, 2, 3, 8, 10, 18
CREATE_TOPICS, DELETE_TOPICS, INIT_PRODUCER_ID, HEARTBEAT, SYNC_GROUP, JOIN_GROUP, OFFSET_FETCH = 19, 20, 22, 12, 14, 11, 9

BATCH_HEADER_BYTES = 61

NONE = 0
OFFSET_OUT_OF_RANGE = 1
CORRUPT_MESSAGE = 2
UNKNOWN_TOPIC_OR_PARTITION = 3
LEADER_NOT_AVAILABLE = 5
NOT_LEADER_OR_FOLLOWER = 6
REQUEST_TIMED_OUT = 7
MESSAGE_TOO_LARGE = 10
COORDINATOR_LOAD_IN_PROGRESS = 14
COORDINATOR_NOT_AVAILABLE = 15
NOT_COORDINATOR = 16
NOT_ENOUGH_REPLICAS = 19
NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
TOPIC_AUTHORIZATION_FAILED = 29
UNSUPPORTED_VERSION = 35
TOPIC_ALREADY_EXISTS = 36
OUT_OF_ORDER_SEQUENCE_NUMBER = 45
DUPLICATE_SEQUENCE_NUMBER = 46
CONCURRENT_TRANSACTIONS = 51
KAFKA_STORAGE_ERROR = 56
UNKNOWN_PRODUCER_ID = 59
INVALID_RECORD = 87
UNKNOWN_TOPIC_ID = 100


def crc32c_table():
    table = []
    for n in range(256):
        for _ in range(8):
            n = (n >> 1) ^ (0x82F63B78 if n & 1 else 0)
        table.append(n)
    return table


CRC_TABLE = crc32c_table()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF


def varint(value):
    value = (value << 1) ^ (value >> 63)
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def string(text):
    if text is None:
        return struct.pack(">h", -1)
    data = text.encode()
    return struct.pack(">h", len(data)) + data


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


def batch(values, producer=(-1, -1, -1), magic=2, spoil_crc=False, key=None, attributes=0, timestamp=None):
    """A record batch v2; producer is id, epoch, first sequence. The value None is a tombstone."""
    def field(data):
        return varint(-1) if data is None else varint(len(data)) + data
    records = b""
    for delta, value in enumerate(values):
        body = b"\0" + varint(0) + varint(delta) + field(key) + field(value) + varint(0)
        records += varint(len(body)) + body
    now = timestamp or int(time.time() * 1000)
    tail = struct.pack(">hiqqqhii", attributes, len(values) - 1, now, now, producer[0], producer[1], producer[2], len(values)) + records
    crc = crc32c(tail) ^ (1 if spoil_crc else 0)
    return struct.pack(">qiibI", 0, 9 + len(tail), -1, magic, crc) + tail


def values(records):
    """(offset, value) of every record in uncompressed batches. A truncated batch at the end is left out."""
    return ((offset, value) for offset, _, value in keyed_values(records))


def keyed_values(records):
    """Like values, with (offset, key, value). A null field is empty."""
    def number():
        zigzag = read_varint(reader)
        return (zigzag >> 1) ^ -(zigzag & 1)

    def field():
        return reader.bytes(max(0, number()))
    at = 0
    while at + BATCH_HEADER_BYTES <= len(records):
        base, size = struct.unpack_from(">qi", records, at)
        if at + 12 + size > len(records):
            return
        reader = Reader(records[at + BATCH_HEADER_BYTES - 4:at + 12 + size])
        for _ in range(reader.take(">i")):
            _size, _attributes, _timestamp, delta = number(), reader.take("b"), number(), number()
            key, value = field(), field()
            for _ in range(2 * number()):  # headers
                field()
            yield base + delta, key, value
        at += 12 + size


def frame(key, version, body, correlation_id, client_id="faults"):
    data = struct.pack(">hhi", key, version, correlation_id) + string(client_id) + body
    return struct.pack(">i", len(data)) + data


def produce_request(topic, partition, records, acks=-1, timeout_ms=5000, transactional_id=None):
    return Request("Produce", 3, transactional_id=transactional_id, acks=acks, timeout_ms=timeout_ms,
                   topic_data=[{"name": topic, "partition_data": [{"index": partition, "records": records}]}])


def produce_result(response):
    """(error, base offset) of the only partition."""
    (topic,) = response["responses"]
    (partition,) = topic["partition_responses"]
    return partition["error_code"], partition["base_offset"]


def fetch_request(topic, partition, offset, max_wait_ms=100, size=1 << 20, min_bytes=1):
    return Request("Fetch", 4, max_wait_ms=max_wait_ms, min_bytes=min_bytes, max_bytes=size, topics=[
        {"topic": topic, "partitions": [{"partition": partition, "fetch_offset": offset, "partition_max_bytes": size}]}])


def fetch_result(response):
    """(error, high watermark, records) of the only partition."""
    (topic,) = response["responses"]
    (partition,) = topic["partitions"]
    return partition["error_code"], partition["high_watermark"], partition["records"] or b""


def create_topic_request(topic, partitions=-1, factor=-1, configs=None, assignments=None, timeout_ms=10000):
    return Request("CreateTopics", 2, timeout_ms=timeout_ms, topics=[{
        "name": topic, "num_partitions": -1 if assignments else partitions, "replication_factor": -1 if assignments else factor,
        "assignments": [{"partition_index": i, "broker_ids": nodes} for i, nodes in enumerate(assignments or [])],
        "configs": [{"name": name, "value": value} for name, value in (configs or {}).items()]}])


class Closed(Exception):
    """The broker closed the connection."""


class Connection:
    client_id = "faults"

    def __init__(self, port, timeout=15, host="127.0.0.1", tls=None):
        """tls is an ssl.SSLContext."""
        self.socket = socket.create_connection((host, port), timeout)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.number = 0
        self.sent = None

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send_raw(self, data):
        self.socket.sendall(data)

    def send(self, key, version, body):
        self.number += 1
        self.socket.sendall(frame(key, version, body, self.number, self.client_id))

    def receive_exactly(self, size):
        data = bytearray()  # TLS delivers 16 KB at a time, so copying all of it each time would take minutes
        while len(data) < size:
            try:
                part = self.socket.recv(min(size - len(data), 65536))
            except ConnectionResetError:
                part = b""
            if not part:
                raise Closed()
            data += part
        return bytes(data)

    def receive(self, later=0):
        """Receives a response. `later` is the number of requests that were sent after the one that it answers."""
        size = struct.unpack(">i", self.receive_exactly(4))[0]
        reader = Reader(self.receive_exactly(size))
        number = reader.take(">i")
        if number != self.number - later:
            raise AssertionError(f"answer {number} to request {self.number - later}")
        return reader

    def call(self, key, version, body):
        self.send(key, version, body)
        return self.receive()

    def closed(self, timeout):
        """Whether the broker closes this connection within the time; what it says before counts as an answer."""
        self.socket.settimeout(timeout)
        try:
            return self.socket.recv(1) == b""
        except ConnectionResetError:
            return True
        except TimeoutError:
            return False

    def send_request(self, request):
        self.sent = request
        self.send(request.key, request.version, request.body)

    def receive_response(self):
        """Of the request that send_request sent last."""
        return self.sent.decode(self.receive())

    def request(self, api, version=None, /, **fields):
        """In the newest version by default."""
        self.send_request(Request(api, version, **fields))
        return self.receive_response()

    def api_versions(self):
        response = self.request("ApiVersions", 0)
        return response["error_code"], [(k["api_key"], k["min_version"], k["max_version"]) for k in response["api_keys"]]

    def find_coordinator(self, group):
        """(error, node)"""
        response = self.request("FindCoordinator", 0, key=group)
        return response["error_code"], response["node_id"]

    def delete_topic(self, topic, timeout_ms=10000):
        return self.request("DeleteTopics", 1, topic_names=[topic], timeout_ms=timeout_ms)["responses"][0]["error_code"]

    def metadata(self, topic, create=True):
        """{"controller", "partitions": {index: {"leader", "replicas", "isr", "error"}}, "epochs": {index: leader epoch}}"""
        response = self.request("Metadata", 7, topics=[{"name": topic}], allow_auto_topic_creation=create)
        (found,) = response["topics"]
        partitions = {p["partition_index"]: p for p in found["partitions"]}
        return {"controller": response["controller_id"], "error": found["error_code"],
                "partitions": {i: {"leader": p["leader_id"], "replicas": p["replica_nodes"], "isr": p["isr_nodes"],
                                   "error": p["error_code"]} for i, p in partitions.items()},
                "epochs": {i: p["leader_epoch"] for i, p in partitions.items()}}

    def create_topic(self, *arguments, **options):
        """(error, message). The arguments are those of create_topic_request."""
        self.send_create_topic(*arguments, **options)
        return self.receive_create_topic()

    def send_create_topic(self, *arguments, **options):
        self.send_request(create_topic_request(*arguments, **options))

    def receive_create_topic(self):
        topic = self.receive_response()["topics"][0]
        return topic["error_code"], topic["error_message"]

    def send_produce(self, *arguments, **options):
        self.send_request(produce_request(*arguments, **options))

    def receive_produce(self):
        return produce_result(self.receive_response())

    def produce(self, *arguments, **options):
        """(error, base offset). The arguments are those of produce_request."""
        self.send_produce(*arguments, **options)
        return self.receive_produce()

    def fetch(self, topic, partition, offset, size=1 << 20):
        """(error, high watermark, bytes)"""
        self.send_request(fetch_request(topic, partition, offset, size=size, min_bytes=0))
        return fetch_result(self.receive_response())

    def end_offset(self, topic, partition):
        """(error, offset)"""
        response = self.request("ListOffsets", 1, replica_id=-1, topics=[
            {"name": topic, "partitions": [{"partition_index": partition, "timestamp": -1}]}])
        found = response["topics"][0]["partitions"][0]
        return found["error_code"], found["offset"]

    def init_producer_id(self, transactional_id=None, timeout_ms=60000):
        """(error, id, epoch)"""
        response = self.request("InitProducerId", 0, transactional_id=transactional_id, transaction_timeout_ms=timeout_ms)
        return response["error_code"], response["producer_id"], response["producer_epoch"]
