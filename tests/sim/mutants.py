#!/usr/bin/env python3
"""Break the product on purpose, one mutant at a time: somebody must notice every time.

usage: tests/sim/run --mutants [--seeds A..B] [--jobs N] [--json FILE] [--seeds-for-all] [--share COUNT,PLACE] [NAME]...

The mutants are named by KB_MUTANT in the sources and told in mutants_list.py, with who has to notice each: a seed of the
simulator, or a test of `meson test`. The programs with mutants are made in the folder mutants of BUILD (default: build). Prints
who noticed; exit status 1 when a mutant lives or, in a run of all, the checker of some promise never spoke;
2 when list and sources differ or a test fails without any mutant.
--seeds-for-all lets the simulator try those of the other tests, too; they need not die there.
--share takes COUNT of them, spread over the list, another choice for each PLACE: what time allows on every commit."""
import argparse
import json
import os
import re
import resource
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import mutants_list
from mutants_build import BUILD, ROOT, build, need_build, program

SIM = mutants_list.SIM
SEEDS = "1..2000"
SEEDS_SOUND = "1..20"
# Mutants with these prefixes have a kind of run of their own, in this billion of seeds.
BILLIONS = {"delay": 32, "agree": 33, "removal": 34, "defaults": 35, "hint": 36, "outage": 37, "flow": 38, "copy": 40}
DELAY_SEEDS = BILLIONS["delay"] * 10**9
# The first pattern that is found in "NAME INVARIANT…" gives the seeds to try first. None: all of them.
WORKLOADS = {
    rf"^({'|'.join(BILLIONS)})-": None,
    r"^mirror-": "mirrors",
    rf" ({'|'.join(mutants_list.BUCKET_PROMISES)})\b": "tiers",
    rf" ({'|'.join(mutants_list.DISK_PROMISES)})\b": "disks",
    r"^share-": "share-groups",
    r"^streams-": "streams-groups",
    r"^consumer-": "consumer-groups",
    r"^txn-|^compaction-drops-markers| T\d": "transactions",
    r" G\d": "classic-groups",
    r"^unregister-|^controller-gets-|^raft-(two-)?change": "membership",
    r"^recover-| P27": "lost-majority",
    r"^unclean-": "unclean-choice",
    r"^move": "moves",
    r" P2[34]": "corruption",
    r" P28": "trash",
    r"": "one-cluster",
}
TEST_LIMIT_S = 600
TEST_CPU_S = 120  # of any of its processes; none is left spinning when its test is given up


def known_tests():
    """Name of each unit, crash and simulator test -> its command."""
    need_build("build.ninja")
    told = subprocess.run(["meson", "introspect", "--tests", BUILD], capture_output=True, text=True, check=True)
    return {t["name"]: t["cmd"] for t in json.loads(told.stdout) if any(s.endswith(("unit", "crash", "sim")) for s in t["suite"])}


def limit_cpu():
    resource.setrlimit(resource.RLIMIT_CPU, (TEST_CPU_S, TEST_CPU_S))


def run(command, name, limit_s=None):
    environ = dict(os.environ)
    environ.pop("KB_MUTANT", None)
    if name is not None:
        environ["KB_MUTANT"] = name
    try:
        # A test that fails leaves its files, and deploy/release refuses a checkout that has them.
        return subprocess.run(command, capture_output=True, text=True, env=environ, cwd=BUILD, timeout=limit_s, check=False,
                              errors="replace", preexec_fn=limit_cpu if limit_s is not None else None)
    except subprocess.TimeoutExpired:
        # A test that spins ends at TEST_CPU_S. This one may only have lacked the CPU, so it has detected no mutant.
        print(f"{command[0]} has not ended after {limit_s} s with {name or 'no mutant'}; run it again on a quiet machine", flush=True)
        return subprocess.CompletedProcess(command, 0 if name else 124, "the test does not end", "")


def by_seeds(name, seeds):
    """(seeds passed over or run, what failed or None)"""
    text = " ".join(word for m in mutants_list.MUTANTS if m["name"] == name for word in (name, *m["promises"]))
    workload = name and next(workload for pattern, workload in WORKLOADS.items() if re.search(pattern, text))
    count, said = run_seeds(name, seeds, ["--only", workload] if workload else [])
    return run_seeds(name, seeds, []) if said is None and workload else (count, said)


