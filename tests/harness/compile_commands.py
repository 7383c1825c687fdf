"""How a build compiles each source file, for the tools that do so again with other options."""
import json
import pathlib
import re


def sources_of(entry):
    """Meson names the files of a unity build only in the file that includes them."""
    if not re.search(r"-unity\d+\.\w+$", entry["file"]):
        return [entry["file"]]
    return re.findall(r"#include ?<(.+)>", pathlib.Path(entry["directory"], entry["file"]).read_text(encoding="utf-8"))


def compile_commands(build):
    """The entries of the build's compilation database, as they would be without precompiled headers and unity builds.

    Those are only valid for the compiler and the macros that made them. They could also hide a missing #include."""
    entries = json.loads(pathlib.Path(build, "compile_commands.json").read_text(encoding="utf-8"))
    return [entry | {"file": source,
                     "command": re.sub(r" (-fpch-preprocess -include|-include-pch) \S+", "", entry["command"]).removesuffix(entry["file"]) + source}
            for entry in entries if entry["output"].endswith(".o") for source in sources_of(entry)]
