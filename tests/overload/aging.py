"""Gives a cluster in seconds what a real one collects in weeks."""
import itertools
import uuid

import wire
from load import wait_until
from schema_codec import Request

PARTITIONS = 12  # partitions that each group commits
WINDOW = 50  # requests in flight


def pipeline(client, requests):
    """Yields the responses. All requests are of one API and version."""
    requests = iter(requests)
    while window := list(itertools.islice(requests, WINDOW)):
        for request in window:
            client.send_request(request)
        for later in reversed(range(len(window))):
            yield window[0].decode(client.receive(later))


def commit_request(group, topic, offset, partitions=PARTITIONS):
    return Request("OffsetCommit", 7, group_id=group, topics=[
        {"name": topic, "partitions": [{"partition_index": p, "committed_offset": offset} for p in range(partitions)]}])


def coordinators(cluster, groups):
    """Returns a dict from each node id to the groups that the node coordinates."""
    def find(some):
        found = client.request("FindCoordinator", 4, coordinator_keys=some)["coordinators"]
        return all(each["error_code"] == wire.NONE for each in found) and found
    by_node = {}
    with cluster.brokers[0].connect(60) as client:
        for first in range(0, len(groups), 1000):
            for found in wait_until("the coordinators", lambda first=first: find(groups[first:first + 1000])):
                by_node.setdefault(found["node_id"], []).append(found["key"])
    return by_node


def commit(cluster, topic, groups, offsets=(0,), partitions=PARTITIONS):
    for node, its_groups in coordinators(cluster, groups).items():
        with cluster.broker(node).connect(60) as client:
            pending = list(itertools.product(its_groups, offsets))

            def commit_pending(client=client, pending=pending):
                responses = list(pipeline(client, (commit_request(group, topic, offset, partitions) for group, offset in pending)))
                pending[:] = [each for each, response in zip(pending, responses, strict=True) if response["topics"][0]["partitions"][0]["error_code"]]
                return not pending
            wait_until("the commits", commit_pending)


def add_finished_groups(cluster, topic, count, partitions=PARTITIONS):
    commit(cluster, topic, [f"report-{uuid.UUID(int=number)}" for number in range(count)], partitions=partitions)


def add_commits(cluster, topic, count):
    """Adds offset commits of 25 services, which lengthen the coordinators' logs."""
    commit(cluster, topic, [f"service-{number}" for number in range(25)], [0] * (count // 25))


def add_producers(cluster, topic, count):
    """Adds producers that each write one record to partition 0. With a small segment size, that makes many segments."""
    with cluster.brokers[0].connect(60) as client:
        leader = client.metadata(topic)["partitions"][0]["leader"]
    with cluster.broker(leader).connect(60) as client:
        requests = (wire.produce_request(topic, 0, wire.batch([b"x" * 30], (1 << 32 | number, 0, 0)), timeout_ms=60000) for number in range(count))
        assert {wire.produce_result(response)[0] for response in pipeline(client, requests)} == {wire.NONE}
