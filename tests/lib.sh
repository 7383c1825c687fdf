# Shared by the run scripts: packages, builds, counts. Source it from bash with `set -eu`.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
BUILD=${BUILD:-$root/build}
# The harness, and the parser of the protocol's schemas that its codec uses.
export PYTHONPATH=$root/tests/harness:$root/proto/kafka
# Many images forbid Python to cache its bytecode. Each worker of each suite would then compile pytest and the harness again.
export PYTHONPYCACHEPREFIX=$root/build-bytecode
unset PYTHONDONTWRITEBYTECODE
# Compilers and interpreters that are missing or too old on this system are installed here.
TOOLS=${KVORUM_TOOLS:-$root/build-tools}
[[ :$PATH: == *":$TOOLS/bin:"* ]] || PATH=$TOOLS/bin:$PATH
CLANG=22 PYTHON_VERSION=$(<"$root/.python-version") CONDA_INSTALL=$root/tests/conda/install
SYSTEM_CAS=/etc/ssl/certs/ca-certificates.crt

# locked PATH COMMAND…: run the command while no other suite has the lock on that file or directory, which must exist.
locked() {
    local path=$1
    shift
    # The command does not inherit the lock, because it may leave a daemon behind.
    { flock 9 && "$@" 9<&-; } 9<"$path"
}

