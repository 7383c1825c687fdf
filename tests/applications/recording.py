"""Kafka's outcomes, and the comparison with them. Outcomes are {step: {application: {"seconds": lateness, problem: text}}}."""
import json
from pathlib import Path
from statistics import median

FOLDER = Path(__file__).parent / "kafka"
# The slack is wide, because it only has to tell a stall from a busy machine. tests/bench measures the times.
SLACK_S = 20


def load(scenario):
    return json.loads((FOLDER / f"{scenario}.json").read_text())


def consumer_of(name):
    return name.split(".")[0].replace("nestjs", "kafkajs")


def expectations(scenario):
    """The recorded outcomes, and what follows from them."""
    steps = load(scenario)["steps"]
    for found in steps.values():
        for name, outcome in found.items():
            # The modes of a library differ only in their producers, so it is chance which of the consumers was hit.
            for other in (found[other] for other in found if consumer_of(other) == consumer_of(name)):
                outcome.update({kind: other[kind] for kind in ("repeat", "crash") if kind in other})
            if "crash" in outcome:  # a recorded error of a consumer allows any other
                outcome.setdefault("lost commit", outcome["crash"])
            if "error" in outcome:  # the records that failed have no time
                outcome["seconds"] = max(outcome["seconds"], median(other["seconds"] for other in found.values()))
    return steps


def add(scenario, outcomes):
    """The recording keeps every problem of any run, and the longest times."""
    path = FOLDER / f"{scenario}.json"
    recorded = load(scenario) if path.exists() else {"runs": 0, "steps": {}}
    for step, found in outcomes.items():
        for name, outcome in found.items():
            known = recorded["steps"].setdefault(step, {}).get(name, outcome)
            texts = {kind: str(text)[:160] for kind, text in (outcome | known).items()}
            recorded["steps"][step][name] = texts | {"seconds": max(outcome["seconds"], known["seconds"])}
    steps = ",\n".join(f' "{step}": {{\n' + ",\n".join(f'  "{name}": {json.dumps(outcome)}' for name, outcome in found.items()) + "\n }"
                       for step, found in recorded["steps"].items())
    path.write_text(f'{{"runs": {recorded["runs"] + 1}, "steps": {{\n{steps}\n}}}}\n')


def differences(outcomes, expected):
    """{(step, application, problem): text} for all that is worse than expected."""
    worse, ended = {}, set()
    for step, found in outcomes.items():
        for name, outcome in found.items():
            if name in ended and name not in expected[step]:
                continue
            allowed = expected[step][name]
            worse |= {(step, name, kind): text for kind, text in outcome.items() if kind not in allowed}
            if allowed.keys() & {"stall", "exit"}:
                ended.add(name)
            elif outcome["seconds"] > allowed["seconds"] + SLACK_S:
                worse[step, name, "stall"] = f"{outcome['seconds']} s against {allowed['seconds']} s"
    return worse


def side_by_side(outcomes, expected):
    """Returns a line for each outcome, with Kafka's outcome beside it."""
    return "".join(f"\n  {step}: {name}: {outcome} (Kafka: {expected[step][name]})" for step, found in outcomes.items() for name, outcome in found.items())
