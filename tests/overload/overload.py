#!/usr/bin/env python3
"""More load than the cluster can serve. README.md describes the scenarios."""
import os
import sys

import floods
import rows
from bench import Bench
from runner import Suite


class OverloadBench(Bench):
    def __init__(self, args, layout):
        super().__init__(args.binary, args.judge, args.keep, layout)
        self.build = args.build
        self.shim = os.path.abspath(os.path.join(args.build, "tests/chaos/libshim.so"))

    def tool(self, name, room="cluster"):
        return os.path.join(self.build, "tests", room, name)


class Overload(Suite):
    def __init__(self):
        super().__init__(__doc__, rows.ROWS + floods.ROWS)
        self.parser.add_argument("--long", action="store_true", help="run the scenarios in full, as --all does")

    def new_bench(self, layout):
        return OverloadBench(self.args, layout)

    def steps(self, scenario, bench):
        stage, detail = scenario.play(bench, self.args.all or self.args.long)
        bench.figures.update(stage.figures)
        yield detail


if __name__ == "__main__":
    sys.exit(Overload().main())
