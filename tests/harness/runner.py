"""Lists, runs and reports the scenarios of a suite. Each runs on a Bench of its own, in one of its layouts."""
import argparse
import inspect
import json
import os
import random
import signal
import sys
import time
import traceback
import zlib
from collections.abc import Callable
from dataclasses import dataclass

from bench import Bench
from layouts import DEFAULT, LAYOUTS
from load import Failure


@dataclass
class Scenario:
    """play(bench) returns a sentence on what it saw. If it is a generator, each sentence is a step and counts as a test."""
    name: str
    play: Callable
    title: str = ""
    by_default: bool = True  # runs when no names are given

    @property
    def layouts(self):
        return getattr(self.play, "layouts", [DEFAULT])


def runs_on(layouts):
    """Declares the layouts that a scenario takes in turn. Without this it runs on combined-plaintext."""
    def declare(play):
        play.layouts = list(layouts)
        return play
    return declare


def choose_layouts(name, supported, forced=False):
    """$LAYOUT, which may be `all`, or else this commit's turn. With forced, $LAYOUT need not be supported."""
    wanted = os.environ.get("LAYOUT")
    if not wanted:
        return [supported[(int(os.environ.get("LAYOUT_TURN", "0")) + zlib.crc32(name.encode())) % len(supported)]]
    if wanted == "all":
        return supported
    if wanted not in LAYOUTS:
        sys.exit(f"LAYOUT is {wanted}. Use all, or one of {', '.join(LAYOUTS)}.")
    return [LAYOUTS[wanted]] if forced or LAYOUTS[wanted] in supported else []


class Suite:
    """A suite overrides new_bench, and may add options to self.parser before it calls main."""

    def __init__(self, description, scenarios):
        self.scenarios = {s.name: s for s in scenarios}
        self.args = None
        self.parser = argparse.ArgumentParser(description=description)
        add = self.parser.add_argument
        add("names", nargs="*", metavar="NAME", help="run only these scenarios")
        add("--row", action="append", default=[], metavar="NAME", help="the same; may be repeated")
        add("--all", action="store_true", help="run every scenario")
        add("--list", action="store_true", help="list the scenarios and their layouts")
        add("--build", default="build", metavar="DIR", help="the build directory")
        add("--binary", metavar="FILE", help="another broker than that of the build directory")
        add("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="repeat the random choices")
        add("--json", metavar="FILE", help="write the results and figures")
        add("--logs", metavar="DIR", help="keep the logs of scenarios that fail")
        add("--keep", action="store_true", help="keep all data and logs")

    def new_bench(self, layout):
        return Bench(self.args.binary, self.args.judge, self.args.keep, layout)

    def steps(self, scenario, bench):
        result = scenario.play(bench)
        return result if inspect.isgenerator(result) else [result]

    def play(self, scenario, layout):
        """Prints and returns the result of each step. A failure ends the scenario."""
        random.seed(f"{self.args.seed}-{scenario.name}")
        bench = self.new_bench(layout)
        bench.logs_kept = self.args.logs and os.path.join(self.args.logs, scenario.name)
        results, began, failure = [], time.monotonic(), None

        def report(passed, detail):
            nonlocal began
            seconds, began = time.monotonic() - began, time.monotonic()
            print(f"{'ok' if passed else 'FAILED':7} {scenario.name:24} {layout!s:18} {seconds:5.1f} s  "
                  + ": ".join(filter(None, [scenario.title, detail])), flush=True)
            results.append({"row": scenario.name, "title": scenario.title, "layout": str(layout), "passed": passed,
                            "seconds": round(seconds, 1), "detail": detail, "figures": bench.figures})
        try:
            for detail in self.steps(scenario, bench):
                report(True, detail)
        except Failure as e:
            failure = str(e)
        except Exception as e:  # noqa: BLE001 (a scenario that breaks has failed, and the others go on)
            failure = f"{type(e).__name__}: {e}"
            traceback.print_exc(file=sys.stdout)
        finally:
            bench.close(failure is not None)
        if failure is not None:
            report(False, failure)
        return results

    def play_all(self, names):
        return [result for name in names
                for layout in choose_layouts(name, self.scenarios[name].layouts, forced=name in self.args.names)
                for result in self.play(self.scenarios[name], layout)]

    def summary(self):
        """More keys for --json."""
        return {}

    def main(self):
        """Returns the exit code. The output ends with "N passed, N failed"."""
        self.args = args = self.parser.parse_args()
        args.names += args.row
        args.binary = args.binary or os.path.join(args.build, "broker/kvorum")
        args.judge = os.path.join(args.build, "tests/cluster/judge")
        if args.list:
            for s in self.scenarios.values():
                layouts = "all layouts" if len(s.layouts) == len(LAYOUTS) else ", ".join(map(str, s.layouts))
                print(f"{s.name:24} {s.title} [{layouts}]")
            return 0
        if unknown := [name for name in args.names if name not in self.scenarios]:
            self.parser.error(f"no such scenario: {', '.join(unknown)}. --list names them")
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the bench is removed
        print(f"seed {args.seed}", flush=True)
        results = self.play_all(args.names or [s.name for s in self.scenarios.values() if args.all or s.by_default])
        passed = sum(r["passed"] for r in results)
        failed = len(results) - passed
        if args.json:
            with open(args.json, "w") as f:
                json.dump({"seed": args.seed, **self.summary(), "passed": passed, "failed": failed, "rows": results}, f, indent=1)
                f.write("\n")
        print(f"{passed} passed, {failed} failed")
        return 0 if passed and not failed else 1
