"""The released Kafka modules of Testcontainers start the compat image, and a record makes a round trip."""

import os
from pathlib import Path

import pytest
from containers import COMPAT_IMAGE
from setup_tools import output
from testcontainers.community.kafka import KafkaContainer


def test_java():
    source = Path(__file__).parent / "java/RoundTrip.java"
    jars = os.environ["BUILD"] + "/docker/java/*"
    assert output("java", "-XX:TieredStopAtLevel=1", "-cp", jars, source, COMPAT_IMAGE).splitlines() == [
        "org.testcontainers.kafka.KafkaContainer",
        "org.testcontainers.kafka.ConfluentKafkaContainer",
        "org.testcontainers.containers.KafkaContainer",
    ]


@pytest.mark.parametrize("mode", ["zookeeper", "kraft"])
def test_python(mode):
    image = "kvorum-test:8.0.0"  # with_kraft() reads the tag as a Confluent version
    output("docker", "tag", COMPAT_IMAGE, image)
    kafka = KafkaContainer(image)
    with kafka.with_kraft() if mode == "kraft" else kafka:
        kcat = ["kcat", "-b", kafka.get_bootstrap_server(), "-t", "probe"]
        output(*kcat, "-P", stdin="hello\n")
        assert output(*kcat, "-C", "-e") == "hello\n"
