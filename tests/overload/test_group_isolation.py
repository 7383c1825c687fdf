"""The application that fills a coordinator's budget is the one that is refused, and status names it."""
import random
import string
import struct
import time
import uuid
from contextlib import ExitStack

import crowd
import pytest
import wire
from load import wait_until
from schema_codec import Request
from test_fetch_isolation import SAMPLES, Innocent, create, named, send_as

SMALL = {"kvorum.memory.max.bytes": 16 << 20, "offsets.topic.num.partitions": 6}
REFUSED = wire.COORDINATOR_NOT_AVAILABLE
OFFSET_COMMIT, SHARE_SESSION_LIMIT_REACHED = 8, 133


def uuid_name():
    return str(uuid.uuid4())


def letters_name():
    """Such names have nothing in common."""
    return "".join(random.choices(string.ascii_letters, k=20))


def commit_frame(group, client_id, partitions=1):
    offsets = wire.array([struct.pack(">iqh", p, 1, 0) for p in range(partitions)])
    return crowd.frame(OFFSET_COMMIT, 5, wire.string(group) + struct.pack(">ih", -1, 0) + wire.array([wire.string("t") + offsets]), client_id)


def last_error(c):
    return struct.unpack(">h", c.receive_exactly(struct.unpack(">i", c.receive_exactly(4))[0])[-2:])[0]


def commit(c, group, client_id):
    c.send_raw(commit_frame(group, client_id))
    return last_error(c)


def flood(broker, name, partitions, width):
    """Commits for new groups until the broker takes no more. Returns how many it took."""
    taken = 0
    with ExitStack() as stack:
        connections = [stack.enter_context(broker.connect(120)) for _ in range(width)]
        while True:
            for c in connections:
                c.send_raw(b"".join(commit_frame(name(), "careless", partitions) for _ in range(16)))
            errors = [last_error(c) for c in connections for _ in range(16)]
            taken += errors.count(wire.NONE)
            assert taken < 100000, "the memory is no bound"
            if set(errors) <= {REFUSED, wire.NOT_COORDINATOR}:
                return taken


def coordinator(cluster, group):
    """The broker that has loaded the group, or None."""
    for broker in (b for b in cluster.brokers if b.alive()):
        with broker.connect(60) as c:
            c.find_coordinator(group)
            if c.request("OffsetFetch", 5, group_id=group, topics=[])["error_code"] == wire.NONE:
                return broker
    return None


def wait_loaded(cluster):
    """Returns the coordinators. These six ids are in six partitions."""
    return {wait_until("the coordinators have loaded", lambda g=g: coordinator(cluster, g), 120) for g in "012345"}


def join_request(group, member_id="", protocols=(("range", b""),), version=3):
    return Request("JoinGroup", version, group_id=group, session_timeout_ms=300000, rebalance_timeout_ms=300000, member_id=member_id,
                   protocol_type="consumer", protocols=[{"name": name, "metadata": data} for name, data in protocols])


def check_new_groups(cluster, prefix):
    """Another application, of the same user and at the same address, starts a group of each kind."""
    joins = {"ConsumerGroupHeartbeat": {"rebalance_timeout_ms": 60000, "topic_partitions": [], "subscribed_topic_names": ["t"]},
             "ShareGroupHeartbeat": {"subscribed_topic_names": ["t"]},
             "StreamsGroupHeartbeat": {"rebalance_timeout_ms": 60000, "process_id": "p", "client_tags": [],
                                       "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": ["t"]}]},
                                       "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}}

    def connect(group):
        return wait_until("a coordinator", lambda: coordinator(cluster, group), 120).connect(60)
    with connect(prefix) as c:
        c.send_request(join_request(prefix))
        joined = c.receive_response()
        assert joined["error_code"] == wire.NONE
        member = {"group_id": prefix, "member_id": joined["member_id"]}
        plan = [{"member_id": joined["member_id"], "assignment": b"all"}]
        assert c.request("SyncGroup", 3, **member, generation_id=joined["generation_id"], assignments=plan)["assignment"] == b"all"
        done = c.request("OffsetCommit", 7, **member, generation_id_or_member_epoch=joined["generation_id"],
                         topics=[{"name": "t", "partitions": [{"partition_index": 0}]}])
        assert done["topics"][0]["partitions"][0]["error_code"] == wire.NONE
    for api, fields in joins.items():
        with connect(prefix + api) as c:
            assert c.request(api, group_id=prefix + api, member_id="m", **fields)["error_code"] == wire.NONE, api


