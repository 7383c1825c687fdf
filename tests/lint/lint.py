#!/usr/bin/env python3
"""House rules that a compiler does not check. Each rule is one test; prints what breaks it and a line of counts.

    lint.py BUILD [RULE...]

Without a RULE, all rules run but the slow ones of tests/suites/tidy."""
import functools
import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import differences
import new_code
import reach
import references
import sublayers
import tidy
from compile_commands import compile_commands

ROOMS = ["proto/base", "proto/kafka", "proto/cluster", "proto/sasl", "proto/client", "replication/log", "replication/replica",
         "replication/tier",
         "coordinator/raft", "coordinator/metadata", "coordinator/common", "coordinator/groups",
         "coordinator/transactions", "coordinator/share", "coordinator/schemas", "broker/node", "broker/api", "broker/features",
         "broker/tls", "broker/kerberos", "broker/server", "broker/schema", "broker/admin", "broker/cli", "broker/http"]
# Rooms of one of these never include the other.
APART = ("replication/", "coordinator/")
PURE = ["broker/schema", "coordinator/", "replication/replica", "replication/tier"]
# These run outside the broker, and include only the listed rooms. `log dump` reads files.
CLIENTS = {"broker/admin": ("proto/", "broker/tls", "broker/kerberos", "broker/schema")}
CLIENTS["broker/cli"] = (*CLIENTS["broker/admin"], "broker/admin", "replication/log")
FUNCTION_LINES_MAX = 70
FILE_LINES_MAX = 900
BANNED = r"\b(strcpy|strcat|sprintf|vsprintf|gets|strtok|system|rand|srand|atoi|alloca|setjmp|longjmp)\s*\("
WORLD = (r"\b(time|gettimeofday|clock_gettime|clock|localtime\w*|gmtime\w*|socket|bind|listen|connect|accept4?|send|sendto|"
         r"sendmsg|recv|recvfrom|recvmsg|setsockopt|getaddrinfo\w*|select|poll|epoll_\w+|open|openat|fopen|close|read|pread|"
         r"write|pwrite|fread|fwrite|ftruncate|rename|unlink|mkdir|stat|fstat|fsync|fdatasync|fork|exec[vl]\w*|exit|_exit|"
         r"signal|sigaction|pthread_create|pthread_mutex_\w+|nanosleep|usleep|sleep|getenv|random|rand_r|drand48|getrandom|"
         r"RAND_\w+)\s*\(")
# Other rooms see the world only through env.h, so they have no use for its headers.
TAME_HEADERS = re.compile(r"(std(arg|bool|ckdint|def|int|io|lib)|strings?|inttypes|limits|errno|endian|ctype|math|sys/queue)\.h$|"
                          r"(algorithm|charconv|cmath|functional|map|memory|set|string|vector)$|"
                          r"(absl/log|google/protobuf|pcre2|protobuf-c|jansson|openssl|uthash|zstd|lz4|zlib|snappy)")
HEADERS_TOO = {"proto/base/crc32c.c": {"pthread.h", "nmmintrin.h", "sys/auxv.h"},
               "proto/base/log.c": {"stdatomic.h"},
               "proto/kafka/decompress.c": {"stdatomic.h"},
               "proto/base/regex.cc": {"re2/re2.h"},
               "proto/kafka/acl_host.c": {"arpa/inet.h"},  # inet_pton only parses text
               "coordinator/metadata/address.c": {"arpa/inet.h"},
               "proto/base/arena.c": {"sanitizer/asan_interface.h"}}
# Static variables that change: the log sink, the list of threads, tables filled once, and zstd contexts that were reset for reuse.
GLOBALS = {"libapi.a": {"table"},
           "libsrv.a": {"sink", "expat", "census"}, "libktls.a": {"libcurl"}, "libkerb.a": {"libgssapi"}, "libkw.a": {"spares"},
           "libsch_protobuf.a": {"_ZStL8__ioinit"},  # from <iostream>, which libprotobuf includes
           "libkc_proto.a": {"kvorum__registry_schema__type__default_value"},  # a constant, which protoc-c does not declare const
           "libkb.a": {"sink", "table", "table_once", "lane_shift", "lane_once"}}
# The command line and the world's own room may touch the world; so may programs that stand outside the broker.
WORLDLY = ("broker/tls/", "broker/kerberos/", "broker/server/", "broker/admin/", "broker/cli/", "broker/http/", "broker/main.c", "tests/")
COMMENT = re.compile(r"/\*.*?\*/|//[^\n]*|'(?:\\.|[^'\\])'|\"(?:\\.|[^\"\\])*\"", re.S)


