# shellcheck shell=bash disable=SC2154 # root comes from tests/lib.sh
# The brokers of earlier releases, built from this clone's history. Source it after tests/lib.sh.

# shellcheck disable=SC2034 # used by the scripts that source this
FIRST_RELEASE=e1ff249635077dbb2c41161f655929d4d07c25bc
# shellcheck disable=SC2034
SECOND_RELEASE=81be8ad2bfec7cd2a2483f22b54e352bc32d05a8
# shellcheck disable=SC2034
THIRD_RELEASE=23c877940ff48434196c5c7e43fb3e9222f031d6
# shellcheck disable=SC2034
FOURTH_RELEASE=5710702cfe494c757cc98c6d6568c2be8c6f38d7
# shellcheck disable=SC2034
FIFTH_RELEASE=a878caefe8a8045ccfc3253579306071121a3dfc
# shellcheck disable=SC2034
SIXTH_RELEASE=19c21bf89aaf69c34fa8d3e72a2c388e1167b810
# shellcheck disable=SC2034
SEVENTH_RELEASE=82eb45848a75e245be4315ae6f2d90cdaf38a876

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

# release_binary COMMIT BUILDTYPE [READY]: print the path of that commit's broker. It is READY, or is built in $BUILD-release.
# The build type plain compiles fastest, and debugoptimized is what users run.
release_binary() {
    local release=$1 type=$2 ready=${3:-}
    local cache=$BUILD-release/$release
    local binary=${ready:-$cache/$type/broker/kvorum}
    if [ -z "$ready" ]; then
        mkdir -p "$cache"
        locked "$cache" build_release "$release" "$type" "$cache" || return
    fi
    [ -x "$binary" ] || { echo "$binary is not a program" >&2; return 1; }
    echo "$binary"
}