def run_seeds(name, seeds, only):
    base = BILLIONS.get((name or "").partition("-")[0], 0) * 10**9
    first, last = (base + int(n) for n in seeds.split(".."))
    r = run([program("tests/sim/sim"), "--seeds", f"{first}..{last}", "--jobs", "1", "--replay-every", "0", "--until-failure", *only], name)
    failed = re.search(r"^FAILED seed (\d+): (.*)$", r.stdout, re.M)
    said = failed.group(2) if failed else None
    bug = re.search(r"assertion_failed at=(?:\.\./)*(\S+) what=(.*)$", r.stderr, re.M)
    if said is not None and bug is not None and "died" in said:
        said = f"assert: {bug.group(1)} {bug.group(2)}"
    if said is not None:
        broken = re.findall(r"(\S+)=\d+\(!\)", r.stdout)
        others = [b for b in broken if not said.startswith(b + ":")]
        said += f" [also {' '.join(others)}]" if others else ""
    if r.returncode != 0 and said is None:
        said = "run: " + (r.stdout + r.stderr)[-200:].strip()
    return (int(failed.group(1)) if failed else last) - first + 1, said


def test_failure(r):
    """The line of a test's output that says most."""
    lines = (r.stdout + "\n" + r.stderr).splitlines()
    for pattern in (r":[FE]:", r"assertion_failed", r"differs|expected|story"):
        for line in lines:
            if re.search(pattern, line):
                return re.sub(r"^.*?([\w-]+\.\w+:\d+:)", r"\1", line.strip())
    return lines[-1].strip() if lines and lines[-1].strip() else f"exit status {r.returncode}"


def by_tests(name, names, tests):
    for test in names:
        r = run([program(tests[test][0]), *tests[test][1:]], name, TEST_LIMIT_S)
        if r.returncode != 0:
            return f"{test}: {test_failure(r)}"
    return None


def judge(m, args, tests):
    started = time.monotonic()
    result = {"mutant": m["name"], "promises": m["promises"], "what": m["what"], "expected": m["killer"], "why": m["why"],
              "seeds": None, "caught_by": None, "message": None}
    said = None
    if m["killer"] == SIM or args.seeds_for_all:
        result["seeds"], said = by_seeds(m["name"], args.seeds)
        result["caught_by"] = SIM if said else None
    if said is None and m["killer"] != SIM:
        said = by_tests(m["name"], m["killer"].split(), tests)
        result["caught_by"] = said.split(":")[0] if said else None
    result["message"] = said
    result["noticed"] = promise(said)
    result["seconds"] = round(time.monotonic() - started, 1)
    return result


def show(r):
    seeds = "-" if r["seeds"] is None else str(r["seeds"])
    said = r["message"] if r["message"] is not None else "ALIVE" + (f" ({r['why']})" if r["why"] else "")
    also = said.rfind(" [also ")
    said = said[:130] + (said[also:] if also >= 130 else "")
    print(f"{r['mutant']:33} {' '.join(r['promises']):9} {seeds:>5}  {r['noticed']:16} {said}", flush=True)


def check_sound(mutants, tests, args):
    """Without a mutant nobody may complain: a test that fails anyway notices nothing."""
    bad = []
    if any(by_seeds(None, seeds)[1] is not None for seeds in (SEEDS_SOUND, f"{DELAY_SEEDS + 1}..{DELAY_SEEDS + 5}")):
        bad.append("sim")
    names = sorted({t for m in mutants if m["killer"] != SIM for t in m["killer"].split()})
    with ThreadPoolExecutor(args.jobs) as pool:
        fails = pool.map(lambda t: by_tests(None, [t], tests), names)
        bad += [f for f in fails if f is not None]
    return bad


