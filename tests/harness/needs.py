"""Installs and builds that only some tests of a suite need."""
import fcntl
import hashlib
import os
import subprocess
import uuid

from programs import BUILD, ROOT

PROCESS = uuid.uuid4().hex
ENVIRONMENT = os.environ | {"BUILD": str(BUILD)}  # as it was before any test changed it
PRELUDE = ". tests/lib.sh; . tests/clients/toolchains.sh; "


def need(script):
    """Runs a script with the functions of tests/lib.sh, once for all workers of a run, and returns its output."""
    run = os.environ.get("PYTEST_XDIST_TESTRUNUID", PROCESS)
    path = BUILD / "needs" / hashlib.sha256(script.encode()).hexdigest()
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as record:
        fcntl.flock(record, fcntl.LOCK_EX)
        last_run, _, output = path.read_text().partition("\n")
        if last_run != run:
            output = subprocess.check_output(["bash", "-euc", PRELUDE + script], cwd=ROOT, env=ENVIRONMENT,
                                             stdin=subprocess.DEVNULL, text=True)
            path.write_text(f"{run}\n{output}")
    return output.strip()


def need_node():
    """Puts a recent Node.js on this process's PATH."""
    os.environ["PATH"] = need('need_node; echo "$PATH"')
