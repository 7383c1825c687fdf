"""The scenarios in the order they run, with the rows they add to the report."""
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

import cloud
import delays
import disturbances
import everyday
import fleet
import groups
import idle
import large
import lateness
import mirrors
import moves
import offsets
import orders
import production
import quotas
import reads
import reconnect
import regions
import restarts
import scaling
import schemas
import scrape
import steady
import storage
import sustained
import throughput
import tiering
import tls
import transactions
import two_volumes
import writes
from contestants import ONE_NODE
from light import BATCHES, LARGE, PACED, SINGLE


@dataclass
class Row:
    metric: str
    unit: str
    lower_is_better: bool = False


@dataclass
class Scenario:
    name: str
    group: str
    title: str
    run: Callable
    rows: list
    kinds: tuple = ("kvorum", "kafka")
    settings: dict | None = field(default_factory=dict)
    warm: Callable = throughput.warm  # for a Kafka that was just started


def produce(partitions, shape, **flags):
    return partial(throughput.produce, partitions=partitions, shape=shape | flags)


def table(name, title, run, *rows):
    return Scenario(name, "table", title, run, rows, ("kvorum", "kafka", "kafka-flush", "limit"))


def commits(clients, title):
    rows = [Row("rate", "commits/s"), p50(), Row("cpu_us", "CPU µs/commit", True)]
    return Scenario(f"transactions-{clients}", "rest", title, partial(transactions.commit, clients=clients), rows,
                    ("kvorum", "kafka", "kafka-flush"))


def isolation(name, title, run, reference="the calm rate", **options):
    rows = [Row("share", f"share of {reference}"), rate(), STALL]
    return Scenario(name, "isolation", title, run, rows, ("kvorum",), **options)


def on_volumes(name, title, partitions, shape, *rows):
    return Scenario(f"volume-{name}", "volumes", title, partial(sustained.produce, partitions=partitions, shape=shape),
                    rows or VOLUME_ROWS, ("kvorum", "kafka", "kafka-flush", "limit"), cloud.SETTINGS)


def on_two_volumes(name: str, title: str, shape: dict[str, int]) -> Scenario:
    rows = [Row("times", "times one volume's rate"), Row("bandwidth", "share of one volume's bandwidth"),
            Row("one_bandwidth", "the same with one volume"), Row("amplification", "bytes written per byte", True)]
    return Scenario(f"two-volumes-{name}", "volumes", f"Two volumes, {title}, 12 partitions",
                    partial(two_volumes.compare, partitions=12, shape=shape), rows, ("kvorum",), cloud.SETTINGS)


def steady_scenarios(on_cloud: bool) -> list[Scenario]:
    prefix, where = ("cloud", "cloud volumes") if on_cloud else ("steady", "shared disk")
    costs = [Row("cores", "cores for three brokers", True)]
    if on_cloud:
        costs += [Row("amplification", "bytes written per byte", True), Row("writes_per_s", "writes/s", True)]

    def scenario(name: str, title: str, run: Callable, rows: list[Row], *more_kinds: str) -> Scenario:
        return Scenario(f"{prefix}-{name}", "steady", f"{title}, {where}", run, rows, ("kvorum", "kafka", *more_kinds),
                        steady.SETTINGS | (cloud.SETTINGS if on_cloud else {}))
    calm, rows = partial(steady.calm, on_volumes=on_cloud), [*STEADY_ROWS, Row("tail", "p99 in medians", True), *costs]
    return [scenario("keyed", "Keyed records on 288 partitions", partial(calm, load=steady.KEYED), rows, "limit"),
            scenario("many", "50 producers", partial(calm, load=steady.MANY), rows, "limit"),
            scenario("retention", "At the retention limit", steady.retention,
                     [*STEADY_ROWS, Row("unrolled_p99_ms", "p99 ms without rolls", True), Row("times", "times that p99", True), STALL,
                      Row("unrolled_max_ms", "the same without rolls", True), *costs]),
            scenario("backlog", "Beside a cold backlog", steady.backlog, [*STEADY_ROWS, Row("drain_mb_s", "drained, MB/s")]),
            scenario("restart", "A rolling restart", steady.rolling_restart,
                     [Row("handler_max_ms", "longest time to the handler, ms", True), STALL, *STEADY_ROWS])]


