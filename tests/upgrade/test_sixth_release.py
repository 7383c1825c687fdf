"""Upgrades from release 0.8.0."""
import pytest
import refused_start
import stored_state
import test_fourth_release
import test_retention
from admin_command import Admin
from load import wait_until
from rolling import finalize, start, stop, wait_healthy
from segments import segments
from test_fifth_release import PROMPT, expect_kept, start_of, write_old_record

RELEASE = "SIXTH"


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-sasl"])
def test_stored_state(bench, old, note):
    stored_state.upgrade_and_roll_back(bench, old, note, test_fourth_release.State)


@pytest.mark.parametrize("layout", ["combined-plaintext", "separate-mtls"])
def test_default_retention_goes_on(bench, old):
    test_retention.test_retention_goes_on(bench, old)


def test_the_upgrade_keeps_what_one_file_kept(bench, old):
    def restart(broker, binary, settings=None):
        stop(broker)
        if settings is not None:
            broker.write_config(bench.settings(PROMPT | settings))
        start(broker, binary)
        wait_healthy(bench, cluster)

    def retention_at(broker):
        with broker.connect() as client:
            return client.request("DescribeConfigs", 2, resources=[
                {"resource_type": 2, "resource_name": "kept", "configuration_keys": ["retention.ms"]}])["results"][0]["configs"][0]["value"]

    def expect_kept_everywhere():
        expect_kept(cluster)
        assert [int(segments(broker, "kept")[0].stem) for broker in cluster.brokers] == [0, 0, 0]

    cluster = bench.cluster(3, PROMPT)
    for broker in cluster.brokers:
        broker.binary = old
    bench.start(cluster)
    admin = Admin(bench.binary, cluster.brokers)
    admin("topic", "create", "kept", "-p", "1")
    admin("topic", "create", "timed", "-p", "1", "-c", "retention.ms=1000")
    last = cluster.brokers[-1]
    restart(last, old, {"log.retention.hours": -1})
    wait_until("all brokers know its file", lambda: all(retention_at(broker) == "-1" for broker in cluster.brokers))
    write_old_record(cluster, "kept")
    for binary in bench.binary, old, bench.binary:
        for broker in cluster.brokers:
            restart(broker, binary)
        expect_kept_everywhere()
    finalize(admin)
    expect_kept_everywhere()
    assert "node 1: it keeps more than its file says" in admin("status", code=None)
    restart(last, bench.binary, {})
    wait_until("the corrected file ends the hold", lambda: start_of(cluster, "kept") > 0)


def test_a_refused_start_changes_nothing(bench, old):
    refused_start.start_on_finalized_directories(bench, old)
