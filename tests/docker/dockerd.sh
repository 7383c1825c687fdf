# shellcheck shell=bash
# A Docker daemon and the images for the suites that run containers. Source it after tests/lib.sh.
dockerd=''

# Why containers cannot be run here; nothing if they can.
obstacle() {
    docker info >/dev/null 2>&1 && return
    if [ "$(id -u)" -ne 0 ]; then
        echo "no dockerd answers, and only root can start one"
    elif ! unshare --mount --net true 2>/dev/null; then
        echo "no dockerd answers, and this environment may not make namespaces, so none can be started"
    elif ! grep -q cgroup /proc/mounts; then
        echo "no dockerd answers, and there are no control groups, so none can be started"
    fi
}

# start_dockerd LOG [flags]: 0 when it answers.
start_dockerd() {
    dockerd "${@:2}" >"$1" 2>&1 &
    dockerd=$!
    for _ in $(seq 120); do
        docker info >/dev/null 2>&1 && return 0
        kill -0 "$dockerd" 2>/dev/null || break
        sleep 0.5
    done
    stop_dockerd
    return 1
}

# Stops only a daemon that start_dockerd has started.
stop_dockerd() {
    [ -n "$dockerd" ] || return 0
    kill "$dockerd" 2>/dev/null || true
    wait "$dockerd" 2>/dev/null || true
    dockerd=
}

# need_dockerd LOG: use the daemon that answers, or else start one. Sets WITHOUT_FILTER if its containers reach only each
# other and this machine, and so not Debian's packages.
need_dockerd() {
    { command -v docker && command -v dockerd; } >/dev/null || need_packages docker.io
    docker info >/dev/null 2>&1 && return 0
    echo "starting dockerd"
    # Where the usual way fails: a kernel without overlay mounts, or without packet filter.
    start_dockerd "$1" || start_dockerd "$1" --storage-driver=vfs && return 0
    start_dockerd "$1" --storage-driver=vfs --iptables=false && export WITHOUT_FILTER=1 && return 0
    tail -20 "$1"
    return 1
}

# need_containers OBSTACLE [--can]: answer --can and exit, or have a daemon and the folder $scratch until this script ends.
need_containers() {
    [ -z "$1" ] || { echo "$1"; exit 1; }
    [ "${2:-}" != --can ] || exit 0
    scratch=$(mktemp -d)
    trap 'stop_dockerd; rm -rf "$scratch"' EXIT
    trap 'exit 1' INT TERM
    need_dockerd "$scratch/dockerd.log"
}

# Debian 12 has only Compose v1.
find_compose_v2() {
    local prefix=$BUILD/docker/compose
    if docker compose version --short 2>/dev/null | grep -qv '^1\.'; then
        echo docker compose
    else
        tests/conda/install "$prefix" docker-compose=2.40.1 || return 1
        printf '%q\n' "$(realpath "$prefix")/bin/docker-compose"
    fi
}

# kvorum:test and kvorum:test-compat, from the Dockerfile's last stages and the binary in $BUILD. Nothing is compiled.
assemble_images() {
    assemble_images_of "$BUILD/broker/kvorum" kvorum:test
}

# assemble_images_of BINARY TAG
assemble_images_of() {
    local context=$scratch/context
    need_packages busybox netcat-openbsd
    mkdir -p "$context/image/"{small,compat}/{etc,usr}
    deploy/image/assemble "$1" "$context/image"
    { printf 'FROM scratch AS build\nCOPY image /image\n' && sed -n '/^FROM scratch/,$p' deploy/Dockerfile; } >"$context/Dockerfile"
    {
        DOCKER_BUILDKIT=0 docker build --force-rm --target compat -t "$2-compat" "$context" &&
            DOCKER_BUILDKIT=0 docker build --force-rm -t "$2" "$context"
    } >"$scratch/build.log" 2>&1 || { cat "$scratch/build.log"; return 1; }
}