# Install what is missing of these Debian packages.
need_packages() {
    local missing=() installed p
    installed=$(dpkg-query -W -f='<${Package}: ${Status}><${Package}:${Architecture}: ${Status}>' "$@" 2>/dev/null) || true
    for p in "$@"; do
        [[ $installed == *"<$p: install ok installed>"* ]] || missing+=("$p")
    done
    [ ${#missing[@]} -eq 0 ] && return 0
    local sudo=""
    [ "$(id -u)" -eq 0 ] || sudo=sudo
    echo "installing: ${missing[*]}" >&2
    [ -n "${APT_UPDATED:-}" ] || locked /var/lib/apt $sudo apt-get update -qq >&2
    export APT_UPDATED=1
    locked /var/lib/apt $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >&2
}

# The same for packages with a service of their own name, which tests do not use. A service that was there before is left alone.
need_packages_without_service() {
    local p sudo=""
    [ "$(id -u)" -eq 0 ] || sudo=sudo
    for p in "$@"; do
        dpkg-query -W -f='${Status}' "$p" 2>/dev/null | grep -q '^install ok installed$' && continue
        need_packages "$p"
        $sudo update-rc.d "$p" disable >&2
        $sudo service "$p" stop >&2
    done
}

# is_at_least VERSION COMMAND…: whether the first version number that the command prints is this one or a later one.
is_at_least() {
    local found
    [[ $("${@:2}" 2>&1) =~ [0-9]+(\.[0-9]+)+ ]] || return 1
    found=${BASH_REMATCH[0]}
    printf '%s\n' "$1" "$found" | sort --version-sort --check=quiet
}

# add_tool NAME PROGRAM [OPTION…]: put the program on PATH under this name.
add_tool() {
    mkdir -p "$TOOLS/bin"
    printf '#!/usr/bin/env bash\nexec %s"$@"\n' "$(printf '%q ' "${@:2}")" >"$TOOLS/bin/.$1.$$"
    chmod +x "$TOOLS/bin/.$1.$$"
    mv "$TOOLS/bin/.$1.$$" "$TOOLS/bin/$1"
    hash -r
}

# install_pinned TOOL: put exactly the packages that tests/conda/toolchain.txt lists for it into $TOOLS/TOOL.
install_pinned() {
    local pinned platform
    platform=linux-$(uname -m | sed s/x86_//)
    mapfile -t pinned < <(sed -n "s/^$1 $platform //p" "$root/tests/conda/toolchain.txt")
    [ ${#pinned[@]} -gt 0 ] || { echo "tests/conda/toolchain.txt has no $1 for $platform. Install it yourself." >&2; return 1; }
    "$CONDA_INSTALL" "$TOOLS/$1" "${pinned[@]}"
}

# GCC 16, with the system's headers and libraries. Debian does not have it yet.
need_gcc() {
    local prefix
    ! is_at_least 16 gcc -dumpfullversion || return 0
    prefix=$TOOLS/gcc/bin/$(uname -m)-conda-linux-gnu
    echo "installing: GCC 16" >&2
    install_pinned gcc || return
    forget_conda_libraries "$TOOLS/gcc"
    add_tool gcc-ar "$prefix-gcc-ar"
    # The system's libstdc++ is older than the compiler's, and so may be that of a machine that gets the binary.
    add_tool c++ "$prefix-g++" --sysroot=/ -static-libstdc++
    add_tool g++ "$TOOLS/bin/c++"
    add_tool cc "$prefix-gcc" --sysroot=/
    add_tool gcc "$TOOLS/bin/cc"
}

# forget_conda_libraries PREFIX: otherwise a binary would link the compiler's own zstd and zlib, and search this directory on every server.
forget_conda_libraries() {
    rm -f "$1"/lib/lib{zstd,z}.so
    find "$1/lib/gcc" -name '*specs' -exec sed -i 's/%{!static:-rpath [^}]*}//' {} +
}

need_python3() {
    ! is_at_least "$PYTHON_VERSION" python3 --version || return 0
    echo "installing: Python $PYTHON_VERSION" >&2
    install_pinned python || return
    # The package brings its own list of CAs, which lacks those of a company's proxy or mirror.
    [ ! -f "$SYSTEM_CAS" ] || ln -sf "$SYSTEM_CAS" "$TOOLS/python/ssl/cert.pem"
    add_tool python3 "$TOOLS/python/bin/python3"
}

need_java() {
    local program archive maven=3.10.3 sha256=b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1
    if ! is_at_least 25 javac --version; then
        "$CONDA_INSTALL" "$TOOLS/java" openjdk=25 || return
        # Maven must trust the system's CAs, like Python above.
        need_packages ca-certificates p11-kit
        trust extract --overwrite --format=java-cacerts --filter=ca-anchors --purpose=server-auth "$TOOLS/java/lib/jvm/lib/security/cacerts" || return
        for program in java keytool jar javac; do add_tool "$program" "$TOOLS/java/lib/jvm/bin/$program"; done
    fi
    ! is_at_least 3.10 mvn --version || return 0
    need_packages ca-certificates curl
    mkdir -p "$TOOLS"
    archive=$TOOLS/maven.$$.tar.gz
    curl -fsS -o "$archive" "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$maven/apache-maven-$maven-bin.tar.gz" &&
        sha256sum --check --quiet <<<"$sha256  $archive" && locked "$TOOLS" tar -xzf "$archive" --skip-old-files -C "$TOOLS" || return
    rm "$archive"
    add_tool mvn "$TOOLS/apache-maven-$maven/bin/mvn"
}

# The binary names its commit. If a later suite installed git, the binary would be linked again while tests use it.
need_build_packages() {
    need_packages ca-certificates git binutils libc6-dev meson ninja-build pkg-config libevent-dev protobuf-compiler \
        protobuf-c-compiler libprotobuf-c-dev libssl-dev check libzstd-dev liblz4-dev zlib1g-dev libsnappy-dev \
        libjansson-dev libsmartcols-dev libyaml-dev libpcre2-dev libre2-dev uthash-dev librdkafka-dev libcurl4-openssl-dev libexpat1-dev \
        libkrb5-dev libprotobuf-dev libprotoc-dev && need_gcc && need_python3
}

# A number that is another one for each commit: it selects the seeds and layouts. 0 without git.
commit_number() {
    local id
    id=$(git -C "$root" rev-parse --short=6 "${COMMIT:-HEAD}" 2>/dev/null) || id=0
    echo $((16#${id:0:6} % 2000))
}

# Scenarios take their layouts in turn by this number, unless LAYOUT names one (tests/harness/README.md).
export LAYOUT_TURN=${LAYOUT_TURN:-$(commit_number)}

[[ ${PART:-} =~ ^(|smoke|always|turn|landing|release)$ ]] || { echo "PART is $PART. Use smoke, always, turn, landing or release." >&2; exit 2; }

# in_part SUITE SMOKE: of the tests on standard input, print those that PART selects. Each line is a name, and optionally the file that
# it tests. SMOKE is a pattern for the names that every landing runs, even if tests/costly.txt lists them.
in_part() {
    python3 "$root/tests/harness/landing.py" filter "$@"
}

# These unit tests take long under sanitizers. A landing runs them in the optimised build, and all others under sanitizers.
SLOW_UNITS='cli_plan|fuzz_peer|groups_memory|log_loss|metadata_trash|node_bugs_disks|node_many|node_quorum_recovery|node_slow_disk'
SLOW_UNITS+='|node_unclean|node_weak|replica_model|fuzz_client|node_mirror_property|node_clients|node_mirror_sync|node_full_disk|node_damage'
SLOW_UNITS+='|bucket_s3|node_groups|node_replicas|node_logins|node_bounds|node_metadata_hold|node_backup_slow|node_restore_ends'
SLOW_UNITS+='|node_tier|node_backup|node_backup_logs|node_mirror_fetch|api_remote_reads|api_reassign|node_repair'

# The suites share three builds. Each function takes ninja's targets, and builds only those. NO_BUILD=1 uses what is there.

# $BUILD: optimised, as users run it.
need_build() {
    build_in "$BUILD" -Ddebug=false "$@"
}

# $BUILD-asan: clang with ASan and UBSan.
need_asan_build() {
    need_packages "clang-$CLANG" "libclang-rt-$CLANG-dev" "llvm-$CLANG"
    CC=clang-$CLANG CXX=clang++-$CLANG build_in "$BUILD-asan" \
        "-Db_sanitize=address,undefined -Db_lundef=false -Dfuzz=true -Dline_counts=true -Doptimization=0 -Ddebug=false -Dc_args=-g1" "$@"
}

# $BUILD-debug: for a debugger. No suite uses it.
need_debug_build() {
    build_in "$BUILD-debug" "-Doptimization=0 -Ddebug=true" "$@"
}

# $BUILD-tsan: ThreadSanitizer.
need_tsan_build() {
    build_in "$BUILD-tsan" "-Db_sanitize=thread -Db_lundef=false -Doptimization=0 -Ddebug=false -Dc_args=-g1" "$@"
}

# build_in DIRECTORY OPTIONS TARGET…: OPTIONS are for meson, separated by spaces.
build_in() {
    [ -z "${NO_BUILD:-}" ] || return 0
    need_build_packages
    need_packages mold # links some 300 test programs in a fraction of the time
    mkdir -p "$1"
    locked "$1" configure_and_build "$@"
}

configure_and_build() {
    local dir=$1 options
    read -r -a options <<<"$2"
    shift 2
    {
        { [ -f "$dir/build.ninja" ] || CC_LD=mold CXX_LD=mold meson setup "$dir" "$root" -Dwerror=true -Db_pch=true "${options[@]}"; } &&
            ninja -C "$dir" -j $(($(nproc) + 1)) "$@"
    } >"$dir.log" 2>&1 && return
    tail -40 "$dir.log" >&2
    # The compilers that were still running may have printed more than 40 lines after the error.
    echo "failed: the build in $dir: $(grep -a -m 1 -E 'error:|ERROR:|undefined (symbol|reference)' "$dir.log" || tail -1 "$dir.log")" >&2
    return 1
}

# need_venv DIRECTORY REQUIREMENTS [/usr/bin/python3]: a virtual environment with these packages. It is made again when they change.
need_venv() {
    local dir=$1 requirements=$2
    cmp -s "$requirements" "$dir/requirements.txt" && return 0
    if [ -n "${3:-}" ]; then need_packages python3 python3-venv ca-certificates; else need_python3; fi
    mkdir -p "$dir"
    (
        flock 9
        cmp -s "$requirements" "$dir/requirements.txt" && exit
        "${3:-python3}" -m venv --clear "$dir" &&
            "$dir/bin/python" -m pip install --quiet --no-compile --disable-pip-version-check -r "$requirements" &&
            cp "$requirements" "$dir/requirements.txt"
    ) 9<"$dir" >&2
}

# The virtual environment that all suites share.
VENV=${KVORUM_VENV:-$root/build-python}
need_python() {
    need_venv "$VENV" "$root/tests/requirements.txt"
}

# need_jars POM DIRECTORY [OPTION…]: the POM's dependencies in DIRECTORY/libs. They are copied again when it changes.
need_jars() {
    need_java
    mkdir -p "$2" "$HOME/.m2"
    # One lock for all folders, because Maven does not lock its own downloads.
    cmp -s "$1" "$2/pom.xml" || locked "$HOME/.m2" copy_jars "$@" >&2
}

copy_jars() {
    cmp -s "$1" "$2/pom.xml" && return 0 # another test has had the lock first
    rm -rf "$2/libs"
    mvn -q -B -f "$1" "${@:3}" dependency:copy-dependencies -DoutputDirectory="$2/libs" && cp "$1" "$2/pom.xml"
}

# pytest_suite FOLDER [ARGUMENT…]: replace this shell with pytest on tests/FOLDER (tests/harness/README.md). JOBS tests run at once.
pytest_suite() {
    need_python
    BUILD=$(realpath -m "$BUILD")
    export BUILD
    exec "$VENV/bin/pytest" -c "$root/tests/pytest.ini" --numprocesses "${JOBS:-6}" "$root/tests/$1" "${@:2}"
}

# meson_tests DIRECTORY SUITE: print the names of its tests.
meson_tests() {
    meson test -C "$1" --suite "$2" --no-rebuild --list | sed 's/.*[ :]//'
}

# meson_programs DIRECTORY SUITE [TEST…]: print the targets that a suite of meson runs, or these tests of it.
meson_programs() {
    python3 - "$@" <<'END'
import json, pathlib, sys
build = pathlib.Path(sys.argv[1]).resolve()
for test in json.loads((build / "meson-info/intro-tests.json").read_text()):
    program = pathlib.Path(test["cmd"][0])
    if "kvorum:" + sys.argv[2] in test["suite"] and program.is_relative_to(build) and (len(sys.argv) == 3 or test["name"] in sys.argv[3:]):
        print(program.relative_to(build))
END
}

# meson_suite DIRECTORY SUITE [TEST…]: run it and print "N passed, N failed, N skipped" from meson's own summary.
meson_suite() {
    local dir=$1 suite=$2 out passed failed skipped status=0
    shift 2
    rm -f "$dir/meson-logs/$suite.json"
    # The time limits only catch hangs, also on a busy machine. Some tests sleep, so one more runs than there are processors.
    out=$(CK_TIMEOUT_MULTIPLIER=10 meson test -C "$dir" --suite "$suite" --logbase "$suite" --no-rebuild --print-errorlogs -t 10 \
        --num-processes $(($(nproc) + 1)) "$@" 2>&1) || status=$?
    passed=$(sed -n 's/^Ok: *\([0-9]*\).*/\1/p' <<<"$out")
    failed=$(awk '/^(Fail|Timeout|Unexpected Pass): /{n += $NF} END {print n + 0}' <<<"$out")
    skipped=$(sed -n 's/^Skipped: *\([0-9]*\).*/\1/p' <<<"$out")
    if [ "$status" -ne 0 ]; then
        grep -E 'FAIL|TIMEOUT|ERROR|:[FE]:|runtime error|^ +#[0-5] ' <<<"$out" >&2 || tail -20 <<<"$out" >&2
        python3 "$root/tests/harness/failures.py" meson "$dir" "$suite" >&2 || true
        [ "${failed:-0}" -gt 0 ] || failed=1
    fi
    echo "${passed:-0} passed, ${failed:-0} failed, ${skipped:-0} skipped"
    return "$status"
}

# Copy standard input, but replace its lines "N passed, N failed" by their sum. Fails if one of them counts a failure.
sum_counts() {
    awk '/^[0-9]+ passed, [0-9]+ failed/ { passed += $1; failed += $3; skipped += $5; next }
        { print; fflush() }
        END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 || passed == 0 }'
}
