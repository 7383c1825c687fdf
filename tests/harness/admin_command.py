"""The admin command, pointed at a cluster."""
import json
import subprocess

from load import expect, wait_until


def without_space_warning(status):
    """Removes the warnings about full disks from the JSON of `status`, because the nodes share the test machine's disk, which may be almost
    full. Empty input stays empty."""
    return status and status | {"warnings": [text for text in status["warnings"] if "% full" not in text]}


class Admin:
    """The admin command of one build, for some brokers of a cluster."""

    def __init__(self, binary, brokers, user="admin"):
        self.binary = binary
        self.brokers = brokers
        self.user = user

    def run(self, *words, lines=(), code=0, timeout="30s"):
        """The completed process. code is the expected exit code, or None for any."""
        flags = self.brokers[0].cluster.admin_flags(self.brokers, self.user)
        done = subprocess.run([self.binary, *words, *flags, "--timeout", timeout], capture_output=True,
                              input="".join(line + "\n" for line in lines), text=True, timeout=120, check=False)
        expect(code in (None, done.returncode), "kvorum %s: exit code %d: %s", " ".join(words), done.returncode, done.stderr)
        return done

    def __call__(self, *words, lines=(), code=0):
        """Runs the command, and returns its stdout, or its stderr if it is expected to fail."""
        done = self.run(*words, lines=lines, code=code)
        return done.stderr if code else done.stdout

    def json(self, *words, code=0):
        return json.loads(self.run(*words, "-o", "json", code=code).stdout or "{}")

    def read(self, topic, *flags, form=r"%v\n"):
        return self("consume", topic, "-O", "beginning", "-e", "-f", form, *flags).splitlines()

    def wait_committed(self, topic, values):
        wait_until(f"the committed records of {topic} are {values}",
                   lambda: self.read(topic, "--isolation", "read_committed") == values, pause=0.1)

    def controller(self):
        """The node that is the active controller."""
        node_id = wait_until("an active controller", lambda: max(0, self.json("status", code=None).get("controller_id", -1)))
        return self.brokers[0].cluster.broker(node_id)
