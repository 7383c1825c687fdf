"""The files that deploy/release has built, each used outside the checkout. Run by tests/docker/run --release DIRECTORY."""

import csv
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from containers import ROOT
from load import Load
from packages import APT, BASE, check_installation, check_service, shell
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


def unpack_tarball(arch, root):
    output("tar", "-xf", file(arch, ".tar.gz"), "-C", root, "--strip-components=1")
    return root / "bin/kvorum"


def test_every_file_has_its_checksum():
    lines = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=FILES, text=True).splitlines()
    assert set(lines) == {f"{path.name}: OK" for path in FILES.iterdir() if path.name != "SHA256SUMS"} and len(lines) == 13


@pytest.mark.parametrize("arch", ELF_MACHINES)
def test_the_files_share_a_binary_and_list_their_libraries(arch, tmp_path):
    output("dpkg-deb", "--extract", *FILES.glob(f"*_{arch}.deb"), tmp_path / "package")
    assert (tmp_path / "package/usr/share/man/man1/kvorum.1.gz").exists()
    output("cmp", unpack_tarball(arch, tmp_path), tmp_path / "package/usr/bin/kvorum")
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
@pytest.mark.parametrize("system", ["bookworm", "trixie"])
def test_three_nodes_on_a_bare_system_survive_a_kill(system, install, prefix):
    with container(f"--volume={FILES}:/release:ro", f"debian:{system}-slim", "sleep", "infinity") as name:
        shell(name, f"rm -f /etc/dpkg/dpkg.cfg.d/docker; {APT} update; {install}")
        check_installation(name, prefix)


def test_the_package_under_systemd():
    check_service(FILES)


def test_the_rpm_keeps_settings_and_data():
    """On Debian, where rpm does not know the installed libraries."""
    with container(f"--volume={FILES}:/release:ro", BASE, "sleep", "infinity") as name:
        install = "rpm --force-debian --upgrade --replacepkgs --nodeps /release/*.x86_64.rpm"
        shell(name, f"{APT} update; {APT} install rpm libssl3; {install}; rpm --verify --nodeps kvorum")
        needs = shell(name, "rpm --query --requires kvorum").splitlines()
        assert {"libssl.so.3()(64bit)", "libcurl.so.4()(64bit)"} <= set(needs)
        assert all(re.match(r"/|rpmlib|rtld|config|\S+\.so\.|\w+\(kvorum\)", need) for need in needs), "no distribution's package names"
        assert shell(name, "stat -c '%a %U %G' /etc/kvorum") == "750 root kvorum"
        check_installation(name, "/usr")
        shell(name, f"echo '# edited' >>/etc/kvorum/server.properties; {install}; runuser -u kvorum grep edited /etc/kvorum/server.properties")
        shell(name, "mkdir /var/lib/kvorum; rpm --force-debian --erase kvorum; test ! -e /usr/bin/kvorum; test -d /var/lib/kvorum; id kvorum")


@pytest.mark.parametrize("arch", ELF_MACHINES)
def test_the_binary_needs_only_what_the_manual_names(arch, tmp_path):
    text = output("readelf", "--dynamic", "--version-info", unpack_tarball(arch, tmp_path))
    assert set(re.findall(r"\[lib(\S+)\.so", text)) - {"anl", "c", "dl", "m", "pthread", "rt"} == {"crypto", "gcc_s", "smartcols", "ssl", "z"}
    newest = {"GLIBC": [2, 28], "GCC": [7, 0, 0], "OPENSSL": [3, 0, 0], "SMARTCOLS": [2, 31], "ZLIB": [1, 2, 9]}
    versions = re.findall(r"Name: ([A-Z]+)_([\d.]+)", text)
    assert versions and all([int(n) for n in version.split(".")] <= newest[name] for name, version in versions), versions
    assert "PATH)" not in text, "it would search a directory of the build machine"
    assert "BIND_NOW" in text and "PIE" in text


def test_three_nodes_on_the_oldest_glibc_survive_a_kill(tmp_path):
    """As nobody, on a system that has only glibc 2.28 and the libraries that the manual names."""
    conda, root = tmp_path / "conda", tmp_path / "root"
    subprocess.run([ROOT / "tests/conda/install", conda, "sysroot_linux-64=2.28", "openssl=3.0", "libzlib", "util-linux"], check=True)
    (root / "lib64").mkdir(parents=True)
    for library in (*conda.glob("*/sysroot/lib64/*.so.?"),
                    *(conda / f"lib/lib{name}" for name in ("crypto.so.3", "ssl.so.3", "z.so.1", "gcc_s.so.1", "smartcols.so.1"))):
        shutil.copy(library, root / "lib64")
    unpack_tarball("amd64", root)
    output("tar", "-cf", tmp_path / "root.tar", "-C", root, ".")
    output("docker", "import", tmp_path / "root.tar", "kvorum:oldest-glibc")
    inside = ["docker", "run", "--rm", "--network=none", "--user=65534", "--tmpfs=/tmp", "kvorum:oldest-glibc"]
    assert "version 2.28" in output(*inside, "/lib64/libc.so.6")
    print(output(*inside, "/bin/kvorum", "demo", "--script=kill-leader", "--rounds=1", "--max-failover-ms=30000"))


def test_three_arm64_nodes_survive_a_kill(tmp_path):
    """The tarball's binary, with the image as its system."""
    root = unpack_image("arm64", "-compat", tmp_path / "image")
    qemu = ["qemu-aarch64", "-L", str(root)]
    assert VERSION in output(*qemu, root / "usr/bin/kvorum", "--version")
    assert output(*qemu, root / "usr/bin/bash", "-c", "echo $HOSTTYPE") == "aarch64\n"
    unpack_tarball("arm64", tmp_path)
    emulated = tmp_path / "emulated"
    emulated.write_text(f'#!/bin/sh\nexec {" ".join(qemu)} {tmp_path}/bin/kvorum "$@"\n')
    emulated.chmod(0o755)
    subprocess.run([sys.executable, ROOT / "tests/harness/quickstart.py", "--binary", emulated, "--judge", JUDGE, "--rounds=1"], cwd=tmp_path, check=True)
