"""The log directories of a broker, as Kafka's clients see them."""
from load import PARTITIONS


def configure(broker, paths, settings=None):
    """For its next start. The first path also has the metadata."""
    broker.dir = paths[0]
    broker.write_config({"num.partitions": PARTITIONS, **(settings or {}), "log.dirs": ",".join(paths)})


def describe(broker):
    """{path: result of DescribeLogDirs}"""
    with broker.connect(user="admin") as client:
        return {result["log_dir"]: result for result in client.request("DescribeLogDirs", topics=None)["results"]}


def replicas_of(result):
    return {(topic["name"], p["partition_index"]) for topic in result["topics"] for p in topic["partitions"] if not p["is_future_key"]}


def replicas_in(broker, path, topics=None):
    """{(topic, index)} of these topics, or of all."""
    return {replica for replica in replicas_of(describe(broker)[path]) if topics is None or replica[0] in topics}


def directory_of(broker, topic, index):
    """The path, or None."""
    return next((path for path, result in describe(broker).items() if (topic, index) in replicas_of(result)), None)
