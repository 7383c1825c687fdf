"""A shown command, pasted into an interactive shell, passes on exactly the text of the form."""
import itertools
import os
import subprocess

import pytest
from needs import need

pytestmark = pytest.mark.xdist_group(__name__)

PIECES = ["a", "'", "\\", "!", '"', "$", "`", "#", "^", "%", "-", "*", " ", "=", "==ls", "=b:=ls", "~", "=~", "{a,b}",
          "\n", "\t", "\r", "\x1b", "\x83", "\u202e", "\u00a0", "\u0143", "€", "😀"]
TEXTS = ["", *PIECES, *map("".join, itertools.product(PIECES, repeat=2)), *map("".join, itertools.product("a'\\!\n", repeat=3))]
SHELLS = {
    "bash": ["bash", "--norc"],
    "zsh": ["zsh", "-f"],
    "zsh with common options": ["zsh", "-f", "-o", "rcquotes", "-o", "magicequalsubst", "-o", "extendedglob", "-o", "interactivecomments"],
}
RECORDER = r"""kvorum() { printf '%s\0' $# "$@" >>words; }"""
COMMANDS = """async (texts) => {
  const { commandLine } = await import("/lib/shell.js");
  return texts.map((text) => commandLine({ command: "produce", operands: [text], options: { value: text } }));
}"""


@pytest.mark.parametrize("shell", SHELLS)
def test_words_arrive_unchanged(page, source, tmp_path, shell):
    need("need_packages zsh")
    page.goto(source.url())
    script = "\n".join([RECORDER, *page.evaluate(COMMANDS, TEXTS), ""])
    # Only an interactive shell expands history. In a session of its own, it leaves the terminal alone.
    subprocess.run([*SHELLS[shell], "-i"], input=script.encode(), capture_output=True, cwd=tmp_path, start_new_session=True, check=True,
                   env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "LC_ALL": "C.UTF-8", "TERM": "dumb"})
    words = iter((tmp_path / "words").read_bytes().decode().split("\0"))
    for text in TEXTS:
        expected = ["produce", f"--value={text}", "--", text] if text.startswith("-") else ["produce", text, "--value", text]
        assert [next(words) for _ in range(int(next(words)))] == expected