def late(name: str, title: str, run: Callable, **options: object) -> Scenario:
    rows = [*(Row(library, f"s, {library}", True) for library in lateness.LIBRARIES), Row("crashes", "consumer crashes", True)]
    return Scenario(name, "lateness", title, run, rows, warm=lambda *_: None, **options)


def planned(name: str, title: str, run: Callable, rows: list[Row], **options: object) -> Scenario:
    return Scenario(name, "restarts", title, run, rows, warm=lambda *_: None, **options)


def tiered(name: str, title: str, run: Callable, *rows: Row) -> Scenario:
    return Scenario(f"tier-{name}", "tiering", title, run, rows, ("kvorum",))


def compacting(millions: int) -> Scenario:
    rows = [Row("read_per_byte", "bytes read per byte", True), Row("seconds", "s", True), p99(), Row("calm_p99_ms", "calm p99 ms", True),
            Row("p99_times", "times the calm p99", True), RSS]
    return Scenario(f"compact-{millions}m", "storage", f"Compacting {millions} million keys",
                    partial(storage.compaction, keys=millions * 10**6), rows, ("kvorum",), storage.SETTINGS)


def crash_start(partitions: int, title: str) -> Scenario:
    rows = [Row("idle_percent", "% read, killed when idle", True), Row("busy_percent", "% read, killed at once", True),
            Row("journaled_percent", "% read, idle after 16 KB batches", True),
            Row("journaled_busy_percent", "% read, at once after 16 KB batches", True)]
    return Scenario(f"crash-start-{partitions}", "storage", f"A start after a kill, 1 GB in {title}",
                    partial(storage.crash_start, partitions=partitions), rows, ("kvorum",), storage.SETTINGS)


def thread_cost(name: str, title: str, shape: dict) -> Scenario:
    rows = [Row("times", "times the CPU without threads", True), Row("cpu_us", "CPU µs/batch", True),
            Row("state_us", "of those, on state threads", True), Row("plain_cpu_us", "CPU µs/batch without threads", True)]
    return Scenario(f"threads-{name}", "production", title, partial(production.thread_cost, shape=shape), rows, ("kvorum",),
                    production.SETTINGS)


def catch_up_reads(kilobytes: int) -> Scenario:
    rows = [Row("read_per_byte", "bytes that the state thread reads per byte", True), Row("state_cpu_s", "its CPU s/GB", True)]
    return Scenario(f"lookups-{kilobytes}k", "storage", f"Catch-up read of {kilobytes} KB batches",
                    partial(scaling.catch_up_reads, kilobytes=kilobytes), rows, ("kvorum",), production.THREADS | ONE_NODE)


def reading(name: str, title: str, run: Callable, *rows: Row, group: str = "reads", **options: object) -> Scenario:
    """These scenarios warm Kafka themselves."""
    return Scenario(name, group, title, run, rows, **{"settings": READS, "warm": lambda *_: None} | options)


def backlog(name: str, title: str, values: list[bytes], threads: bool = False) -> Scenario:
    rows = [Row("cpu_us", "CPU µs/MB", True), Row("cold_us", "the same from disk", True), Row("read_per_byte", "bytes read per byte", True)]
    shares = [Row("state_share", "share of the state thread", True), Row("cold_state_share", "the same from disk", True)]
    options = {"kinds": ("kvorum",), "settings": READS | production.THREADS} if threads else {}
    return reading(f"backlog-{name}", title, partial(reads.catch_up, values=values), *(shares + rows[:2] if threads else rows), **options)


def sized(name: str, title: str, unit: str, run: Callable, **options: object) -> Scenario:
    return reading(name, title, run, Row("cpu_us", f"CPU µs/{unit}", True), Row("small_us", "the same at a tenth of the size", True),
                   group="everyday", **options)


