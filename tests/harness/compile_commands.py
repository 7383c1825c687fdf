"""How a build compiles each source file, for the tools that do so again with other options."""
import json
import pathlib
import re


def compile_commands(build):
    """The entries of the build's compilation database, as they would be without precompiled headers.

    Those are only valid for the compiler and the macros that made them. They could also hide a missing #include."""
    entries = json.loads(pathlib.Path(build, "compile_commands.json").read_text(encoding="utf-8"))
    return [entry | {"command": re.sub(r" (-fpch-preprocess -include|-include-pch) \S+", "", entry["command"])}
            for entry in entries if entry["output"].endswith(".o")]
