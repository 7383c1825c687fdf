"""The two clusters, and the events that all scripts on a cluster share."""
import itertools
import signal
import threading
import time

import wire
from brokers import Cluster
from load import wait_until
from needs import need
from programs import ROOT
from schema_client import errors

BROKERS = (1, 2, 3)
INTERNAL = ("__consumer_offsets", "__transaction_state")
SHARED = (*INTERNAL, "barrier")
HOURS_MS = 4 * 3600 * 1000
PATIENCE_S = 180
TOPIC, SET = 2, 0

# Both clusters get these, so that nothing happens unless a step causes it.
SETTINGS = {
    "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
    "num.partitions": 1, "default.replication.factor": 3, "min.insync.replicas": 2,
    "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0, "group.max.session.timeout.ms": HOURS_MS, "transaction.max.timeout.ms": HOURS_MS,
    "group.consumer.session.timeout.ms": HOURS_MS, "group.consumer.max.session.timeout.ms": HOURS_MS,
    "group.consumer.assignment.interval.ms": 0, "connections.max.idle.ms": HOURS_MS, "offsets.retention.check.interval.ms": HOURS_MS,
    "log.cleaner.backoff.ms": 500, "log.cleaner.dedupe.buffer.size": 2 << 20, "log.index.size.max.bytes": 65536,
    "max.incremental.fetch.session.cache.slots": 10000, "replica.fetch.wait.max.ms": 300,
    "replica.lag.time.max.ms": 120000, "num.network.threads": 2, "num.io.threads": 2}
KVORUM_SETTINGS = {"broker.session.timeout.ms": 60000, "controller.quorum.fetch.timeout.ms": 20000}
KAFKA_SETTINGS = {
    "controller.listener.names": "CONTROLLER", "broker.session.timeout.ms": 20000, "log.initial.task.delay.ms": 100,
    "group.consumer.assignor.offload.enable": "false", "replica.fetch.backoff.ms": 100,
    "offsets.commit.timeout.ms": 120000, "request.timeout.ms": 120000,
    "log.flush.start.offset.checkpoint.interval.ms": 2000, "replica.high.watermark.checkpoint.interval.ms": 2000}


def key_for(name, broker):
    """A group id or transactional id that starts with the name, and whose preferred coordinator is that broker."""
    for key in (name + letter for letter in "abcdefgh"):
        code = 0
        for character in key:
            code = (31 * code + ord(character)) & 0xFFFFFFFF
        if (code & 0x7FFFFFFF) % len(BROKERS) == broker - 1 == abs(code - (code >> 31 << 32)) % len(BROKERS):
            return key
    return key_for(name + "x", broker)


