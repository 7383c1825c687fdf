"""The pages that list the differences from Kafka match their table, and each row has its reason and its test."""
import subprocess
import sys


def check():
    done = subprocess.run([sys.executable, "tests/differential/table.py", "--check"], capture_output=True, text=True, check=False)
    yield from (done.stdout + done.stderr).splitlines()
