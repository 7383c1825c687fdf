"""embed.py OUTPUT FILE...: write the console's files as the C table of listener/assets.h."""
import sys
from pathlib import Path

TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}
ROOT = Path(__file__).resolve().parent / "console"


def main(output: str, *files: str) -> None:
    lines = ['#include "broker/http/listener/assets.h"']
    rows = []
    for index, file in enumerate(files):
        path = Path(file).resolve()
        data = path.read_bytes()
        lines.append(f"static const unsigned char file{index}[] = {{")
        lines += [",".join(map(str, data[at:at + 32])) + "," for at in range(0, len(data), 32)]
        lines.append("};")
        rows.append(f'{{"/{path.relative_to(ROOT)}", "{TYPES[path.suffix]}", file{index}, {len(data)}}},')
    lines += ["const struct http_asset http_assets[] = {", *rows, "{NULL}};", ""]
    Path(output).write_text("\n".join(lines), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
