#!/usr/bin/env python3
"""label.py SAVED TAG ARCHITECTURE OUT: copy the archive of "docker save" with this tag and architecture, and compress its layers.

Docker's classic builder gives an image from scratch the architecture of the machine, and a tag would replace the user's own.
"""

import gzip
import hashlib
import io
import json
import sys
import tarfile


def read(archive: tarfile.TarFile, name: str) -> bytes:
    file = archive.extractfile(name)
    assert file, name
    return file.read()


def add(archive: tarfile.TarFile, name: str, data: bytes) -> str:
    member = tarfile.TarInfo(name)
    member.size = len(data)
    archive.addfile(member, io.BytesIO(data))
    return name


def compressed(layer: bytes) -> bytes:
    return layer if layer.startswith(b"\x1f\x8b") else gzip.compress(layer, 6, mtime=0)


def main(saved: str, tag: str, architecture: str, out: str) -> None:
    with tarfile.open(saved) as source, tarfile.open(out, "w") as target:  # "ctr import" takes no compressed archive
        [image] = json.loads(read(source, "manifest.json"))
        config = json.loads(read(source, image["Config"])) | {"architecture": architecture}
        config.pop("variant", None)
        data = json.dumps(config).encode()
        layers = [add(target, f"layer-{i}.tar.gz", compressed(read(source, name))) for i, name in enumerate(image["Layers"])]
        image = {"Config": add(target, f"{hashlib.sha256(data).hexdigest()}.json", data), "RepoTags": [tag], "Layers": layers}
        add(target, "manifest.json", json.dumps([image]).encode())


if __name__ == "__main__":
    main(*sys.argv[1:])
