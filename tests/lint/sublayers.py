"""Sub-folders of a module call and include in one direction, and private headers stay in their folder."""
import os
import re
import subprocess

from compile_commands import compile_commands

# Lowest layer first. "." stands for the files directly in the module's folder.
ORDER = {
    "broker/node": ["base", "peer", "quorum", "controller", "task", "partition", "upkeep", "lifecycle", "request", "coord", "txn", "share", "."],
    "broker/features": ["import", "tier", "registry", "mirror", "backup", "restore", "delay", "."],
    "broker/server": ["base", "config", "disk", "net", "bucket", ".", "copy"],
    "broker/admin": ["util", "client", "report", "registry", "search"],
    "broker/cli": ["plan", "scale", "cmd", "apply", "dump", "demo", "setup", "table", "compat", "."],
    "broker/http": ["registry", "query", "listener", "."],
    "replication/log": ["format", "journal", "dir", "compact", "."],
}
# The sub-folders of these folders group code by feature, and are not layers. The features share the private headers.
BY_FEATURE = ("coordinator/metadata/", "broker/api/", "broker/cli/cmd/")
# The console runs commands, and shows configs as `kvorum config` does. All else that it shares with them is in broker/admin.
CONSOLE_COMMANDS = ("broker/cli/command.", "broker/cli/cmd/configs.")
FEATURE_COMMANDS = re.compile(r"broker/cli/cmd/(mirror|backup|registry)/")
# The optional features and their lists. Apart from them, only the programs in ABOVE_CORE may use them.
FEATURES = ("broker/features/", "broker/server/copy/", "broker/schema/", "coordinator/schemas/", "replication/tier/",
            "coordinator/metadata/extensions.c",
            *(f"coordinator/metadata/{name}/" for name in ("backup", "bucket", "mirror", "registry", "tier")))
ABOVE_CORE = ("broker/admin/", "broker/cli/", "broker/http/", "broker/main.c", "tests/")
HANDLER = re.compile(r"broker/features/\w+/(api|feature)")
PARTITION = "broker/node/partition/"
# Headers that only these folders may include, even through other files. This binds tests too.
SEALED = {
    PARTITION + "private.h": (PARTITION,),
    PARTITION + "inspect.h": (PARTITION, "tests/"),
    PARTITION + "maintenance.h": (PARTITION, "broker/node/upkeep/", "broker/features/import/append.c", "tests/"),
}
PARTITION_STRUCT = re.compile(r"\bstruct\s+node_partition\s*\{")
ANY_INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)', re.MULTILINE)
PRIVATE = re.compile(r"(^|[/_])(private|internal)\.h$")
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.MULTILINE)


def folder_of(path):
    return os.path.dirname(next((folder for folder in BY_FEATURE if path.startswith(folder)), path))


def layer_of(path):
    """(module, folder), or None outside the layered modules."""
    for module in ORDER:
        if path.startswith(module + "/"):
            return module, os.path.relpath(folder_of(path), module)
    return None


def points_up(source, target):
    if source.startswith("broker/admin/") and target.startswith(("broker/cli/", "broker/http/")):
        return True
    if source.startswith("broker/http/") and target.startswith("broker/cli/"):
        return not (source.startswith("broker/http/query/") and target.startswith(CONSOLE_COMMANDS))
    a, b = layer_of(source), layer_of(target)
    if a is None or b is None or a[0] != b[0]:
        return False
    order = ORDER[a[0]]
    return a[1] in order and b[1] in order and order.index(b[1]) > order.index(a[1])


def check_sealed(paths):
    included_by = {}
    for path in paths:
        with open(path, encoding="utf-8") as f:
            text = f.read()
        if bool(PARTITION_STRUCT.search(text)) != (path == PARTITION + "private.h"):
            yield f"{path}: struct node_partition must be defined in {PARTITION}private.h, and only there"
        for name in ANY_INCLUDE.findall(text):
            for folder in ("", os.path.dirname(path)):
                included_by.setdefault(os.path.normpath(os.path.join(folder, name)), []).append(path)
    for header, allowed in SEALED.items():
        reached = [header]
        for via in reached:
            for path in sorted(set(included_by.get(via, ())) - set(reached)):
                if path.startswith(allowed):
                    reached.append(path)
                else:
                    through = "" if via == header else f" through {via}"
                    yield f"{path} includes {header}{through}, which is only for {' and '.join(allowed)}"


def check_includes(paths):
    yield from check_sealed(paths)
    for path in paths:
        layer = layer_of(path)
        if layer is not None and layer[1] not in ORDER[layer[0]]:
            yield f"{path}: add its folder to ORDER in tests/lint/sublayers.py"
        if path.startswith("tests/"):
            continue
        with open(path, encoding="utf-8") as f:
            headers = INCLUDE.findall(f.read())
        for header in headers:
            feature = FEATURE_COMMANDS.match(header)
            if feature and not path.startswith((feature[0], "broker/cli/table/")):
                yield f"{path} includes {header}, which is only for its feature and the command tables"
            if header.startswith(FEATURES) and not path.startswith(FEATURES + ABOVE_CORE):
                yield f"{path} is in the core and includes {header}: see \"Adding a feature\" in broker/README.md"
            if points_up(path, header):
                yield f"{path} includes {header}, which is in a higher layer"
            if not PRIVATE.search(header) or (header == "broker/api/internal.h" and HANDLER.match(path)):
                continue
            if folder_of(header) != folder_of(path):
                yield f"{path} includes {header}, which is private to its folder"
            elif layer is not None and path.endswith(".h") and not PRIVATE.search(path):
                yield f"{path} is public and exposes {header}"


def check_calls(build):
    """Reads the object files, so that a prototype in the wrong header hides nothing."""
    sources = {c["output"]: os.path.relpath(os.path.join(c["directory"], c["file"])) for c in compile_commands(build)}
    objects = [output for output, source in sources.items() if layer_of(source) is not None and not output.startswith("tests/")]
    defined, used = {}, []
    for line in subprocess.check_output(["nm", "-gPA", *objects], cwd=build, text=True).splitlines():
        output, symbol, kind = line.split()[:3]
        source = sources[output.removesuffix(":")]
        if kind == "U":
            used.append((source, symbol))
        else:
            defined[symbol] = source
    for module in ORDER.keys() - {layer_of(source)[0] for source in defined.values()}:
        yield f"{module}: no object file found in {build}"
    for source, symbol in used:
        if symbol in defined and points_up(source, defined[symbol]):
            yield f"{source} uses {symbol} of {defined[symbol]}, which is in a higher layer"
