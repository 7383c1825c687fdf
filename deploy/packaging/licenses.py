#!/usr/bin/env python3
"""licenses.py LABEL=DIRECTORY...: print the Debian packages whose code is in these directories, and copy their licences there.
licenses.py --compiled-in TOOLS DIRECTORY: the same for the code within the binary, after a header line.

A program or library of unknown origin or licence is an error.
"""

import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

FORMAT = "--showformat=${Package}\t${Version}\t${source:Package}=${source:Version}"
PROGRAMS = Path("/programs")
# Files that no list of an installed library package has under this name.
ORIGINS = {"ca-certificates.crt": "ca-certificates", "LC_CTYPE": "libc-bin",
           "bash": "bash", "busybox": "busybox", "nc": "netcat-openbsd", "getent": "libc-bin"}
# By source package, where the copyright file is prose, or its first licence is not that of the library.
LICENSES = {"busybox": "GPL-2", "ca-certificates": "MPL-2.0", "e2fsprogs": "MIT-style", "gcc-12": "GPL-3+ with GCC Runtime Library Exception",
            "glibc": "LGPL-2.1+", "gnutls28": "LGPL-2.1+", "keyutils": "LGPL-2+", "krb5": "BSD-2-clause", "libidn2": "LGPL-3+ or GPL-2+",
            "libtasn1-6": "LGPL-2.1+", "netcat-openbsd": "BSD-3-clause", "rtmpdump": "LGPL-2.1+", "util-linux": "LGPL-2.1+"}


def library_owners() -> dict[str, str]:
    lists = Path("/var/lib/dpkg/info").glob(f"*:{os.environ['HOST_ARCH']}.list")
    return {Path(line).name: file.stem for file in lists for line in file.read_text().splitlines() if ".so" in line}


def describe(package: str, archives: Path, unpacked: Path) -> tuple[list[str], Path]:
    """Returns its name, version and source, and its copyright file. A package without an archive must be installed."""
    archive = next(archives.glob(f"{package}_*.deb"), None)
    fields = subprocess.check_output(["dpkg-deb" if archive else "dpkg-query", "--show", FORMAT, archive or package], text=True).split("\t")
    return fields, (unpacked if archive else Path("/")) / "usr/share/doc" / fields[0] / "copyright"


def license_of(source: str, notice: Path) -> str:
    if source in LICENSES:
        return LICENSES[source]
    match = re.search(r"^Files:\s+\*\s*?\n(?:.+\n)*?License: (.+)", notice.read_text(), re.MULTILINE)
    return match[1] if match else sys.exit(f"licenses.py: read {notice}, and add {source} to LICENSES")


def add_notices(share: Path, packages: Iterable[tuple[list[str], Path]]) -> list[tuple[str, ...]]:
    """Returns a row for each package."""
    notices, rows = share / "doc/kvorum/licenses", []
    shutil.copytree("/usr/share/common-licenses", notices / "common-licenses", symlinks=True)
    shutil.copy(Path(__file__).parents[2] / "LICENSE", notices / "kvorum")
    for fields, notice in packages:
        source = fields[2].split("=")[0]
        shutil.copy(notice, notices / source)
        rows.append((*fields, license_of(source, notice)))
    return rows


def list_compiled_in(tools: Path, root: Path) -> None:
    archives = tools / "packages/compiled-in"
    print("package\tversion\tsource\tlicense\tin")
    for row in add_notices(root / "share", (describe(file.name.split("_")[0], archives, tools / "debian") for file in sorted(archives.iterdir()))):
        print(*row, "tarball,image", sep="\t")


def list_images(words: list[str]) -> None:
    owners = library_owners() | ORIGINS
    rows: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for label, directory in (word.split("=") for word in words):
        root = Path(directory)
        names = {file.name for file in root.rglob("*")
                 if file.is_file() and not file.is_symlink() and (file.name in ORIGINS or file.read_bytes().startswith(b"\x7fELF"))}
        names.discard("kvorum")
        if unknown := names - owners.keys():
            sys.exit(f"licenses.py: no package has {', '.join(unknown)}. Add it to ORIGINS")
        for row in add_notices(root / "usr/share", (describe(package, PROGRAMS, PROGRAMS) for package in {owners[name] for name in names})):
            rows[row].append(label)
    for row, labels in sorted(rows.items()):
        print(*row, ",".join(labels), sep="\t")


if __name__ == "__main__":
    if sys.argv[1] == "--compiled-in":
        list_compiled_in(Path(sys.argv[2]), Path(sys.argv[3]))
    else:
        list_images(sys.argv[1:])
