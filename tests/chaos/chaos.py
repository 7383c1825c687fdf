#!/usr/bin/env python3
"""The fault matrix on real processes. Options: see README.md of this directory. Ends with "N passed, N failed"."""
import atexit
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import stage
import rows_disk
import rows_network
import rows_process
import rows_state
from runner import Scenario, Suite

SHARE = {6: 1, 20: 1, 25: 1, 39: 2}  # what continuous integration runs, and how often: under two minutes
TIMED = [1, 12, 16, 2, 3, 20]  # rows that judge milliseconds have the machine for themselves, before others go side by side
OLD = "bee7e3a"  # row 53: what closed the milestone before this one
SOAK = 54
SOAK_HOURS = 1 / 3  # with --all


def all_rows():
    rows = {}
    for module in (rows_process, rows_network, rows_disk, rows_state):
        rows.update(module.rows.all)
    return dict(sorted(rows.items()))


class Lane:
    """Some rows in a process of their own, beside others: none of them judges latency."""

    def __init__(self, args, seed, numbers):
        self.directory = tempfile.mkdtemp(prefix="kvorum-lane-")
        self.numbers = numbers
        self.report = os.path.join(self.directory, "report.json")
        command = [sys.executable, os.path.abspath(__file__), "--build", args.build, "--binary", args.binary,
                   "--seed", str(seed), "--old", args.old,
                   "--soak", str(args.soak or SOAK_HOURS), "--json", self.report]
        command += [word for n in numbers for word in ("--row", str(n))]
        command += ["--logs", args.logs]
        command += ["--librdkafka", args.librdkafka] if args.librdkafka else []
        command += ["--times", str(args.times)] if args.times else []
        command += [word for word, wanted in (("--keep", args.keep), ("--long", args.long)) if wanted]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.reader = threading.Thread(target=self.pass_on, daemon=True)  # or else an exit waits for it, before end()
        self.reader.start()
        atexit.register(self.end)

    def pass_on(self):
        """What it prints, but for its settings and its own count."""
        for line in self.process.stdout:
            if not line.startswith(("seed ", "commit ", "load: ", "librdkafka: ", "client settings")) and " passed, " not in line and not line.endswith(" minutes\n"):
                print(line, end="", flush=True)

    def results(self):
        self.process.wait()
        self.reader.join()
        if self.process.returncode in (0, 1) and os.path.exists(self.report):
            with open(self.report) as f:
                return json.load(f)["rows"]
        return [{"row": n, "passed": False, "seconds": 0, "detail": "the process that played it ended without a report"} for n in self.numbers]

    def end(self):
        if self.process.poll() is None:
            self.process.terminate()  # it removes what it made
            self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


def git(*arguments):
    done = subprocess.run(["git", *arguments], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    return done.stdout.strip()


class Chaos(Suite):
    def __init__(self):
        self.rows = all_rows()
        super().__init__(__doc__, [Scenario(str(n), row["play"], row["title"], n in SHARE) for n, row in self.rows.items()])
        self.minutes = 0
        add = self.parser.add_argument
        add("--long", action="store_true", help="more rounds of each")
        add("--times", type=int, help="rounds instead of the row's own number")
        add("--soak", type=float, metavar="HOURS", help="row 54 for so long (20 minutes with --all)")
        add("--old", metavar="COMMIT", default=OLD, help="row 53: the other build is of this commit")
        add("--librdkafka", choices=("debian", "newest"), help="of the load (the newest in row 54 and at the end of row 5, else Debian's)")

    def new_bench(self, layout):
        return stage.ChaosBench(self.args, layout)

    def steps(self, scenario, bench):
        args, row = self.args, self.rows[int(scenario.name)]
        times = args.times or (row["long"] if args.long else row["times"] if args.all or args.names or args.soak else SHARE[row["number"]])
        if args.librdkafka == "newest" or (args.librdkafka is None and row["number"] == SOAK):
            bench.use_newest_librdkafka()
        detail = "%d times: %s" % (times, scenario.play(bench, times))
        if row["exempt"]:
            detail += "; exempt from lost = reordered = 0: " + row["exempt"]
        else:
            bench.check_disks()
        bench.figures.update(times=times, client_settings=bench.settings_used)
        yield detail

    def play_all(self, names):
        """With --all, three lanes run side by side after the rows that judge latency. One lane is the soak."""
        args, began = self.args, time.monotonic()
        args.logs = args.logs or os.path.join(args.build, "chaos-logs", str(args.seed))
        describe_load(args)
        if args.all:
            rest = [n for n in self.rows if n not in TIMED + [SOAK]]
            results = super().play_all([str(n) for n in TIMED])
            lanes = [Lane(args, args.seed, [SOAK]), Lane(args, args.seed, rest[1::2])]
            results += super().play_all([str(n) for n in rest[::2]])
            results += [result for lane in lanes for result in lane.results()]
        else:
            results = super().play_all([str(SOAK)] if args.soak and not args.names else names)
        self.minutes = round((time.monotonic() - began) / 60, 1)
        print("%.1f minutes" % self.minutes)
        return sorted(results, key=lambda result: int(result["row"]))

    def summary(self):
        return {"commit": git("rev-parse", "HEAD"), "long": self.args.long, "quick_client": stage.QUICK_CLIENT,
                "timed_client": stage.TIMED_CLIENT, "attached_client": stage.ATTACHED_CLIENT, "groups": stage.GROUPS,
                "interval_ms": stage.INTERVAL_MS, "minutes": self.minutes}


def describe_load(args):
    print("commit %s" % (git("rev-parse", "--short", "HEAD") or "unknown"))
    print("load: idempotent librdkafka producer, acks=all, a record each %d ms to each of 6 partitions (12 in rows 1, 12 and 16); "
          "%d consumer groups of %d, commits each 200 ms" % (stage.INTERVAL_MS, *stage.GROUPS))
    print("librdkafka: %s" % (args.librdkafka or "the newest in row 54 and at the end of row 5, else Debian's"))
    for where, settings in (("leaders fall silent to it", stage.QUICK_CLIENT), ("that is timed (rows 12, 16)", stage.TIMED_CLIENT),
                            ("brokers lose each other", stage.ATTACHED_CLIENT),
                            ("all brokers go at once or in a row", stage.RETURNING_CLIENT)):
        print("client settings where %s: %s" % (where, ", ".join("%s=%s" % s for s in settings.items())))
    print("client settings elsewhere: librdkafka's own", flush=True)


if __name__ == "__main__":
    sys.exit(Chaos().main())
