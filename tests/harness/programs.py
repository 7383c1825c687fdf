"""Where the sources and the programs under test are."""
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("BUILD", ROOT / "build")).resolve()
KVORUM = os.path.abspath(os.environ.get("KVORUM_BINARY") or BUILD / "broker/kvorum")
JUDGE = str(BUILD / "tests/cluster/judge")
# Other users than root can make namespaces only inside a user namespace.
UNSHARE = ["/usr/bin/unshare", *["--map-root-user"] * (os.geteuid() != 0)]


def kvorum(*words, binary=None, **options):
    return subprocess.run([binary or KVORUM, *map(str, words)], capture_output=True, text=True, timeout=120, check=False, **options)


def check_config(settings):
    return kvorum("server", "--check-config", *(f"--set={key}={value}" for key, value in settings.items() if value is not None))
