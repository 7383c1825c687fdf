"""Generates a script from a seed, and plays many scripts side by side.

A script is {"software": NAME or None, "steps": [[NAME, NUMBER], …]}. A step draws all its choices from its number, so it means the same
when other steps are removed. An event, such as ["stop", 3], is a step of the whole cluster. Scripts that run together have the same events."""
import random
import time
from concurrent.futures import ThreadPoolExecutor

import probes
import steps_groups as groups
import steps_producers as producers
import steps_topics as topics
import wire
from player import Player, Stuck

OUTAGES = [[["stop", 3], ["start", 3], ["return_coordinators"]], [["kill", 2], ["start", 2]]]
EVENTS = [event for outage in OUTAGES for event in outage]
WEIGHTS = {
    topics: {"create_topic": 1, "validate_topic": 2, "delete_topic": 1, "alter_config": 3, "add_partition": 1, "elect": 2, "move": 4,
             "trim": 4, "compact": 5},
    producers: {"write": 6, "write_idempotently": 8, "write_in_transaction": 12, "commit_in_transaction": 3, "end_transaction": 4,
                "restart_producer": 3},
    groups: {"join_classic": 6, "join_wrongly": 1, "join_consumer": 5, "beat_wrongly": 1, "leave": 3, "commit": 6, "delete_offset": 1,
             "delete_group": 1}}
STEPS = {name: getattr(module, name) for module, names in WEIGHTS.items() for name in names}
STEPS |= probes.ALL | {"create_topics": topics.create_topics}
THREADS = 50


def generate(seed):
    """Each seed stresses some kinds of step and omits others, which reaches deeper states than an even mixture."""
    dice = random.Random(seed)
    weights = {name: weight * dice.choice([0, 1, 1, 3]) for names in WEIGHTS.values() for name, weight in names.items()}
    modules = {name: module for module, names in WEIGHTS.items() for name in names}
    steps = []

    def add(*names):
        steps.extend([name, dice.randrange(1 << 30)] for name in names)

    def add_probes(count, among):
        add(*(probe.__name__ for probe in dice.choices(among, k=count)))
    add("create_topics")
    for event in [None, *EVENTS]:
        if event:
            steps.append(event)
            add_probes(5, list(probes.ALL.values()))
        for name in dice.choices(list(weights), list(weights.values()), k=7 if event else 14):
            add(name)
            add_probes(2, probes.OF_COORDINATORS if modules[name] is groups else probes.OF_TOPICS)
            add_probes("transaction" in name, [probes.transactions, probes.offsets, probes.producers])
    add("consume", "consume", "consume")
    return {"software": dice.choice([None, "differential"]), "steps": steps}


def is_event(step):
    return step[0] not in STEPS


def phases(script):
    """The steps between the events."""
    found = [[]]
    for step in script["steps"]:
        if is_event(step):
            found.append([])
        else:
            found[-1].append(step)
    return found


def play_phase(player, steps):
    """A script ends at a step that gets stuck. Its transcript says so."""
    if player.transcript and player.transcript[-1]["api"] == "stuck":
        return
    try:
        player.disconnect(keep=player.target.live)
        player.step = "event"
        player.wait_until_in_sync()
        for name, number in steps:
            player.step = f"{name} {number}"
            STEPS[name](player, random.Random(number))
            time.sleep(0.002)
        player.settle()
    except (Stuck, TimeoutError, wire.Closed) as why:
        player.note("stuck", 0, "script", "any", {}, {"why": repr(why)})


def play(target, scripts):
    """Plays the scripts on the target, and returns their transcripts."""
    (events,) = {tuple(tuple(step) for step in script["steps"] if is_event(step)) for script in scripts}
    target.reset()
    players = [Player(target, script["software"]) for script in scripts]
    with ThreadPoolExecutor(THREADS) as pool:
        for event, steps in zip([None, *events], zip(*map(phases, scripts), strict=True), strict=True):
            if event:
                target.happen(event)
            list(pool.map(play_phase, players, steps))
    target.request(1, "DeleteTopics", 5, timeout_ms=120000,
                   topic_names=[topic.name for player in players for topic in player.topics.values()])
    return [player.finish() for player in players]
