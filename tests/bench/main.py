"""Runs Kvorum and other contestants in alternating rounds. See tests/bench/README.md."""
import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import asdict, dataclass
from pathlib import Path

import cloud
import contestants
import machine
import report
import throughput
from scenarios import GROUPS, SCENARIOS


@dataclass
class Sizes:
    rounds: int = 3
    seconds: float = 2  # a run ends after this time
    bytes: int = 500_000_000  # or after this much data, before replication
    count: int = 10000  # the most partitions or clients
    restart_bytes: int = 10**10
    warm_seconds: float = 400
    sustained_seconds: float = 30  # a run on cloud volumes
    sustained_rounds: int = 2
    kills: int = 10  # of Kvorum's coordinator
    steady_load: float = 1  # a factor on the rates of the steady workloads


def parse():
    parser = argparse.ArgumentParser(
        prog="tests/bench/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="scenarios and their groups:\n" + "\n".join(f"  {s.name:18}{s.group:11}{s.title}" for s in SCENARIOS))
    add = parser.add_argument
    add("names", nargs="*", metavar="SCENARIO", help="scenarios or groups (default: all)")
    add("--quick", action="store_true", help="the group table, with at most 120 s to warm Kafka")
    add("--tiny", action="store_true", help="one round at a tiny size, to test the benchmark itself")
    add("--contestants", metavar="A,B", help=f"of {','.join(contestants.NAMES)} (default: all but nosync)")
    add("--against", action="append", default=[], metavar="NAME=BINARY",
        help="another Kvorum build, or just e1ff2496 for the release; --contestants then defaults to kvorum")
    add("--binary", help="the contestant kvorum (default: built from this tree)")
    add("--rounds", type=int, help="default: 3")
    add("--kills", type=int, help="Kvorum's rounds in the scenario coordinator, and those of the group restarts (default: 10)")
    add("--seconds", type=float, help="the longest time of a run (default: 2)")
    add("--megabytes", type=int, help="the most data of a run (default: 500)")
    add("--sustained-seconds", type=float, help="the time of a long or steady run, or one on cloud volumes (default: 30)")
    add("--sustained-rounds", type=int, help="rounds of those (default: 2)")
    add("--steady-load", type=float, metavar="FACTOR", help="scales the rates of the group steady (default: 1)")
    add("--warm-seconds", type=float, help="the longest time to warm Kafka (default: 400)")
    add("--out", type=Path, metavar="DIR", help="default: build/bench/DATE-TIME")
    add("--report", nargs="+", type=Path, metavar="JSON", help="run nothing; merge these results, later ones winning")
    add("--docs", type=Path, metavar="PAGE", help="also write the tables into this page, and the plots beside it")
    args = parser.parse_args()
    names = set(args.names + ["table"] * args.quick or GROUPS)
    args.contestants = (args.contestants.split(",") if args.contestants
                        else contestants.NAMES[:1 if args.against else -1])
    unknown = names - set(GROUPS) - {s.name for s in SCENARIOS} | set(args.contestants) - set(contestants.NAMES)
    if unknown:
        parser.error(f"unknown scenario or contestant: {', '.join(sorted(unknown))}; --help lists them")
    args.scenarios = [s for s in SCENARIOS if names & {s.name, s.group}]
    args.against = [text.partition("=")[::2] for text in args.against]
    for name, path in args.against:
        if name in contestants.NAMES or not (shutil.which(path) if path else name == "e1ff2496"):
            parser.error(f"--against {name}={path}: give a new name and an executable file")
    args.sizes = Sizes(1, 0.5, 24_000_000, 30, 24_000_000, 1, 1, 1, 1) if args.tiny else Sizes()
    if args.quick:
        args.sizes.warm_seconds = min(args.sizes.warm_seconds, 120)
    args.bytes = args.megabytes and args.megabytes * 10**6
    for key in ("rounds", "seconds", "bytes", "warm_seconds", "sustained_seconds", "sustained_rounds", "kills", "steady_load"):
        if (value := getattr(args, key)) is not None:
            if value < (24_000_000 if key == "bytes" else 0.1):
                parser.error("--rounds and times must be positive, and --megabytes at least 24")
            setattr(args.sizes, key, value)
    build = Path(os.environ.get("BUILD", machine.HERE.parents[1] / "build"))
    args.out = args.out or build / "bench" / time.strftime("%Y%m%d-%H%M%S")
    return args


def play(scenario, players, args, context):
    """Runs all rounds of a scenario. A contestant that fails is left out and gets a new cluster for the next one."""
    samples, failures, rehearsal = {who.name: [] for who in players}, {}, {}
    runs = {who.name: scenario.run(who, args.sizes) for who in players}

    def start(who):
        started = who.system and who.system.up(scenario.settings)
        if started and who.kind.startswith("kafka") and scenario.name not in ("failover", "tls-failover", "restart"):
            with cloud.unlimited() if who.system.on_volumes() else contextlib.nullcontext():
                context["warm_up"] = scenario.warm(who, args.sizes)
        if who.kind == "kafka" and scenario.group in ("table", "long", "volumes") and scenario.rows[0].metric in ("rate", "disk_rate"):
            rehearsal.update(throughput.rehearse(who, args.sizes, scenario.run))

    def step(who):
        if sample := next(runs[who.name], None):
            samples[who.name].append(sample | ({"rss_mb": who.system.peak_rss_mb()} if who.system and who.system.cluster else {}))
            figures = "; ".join(f"{report.number(sample[row.metric])} {row.unit}" for row in scenario.rows
                                if row.metric in sample)
            print(f"{scenario.name:22}{who.name:12}{figures}", flush=True)

    # The step after the last round lets each generator check and delete its topics.
    for turn, action in enumerate([start] + [step] * (max(args.sizes.rounds, args.sizes.sustained_rounds, args.sizes.kills) + 1)):
        for who in players[turn % len(players):] + players[:turn % len(players)]:
            try:
                if who.name not in failures:
                    action(who)
            except Exception as error:  # noqa: BLE001 - it is reported, and must not cost the other scenarios
                print(f"FAIL {scenario.name}, {who.name}: {error!r}", flush=True)
                failures |= {other.name: str(error) or repr(error) for other in players if other.system is who.system}
                if who.system and who.system.cluster:
                    for log in Path(who.system.cluster.dir).glob("*.log"):
                        shutil.copy(log, args.out / f"{scenario.name}-{who.name}-{log.name}")
                    who.system.down()
    return {"samples": samples, "failures": failures, "rehearsal": rehearsal, "context": dict(context)}


def measure(args):
    kinds = {kind for scenario in args.scenarios for kind in scenario.kinds} | {"nosync"}
    everyone = list(contestants.choose([name for name in args.contestants if name in kinds], args.binary, args.against))
    if any(scenario.group != "lateness" for scenario in args.scenarios):
        machine.tool("client")
    commit = subprocess.run(["git", "-C", machine.HERE, "describe", "--always", "--dirty"], capture_output=True,
                            text=True, check=False).stdout.strip()
    context = {"machine": machine.describe(), "commit": commit, "date": time.strftime("%Y-%m-%d"), "tiny": args.tiny,
               "load_average": os.getloadavg()[0], "sizes": asdict(args.sizes)}
    results, systems = {}, {who.system for who in everyone if who.system}
    try:
        for index, scenario in enumerate(args.scenarios):
            for system in systems - {who.system for who in everyone for s in args.scenarios[index:] if who.kind in s.kinds}:
                system.down()
            if players := [who for who in everyone if who.kind in scenario.kinds]:
                start = time.monotonic()
                results[scenario.name] = play(scenario, players, args, context)
                print(f"{scenario.name} took {time.monotonic() - start:.0f} s", flush=True)
                report.write(results, args.out)
    finally:
        for system in systems:
            system.down()
    return results


def main():
    args = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        args.out.mkdir(parents=True, exist_ok=True)
        if args.report:
            results = {name: result for path in args.report for name, result in json.loads(path.read_text()).items()}
            report.write(results, args.out)
        else:
            results = measure(args)
        if args.docs:
            report.write_page(results, args.docs)
    except KeyboardInterrupt:
        return f"interrupted; the finished scenarios are in {args.out}"
    except (OSError, json.JSONDecodeError, subprocess.CalledProcessError) as error:
        return f"tests/bench/run: {error}"
    failed = sum(bool(result["failures"]) for result in results.values())
    print(f"\n{report.tables(results)}\nResults are in {args.out}\n{len(results) - failed} passed, {failed} failed")
    return 1 if failed or not results else 0


if __name__ == "__main__":
    sys.exit(main())
