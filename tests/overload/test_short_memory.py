"""An HTTP query whose memory runs out responds in full or fails. It never cuts a response short."""
import json
import os
import re
import subprocess
import uuid

import pytest
from aging import add_finished_groups
from claims import free_ports
from mirrors import admin_of
from programs import BUILD

QUERIES = {"/metrics": {}, "/api/v1/lag": {}, "/api/v1/status": {}, "/api/v1/topics": {}, "/api/v1/groups": {},
           "/api/v1/topic": {"name": "orders"}, "/api/v1/records": {"topic": "orders"}}
ORDERS = {"topic": "orders"}
# The list of clients is left out, because it changes from one query to the next.
MORE_QUERIES = {"/health": {}} | {f"/api/v1/{name}": {} for name in (
    "login", "overview", "quorum", "traffic", "contents", "subjects", "open-transactions", "transactions", "mirrors", "backups", "users", "acls", "quotas")} | {
    f"/api/v1/{name}": params for name, params in {
        "broker": {"id": "1"}, "configs": {"kind": "topic", "name": "orders"}, "search": ORDERS | {"text": "x"}, "subject": {"name": "orders-value"},
        "schema": {"id": "1"}, "group": {"name": f"report-{uuid.UUID(int=0)}"},
        "plan": {"change": json.dumps({"command": "topic rm", "operands": ["orders"]})}}.items()}
SAMPLES = 150  # how many of each query's allocations are failed, unless the run is long


def shape_of(value):
    if isinstance(value, dict):
        return {key: shape_of(item) for key, item in value.items()}
    return [shape_of(item) for item in value] if isinstance(value, list) else None


def contents(path, body):
    """Returns the part of a response that does not change from one query to the next."""
    if path != "/metrics":
        return shape_of(json.loads(body))
    assert body.endswith("\n")
    lines = [line for line in body.splitlines() if not line.startswith("#")]
    assert all(re.fullmatch(r'\w+(\{(\w+="[^"]*",?)+\})? \S+', line) for line in lines)
    return sorted(line.rpartition(" ")[0] for line in lines if "consumergroup" in line or "topic=" in line)


def admits_a_gap(body):
    return any(sign in body for sign in ("kvorum_consumergroup_scrape_complete 0", '"complete":false', '"errors":[{'))


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("path", [*QUERIES, *(pytest.param(path, marks=pytest.mark.long) for path in MORE_QUERIES)],
                         ids=lambda path: path.rpartition("/")[2])
def test_each_allocation_fails_in_turn(bench, long, tmp_path, note, path):
    (tmp_path / "bucket").mkdir()
    settings = {"offsets.topic.num.partitions": 1, "kvorum.registry.listener": f"127.0.0.1:{free_ports(1)[0]}"} | {
        "/api/v1/backups": {"kvorum.bucket.dir": tmp_path / "bucket"},
        "/api/v1/acls": {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
                         "kvorum.registry.listener": None}}.get(path, {})
    bench.start(cluster := bench.cluster(1, settings))
    admin_of(cluster)("topic", "create", "orders", "-p", "12")
    admin_of(cluster)("produce", "orders", lines=["x"] * 20)
    add_finished_groups(cluster, "orders", 20)
    if "subject" in path or "schema" in path:
        (tmp_path / "order.avsc").write_text('"long"')
        admin_of(cluster)("schema", "add", "orders-value", str(tmp_path / "order.avsc"))
    request = json.dumps({"path": path, "params": (QUERIES | MORE_QUERIES)[path], "client": {"bootstrap.servers": cluster.bootstrap()},
                          "memory_bytes": 64 << 20})

    def query(number):
        environment = {"LD_PRELOAD": f"{BUILD}/tests/overload/libfailing_malloc.so", "FAILING_ALLOCATION": str(number),
                       "ALLOCATIONS_FILE": str(tmp_path / "count")}
        done = subprocess.run([bench.binary, "http-query"], input=request, env=os.environ | environment, capture_output=True, text=True,
                              timeout=60, check=False)
        return done.stdout[3:] if done.returncode == 0 and done.stdout.startswith("200") else None
    whole = contents(path, query(0))
    count = int((tmp_path / "count").read_text())
    numbers = range(1, count + 1, 1 if long else count // SAMPLES + 1)
    bodies = {number: query(number) for number in numbers}
    cut = {number: body for number, body in bodies.items() if body is not None and contents(path, body) != whole and not admits_a_gap(body)}
    assert not cut, {number: body[:300] + " … " + body[-300:] for number, body in cut.items()}
    assert None in bodies.values()
    note(f"{len(numbers)} of {count} allocations failed, and {sum(body is None for body in bodies.values())} of them failed the query")
