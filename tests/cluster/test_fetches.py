"""The broker keeps the partitions of a fetch without a session for its connection. That must not show in any response."""
import random

import wire
from load import wait_until
from mirrors import admin_of

SIZES = {"a": 30, "b": 12}
OPEN = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}


def request(order, offsets, limit):
    topics = []
    for topic, index in order:
        if not topics or topics[-1]["topic"] != topic:
            topics.append({"topic": topic, "partitions": []})
        topics[-1]["partitions"].append({"partition": index, "fetch_offset": offsets[topic, index], "partition_max_bytes": 1000})
    return {"topics": topics, "max_bytes": limit, "max_wait_ms": 0}


def test_a_connection_gets_what_a_new_one_would(bench):
    bench.start(cluster := bench.cluster(1, OPEN))
    broker, admin, rng = cluster.broker(1), admin_of(cluster), random.Random(1)
    everything = [(topic, index) for topic, count in SIZES.items() for index in range(count)]
    offsets, order, errors = dict.fromkeys(everything, 0), list(everything), set()

    def create(topic):
        admin("topic", "create", topic, "-p", str(SIZES[topic]))
        wait_until("its logs", lambda: not any(producer.end_offset(topic, index)[0] for index in range(SIZES[topic])))

    def recreate():
        admin("topic", "rm", "b", "--yes")
        create("b")
    events = {100: lambda: admin("acl", "deny", "User:*", "read", "topic:b", "--yes"), 150: lambda: admin("acl", "rm", "deny", "User:*", "read", "topic:b", "--yes"),
              200: lambda: admin("topic", "trim", "a", "--before-offset", "end", "--yes"), 300: recreate}
    with broker.connect() as producer, broker.connect() as kept:
        for topic in SIZES:
            create(topic)
        for step in range(400):
            events.get(step, lambda: None)()
            for topic, index in rng.sample(everything, rng.choice([0, 0, 1, 3])):
                producer.produce(topic, index, wire.batch([bytes(100)]))
            match rng.randrange(12):
                case 0:
                    order = rng.sample(everything, rng.randint(10, len(everything)))
                case 1:
                    order = sorted({*order, rng.choice(everything)} - {rng.choice(order)})
                case 2:
                    order = [*order, order[0]]
                case 3:
                    offsets[rng.choice(everything)] = rng.randrange(4)
            order = order[1:] + order[:1]
            fields = request(order, offsets, rng.choice([200, 1 << 20])) | {"isolation_level": step // 70 % 2}
            with broker.connect() as new:
                response = kept.request("Fetch", version := 11 if step % 90 else 12, **fields)
                assert response == new.request("Fetch", version, **fields), step
            for topic in response["responses"]:
                for p in topic["partitions"]:
                    errors.add(p["error_code"])
                    if p["records"] or p["error_code"] == wire.OFFSET_OUT_OF_RANGE:
                        offsets[topic["topic"], p["partition_index"]] = producer.end_offset(topic["topic"], p["partition_index"])[1]
    assert errors == {wire.NONE, wire.OFFSET_OUT_OF_RANGE, 29}  # the last is TOPIC_AUTHORIZATION_FAILED
