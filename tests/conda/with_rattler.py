"""with_rattler.py PREFIX NAME=VERSION...: what "micromamba create" does, with the library py-rattler."""

import asyncio
import os
import sys

import rattler


def conda_forge() -> rattler.Channel:
    mirror = os.environ.get("CONDA_CHANNEL_ALIAS")
    config = rattler.ChannelConfig(f"{mirror.rstrip('/')}/") if mirror else rattler.ChannelConfig()
    return rattler.Channel("conda-forge", config)


async def create(prefix: str, specs: list[str]) -> None:
    records = await rattler.solve([conda_forge()], specs, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, prefix, show_progress=False)


if __name__ == "__main__":
    asyncio.run(create(sys.argv[1], sys.argv[2:]))
    os._exit(0)  # rattler's threads sometimes abort the interpreter while it shuts down
