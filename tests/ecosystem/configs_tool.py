"""Compares what kafka-configs prints with configs/kafka.txt. A run with --kafka records that file again.

A command there may end in "| PATTERN" to compare only the matching lines.
"""
import difflib
import re
import subprocess

import jvm
from contract import require
from needs import need
from testbed import HERE, PATIENCE

RECORDED = HERE / "configs/kafka.txt"


def comparable(text, pattern):
    """Of a failure only the exception's class counts. Lines are sorted because the tool iterates over hash maps."""
    if "exit 1" in text.splitlines() and (exceptions := re.findall(r"\.(\w+Exception)\b", text)):
        return ["fails with " + exceptions[-1]]
    return sorted(line.rstrip() for line in text.splitlines() if line and re.search(pattern, line))


def transcript(jars, bootstrap, pause_ms):
    commands = [line[2:].partition(" | ") for line in RECORDED.read_text().splitlines() if line.startswith("$ ")]
    printed = subprocess.check_output(
        ["java", *jvm.OPTIONS, "-cp", f"{jars}/*", HERE / "configs/ConfigScript.java", bootstrap, str(pause_ms)],
        input="".join(command[0] + "\n" for command in commands), text=True, timeout=2 * PATIENCE)
    printed = re.sub(r"STATIC_BROKER_CONFIG:num.io.threads=\d+, ", "", printed)  # Kvorum derives it from the cores
    outputs = re.split(r"^\$ .*\n", printed, flags=re.MULTILINE)[1:]
    return [line for command, text in zip(commands, outputs, strict=True)
            for line in ("$ " + "".join(command), *comparable(text, command[2]))]


def run(bed):
    cluster = bed.cluster(nodes=1)
    bed.create(cluster, "orders", partitions=1)
    # Kafka responds to a change before its brokers have applied it.
    lines = transcript(need("tests/bench/setup kafka"), cluster.bootstrap(), 0 if bed.binary else 1000)
    if not bed.binary:
        RECORDED.write_text("\n".join(lines) + "\n")
        return f"recorded {RECORDED.name}"
    difference = "\n".join(difflib.unified_diff(RECORDED.read_text().splitlines(), lines, "Kafka", "Kvorum", lineterm="", n=1))
    require(not difference, "the output differs:\n%s", difference)
    return f"{sum(line.startswith('$ ') for line in lines)} commands print what they print against Kafka"
