"""The compat image of a binary, as an archive for containerd. Neither Docker nor a compiler is needed."""

import hashlib
import json
import re
import subprocess

from machines import SANDBOX_IMAGE
from programs import ROOT


def compat_config():
    """What the Dockerfile's stages "base" and "compat" set."""
    text = re.search("^FROM scratch.*^FROM base AS small", (ROOT / "deploy/Dockerfile").read_text(), re.DOTALL | re.MULTILINE)[0]
    lines = re.findall("^([A-Z]+) (.*)", text, re.MULTILINE)
    env = dict(word.split("=") for key, value in lines if key == "ENV" for word in value.split())
    last = dict(lines)
    return {"Env": [f"{key}={value}" for key, value in env.items()], "User": last["USER"], "Volumes": {last["VOLUME"]: {}},
            "Entrypoint": json.loads(last["ENTRYPOINT"]), "Cmd": json.loads(last["CMD"])}


def write_archive(directory, binary, name):
    """Returns the path. The archive also has the sandbox image, which is the same files with another command."""
    digests, layers = [], ["small", "compat"]
    for layer in layers:
        for top in ("etc", "usr"):
            (directory / layer / top).mkdir(parents=True)
    subprocess.run([ROOT / "deploy/image/assemble", binary, directory], check=True)
    for layer in layers:
        subprocess.run(["tar", "-cf", f"{layer}.tar", "-C", layer, "."], cwd=directory, check=True)
        digests.append(f"sha256:{hashlib.sha256((directory / f'{layer}.tar').read_bytes()).hexdigest()}")
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    manifest = []
    for tag, config in {name: compat_config(), SANDBOX_IMAGE: {"Entrypoint": ["/usr/bin/sleep", "365d"]}}.items():
        file = directory / f"{len(manifest)}.json"
        file.write_text(json.dumps({"architecture": architecture, "os": "linux", "config": config,
                                    "rootfs": {"type": "layers", "diff_ids": digests}}))
        manifest.append({"Config": file.name, "RepoTags": [tag], "Layers": [f"{layer}.tar" for layer in layers]})
    (directory / "manifest.json").write_text(json.dumps(manifest))
    subprocess.run("tar -cf archive *.json *.tar", shell=True, cwd=directory, check=True)
    return directory / "archive"
