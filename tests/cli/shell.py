"""Runs the admin command and the Kafka front ends against a cluster."""
import json
import os
import shlex
import subprocess

WAIT_S = 60


def check(name, condition, detail=""):
    __tracebackhide__ = True
    assert condition, f"{name}: {detail!s:.3000}"


class Shell:
    """In a command line, @ stands for the bootstrap list. Programs are symlinks to the binary."""

    check = staticmethod(check)

    def __init__(self, cluster):
        self.binary, self.cluster = cluster.binary, cluster
        self.env = dict(os.environ, XDG_CONFIG_HOME=os.path.join(self.cluster.dir, "config"))
        self.sets_bootstrap = True
        self.processes = []

    def remove(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def write(self, name, data):
        with open(os.path.join(self.cluster.dir, name), "wb") as f:
            f.write(data)

    def start(self, line):
        name, *args = shlex.split(line.replace("@", self.cluster.bootstrap()))
        link = os.path.join(self.cluster.dir, name)
        if not os.path.exists(link):
            os.symlink(self.binary, link)
        env = self.env | ({"KVORUM_BOOTSTRAP": self.cluster.bootstrap()} if self.sets_bootstrap else {})
        pipe = subprocess.PIPE
        process = subprocess.Popen([link, *args], cwd=self.cluster.dir, env=env, stdin=pipe, stdout=pipe, stderr=pipe)
        self.processes.append(process)
        return process

    def finish(self, process, stdin=b""):
        """Returns the exit code, stdout and stderr."""
        out, err = process.communicate(stdin, WAIT_S)
        return process.returncode, out.decode(), err.decode()

    def run(self, line, stdin=b""):
        return self.finish(self.start(line), stdin)

    def out(self, line, stdin=b""):
        code, out, err = self.run(line, stdin)
        assert code == 0, (line, code, out, err)
        return out

    def records(self, topic):
        return [json.loads(line) for line in self.out(f"kvorum consume {topic} -e -o jsonl").splitlines()]

    def equal(self, name, got, expected):
        self.check(name, got == expected, f"{got!r:.1500}, expected {expected!r}")

    def expect(self, line, out="", code=0, err="", stdin=b""):
        """The exit code and stdout must be exact; stderr must contain err."""
        got = self.run(line, stdin)
        self.check(line, got[:2] == (code, out) and err in got[2], got)
