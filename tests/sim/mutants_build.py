"""Programs with mutants, from an ordinary build: only the files with the wanted mutants are compiled again."""
import os
import pathlib
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor

import mutants_list
from compile_commands import compile_commands

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("BUILD", ROOT / "build")).resolve()
OUT = BUILD / "mutants"


def need_build(*targets):
    subprocess.run(["bash", "-euc", '. "$0"; need_build "$@"', ROOT / "tests/lib.sh", *targets], check=True)


def run_with(words, values):
    """Run a command of the build with other values for some of its flags."""
    subprocess.run([values.get(flag, word) for flag, word in zip(["", *words], words, strict=False)], cwd=BUILD, check=True)


def compile_source(command, source):
    output = OUT / (str(source.relative_to(ROOT)).replace("/", "_") + ".o")
    # The compiler may notice the deliberate bug.
    run_with([*shlex.split(command["command"]), "-DKB_MUTANTS", "-w"], {"-c": source, "-o": output, "-MF": output.with_suffix(".d")})
    return output


def archive(library, objects):
    (OUT / library).parent.mkdir(parents=True, exist_ok=True)
    (OUT / library).unlink(missing_ok=True)
    subprocess.run(["ar", "rcsT", OUT / library, *objects], check=True)


def link(target, libraries):
    words = shlex.split(subprocess.check_output(["ninja", "-t", "commands", "-s", target], cwd=BUILD, text=True))
    run_with([OUT / word if word in libraries else word for word in words], {"-o": program(target)})


def program(target):
    """Where build() puts a target."""
    return OUT / os.path.basename(target)


def library_of(command):
    return os.path.dirname(command["output"]).removesuffix(".p")


def build(names, targets):
    OUT.mkdir(exist_ok=True)
    commands = {(BUILD / c["file"]).resolve(): c for c in compile_commands(BUILD)}
    texts = {path: path.read_text() for room in mutants_list.ROOMS for path in (ROOT / room).rglob("*.c")}
    mutated = [path for path, text in texts.items() if any(f'KB_MUTANT("{name}")' in text for name in names)]
    chooser = ROOT / "tests/sim/mutant.c"
    commands[chooser] = commands[ROOT / "proto/base/mem.c"]
    mutated.append(chooser)
    libraries = {library_of(commands[path]) for path in mutated}
    need_build(*targets, *libraries)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = dict(pool.map(lambda path: (path, compile_source(commands[path], path)), mutated))
        for library in libraries:
            archive(library, [objects.get(path, BUILD / c["output"]) for path, c in commands.items() if library_of(c) == library])
        list(pool.map(lambda target: link(target, libraries), targets))