class Committer(Innocent):
    """A well-behaved client that also commits offsets, in a new group for each window."""

    def p99_ms(self):
        times = []
        while len(times) < SAMPLES and sum(times) < 8:
            began = time.monotonic()
            assert commit(self.consumer, f"innocent-{self.offset}", "innocent") == wire.NONE
            times.append(time.monotonic() - began)
        return max(sorted(times)[len(times) * 99 // 100] * 1000, super().p99_ms())


@pytest.mark.alone
def test_throw_away_groups(bench, new_cluster, long, note):
    """One application commits an offset for one random group id after the other."""
    cluster = new_cluster(1, SMALL | {"kvorum.memory.max.bytes": 256 << 20} if long else SMALL)
    broker = cluster.broker(1)
    with ExitStack() as stack:
        create(stack.enter_context(broker.connect(120)), "t", 1)
        wait_loaded(cluster)
        innocent = Committer(stack, broker)
        taken = flood(broker, uuid_name, 1, 16)
        assert taken > (58000 if long else 3500)
        check_new_groups(cluster, "billing")
        retrying = crowd.Crowd(bench.tool("../overload/crowd"), broker, 4, [commit_frame(uuid_name(), "careless") for _ in range(20)])
        bench.others.append(retrying)
        wait_until("the application retries", lambda: retrying.figures()["answers"] > 0)
        note(f"{taken} groups; {innocent.check()}")
        assert 'client_id="careless"' in named(bench, cluster, "group_memory")


@pytest.mark.parametrize("name", [uuid_name, letters_name])
def test_throw_away_groups_after_failover(bench, new_cluster, name):
    """Two brokers load far more than their limit, and then the third restarts. The application is always the first to return."""
    cluster = new_cluster(3, {**SMALL, "auto.leader.rebalance.enable": "false"})
    with cluster.broker(1).connect(120) as c:
        assert c.create_topic("t", 100, 1, timeout_ms=120000)[0] == wire.NONE

    def flood_all():
        return sum(flood(b, name, 100, 4) for b in wait_loaded(cluster))
    taken = flood_all()
    cluster.broker(3).kill()
    assert taken + flood_all() < 2700, "about 800 fit on each broker"
    check_new_groups(cluster, "billing")
    cluster.broker(3).start()
    wait_until("the broker has caught up", lambda: in_sync(cluster.broker(1)), 120)
    cluster.broker(2).kill()
    flood_all()
    check_new_groups(cluster, "shipping")
    assert 'client_id="careless"' in named(bench, cluster, "group_memory")


def in_sync(broker):
    with broker.connect(60, "admin") as c:
        (topic,) = c.request("Metadata", 9, topics=[{"name": "__consumer_offsets"}])["topics"]
    return all(len(p["isr_nodes"]) == 3 for p in topic["partitions"])


def test_wide_group(new_cluster):
    """300 classic members subscribe to 1,000 topics with two assignors, at the default settings. They rebalance after a restart too."""
    cluster = new_cluster(1)
    broker = cluster.broker(1)
    subscription = struct.pack(">h", 0) + wire.array([wire.string(f"{i:030}") for i in range(1000)]) + struct.pack(">i", -1)
    protocols = [("range", subscription), ("cooperative-sticky", subscription)]

    def rebalance(ids, user_data):
        with ExitStack() as stack:
            members = {member: stack.enter_context(broker.connect(120)) for member in ids}
            for member, c in members.items():
                c.send_request(join_request("wide", member, [(name, data + user_data) for name, data in protocols], 5))
            joined = {member: c.receive_response() for member, c in members.items()}
            assert {j["error_code"] for j in joined.values()} == {wire.NONE}
            for member, c in members.items():
                plan = [{"member_id": m["member_id"], "assignment": m["member_id"].encode()} for m in joined[member]["members"]]
                c.send_request(Request("SyncGroup", 3, group_id="wide", member_id=member, generation_id=joined[member]["generation_id"],
                                       assignments=plan))
            assert [c.receive_response()["assignment"].decode() for c in members.values()] == ids

    with wait_until("a coordinator", lambda: coordinator(cluster, "wide"), 120).connect(120) as c:
        def join(member_id=""):
            c.send_request(join_request("wide", member_id, protocols, 5))
            return c.receive_response()["member_id"]
        # After its first generation, a group waits for all who have got an id.
        ids = [join(join())] + [join() for _ in range(299)]
    rebalance(ids, b"1")
    broker.kill()
    broker.start()
    wait_until("the restart", lambda: restarted(cluster), 120)
    rebalance(ids, b"2")
    with broker.connect(120) as c:
        (group,) = c.request("DescribeGroups", 4, groups=["wide"])["groups"]
    assert (group["group_state"], len(group["members"])) == ("Stable", 300)


def restarted(cluster):
    try:
        return coordinator(cluster, "wide")
    except (OSError, wire.Closed):
        return None


def test_unused_member_ids(new_cluster):
    """A client in a restart loop never returns with the member id that it was given."""
    cluster = new_cluster(1, {"offsets.topic.num.partitions": 1})
    looping = join_request("looping", version=5)
    with wait_until("a coordinator", lambda: coordinator(cluster, "looping"), 120).connect(120) as c:
        create(c, "t", 1)
        for _ in range(201):
            c.send_raw(crowd.frame(looping.key, looping.version, looping.body) * 100)
            for _ in range(100):
                last_error(c)
        c.send_request(looping)
        assert c.receive_response()["error_code"] == REFUSED
    check_new_groups(cluster, "billing")


def test_throw_away_share_groups(bench, new_cluster):
    """The delivery state of abandoned share groups never expires."""
    cluster = new_cluster(1, {**SMALL, "share.coordinator.state.topic.num.partitions": 1})
    topics = [{"topic_name": "t", "partitions": [{"partition_index": p} for p in range(50)]}]
    with cluster.broker(1).connect(120) as c:
        def start(group):
            response = c.request("AlterShareGroupOffsets", group_id=group, topics=topics)
            return not response["error_code"] and not any(p["error_code"] for t in response["responses"] for p in t["partitions"])
        create(c, "t", 50)
        wait_loaded(cluster)
        wait_until("the first group", lambda: start("first"), 120)
        assert not all(start("job-" + uuid_name()) for _ in range(200))
        assert start("billing")
    assert 'group="job-' in named(bench, cluster, "share_memory")


@pytest.mark.layouts(["combined-plaintext", "separate-mtls"])
def test_hoarded_share_sessions(bench, new_cluster):
    """One application opens share sessions and closes none."""
    cluster = new_cluster(1)
    with cluster.broker(1).connect(120) as c:
        def open_session(client_id, number):
            send_as(c, client_id, Request("ShareFetch", 1, group_id=client_id, member_id=f"{number:021}A", share_session_epoch=0))
            return c.receive_response()["error_code"]
        assert {open_session("careless", i) for i in range(2001)} == {wire.NONE, SHARE_SESSION_LIMIT_REACHED}
        assert open_session("billing", 0) == wire.NONE
    assert 'client_id="careless"' in named(bench, cluster, "share_sessions")
