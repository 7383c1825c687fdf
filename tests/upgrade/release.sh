# shellcheck shell=bash disable=SC2154 # root comes from tests/lib.sh
# The broker of the last release, built from this clone's history. Source it after tests/lib.sh.

# build_targets SOURCE DIRECTORY OPTION TARGET…
build_targets() {
    local source=$1 dir=$2 option=$3
    shift 3
    { [ -f "$dir/build.ninja" ] || meson setup "$dir" "$source" "$option"; } >"$dir.log" 2>&1 &&
        ninja -C "$dir" "$@" >"$dir.log" 2>&1 && return
    tail -40 "$dir.log" >&2
    return 1
}

# Print the path of that broker: KVORUM_RELEASE_BINARY, or one built in $BUILD-release.
release_binary() {
    local release=e1ff249635077dbb2c41161f655929d4d07c25bc
    local cache=$BUILD-release/$release
    local binary=${KVORUM_RELEASE_BINARY:-$cache/build/broker/kvorum}
    if [ -z "${KVORUM_RELEASE_BINARY:-}" ] && [ ! -x "$binary" ]; then
        need_build_packages
        need_packages git
        if ! git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null; then
            echo "commit $release is not in this clone: run git fetch --unshallow, or set KVORUM_RELEASE_BINARY" >&2
            return 1
        fi
        mkdir -p "$cache"
        git -C "$root" archive "$release" | tar -x -C "$cache" --exclude=tests
        echo "building the release in $cache" >&2
        build_targets "$cache" "$cache/build" -Dtests=false broker/kvorum || return
    fi
    [ -x "$binary" ] || { echo "$binary is not a program" >&2; return 1; }
    echo "$binary"
}
