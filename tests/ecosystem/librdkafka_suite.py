"""librdkafka's own transaction, idempotence, consumer and share consumer tests. TESTS=0103,0098 selects some."""
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from contract import GROUP_PROTOCOL, require
from testbed import GROUP, HERE, TRANSACTION, output

TRANSACTIONS = (98, 103, 129)
IDEMPOTENCE = (76, 90, 94)
CONSUMER = (113, 12, 13, 14, 15, 18, 20, 22, 26, 29, 30, 31, 33, 34, 36, 40, 41, 42, 45, 49, 50, 51, 54, 56, 59, 60, 61,
            67, 69, 70, 73, 82, 83, 85, 89, 91, 93, 99, 102, 112, 118, 122, 127, 130, 137, 140)
CLIENT_ASSIGNORS = (132,) if GROUP_PROTOCOL == "classic" else ()
SHARE = (170, 171, 172, 173, 174, 175, 176, 177, 178, 179, 180, 181, 184, 185)
WITHOUT_AUTO_CREATION =  (45, 107, 111)
NOT_QUICK = (82, 94, 98, 113)  # quick mode would skip cases of these, and only shrinks the others
TIMEOUT_S = 1800


def scenario(bed, tree, name, numbers):
    """Runs each test in its own process, and returns {test: passed}."""
    if chosen := os.environ.get("TESTS"):
        numbers = [n for n in numbers if n in map(int, chosen.split(","))]
    if not numbers:
        return {}
    cluster = bed.cluster(settings={"num.partitions": 4, "auto.create.topics.enable": str(name == "default").lower(),
                                    "group.share.min.record.lock.duration.ms": 1000})
    for key_type in (GROUP, TRANSACTION):  # some tests allow no time for creating the internal topics
        bed.coordinator(cluster, key_type, "any")
    environment = os.environ | {
        "RDKAFKA_TEST_CONF": bed.properties({"bootstrap.servers": cluster.bootstrap(), "test.timeout.multiplier": 3}),
        "TEST_CONSUMER_GROUP_PROTOCOL": GROUP_PROTOCOL,
        "BROKERS": cluster.bootstrap(), "KAFKA_PATH": tree, "LD_LIBRARY_PATH": f"{tree}/src:{tree}/src-cpp"}

    def test(number):
        log = bed.logs / f"{number:04}-{name}.txt"
        quick = [] if number in NOT_QUICK else ["-Q"]
        with log.open("w") as out:
            subprocess.run(["timeout", str(TIMEOUT_S), "./test-runner", "-L", "-p1", "-V", "4.4.0", "-s", name, *quick],
                           cwd=f"{tree}/tests", env=environment | {"TESTS": f"{number:04}"}, stdin=subprocess.DEVNULL,
                           stdout=out, stderr=out, check=False)
        # The runner can abort while it exits, so its output decides. It also prints "ALL TESTS" if all were skipped.
        text = log.read_text(errors="replace")
        passed = "ALL TESTS PASSED" in text and bool(re.search(rf"= Test {number:04}_\w+ PASSED =", text))
        print(f"     {log.stem}: {'passed' if passed else f'failed, see {log}'}", flush=True)
        return log.stem, passed
    with ThreadPoolExecutor(4) as pool:
        results = dict(pool.map(test, numbers))
    bed.wait_in_sync(cluster)
    cluster.remove()
    return results


def run(bed):
    tree = output(HERE / "librdkafka-setup")
    results = (scenario(bed, tree, "default", TRANSACTIONS + IDEMPOTENCE + CONSUMER + CLIENT_ASSIGNORS + SHARE)
               | scenario(bed, tree, "noautocreate", WITHOUT_AUTO_CREATION))
    require(results, "TESTS selects none of the tests in librdkafka_suite.py")
    failed = [name for name, passed in results.items() if not passed]
    require(not failed, f"{len(failed)} of {len(results)} tests failed: {', '.join(failed)}")
    return f"{len(results)} tests"
