"""The released Kafka modules of Testcontainers start the compat image, and a record makes a round trip."""


import pytest
from containers import COMPAT_IMAGE
from needs import need
from setup_tools import output


def test_java():
    classes = need("tests/ecosystem/setup tests/docker/java")
    assert output("java", "-XX:TieredStopAtLevel=1", "-cp", classes, "RoundTrip", COMPAT_IMAGE).splitlines() == [
        "org.testcontainers.kafka.KafkaContainer",
        "org.testcontainers.kafka.ConfluentKafkaContainer",
        "org.testcontainers.containers.KafkaContainer",
    ]


@pytest.mark.parametrize("mode", ["zookeeper", "kraft"])
def test_python(mode):
    from testcontainers.community.kafka import KafkaContainer  # slow to import
    image = "kvorum-test:8.0.0"  # with_kraft() reads the tag as a Confluent version
    output("docker", "tag", COMPAT_IMAGE, image)
    kafka = KafkaContainer(image)
    with kafka.with_kraft() if mode == "kraft" else kafka:
        kcat = ["kcat", "-b", kafka.get_bootstrap_server(), "-t", "probe"]
        output(*kcat, "-P", stdin="hello\n")
        assert output(*kcat, "-C", "-e") == "hello\n"
