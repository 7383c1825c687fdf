"""Decides which differences from Kafka's outcomes fail a test."""
import os

import pytest
import recording
from libraries import UNCOMMITTED_MODES

ATTEMPTS = int(os.environ.get("ATTEMPTS", "3"))
WITH_ACKS_1 = ("sarama.default", "aiokafka.default")


def breaks_a_promise(outcomes, step, name, kind):
    """Whether an outcome is a fault that bad luck cannot explain. Such an outcome is excused only if the application was told of an error
    or did not ask for safety. A group without commits skips records whenever it joins again, which a client also does after a timeout of
    its own."""
    if kind == "lost" and name.endswith(UNCOMMITTED_MODES):
        return False
    was_told = any("error" in found.get(name, ()) for found in outcomes.values())
    return step != "re-created topic" and kind in ("lost", "duplicate", "aborted") and not was_told and name not in WITH_ACKS_1


def judge(bench, note, attempt, expected, names):
    """Clients have races of their own, which a few runs on Kafka may have missed. So a difference that breaks no guarantee fails the test
    only if it appears in every attempt."""
    lasting = None
    for number in range(1, ATTEMPTS + 1):
        outcomes = attempt(names, number)
        bench.figures.setdefault("outcomes", outcomes)
        worse = recording.differences(outcomes, expected)
        report = "".join(f"\n  {step}: {name}: {kind}: {text}" for (step, name, kind), text in worse.items())
        note(f"attempt {number}: {len(outcomes['start'])} applications, {sum(map(len, outcomes.values()))} outcomes, {len(worse)} worse{report}")
        assert not any(breaks_a_promise(outcomes, *key) for key in worse), report
        lasting = {(step, name) for step, name, _ in worse if lasting is None or (step, name) in lasting}
        if not lasting:
            return
        names = {name for _, name in lasting}
        note(f"\nrepeated after a client's error: {', '.join(f'{name} ({step})' for step, name in sorted(lasting))}")
        bench.retire()
    pytest.fail(f"worse in all {ATTEMPTS} attempts:{report}")
