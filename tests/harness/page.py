"""Runs the commands of deploy/docs/recovery.md and its subpages, so that a change of a page changes the tests."""
import contextlib
import os
import pty
import re
import signal
import subprocess
import termios
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "deploy/docs/recovery.md"
RECOVERY_PAGES = [PAGE, *map(PAGE.with_name, ["corruption.md", "lost-nodes.md", "trash.md"])]
START = re.compile(r"kvorum server --config (\S+)")
# The default timeout of the online commands is too short for a busy test machine.
PRELUDE = """set -e -o pipefail
kvorum() {
    if [[ " $* " != *" --timeout "* && $("$BINARY" "$@" --help 2>&1) == *--bootstrap-server* ]]; then
        set -- "$@" --timeout "$TIMEOUT"
    fi
    "$BINARY" "$@"
}
"""
commands_run = set()  # (heading, index of the command in its section)


def read_page(page):
    """{heading: commands}. A command is a line of an `sh` block, with its continuation lines and without its comment."""
    sections = {}
    for section in re.split(r"^## ", page.read_text(), flags=re.MULTILINE)[1:]:
        heading, _, text = section.partition("\n")
        blocks = re.findall(r"^ *```sh\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)
        lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in "".join(blocks).replace("\\\n", "").splitlines())
        sections[heading] = [line for line in lines if line]
    return sections


@dataclass
class Result:
    command: str
    code: int
    out: str
    err: str

    @property
    def text(self):
        return self.out + self.err


def read_terminal(master):
    data = b""
    with contextlib.suppress(OSError):  # EIO once the other side is closed
        while chunk := os.read(master, 65536):
            data += chunk
    return data.decode(errors="replace").replace("\r\n", "\n")


def run_at_terminal(line, cwd, env, typed):
    """stdin and stderr are a terminal, because only then does a command ask for confirmation."""
    master, slave = pty.openpty()
    modes = termios.tcgetattr(slave)
    modes[3] &= ~termios.ECHO
    termios.tcsetattr(slave, termios.TCSANOW, modes)
    os.write(master, typed.encode())
    with subprocess.Popen(["bash", "-c", PRELUDE + line], cwd=cwd, env=env, stdin=slave, stderr=slave, stdout=subprocess.PIPE,
                          start_new_session=True) as process, ThreadPoolExecutor(1) as pool:
        os.close(slave)
        err = pool.submit(read_terminal, master)
        try:
            out = process.communicate(timeout=300)[0]
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    os.close(master)
    return Result(line, process.returncode, out.decode(errors="replace"), err.result())


def run_in_cluster(cluster, line, typed, timeout, user):
    env = os.environ | {"BINARY": os.path.abspath(cluster.binary), "TIMEOUT": timeout, "NO_COLOR": "1",
                        "KVORUM_BOOTSTRAP": cluster.bootstrap()}
    if flags := cluster.credentials.command_flags(user):
        env["KVORUM_COMMAND_CONFIG"] = flags[1]
    return run_at_terminal(line, cluster.dir, env, typed)


class Procedure:
    """The commands under one `##` heading, as an operator types them in the cluster's directory.

    That directory has node1.properties, the data directory node1, and so on. `names` replaces the page's examples, as in
    {"PRODUCER": "7"}. `kvorum server --config nodeN.properties` starts that node in the background."""
    page = None  # the recovery page that has the heading, unless a subclass names a page

    def __init__(self, cluster, heading, names=None, user="admin"):
        self.cluster, self.heading, self.names, self.user = cluster, heading, names or {}, user
        pages = [self.page] if self.page else RECOVERY_PAGES
        [self.commands] = [sections[heading] for sections in map(read_page, pages) if heading in sections]
        self.position = 0
        assert self.commands, f"the section '{heading}' has no commands"

    def run(self, part, code=0, flags="", typed="yes\n", timeout="30s"):
        """Runs the next command that contains `part`, searching on from the last one that was run and then from the top.

        `code` is the expected exit code, or None for any. `flags` are appended. `typed` is the response to a question."""
        order = [*range(self.position, len(self.commands)), *range(self.position)]
        index = next((i for i in order if part in self.commands[i]), None)
        assert index is not None, f"no command of the section '{self.heading}' contains '{part}'"
        self.position = index + 1
        line = self.commands[index]
        for example, name in self.names.items():
            line = line.replace(example, str(name))
        result = self.execute(f"{line} {flags}".strip(), typed, timeout)
        assert code in (None, result.code), f"{result.command}: exit code {result.code}\n{result.text}"
        commands_run.add((self.heading, index))
        return result

    def run_rest(self):
        """Runs the commands after the last one that was run, or all. Each must exit with 0."""
        return [self.run(command) for command in self.commands[self.position:]]

    def execute(self, line, typed, timeout):
        if (start := START.match(line)) and "--check-config" not in line:
            next(node for node in self.cluster.nodes if Path(node.config).name == Path(start[1]).name).start()
            return Result(line, 0, "", "")
        return run_in_cluster(self.cluster, line, typed, timeout, self.user)
