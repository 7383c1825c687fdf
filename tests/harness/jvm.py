"""How Apache Kafka's programs are started: one place for the class path and for what keeps a JVM small and quick to start."""
import os
import re
import subprocess

from contract import require

TOOLS = "org.apache.kafka.tools."
OPTIONS = ["-Xmx256m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto",
           "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]


def command(main, *arguments, options=()):
    base = os.path.join(os.environ["BUILD"], "clients", "java")
    return ["java", *OPTIONS, *options, "-cp", f"{base}/libs/*:{base}/classes", main, *arguments]


def run(main, *arguments, options=(), timeout=120, stdin=None):
    """The exit status and what it printed, both streams as one."""
    try:
        p = subprocess.run(command(main, *arguments, options=options), input=stdin, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, text=True, errors="replace", timeout=timeout, check=False)
    except subprocess.TimeoutExpired as e:
        return None, (e.stdout or b"").decode(errors="replace") + f"\n(no end within {timeout} s)"
    return p.returncode, p.stdout


class Tools:
    def __init__(self, cluster, logs):
        self.cluster, self.logs = cluster, logs
        self.bootstrap = ["--bootstrap-server", cluster.bootstrap()]
        self.number = 0

    def run(self, main, *arguments, stdin=None, fails=False):
        """What a tool printed. Its exit status must be 0, or not 0 if it should fail."""
        self.number += 1
        status, out = run(main, *self.bootstrap, *arguments, stdin=stdin)
        with open(os.path.join(self.logs, f"tool-{self.number:03}-{main.rsplit('.', 1)[1]}.log"), "w",
                  encoding="utf-8") as f:
            f.write(f"{main} {' '.join(arguments)}\nstatus {status}\n{out}")
        require((status != 0) == fails, "%s %s ended with status %s: %s", main, " ".join(arguments), status, out[-500:])
        return out

    def topics(self, *arguments, **keys):
        return self.run(TOOLS + "TopicCommand", *arguments, **keys)

    def groups(self, *arguments):
        """The tool's default timeout of 5 s includes loading its classes, which a busy machine cannot do in time."""
        return self.run(TOOLS + "consumer.group.ConsumerGroupCommand", "--timeout", "60000", *arguments)

    def offsets(self, topic, *arguments):
        """kafka-get-offsets: partition -> offset"""
        out = self.run(TOOLS + "GetOffsetShell", "--topic", topic, *arguments)
        found = re.findall(rf"^{re.escape(topic)}:(\d+):(\d+)$", out, re.MULTILINE)
        require(found, "no offsets: %s", out)
        return {int(p): int(o) for p, o in found}


def has(out, pattern, what=None):
    found = re.search(pattern, out, re.MULTILINE)
    require(found, "%s is missing in: %s", what or pattern, out[-800:])
    return found
