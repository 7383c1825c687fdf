"""Real clients against three real brokers. At the end of a test, Kafka's kafka-dump-log reads what the brokers stored."""
import pytest
from contract import GROUP_PROTOCOL, NAMES, Client, wait_type
from jvm import Tools
from lib import codecs_cross, compacted, dump, kill, plain, protocols, sealed, tools

STOP_S = 120  # brokers that waited for each other to take over would need the stop timeout that conftest.py sets


def each_client(names=NAMES, smoke=()):
    return pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.smoke] * (name in smoke)) for name in names])


def stop_and_dump(cluster):
    """Returns the codecs in each topic."""
    assert cluster.stop(STOP_S), f"not all brokers ended with status 0 within {STOP_S} s"
    return dump.all_files(cluster)


def check_committed(cluster, logs, group):
    """The members have left, and the topic has the group's name."""
    rows = tools.group_rows(Tools(cluster, logs).groups("--describe", "--all-groups"), group, group)
    assert {lag for _, _, lag in rows.values()} == {"0"}, rows
    stop_and_dump(cluster)
    dump.offsets_topic(cluster, [group])


def test_tools(cluster, logs):
    kafka = Tools(cluster, logs)
    for step in tools.ALL:
        step(kafka)
    dump.closed_segment(cluster)
    tools.with_a_dead_broker(kafka)
    kill.wait_in_sync(cluster)
    stop_and_dump(cluster)


@each_client()
def test_kills(client, cluster, logs, bench, note):
    load = kill.Load(cluster, client)
    kill.Rounds(cluster, [load], print).play()
    note(f"{client.version}: {load.verdict()}")
    bench.figures |= {f"{kind}_resume_s": load.slowest(kind) for kind in ("produce", "consume")}
    check_committed(cluster, logs, load.group)


@each_client(smoke=["java", "librdkafka"])
def test_the_first_record_creates_its_topic(client, cluster):
    plain.auto_created(cluster, client)
    if client.extra():
        print(plain.extra(cluster, client))


@each_client(smoke=["librdkafka"])
def test_group(client, cluster, logs):
    group = plain.Group(cluster, client)
    group.two_members()
    wait_type(cluster, group.group, GROUP_PROTOCOL)
    group.third_joins_one_leaves()
    check_committed(cluster, logs, group.group)


@each_client(smoke=["librdkafka"])
def test_codecs(client, cluster, logs):
    reader = Client("java" if client.name == "librdkafka" else "librdkafka", logs)
    codecs_cross.read(cluster, reader, client, codecs_cross.write(cluster, client))
    stored = stop_and_dump(cluster)[f"codecs-{client.name}"]
    assert client.name not in codecs_cross.MUST_HAVE_ALL or set(stored) >= set(codecs_cross.CODECS)


@each_client()
def test_compacted_and_promoted_topics(client, cluster):
    compacted.fill(cluster)
    sealed.fill(cluster, [client])
    sealed.read(cluster, client)
    compacted.read(cluster, client)
    stop_and_dump(cluster)


@each_client(protocols.CLIENTS)
def test_live_migration(client, cluster):
    protocols.migrate(cluster, client)
    stop_and_dump(cluster)
    dump.offsets_topic(cluster, [f"migration-{client.name}"])
