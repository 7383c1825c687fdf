# shellcheck shell=bash
# Sourced from the repository's root: builds the broker, and installs Chromium and a Python environment in $python.
. tests/lib.sh
import_from security
need_build_packages
need_packages chromium fonts-inter
{ { [ -f "$BUILD/build.ninja" ] || meson setup "$BUILD"; } && ninja -C "$BUILD" broker/kvorum; } >"$BUILD.log" 2>&1 || {
    tail -40 "$BUILD.log"
    exit 1
}
python=$BUILD/console/python
need_venv "$python" tests/console/requirements.txt
export BUILD
