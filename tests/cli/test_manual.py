"""The man page and shell completion, read by the programs that use them."""
import os
import re
import subprocess

import pytest
from programs import KVORUM
from shell import WAIT_S

BASH = """source <(kvorum completion bash)
COMP_WORDS=(kvorum "$@") COMP_CWORD=$#
_kvorum
echo "${COMPREPLY[@]}"
"""
CANDIDATES = {
    "top": "top topic",
    "se": "server",
    "topic cr": "create",
    "topic list --int": "--internal",
    "status --password": "--password-file",
    "demo --password": "",
    "status -o ": "table json jsonl",
    "status --output j": "json jsonl",
    "log dump ": "",
    "nothing ": "",
    "help topic cr": "create",
    "completion z": "zsh",
}


@pytest.fixture
def sh(new_shell):
    return new_shell(1, start=False)


def run(*command, stdin=""):
    env = dict(os.environ, PATH=f"{os.path.dirname(KVORUM)}:{os.environ['PATH']}")
    return subprocess.run(command, input=stdin, env=env, capture_output=True, text=True, timeout=WAIT_S, check=True)


def test_completion(sh):
    for line, expected in CANDIDATES.items():
        sh.equal(f"bash completes '{line}'", run("bash", "-c", BASH, "-", *line.split(" ")).stdout.strip(), expected)
    sh.expect("kvorum completion csh", code=2, err="bash|zsh|fish")


def test_version(sh):
    commit = subprocess.run(["git", "rev-parse", "--short=8", "HEAD"], capture_output=True, text=True, check=False).stdout
    for line in ("kvorum --version", "kvorum version"):
        sh.expect(line, f"kvorum 0.11.0 (commit {commit.strip() or 'unknown'})\n")


def test_man_page_and_help(sh):
    source = sh.out("kvorum man")
    page = run("groff", "-man", "-ww", "-Tascii", "-P-cbou", "-rLL=200n", stdin=source)
    sh.check("the man page has no warnings", source.isascii() and not page.stderr, page.stderr)
    commands = re.findall(r"^  (.{18})", sh.out("kvorum help").split("\n\n", 2)[2], re.MULTILINE)
    pages = {command.strip(): sh.out(f"kvorum {command} --help") for command in commands}
    wanted = {word for command, text in pages.items()
              for word in (f"kvorum {command}", *re.findall(r"--[a-z-]+|(?<=^  )kvorum .*", text, re.MULTILINE))}
    missing = [word for word in wanted if word not in page.stdout]
    sh.check("the man page has every command, option and example",
             {"--if-exists", "kvorum topic create orders -p 6 -r 3"} <= wanted and not missing, missing)

    sh.expect("kvorum help topic create", pages["topic create"])
    sh.expect("kvorum help topic", sh.out("kvorum topic --help"))
    sh.expect("kvorum help topic craete", code=2, err='Did you mean "create"?')
    sh.expect("kvorum help topik", code=2, err='Did you mean "topic"?')
    for command in ("server", "format", "version", "completion", "man"):
        text = sh.out(f"kvorum help {command}")
        sh.check(f"kvorum help {command}", text.startswith(f"usage: kvorum {command}") and "Example" in text
                 and text == sh.out(f"kvorum {command} --help"), text)
    places = [pages["rebalance"].find(word) for word in ("Spread replicas", "  --throttle", "Examples:", "--bootstrap-server", "--output")]
    sh.check("a command's own options and examples come first", places == sorted(places) and places[0] > 0, pages["rebalance"])