def chosen(args, tests):
    problems = mutants_list.problems(ROOT)
    ours = [m for m in mutants_list.MUTANTS if m["killer"] != mutants_list.DAMAGE]
    unknown = sorted(set(args.names) - {m["name"] for m in ours})
    problems += [f"no mutant is called {n}" for n in unknown]
    problems += [f"{m['name']}: no test is called {t}" for m in ours if m["killer"] != SIM
                 for t in m["killer"].split() if t not in tests]
    if problems:
        print("\n".join(problems), file=sys.stderr)
        sys.exit(2)
    mutants = [m for m in ours if not args.names or m["name"] in args.names]
    mutants = [m for m in mutants if m["killer"] != SIM or not args.without_search]
    if args.share is not None:
        count, place = (int(part) for part in args.share.split(","))
        every = max(1, -(-len(mutants) // count))
        mutants = mutants[place % every::every]
    return mutants


def promise(said):
    """The promise whose checker spoke, or what else noticed: died, assert, run, the name of a test."""
    if said is None:
        return "-"
    word = said.split(":")[0].split()[0]
    return word if re.fullmatch(r"[A-Za-z0-9_-]+", word) else "run"


def checkers(said):
    """All that spoke in the seed that by_seeds tells of."""
    also = re.search(r" \[also (.*)\]$", said or "")
    return {promise(said), *(also.group(1).split() if also else [])}


def trip(wanted, results, seeds):
    """The mutant that makes this promise's own checker speak, or None. Where others spoke first, later seeds are tried."""
    for r in results:
        if wanted in checkers(r["message"]):
            return r["mutant"]
    first, last = (int(n) for n in seeds.split(".."))
    # They take turns: another checker may always be the first to notice one of them.
    next_seed = {r["mutant"]: first for r in results if wanted in r["promises"] and r["caught_by"] == SIM}
    while next_seed and min(next_seed.values()) <= last:
        name = min(next_seed, key=next_seed.__getitem__)
        count, said = by_seeds(name, f"{next_seed[name]}..{last}")
        next_seed[name] += max(count, 1)
        if wanted in checkers(said):
            print(f"{wanted} is tripped by {name} after {next_seed[name] - first} seeds", flush=True)
            return name
    return None


def main():
    parser = argparse.ArgumentParser(prog="tests/sim/run --mutants")
    parser.add_argument("--seeds", default=SEEDS)
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--json")
    parser.add_argument("--seeds-for-all", action="store_true")
    parser.add_argument("--share", help="COUNT,PLACE: COUNT of them, which ones depends on the number PLACE")
    parser.add_argument("--list", action="store_true", help="only print their names and files")
    parser.add_argument("--without-search", action="store_true", help="only those that a named test detects")
    parser.add_argument("names", nargs="*", metavar="NAME")
    args = parser.parse_args()
    tests = known_tests()
    mutants = chosen(args, tests)
    if args.list:
        files = mutants_list.in_sources(ROOT)
        print("\n".join(f"{m['name']} {files[m['name']]}" for m in mutants))
        return 0
    started = time.monotonic()
    killers = {os.path.relpath(tests[t][0], BUILD) for m in mutants if m["killer"] != SIM for t in m["killer"].split()}
    build([m["name"] for m in mutants], ["tests/sim/sim", *killers])
    bad = check_sound(mutants, tests, args)
    if bad:
        print("fails without a mutant:\n" + "\n".join(bad))
        return 2
    results = []
    print(f"{'mutant':33} {'promises':9} seeds  {'noticed by':16} in words")
    with ThreadPoolExecutor(args.jobs) as pool:
        for r in pool.map(lambda m: judge(m, args, tests), mutants):
            results.append(r)
            show(r)
    alive = sum(r["message"] is None for r in results)
    whole = not args.names and args.share is None and not args.without_search
    tripped = {p: trip(p, results, args.seeds) for p in mutants_list.PROMISES} if whole else {}
    silent = [p for p, name in tripped.items() if name is None]
    if whole:
        print(f"checkers tripped: {len(tripped) - len(silent)} of {len(tripped)}" + "".join(f", not {p}" for p in silent))
    if args.json:
        with open(args.json, "w", encoding="utf-8") as f:
            json.dump({"killed": len(results) - alive, "alive": alive, "seconds": round(time.monotonic() - started, 1),
                       "tripped_by": tripped, "mutants": results}, f, indent=1)
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"{round(time.monotonic() - started)} s, {round(used.ru_utime + used.ru_stime)} s of CPU")
    by_seeds_killed = sum(r["caught_by"] == SIM for r in results)
    print(f"killed by seeds: {by_seeds_killed}, by a test that tells it directly: {len(results) - alive - by_seeds_killed}")
    print(f"{len(results) - alive} killed, {alive} alive")
    return 1 if alive or silent else 0


if __name__ == "__main__":
    sys.exit(main())
