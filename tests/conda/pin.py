"""pin.py: print toolchain.txt anew, with the newest builds of GCC 16 and of the project's Python. Needs requirements.txt."""

import asyncio
import os
from pathlib import Path

import rattler
from with_rattler import conda_forge

PYTHON = (Path(__file__).parents[2] / ".python-version").read_text().strip()
DEBIAN_12 = [rattler.GenericVirtualPackage(rattler.PackageName(name), rattler.Version(version), rattler.BuildString("0"))
             for name, version in (("__unix", "0"), ("__linux", "6.1"), ("__glibc", "2.36"))]


async def main() -> None:
    print("# The tool, the platform, and each package that it needs, with its checksum. pin.py writes this file.")
    for platform in ("linux-64", "linux-aarch64"):
        for tool, spec in (("gcc", f"gxx_impl_{platform}=16"), ("python", f"python={PYTHON}")):
            records = await rattler.solve([conda_forge()], [spec], platforms=[platform, "noarch"], virtual_packages=DEBIAN_12)
            for r in sorted(records, key=lambda r: r.name.normalized):
                assert r.sha256
                print(f"{tool} {platform} {r.name.normalized}=={r.version}[sha256={r.sha256.hex()}]", flush=True)


if __name__ == "__main__":
    asyncio.run(main())
    os._exit(0)  # see with_rattler.py
