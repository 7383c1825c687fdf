"""Input as people write it: line ends, byte order marks, key separators and bootstrap lists."""
import re

import pytest

BOM = b"\xef\xbb\xbf"
PAIRS = [("a", "1"), ("b", "2")]
# Name, flags, input, records, exit code, and a pattern for all of stderr.
CASES = [
    ("LF", "-K :", b"a:1\nb:2\n", PAIRS, 0, ""),
    ("CRLF", "-K :", b"a:1\r\nb:2\r\n", PAIRS, 0, ""),
    ("CRLF without the last LF", "-K :", b"a:1\r\nb:2\r", PAIRS, 0, ""),
    ("CRLF across two reads", "", b"x" * 65535 + b"\r\n\r\n", [(None, "x" * 65535), (None, "")], 0, ""),
    ("byte order mark", "-K :", BOM + b"a:1\nb:2\n", PAIRS, 0, ""),
    ("--raw", "-K : --raw", BOM + b"a:1\r\n", [("\ufeffa", "1\r")], 0, ""),
    ("CR alone", "", b"a\rb\r", [(None, "a\rb")], 0, ".*line 1 contains a CR.*\n"),
    ("UTF-16", "", "a\r\n".encode("utf-16"), [], 1, ".*UTF-16.*iconv.*\n"),
    ("no separator", "-K :", b"a:1\nplain\n", [("a", "1"), (None, "plain")], 0, ".*line 2 has no key separator.*\n"),
    ("warnings are limited", "-K :", b"x\n" * 50, [(None, "x")] * 50, 0, "(.*line .*\n){10}.*50 lines.*\n"),
    ("tab escape", r"-K '\t'", b"a\t1\nb\t2\n", PAIRS, 0, ""),
    ("NUL and hex escapes", r"-K '\0\x1f'", b"a\0\x1f1\nb\0\x1f2\n", PAIRS, 0, ""),
    ("--value ignores stdin", "--key k --value 'a\nb'", b"other\n", [("k", "a\nb")], 0, ""),
    ("empty key and value", "--key '' --value ''", b"", [("", "")], 0, ""),
    ("--tombstone", "--key k --tombstone", b"", [("k", None)], 0, ".*erases nothing.*\n"),
    ("--key abbreviates --key-separator", "--key :", b"a:1\nb:2\n", PAIRS, 0, ".*--key means --key-separator\n"),
    ("--ke", "--ke :", b"a:1\nb:2\n", PAIRS, 0, ""),
    ("--key with -K", "--key k -K :", b"", [], 2, ".*--key needs --value.*\n"),
    ("--value with --tombstone", "--value v --tombstone", b"", [], 2, ".*either.*\n"),
    ("--value with -K", "--value a:1 -K :", b"", [], 2, ".*use --key.*\n"),
    ("plain backslash", "-K '\\'", b"a\\1\nb\\2\n", PAIRS, 0, ""),
]


@pytest.fixture
def sh(new_shell):
    sh = new_shell(1)
    sh.out("kvorum topic create t -p 1")
    return sh


def test_lines(sh):
    for number, (name, flags, data, records, code, err) in enumerate(CASES):
        sh.out(f"kvorum topic create t{number} -p 1" + " -c cleanup.policy=compact" * (name == "--tombstone"))
        got = sh.run(f"kvorum produce t{number} {flags}", data)
        stored = [(r["key"], r.get("value")) for r in sh.records(f"t{number}")]
        sh.check(f"produce: {name}", got[0] == code and re.fullmatch(err, got[2]) and stored == records, (got, stored))


def test_bootstrap(sh):
    for command in ("health", "topic ls", "produce t", "consume t -e"):
        for brokers in ("PLAINTEXT://@", "' INTERNAL://@ , @ '"):
            got = sh.run(f"kvorum {command} -b {brokers}")
            sh.check(f"{command} -b {brokers}", got[0] == 0, got)
        for scheme in ("SSL", "SASL_PLAINTEXT"):
            sh.expect(f"kvorum {command} -b {scheme}://@", code=2, err="TLS or SASL")


def test_long_names(sh):
    for line, code in (("kvorum produce", 2), ("kvorum consume t -G", 2), ("kafka-console-producer -b @ --topic", 1)):
        sh.equal(f"{line}: a name too long for a request", sh.run(f"{line} {'x' * 32768}")[0], code)
