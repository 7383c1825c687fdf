"""The files that deploy/release has built, each used outside the checkout. Run by tests/docker/run --release DIRECTORY."""

import csv
import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from containers import ROOT
from load import Load
from packages import APT, BASE, check_installation, shell
from programs import JUDGE
from setup_tools import container, output, project

FILES = Path(os.environ["KVORUM_RELEASE"])
[CHART] = FILES.glob("kvorum-*.tgz")
VERSION = CHART.stem.removeprefix("kvorum-")
ELF_MACHINES = {"amd64": 62, "arm64": 183}


def file(arch, suffix):
    return FILES / f"kvorum-{VERSION}-linux-{arch}{suffix}"


def unpack_image(arch, suffix, root):
    root.mkdir()
    with tarfile.open(file(arch, f"{suffix}-image.tar")) as archive:
        [image] = json.load(archive.extractfile("manifest.json"))
        assert image["RepoTags"] == [f"kvorum:{VERSION}{suffix}"]
        assert json.load(archive.extractfile(image["Config"]))["architecture"] == arch
        for layer in image["Layers"]:
            subprocess.run(["tar", "-xzC", root], input=archive.extractfile(layer).read(), check=True)
    return root


def test_every_file_has_its_checksum():
    lines = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=FILES, text=True).splitlines()
    assert set(lines) == {f"{path.name}: OK" for path in FILES.iterdir() if path.name != "SHA256SUMS"} and len(lines) == 11


@pytest.mark.parametrize("arch", ELF_MACHINES)
def test_the_files_share_a_binary_and_list_their_libraries(arch, tmp_path):
    output("dpkg-deb", "--extract", *FILES.glob(f"*_{arch}.deb"), tmp_path / "package")
    assert (tmp_path / "package/usr/share/man/man1/kvorum.1.gz").exists()
    for suffix in ("", "-compat"):
        root = unpack_image(arch, suffix, tmp_path / f"image{suffix}")
        output("cmp", root / "usr/bin/kvorum", tmp_path / "package/usr/bin/kvorum")
        contents = (path.read_bytes() for path in root.rglob("*") if path.is_file() and not path.is_symlink())
        assert {data[18] for data in contents if data.startswith(b"\x7fELF")} == {ELF_MACHINES[arch]}
    rows = {row["package"]: row for row in csv.DictReader(file(arch, "-libraries.tsv").read_text().splitlines(), delimiter="\t")}
    assert rows["libssl3"]["license"] == "Apache-2.0"
    assert [rows[name]["in"] for name in ("libprotobuf-dev", "libcurl4", "busybox")] == ["tarball,image", "image", "compat"]
    assert all((root / "usr/share/doc/kvorum/licenses" / row["source"].split("=")[0]).stat().st_size for row in rows.values())


@pytest.mark.parametrize("suffix", ["", "-compat"], ids=["small", "compat"])
def test_three_containers_of_an_image_survive_a_kill(suffix, tmp_path, request, note):
    output("docker", "load", "-i", file("amd64", f"{suffix}-image.tar"))
    with project(shutil.copy(ROOT / "deploy/docker-compose.yml", tmp_path)) as compose:
        compose.env["KVORUM_IMAGE"] = f"kvorum:{VERSION}{suffix}"
        compose.must("up", "-d", "--no-build")
        assert compose.wait_healthy([1, 2, 3], 120) is not None
        compose.must("run", "--rm", "-T", "cli", "topic", "create", "load", "-p", "6", "--timeout=60s")
        load = Load(JUDGE, compose.bootstrap())
        request.addfinalizer(load.end)
        load.start()
        output("docker", "kill", compose.name(1))
        compose.must("run", "--rm", "-T", "cli", "topic", "create", "meanwhile", "-r", "2", "--timeout=60s")
        output("docker", "start", compose.name(1))
        load.wait_full()
        note(load.verdict())


@pytest.mark.parametrize(("install", "prefix"), [
    (f"{APT} install /release/*_amd64.deb", "/usr"),
    (f"{APT} install libssl3; tar -xf /release/kvorum-*-amd64.tar.gz -C /usr/local --strip-components=1", "/usr/local"),
], ids=["package", "tarball"])
def test_three_nodes_on_a_bare_system_survive_a_kill(install, prefix):
    with container(f"--volume={FILES}:/release:ro", BASE, "sleep", "infinity") as name:
        shell(name, f"rm -f /etc/dpkg/dpkg.cfg.d/docker; {APT} update; {install}")
        check_installation(name, prefix)


def test_three_arm64_nodes_survive_a_kill(tmp_path):
    """The tarball's binary, with the image as its system."""
    root = unpack_image("arm64", "-compat", tmp_path / "image")
    qemu = ["qemu-aarch64", "-L", str(root)]
    assert VERSION in output(*qemu, root / "usr/bin/kvorum", "--version")
    assert output(*qemu, root / "usr/bin/bash", "-c", "echo $HOSTTYPE") == "aarch64\n"
    output("tar", "-xf", file("arm64", ".tar.gz"), "-C", tmp_path, "--strip-components=1")
    for library in (tmp_path / "lib/kvorum").iterdir():
        (root / "lib/aarch64-linux-gnu" / library.name).unlink()
    emulated = tmp_path / "emulated"
    emulated.write_text(f'#!/bin/sh\nexec {" ".join(qemu)} {tmp_path}/bin/kvorum "$@"\n')
    emulated.chmod(0o755)
    subprocess.run([sys.executable, ROOT / "tests/harness/quickstart.py", "--binary", emulated, "--judge", JUDGE, "--rounds=1"], cwd=tmp_path, check=True)