def reconnects(percent: int) -> Scenario:
    rows = [Row("seconds", "s until all write", True), Row("missing", "clients that never do", True), Row("disk_slow", "false reports of a slow disk", True)]
    return Scenario(f"reconnect-{percent}", "isolation", f"600 clients reconnect to a broker with {percent} % of a core",
                    partial(reconnect.run_with, percent=percent), rows, ("kvorum",), None)


def rest(name, title, run, *rows):
    return Scenario(name, "rest", title, run, rows or [rate(), cpu()])


rate = partial(Row, "rate", "records/s")
cpu = partial(Row, "cpu_us", "CPU µs/record", True)
p50 = partial(Row, "p50_ms", "p50 ms", True)
p99 = partial(Row, "p99_ms", "p99 ms", True)
STALL = Row("max_ms", "longest wait, ms", True)
RSS = Row("rss_mb", "peak RSS, MB", True)
STEADY_ROWS = [p99(), p50(), Row("handler_p99_ms", "p99 ms to the handler", True)]
VOLUME_ROWS = [Row("disk_rate", "records/s on disk"), Row("rate", "records/s acknowledged"),
               Row("bandwidth", "share of the bandwidth"), Row("amplification", "bytes written per byte", True),
               Row("writes_per_mb", "writes per MB", True), Row("state_cpu_s", "state thread's CPU s/GB", True), cpu()]
PRODUCTION_ROWS = [Row("cpu_s", "CPU s/GB", True), Row("mb_s", "compressed MB/s"), Row("ratio", "compression ratio"),
                   Row("state_share", "state thread's share of the CPU", True), Row("state_cpu_s", "state thread's CPU s/GB", True),
                   Row("state_aes", "the same, times AES-128-GCM", True), Row("other_share", "busiest other thread's share", True),
                   Row("busiest_aes", "busiest thread, times AES-128-GCM", True),
                   Row("ceiling_mb_s", "MB/s that would fill the busiest thread")]