@functools.cache
def all_files():
    listing = ["ls-files", "-co", "--exclude-standard"]
    if os.path.exists(".git"):
        return subprocess.check_output(["git", *listing], text=True).splitlines()
    with tempfile.TemporaryDirectory() as empty:  # a source archive has no repository, but its .gitignore still applies
        subprocess.run(["git", "init", "--quiet", "--bare", empty], check=True)
        return subprocess.check_output(["git", f"--git-dir={empty}", "--work-tree=.", *listing], text=True).splitlines()


def files(*endings):
    return [f for f in all_files() if f.endswith(endings) and os.path.exists(f)]


@functools.cache
def code_of(path):
    with open(path, encoding="utf-8") as f:
        return COMMENT.sub(lambda m: "\n" * m.group(0).count("\n"), f.read())


@functools.cache
def room_of(path):
    for room in ROOMS:
        if path.startswith(room + "/"):
            return room
    return None


def layers():
    """A room includes only rooms above it; replication and coordinator never each other."""
    for path in files(".c", ".cc", ".h", ".hh"):
        room = room_of(path)
        if room is None:
            continue
        with open(path, encoding="utf-8") as f:
            for number, line in enumerate(f, 1):
                m = re.match(r'\s*#\s*include\s+"([^"]+)"', line)
                other = room_of(m.group(1)) if m else None
                if m and other is None and not m.group(1).startswith("proto/"):
                    yield "%s:%d: \"%s\" is not a path from the root" % (path, number, m.group(1))
                if other is None or other == room:
                    continue
                if ROOMS.index(other) > ROOMS.index(room):
                    yield "%s:%d: %s includes %s, which is below it" % (path, number, room, other)
                if any(room.startswith(a) and other.startswith(b) for a in APART for b in APART if a != b):
                    yield "%s:%d: %s includes %s" % (path, number, room, other)
                if any(room.startswith(p) for p in PURE) and m.group(1) == "proto/base/env.h":
                    yield "%s:%d: a pure room includes env.h" % (path, number)
                if room in CLIENTS and not other.startswith(CLIENTS[room]):
                    yield "%s:%d: the admin command knows brokers by their protocol and their logs" % (path, number)


def banned():
    """Calls that are never right, and calls to the world outside the rooms that may."""
    for path in files(".c", ".cc", ".h", ".hh"):
        if path.startswith("tests/"):
            continue
        code = code_of(path)
        for number, line in enumerate(code.split("\n"), 1):
            m = re.search(BANNED, line)
            if m:
                yield "%s:%d: %s" % (path, number, m.group(1))
            m = re.search(r"(?<![\w>.])" + WORLD[2:], line)
            if m and room_of(path) and not path.startswith(WORLDLY) and "->" not in line[:m.end()][-20:]:
                yield "%s:%d: %s belongs to the world" % (path, number, m.group(1))


def policy():
    """Only the topic policy and the features that own topics look at the state behind an owner."""
    owners = re.compile(r"tests/|.*/(mirror|restore|registry|bucket)/|coordinator/metadata/(tier/|backup/|copy\.|policy\.|image\.)")
    for path in files(".c", ".h"):
        m = None if owners.match(path) else re.search(r"meta_topic_(is_read_only|refuses_clients)|\b(t|topic)->fenced_by", code_of(path))
        if m:
            yield "%s: %s: ask coordinator/metadata/policy.h instead" % (path, m.group(0))


def gates():
    """No gate names a level at or below the floor, and META_STORED_* is compared only with a stored level."""
    floor = int(re.search(r"META_KVORUM_FLOOR = (\d+);", code_of("coordinator/metadata/floor.h"))[1])
    for path in files(".c", ".cc", ".h"):
        code = code_of(path)
        for m in re.finditer(r"\bMETA_KVORUM_V(\d+)\b", code):
            if int(m[1]) <= floor:
                yield "%s: %s is not above the floor: delete what runs below it" % (path, m[0])
        for m in re.finditer(r"(?<!bool )\bmeta_kvorum_at_least\((?:[^(),]|\([^()]*\))+,\s*([^()]*)", code):
            if not re.fullmatch(r"META_KVORUM_(V\d+|LATEST)", m[1]):
                yield "%s: a gate must name a level above the floor, not %s" % (path, m[1])
        if room_of(path) and "META_STORED_V" in code and "meta_kvorum_stored(" not in code:
            yield "%s: compare META_STORED_* only with meta_kvorum_stored" % path


