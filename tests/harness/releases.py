"""The earlier releases of tests/upgrade/releases.txt, and their brokers."""
import os
import re

from needs import need
from programs import ROOT

ROWS = [line.split() for line in (ROOT / "tests/upgrade/releases.txt").read_text().splitlines() if not line.startswith("#")]
LEVELS = {version: int(level) for version, level, _ in ROWS}
COMMITS = {version: commit for version, _, commit in ROWS}
*OLDER, PREVIOUS = LEVELS
FLOOR = LEVELS[PREVIOUS]


def binary_of(version: str) -> str:
    """The path of the release's broker. It is built at first use, unless a variable such as KVORUM_RELEASE_0_10_0 names it."""
    ready = os.environ.get("KVORUM_RELEASE_" + re.sub(r"\W", "_", version).upper())
    return ready or need(f". tests/upgrade/release.sh; release_binary {version} plain")