READS = ONE_NODE | {"log.cleaner.backoff.ms": 100, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
                    "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0}
PROMPT = {"log.retention.check.interval.ms": 50, "log.cleaner.backoff.ms": 50, "log.segment.delete.delay.ms": 0}

SCENARIOS = [
    table("clients-100", "100 clients, one 200 B record in flight each", produce(12, SINGLE, clients=100),
          rate(), cpu()),
    table("clients-1", "1 client, one 200 B record in flight", produce(1, SINGLE), rate(), cpu()),
    table("partitions-1", "16 KB batches, 1 partition", produce(1, BATCHES), rate(), cpu()),
    table("partitions-12", "16 KB batches, 12 partitions", produce(12, BATCHES), rate(), cpu()),
    table("large", "1 MB batches, 1 partition", produce(1, LARGE),
          rate(), cpu()),
    table("latency", "Produce latency at 10 MB/s, 12 partitions", produce(12, PACED),
          p50(), p99(), cpu()),
    Scenario("read", "table", "Catch-up read", throughput.read,
             [rate(), cpu()], ("kvorum", "kafka", "limit")),
    commits(50, "50 producers, transactions of one 200 B record"),
    commits(1, "1 producer, transactions of one 200 B record"),
    table("partitions-1000", "16 KB batches, 1,000 partitions", produce(1000, BATCHES), rate(), cpu()),
    Scenario("long-clients", "long", "100 clients, one 200 B record in flight each",
             partial(throughput.long_produce, partitions=12, shape=SINGLE | {"clients": 100}), [rate(), cpu()],
             ("kvorum", "kafka", "kafka-flush", "limit")),
    rest("end-to-end", "End-to-end latency at 10 MB/s", produce(12, PACED, mode="end-to-end"), p50(), p99()),
    rest("lz4", "lz4, 12 partitions", produce(12, BATCHES, codec="lz4")),
    rest("zstd", "zstd, 12 partitions", produce(12, BATCHES, codec="zstd")),
    rest("clients-10", "10 clients", produce(12, SINGLE, clients=10)),
    rest("clients-1000", "1,000 clients", produce(12, SINGLE, clients=1000)),
    rest("partitions-100", "16 KB batches, 100 partitions", produce(100, BATCHES)),
    rest("java", "Kafka's performance tools", throughput.java, Row("rate", "produced records/s"), cpu(),
         Row("read_rate", "consumed records/s"), Row("read_cpu_us", "CPU µs/record", True)),
    rest("settle", "200 members join on 1,000 partitions", groups.settle,
         Row("seconds", "s until balanced", True), Row("cpu_s", "CPU s", True)),
    rest("queue", "10 share consumers, 1 partition", groups.queue, rate(), cpu()),
    rest("partitions-10000", "16 KB batches, 10,000 partitions", produce(10000, BATCHES)),
    # These two leave one of Kafka's JVMs cold, so they are the last on this cluster.
    rest("failover", "Leader killed", disturbances.failover, STALL),
    late("coordinator", "Coordinator killed", lateness.processes),
    Scenario("nestjs-example", "lateness", "The NestJS example's slowest response", orders.run,
             [Row(f"{event}_s", f"s at a {event}", True) for event in ("kill", "stop", "return")], ("kvorum",)),
    late("compose-kill", "Coordinator killed in Compose", lateness.containers, settings=None),
    rest("restart", "Restart with 10 GB", disturbances.restart,
         Row("killed_s", "s after SIGKILL", True), Row("stopped_s", "s after SIGTERM", True)),
    Scenario("tls", "rest", "TLS, 16 KB batches, 12 partitions", produce(12, BATCHES),
             [rate(), cpu()], settings=tls.SETTINGS),
    Scenario("tls-failover", "rest", "TLS, leader killed", disturbances.failover,
             [Row("max_ms", STALL.unit, True)], settings=tls.SETTINGS),
    reconnects(50),
    reconnects(16),
    Scenario("delay", "rest", "A delayed topic, 1,000 records/s", delays.run,
             [Row(f"{name}_ms", f"{name} lateness, ms", True) for name in ("p99", "p50", "max")], ("kvorum",)),
    Scenario("registry", "rest", "A schema registry with 20,000 schemas", schemas.run,
             [Row("failover_s", "s without lookups after a kill", True), Row("rate", "lookups by id/s"),
              Row("id_times", "times the time with 200, by id", True), Row("text_times", "the same by text", True),
              Row("cpu_us", "CPU µs per lookup from 50 addresses", True), Row("address_times", "times that from one address", True),
              Row("unknown_times", "times the time, beside 60 clients with an unknown id", True),
              Row("idle_mb", "RSS of three nodes with 200, MB", True), Row("large_mb", "the same with 20,000", True)], ("kvorum",)),
    Scenario("fleet", "rest", "1,000 pods of 50 users start their serializers at once", fleet.run,
             [Row("cpu_s", "CPU s for five Avro schemas", True), Row("address_times", "times that from one address", True),
              Row("protobuf_cpu_s", "CPU s for a Protobuf schema", True), Row("history_times", "times as much with 1,000 versions", True)],
             ("kvorum",)),
    Scenario("production-default", "production", "TLS, zstd, three groups, default threads", production.run, PRODUCTION_ROWS,
             ("kvorum",), tls.SETTINGS),
    Scenario("production-3", "production", "TLS, zstd, three groups, four threads of each kind", production.run, PRODUCTION_ROWS,
             ("kvorum",), production.SETTINGS),
    thread_cost("single", "TLS, 99 clients with single records", production.SINGLE_RECORDS),
    thread_cost("batch", "TLS, zstd, three groups, one batch per request", production.ONE_BATCH),
    Scenario("production-1", "production", "The same on one node", production.run, PRODUCTION_ROWS,
             settings=production.SINGLE_SETTINGS, warm=production.warm),
    Scenario("idle", "production", "50,000 idle partitions on one node", idle.run, [Row("percent", "% of a core", True)],
             ("kvorum",), idle.SETTINGS | ONE_NODE),
    isolation("dd", "Beside dd", disturbances.beside_dd, "one partition's rate"),
    isolation("catch-up", "While a replica catches up", disturbances.catch_up),
    Scenario("move", "isolation", "During a throttled move", moves.throttled,
             [Row("share", "share of the calm rate"), STALL, Row("throttle_mb_s", "throttle, MB/s"),
              Row("move_mb_s", "copied, MB/s"), Row("deviation", "% off the throttle", True)], ("kvorum",)),
    Scenario("mirror", "isolation", "A mirror copies 12 partitions from Kafka", mirrors.run,
             [Row("times", "times MirrorMaker's rate"), Row("mirror_mb_s", "copied, MB/s"), Row("mirrormaker_mb_s", "MirrorMaker, MB/s"),
              Row("share", "share of the calm rate"), STALL, Row("loaded_mb_s", "copied meanwhile, MB/s")], ("kvorum",)),
    isolation("retention", "During retention", partial(disturbances.cleanup, key="retention.bytes", value="1"),
              settings=PROMPT),
    isolation("compaction", "During compaction", partial(disturbances.cleanup, key="cleanup.policy", value="compact"),
              settings=PROMPT),
    Scenario("quotas", "isolation", "Byte quotas of 5 MB/s", quotas.run,
             [Row(name, f"% off the {name} quota", True) for name in ("produce", "fetch")], ("kvorum",)),
    Scenario("scrape", "isolation", "A scrape every 5 s, 10,000 partitions", scrape.run,
             [Row("share", "share of the rate without scrapes"), rate(),
              Row("scrape_ms", "slowest scrape, ms", True), Row("incomplete", "scrapes without all lag", True)], ("kvorum",), scrape.SETTINGS),
    Scenario("create", "isolation", "10,000 new partitions on an idle cluster", disturbances.create_idle,
             [Row("seconds", "s until writable", True)], ("kvorum", "limit")),
    Scenario("create-delete", "isolation", "A topic of 10,000 partitions", disturbances.create_and_delete,
             [Row("seconds", "s until writable", True),
              Row("share", "share of the calm rate, creation"), STALL,
              Row("delete_seconds", "s until deleted", True),
              Row("delete_share", "share of the calm rate, deletion"),
              Row("delete_max_ms", STALL.unit, True)], ("kvorum", "release", "limit")),
    Scenario("topic-cycles", "isolation", "A short-lived topic beside 10,000 partitions", scaling.topic_cycles,
             [Row("times", "times the CPU on an empty broker", True), Row("full_ms", "state thread's ms", True),
              Row("empty_ms", "the same when empty", True), Row("delete_seconds", "s to delete the 10,000", True)], ("kvorum",), ONE_NODE),
    Scenario("failover-30", "isolation", "One of 30 brokers killed, 10,000 partitions", scaling.wide_failover,
             [Row("seconds", "s until all partitions are served", True)], ("kvorum",), None),
    catch_up_reads(16),
    catch_up_reads(4),
    crash_start(1, "one segment"),
    crash_start(100, "100 segments"),
    compacting(3),
    compacting(30),
    tiered("produce", "Producing to a tiered topic", tiering.produce, Row("share", "share of the rate without tiering"),
           rate(), Row("uploaded", "share uploaded by the end"), cpu(), Row("plain_cpu_us", "CPU µs/record without", True), RSS),
    tiered("read", "Cold read from the bucket", tiering.read, Row("share", "share of a plain download"),
           Row("read_mb_s", "read, MB/s"), Row("download_mb_s", "download, MB/s"),
           Row("consumer_mb_s", "decoded by a consumer, MB/s"), cpu(), RSS),
    tiered("replace", "Replacing a broker, ten times the remote history", tiering.replace,
           Row("times", "times as long", True), Row("seconds", "s", True), Row("short_s", "s with a tenth", True)),
    tiered("idle", "Three idle nodes without a bucket", tiering.idle, Row("total_mb", "RSS together, MB", True)),
    *steady_scenarios(on_cloud=False),
    Scenario("regions", "steady", "60 ms between the brokers", steady.distant, [Row("round_trips", "p99 in round trips", True), *STEADY_ROWS],
             settings=regions.SETTINGS, warm=lambda *_: None),
    planned("move-delay", "The longest write in a planned move, 60 ms between the brokers", restarts.move_delay,
            [Row(f"{event}_{acks}", f"round trips at a {event}, acks={acks}", True) for event in ("stop", "return") for acks in ("1", "all")],
            settings=regions.SETTINGS),
    planned("restart-loss", "Rolling restarts with acks=1, 10 ms between the brokers", restarts.lost_records,
            [*(Row(library, f"lost, {library}", True) for library in restarts.ACKS_1), Row("acknowledged", "acknowledged")],
            settings={regions.KEY: 10}),
    planned("kafkajs-stops", "A kafkajs consumer in clean restarts", restarts.kafkajs_stops,
            [Row("max_s", "s for the latest record", True), Row("late", "restarts with a record over 1 s late", True), Row("stops", "restarts")]),
    Scenario("catch-up-link", "isolation", "Writes while a broker catches up over a link of 10 MB/s", disturbances.catch_up_on_a_link,
             [Row("max_ms", "longest wait after the first 2 s, ms", True), Row("first_ms", "longest wait before that, ms", True), p50(),
              Row("calm_ms", "p50 ms without the copy", True), Row("copy_s", "s for the copy", True),
              Row("own_max_ms", "longest wait in a busy topic that is being copied, ms", True), Row("join_s", "s for that copy", True)],
             settings={regions.KEY: 0, "auto.leader.rebalance.enable": "false"}, warm=lambda *_: None),
    planned("restart-3000", "A rolling restart with 3,000 replicas on each cloud volume", restarts.many_replicas,
            [Row("stop_s", "s for the slowest stop", True), Row("seconds", "s in all", True)], settings=cloud.SETTINGS),
    *steady_scenarios(on_cloud=True),
    on_volumes("1", "16 KB batches, 1 partition", 1, BATCHES),
    on_volumes("12", "16 KB batches, 12 partitions", 12, BATCHES),
    on_volumes("100", "16 KB batches, 100 partitions", 100, BATCHES),
    on_volumes("1000", "16 KB batches, 1,000 partitions", 1000, BATCHES),
    Scenario("volume-writes", "volumes", "What a broker writes for 16 KB batches to 1,000 partitions",
             partial(sustained.produce, partitions=1000, shape=BATCHES, new_meter=writes.Meter),
             [*VOLUME_ROWS[2:4], *(Row(kind, f"bytes per byte {where}", True) for kind, where in writes.KINDS.items())], ("kvorum",), cloud.SETTINGS),
    on_volumes("large", "1 MB batches, 1 partition", 1, LARGE),
    on_volumes("latency", "Produce latency at a third of the bandwidth", 12, PACED, p50(), p99()),
    Scenario("volume-client", "volumes", "1 client that waits for each write", sustained.awaited_writes, [p50(), p99(), rate()],
             ("kvorum", "kafka", "kafka-flush"), cloud.SETTINGS),
    on_two_volumes("12", "16 KB batches", two_volumes.BATCHES),
    on_two_volumes("large", "1 MB batches", LARGE | {"window": 24}),
    Scenario("volume-commits", "volumes", "Offset commits on one connection", offsets.run,
             [Row("times", "times as many without waiting"), Row("rate", "asynchronous commits/s"), Row("awaited", "synchronous commits/s")],
             settings=cloud.SETTINGS, warm=lambda *_: None),
    Scenario("volume-slow", "volumes", "One volume drops to 1 MB/s", sustained.slow_volume,
             [Row("share", "share of the calm rate after 5 s"), rate(), STALL], ("kvorum",), cloud.SETTINGS),
    reading("fetch-idle", "A fetch without a session, 1,200 partitions", reads.idle_partitions, Row("times", "times the CPU with 12", True),
            Row("cpu_us", "CPU µs/record", True), Row("narrow_us", "the same with 12", True)),
    backlog("small", "Catch-up read, one 200 B record per batch", reads.SMALL),
    backlog("16k", "Catch-up read, 16 KB batches", reads.BATCHED),
    reading("by-time", "ListOffsets by time", reads.by_time, Row("cpu_us", "CPU µs/partition", True), Row("kilobytes", "KB read", True)),
    reading("delay-unread", "A busy delayed topic without a consumer", reads.unread_delay, Row("per_byte", "bytes read per due byte", True), kinds=("kvorum",)),
    reading("jsonl", "consume -o jsonl", reads.json_lines, Row("times", "times as fast as kcat -J"), Row("cpu_us", "CPU µs/record", True), kinds=("kvorum",)),
    sized("streams", "Kafka Streams counts 50,000 lines", "line", everyday.streams),
    *(sized(name, f"{name} writes and reads 10,000 records", "record", partial(everyday.at_two_sizes, work=partial(everyday.library, name), units=10_000))
      for name in ("kafkajs", "sarama")),
    sized("members", "200 members join with the consumer protocol", "member", partial(everyday.at_two_sizes, work=everyday.members, units=200)),
    sized("compact-zstd", "Compaction of 100 MB in zstd batches", "MB", partial(everyday.at_two_sizes, work=everyday.compaction, units=100)),
    sized("new-replica", "A new replica copies 300 MB", "MB", partial(everyday.at_two_sizes, work=everyday.new_replica, units=300), settings={}),
    backlog("small-threads", "Catch-up read with threads, small batches", reads.SMALL, True),
    backlog("16k-threads", "Catch-up read with threads, 16 KB batches", reads.BATCHED, True),
    reading("saturated", "Small writes that queue for the state thread", large.saturated, Row("state_us", "its CPU µs/request", True),
            Row("calm_us", "the same at 2,000 a second", True), group="hosts", kinds=("kvorum",), settings=READS | production.THREADS),
    Scenario("per-host", "hosts", "Several brokers on each of three hosts", large.run,
             [Row(f"{load}_{figure}{count}", f"{load}: {unit}" if not count else f"times that with {count[1:]} brokers", True)
              for load in large.LOADS for figure, unit in (("us", "CPU µs/record"), ("written", "bytes written per byte")) for count in ("", "_2", "_4")],
             ("kvorum",), None),
]
GROUPS = {"volumes": "Cloud volumes", "table": "Throughput and latency", "long": "Long rounds", "production": "Production shape",
          "isolation": "Isolation", "storage": "Reads of local logs", "tiering": "Tiered storage", "rest": "Other workloads",
          "steady": "Steady, keyed load", "lateness": "From send to handler during a failover",
          "restarts": "Planned restarts", "reads": "The cost of reads", "everyday": "Everyday work at two sizes", "hosts": "Large machines"}
# The table of the manual: scenario and metric.
MANUAL = [("volume-1", "disk_rate"), ("volume-12", "disk_rate"), ("volume-12", "rate"), ("volume-12", "amplification"), ("volume-12", "cpu_us"),
          ("volume-100", "disk_rate"), ("volume-100", "rate"),
          ("volume-1000", "disk_rate"), ("volume-1000", "rate"), ("volume-1000", "amplification"),
          ("volume-large", "disk_rate"), ("volume-large", "rate"), ("volume-large", "cpu_us"), ("volume-client", "p50_ms"),
          ("volume-latency", "p50_ms"), ("volume-latency", "p99_ms"), ("volume-slow", "share"),
          ("long-clients", "rate"), ("long-clients", "cpu_us"), ("clients-1", "rate"), ("partitions-1", "rate"),
          ("partitions-12", "rate"), ("partitions-1000", "rate"), ("large", "rate"), ("large", "rss_mb"), ("latency", "p50_ms"),
          ("latency", "p99_ms"), ("read", "rate"), ("transactions-50", "rate"), ("failover", "max_ms"), ("create", "seconds")]
