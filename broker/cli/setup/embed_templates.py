"""embed_templates.py OUTPUT FILE...: write the files as the C table of template.h. A name loses its ending .in."""
import sys
from pathlib import Path


def main(output: str, *files: str) -> None:
    lines = ['#include "broker/cli/setup/template.h"', "const struct setup_template setup_templates[] = {"]
    for path in map(Path, files):
        data = ",".join(map(str, path.read_bytes()))
        lines.append(f'{{"{path.name.removesuffix(".in")}", (const unsigned char[]){{{data},0}}}},')
    Path(output).write_text("\n".join([*lines, "{NULL}};", ""]), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
