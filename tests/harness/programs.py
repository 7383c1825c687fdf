"""Where the sources and the programs under test are."""
import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("BUILD", ROOT / "build")).resolve()
KVORUM = os.path.abspath(os.environ.get("KVORUM_BINARY") or BUILD / "broker/kvorum")
JUDGE = str(BUILD / "tests/cluster/judge")