def requests():
    """One module computes with the response memory, and requests wait only through node_request_wait."""
    handlers = re.compile(r"broker/(api/(?!initial_topics)|features/.*/api|node/request/(forward|login|postpone))")
    for path in filter(room_of, files(".c", ".h")):
        if not path.startswith("proto/base/flow.") and re.search(r"\bresponses_\b", code_of(path)):
            yield "%s: ask proto/base/flow.h about the response memory" % path
        if handlers.match(path) and re.search(r"\b(kb_timer|node_hold)(\b|_)", code_of(path)):
            yield "%s: a handler waits with node_request_wait" % path


def names():
    """Commands are suggested, and the admin command prints text, through proto/kafka/names.h."""
    literal = r'"(?:\\.|[^"\\])*"'
    call = re.compile(rf"\b(\w+)\((?:[^;\"()]|\([^;\"()]*\))*({literal}(?:\s*(?:PRI\w+|{literal}))*)")
    own_text = re.compile(r"broker/(cli/(table/|demo/|compat/|help|man|completion|command)|admin/util/)")
    for path in files(".c"):
        if not path.startswith(("broker/admin/", "broker/cli/", "broker/api/", "broker/node/", "broker/features/", "coordinator/")) or own_text.match(path):
            continue
        with open(path, encoding="utf-8") as f:
            source = f.read()
        for m in call.finditer(source):
            text, number = re.sub(r'"\s*"', "", m.group(2)), source.count("\n", 0, m.start()) + 1
            if m.group(1) != "KW_COMMAND" and re.search(r"kvorum [a-z](?:(?![.,;] |\\n)[^)`])*%(\.\*)?s", text):
                yield "%s:%d: build the command with KW_COMMAND" % (path, number)
            if m.group(1) in ("printf", "fprintf") and re.search(r"%[-\d.*]*s", text) and not re.search(r"\bkey,", m.group(0)):
                yield "%s:%d: print text with cli_print" % (path, number)


def world_headers():
    """Rooms behind env.h include nothing of the system but plain C."""
    for path in files(".c", ".cc", ".h", ".hh"):
        if room_of(path) is None or path.startswith(WORLDLY):
            continue
        with open(path, encoding="utf-8") as f:
            for number, line in enumerate(f, 1):
                m = re.match(r"\s*#\s*include\s+<([^>]+)>", line)
                if m and not TAME_HEADERS.match(m.group(1)) and m.group(1) not in HEADERS_TOO.get(path, ()):
                    yield "%s:%d: <%s> belongs to the world" % (path, number, m.group(1))


def types():
    """No typedefs of structs, unions and enums."""
    for path in files(".c", ".cc", ".h", ".hh"):
        for number, line in enumerate(code_of(path).split("\n"), 1):
            if room_of(path) and re.search(r"\btypedef\s+(struct|union|enum)\b", line):
                yield "%s:%d: %s" % (path, number, line.strip()[:80])


def variables(build):
    """Rooms hold no state of their own: two brokers fit into one process."""
    for room in ROOMS:
        if room in CLIENTS or not os.path.isdir(os.path.join(build, room)):
            continue
        for library in sorted(os.listdir(os.path.join(build, room))):
            if not library.endswith(".a"):
                continue
            table = subprocess.run(["objdump", "-t", os.path.join(build, room, library)], capture_output=True, text=True,
                                   check=True).stdout
            for line in table.split("\n"):
                m = re.search(r" O (\.bss|\.data|\*COM\*)\s+\S+\s+(\w+)", line)
                if m and m.group(2) not in GLOBALS.get(library, ()) and not m.group(2).startswith("__"):
                    yield "%s/%s: the variable %s" % (room, library, m.group(2))