class Target:
    """A running cluster. Broker 1 never stops."""

    def __init__(self, cluster, checkpoint_s=0):
        self.cluster, self.checkpoint_s = cluster, checkpoint_s
        self.live = list(BROKERS)
        self.numbers = itertools.count()  # of the scripts that have run here
        self.turn, self.changes_started, self.changes_shown = threading.Condition(), 0, 0
        self.coordinators, self.former_coordinators = {}, {}  # by preferred coordinator
        wait_until("all brokers have registered", self.has_settled, 2 * PATIENCE_S, 0.5)
        placed = [BROKERS[i:] + BROKERS[:i] for i in range(len(BROKERS))]
        with self.connect(1) as client:
            for name in SHARED:
                error = client.create_topic(name, assignments=placed, configs={"cleanup.policy": "compact"}, timeout_ms=60000)
                assert error[0] == 0, error
        self.settle()

    def connect(self, broker):
        return self.cluster.broker(broker).connect(PATIENCE_S)

    def request(self, broker, api, version, /, **fields):
        with self.connect(broker) as client:
            return client.request(api, version, **fields)

    def is_in_sync(self, partition):
        """Whether its live replicas, and no others, are."""
        live = set(partition["replica_nodes"]) & set(self.live)
        return set(partition["isr_nodes"]) == live and (partition["leader_id"] in live or not live)

    def has_settled(self):
        """Every live broker lists the live brokers, and the shared topics are in sync. Scripts wait for their own topics."""
        for broker in self.live:
            assert self.cluster.broker(broker).alive(), f"broker {broker} has exited"
            try:
                found = self.request(broker, "Metadata", 12, topics=[{"name": name} for name in SHARED], allow_auto_topic_creation=False)
            except (OSError, wire.Closed):
                return False
            if sorted(b["node_id"] for b in found["brokers"]) != self.live or not all(
                    self.is_in_sync(p) for topic in found["topics"] for p in topic["partitions"]):
                return False
        return True

    def barrier(self, request):
        """Returns when every live broker has acted on all earlier changes of the metadata.

        Kafka shows a change before it acts on it, but finishes one before it shows the next. So this makes two."""
        resource = {"resource_type": TOPIC, "resource_name": "barrier"}

        def shown(broker):
            (result,) = request(broker, "DescribeConfigs", 4, resources=[resource | {"configuration_keys": ["retention.bytes"]}])["results"]
            return int(result["configs"][0]["value"]) if result["configs"] else -1

        def change(number):
            config = {"name": "retention.bytes", "config_operation": SET, "value": str(number)}
            assert not errors(request(1, "IncrementalAlterConfigs", 1, resources=[resource | {"configs": [config]}]))
            for broker in self.live:
                wait_until(f"broker {broker} has the metadata", lambda b=broker: shown(b) >= number, PATIENCE_S, 0.05)
        wanted = self.changes_started + 2  # scripts that wait together share the changes
        while True:
            with self.turn:
                self.turn.wait_for(lambda: self.changes_shown >= wanted or self.changes_shown == self.changes_started)
                if self.changes_shown >= wanted:
                    return
                self.changes_started += 1
            try:
                change(self.changes_started)
            finally:
                with self.turn:
                    self.changes_shown += 1
                    self.turn.notify_all()

    def settle(self):
        wait_until("all live replicas are in sync", self.has_settled, 2 * PATIENCE_S, 1)
        self.barrier(self.request)
        offsets, transactions = ({p["partition_index"] + 1: p["leader_id"] for p in topic["partitions"]}
                                 for topic in self.request(1, "Metadata", 12, topics=[{"name": n} for n in INTERNAL])["topics"])
        assert offsets == transactions
        for preferred, broker in offsets.items():
            if self.coordinators.get(preferred, broker) != broker:
                self.former_coordinators[preferred] = self.coordinators[preferred]
            wait_until(f"broker {broker} has loaded its groups and transactions",
                       lambda b=broker, key=key_for("absent", preferred): self.has_loaded(b, key), PATIENCE_S)  # noqa: B008
        self.coordinators = offsets

    def has_loaded(self, broker, key):
        found = errors(self.request(broker, "DescribeGroups", 0, groups=[key]))
        found |= errors(self.request(broker, "DescribeTransactions", 0, transactional_ids=[key]))
        return not found & {wire.COORDINATOR_LOAD_IN_PROGRESS, wire.COORDINATOR_NOT_AVAILABLE, wire.NOT_COORDINATOR}

    def stop(self, broker):
        self.cluster.broker(broker).kill(signal.SIGTERM)
        self.live.remove(broker)

    def kill(self, broker):
        time.sleep(self.checkpoint_s)  # Kafka would forget recent start offsets and high watermarks
        self.cluster.broker(broker).kill()
        self.live.remove(broker)

    def start(self, broker):
        self.cluster.broker(broker).start()
        self.live = sorted([*self.live, broker])

    def return_coordinators(self):
        self.request(1, "ElectLeaders", 2, topic_partitions=[{"topic": name, "partitions": [0, 1, 2]} for name in INTERNAL])

    def happen(self, event):
        name, *arguments = event
        getattr(self, name)(*arguments)
        self.settle()

    def reset(self):
        """Prepares for the next scripts."""
        for broker in set(BROKERS) - set(self.live):
            self.happen(["start", broker])
        if any(preferred != broker for preferred, broker in self.coordinators.items()):
            self.happen(["return_coordinators"])
        self.former_coordinators = {}


class KafkaCluster(Cluster):
    """Broker 1 is the only controller, which saves JVMs."""

    @property
    def controllers(self):
        return self.brokers[:1]


def start_kafka(bench):
    jars = need('need_jars tests/mirror/kafka-4.4/pom.xml "$BUILD/differential/kafka"; echo "$BUILD/differential/kafka/libs"')
    cluster = KafkaCluster(str(ROOT / "tests/ecosystem/apache-kafka"), 3, {}, bench.keep, lambda _: ["env", f"APACHE_JARS={jars}"])
    bench.clusters.append(cluster)
    for broker in cluster.brokers:
        broker.roles = broker.roles if broker in cluster.controllers else "broker"
        broker.write_config(SETTINGS | KAFKA_SETTINGS)
    cluster.start()
    return Target(cluster, checkpoint_s=5)


def start_kvorum(bench):
    cluster = bench.cluster(3, SETTINGS | KVORUM_SETTINGS)
    bench.start(cluster)
    return Target(cluster)
