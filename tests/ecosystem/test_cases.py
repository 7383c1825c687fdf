"""Exactly-once processing with real clients and engines. README.md describes the cases."""
from functools import partial

import admin_tools
import configs_tool
import engines
import group_tools
import librdkafka_suite
import loops
import migrations
import operator_tools
import pytest
import share
import streams_groups
import transactions_tool

CASES = {name: partial(loops.kills, name=name) for name in loops.CLIENTS} | {
    "power-loss": loops.power_loss, "kafka-transactions": transactions_tool.run, "streams": streams_groups.kills,
    "connect": engines.connect, "mirrormaker": engines.mirrormaker, "flink": engines.flink, "spark": engines.spark,
    "streams-migration": migrations.streams, "flink-migration": migrations.flink, "spark-migration": migrations.spark,
    "kafka-admin": admin_tools.run, "kafka-operator": operator_tools.run,
    "librdkafka-suite": librdkafka_suite.run, "share": share.run, "kafka-groups": group_tools.run,
    "kafka-configs": configs_tool.run, "kafka-streams-groups": streams_groups.tool}
MARKS = {"confluent-kafka": [pytest.mark.smoke], "franzgo": [], "streams": [], "librdkafka-suite": [pytest.mark.long, pytest.mark.alone]}


@pytest.mark.named("all")
@pytest.mark.timeout(0)  # each wait has its limit, and FAULT_ROUNDS makes a case as long as one likes
@pytest.mark.parametrize("name", [pytest.param(name, marks=MARKS.get(name, pytest.mark.long)) for name in CASES])
def test_case(name, bed, note):
    note(CASES[name](bed))