def headers(build):
    """Each header compiles alone."""
    includes = ["-I.", "-I" + build, "-I" + build + "/proto/kafka"]

    def check(path):
        with tempfile.NamedTemporaryFile("w", suffix=".c") as f:
            f.write('#include "%s"\n' % path)
            f.flush()
            r = subprocess.run(["cc", "-std=gnu23", "-D_GNU_SOURCE", "-fsyntax-only", *includes, f.name],
                               capture_output=True, text=True)
        return None if r.returncode == 0 else "%s: %s" % (path, r.stderr.split("\n")[0])

    # The build shows it for a header with which a source file begins.
    shown = set()
    for path in files(".c"):
        with open(path, encoding="utf-8") as f:
            shown.update(re.findall(r'\A(?:/\*(?:[^*]|\*(?!/))*\*/)?\s*#include "([^"]+)"', f.read()))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        yield from filter(None, pool.map(check, [path for path in files(".h") if path not in shown]))


def system_headers(build):
    """No folder on the include path has a file that hides a header of the system."""
    folders = {os.path.relpath(os.path.join(c["directory"], word[2:]))
               for c in compile_commands(build) for word in c["command"].split() if word.startswith("-I")}
    for path in files(".h"):
        folder, name = os.path.split(path)
        if (folder or ".") in folders and os.path.exists("/usr/include/" + name):
            yield "%s hides <%s>: set implicit_include_directories: false in its meson.build" % (path, name)


def sizes():
    """Functions and files stay readable."""
    for path in files(".c", ".cc", ".h", ".hh"):
        lines = code_of(path).split("\n")
        if len(lines) > FILE_LINES_MAX:
            yield "%s: %d lines" % (path, len(lines))
        start = None
        for number, line in enumerate(lines, 1):
            if line == "{":
                start = number
            elif line.startswith("}") and start is not None:
                if number - start > FUNCTION_LINES_MAX:
                    yield "%s:%d: a function of %d lines" % (path, start, number - start)
                start = None


def formatted():
    """clang-format has nothing to say."""
    def check(paths):
        r = subprocess.run(["clang-format", "--dry-run", "-Werror", *paths], capture_output=True, text=True)
        found = ["%s: not as clang-format would have it" % path for path in paths if path + ":" in r.stderr]
        return (found or ["clang-format failed: " + r.stderr[-200:]]) if r.returncode != 0 else []

    paths = files(".c", ".cc", ".h", ".hh")
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in pool.map(check, [paths[i:i + 100] for i in range(0, len(paths), 100)]):
            yield from found


def unfinished():
    """Nothing is left for later without saying so."""
    for path in files(".c", ".cc", ".h", ".hh", ".py", ".sh"):
        if path == "tests/lint/lint.py":
            continue
        with open(path, encoding="utf-8") as f:
            for number, line in enumerate(f, 1):
                if re.search(r"\b(TODO|FIXME|XXX|HACK)\b", line):
                    yield "%s:%d: %s" % (path, number, line.strip()[:80])


def main():
    build = sys.argv[1] if len(sys.argv) > 1 else "build"
    rules = [("layers", layers()), ("banned", banned()), ("world", world_headers()), ("types", types()),
             ("variables", variables(build)), ("headers", headers(build)), ("sizes", sizes()), ("format", formatted()),
             ("system", system_headers(build)), ("policy", policy()), ("names", names()), ("requests", requests()), ("gates", gates()),
             ("unfinished", unfinished()), ("includes", sublayers.check_includes(files(".c", ".cc", ".h", ".hh"))),
             ("calls", sublayers.check_calls(build)), ("comments", new_code.comments()),
             ("ruff", new_code.ruff()), ("mypy", new_code.mypy(build)),
             ("shellcheck", new_code.shellcheck()), ("links", references.check_links(files(""))),
             ("citations", references.check_citations(files(""))), ("reach", reach.check(build, files(""))),
             ("differences", differences.check()), ("map", reach.check_map())]
    if len(sys.argv) > 2:
        known = dict(rules, tidy=tidy.check(build), go=new_code.go(), eslint=new_code.eslint(), java=new_code.java())
        rules = [(name, known.get(name, ["no such rule"])) for name in sys.argv[2:]]
    passed = failed = skipped = 0
    for name, findings in rules:
        try:
            findings = list(findings)
        except new_code.NoHistory as why:
            print("%s: skipped, because %s" % (name, why))
            skipped += 1
            continue
        for f in findings[:200]:
            print("%s: %s" % (name, f))
        print("%s: %s" % (name, "ok" if not findings else "%d findings" % len(findings)))
        passed, failed = (passed + 1, failed) if not findings else (passed, failed + 1)
    print("%d passed, %d failed, %d skipped" % (passed, failed, skipped))
    sys.exit(0 if failed == 0 else 1)


if __name__ == "__main__":
    main()
