# shellcheck shell=bash disable=SC2154 # root comes from tests/lib.sh
# The brokers of earlier releases, built from this clone's history. Source it after tests/lib.sh.

# build_release COMMIT BUILDTYPE DIRECTORY
build_release() {
    local release=$1 type=$2 cache=$3
    [ ! -x "$cache/$type/broker/kvorum" ] || return 0
    need_packages git
    if ! git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null; then
        echo "commit $release is not in this clone: run git fetch --unshallow, or name a binary (tests/upgrade/README.md)" >&2
        return 1
    fi
    git -C "$root" archive "$release" | tar -x -C "$cache" --exclude=tests
    echo "building the release in $cache" >&2
    root=$cache build_in "$cache/$type" "-Dtests=false -Dwerror=false -Dbuildtype=$type" broker/kvorum
}

# release_binary VERSION BUILDTYPE [READY]: print the path of that release's broker. It is READY, or is built in $BUILD-release.
# The build type plain compiles fastest, and debugoptimized is what users run.
release_binary() {
    local type=$2 ready=${3:-} release
    release=$(awk -v version="$1" '$1 == version { print $3 }' "$root/tests/upgrade/releases.txt")
    [ -n "$release" ] || { echo "tests/upgrade/releases.txt has no release $1" >&2; return 1; }
    local cache=$BUILD-release/$release
    local binary=${ready:-$cache/$type/broker/kvorum}
    if [ -z "$ready" ]; then
        mkdir -p "$cache"
        locked "$cache" build_release "$release" "$type" "$cache" || return
    fi
    [ -x "$binary" ] || { echo "$binary is not a program" >&2; return 1; }
    echo "$binary"
}
