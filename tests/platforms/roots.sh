# shellcheck shell=bash disable=SC2154 # tests/lib.sh sets $root
# Bare Debian systems in $work, which is removed at the end. Source it after tests/lib.sh.
[ "$(id -u)" -eq 0 ] || { echo "$0 needs root for debootstrap and chroot" >&2; exit 2; }
need_packages debootstrap debian-archive-keyring git util-linux
work=$(mktemp -d /var/tmp/kvorum-platforms.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT

# make_root RELEASE: a minimal system with a clone in /kvorum, which belongs to a user with sudo. It is made only once.
make_root() {
    local dir=$work/$1
    [ ! -d "$dir" ] || return 0
    debootstrap --variant=minbase --include=sudo "$1" "$dir" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}" >"$dir.log" 2>&1 ||
        { tail -20 "$dir.log"; return 1; }
    # The new root reaches the package mirrors as this machine does.
    cp /etc/hosts "$dir/etc"
    [ ! -d /usr/local/share/ca-certificates ] || cp -r /usr/local/share/ca-certificates "$dir/usr/local/share"
    git clone --quiet --no-hardlinks "$root" "$dir/kvorum"
    chroot "$dir" useradd --create-home user
    chroot "$dir" chown -R user: /kvorum
    echo 'user ALL=(ALL) NOPASSWD: ALL' >"$dir/etc/sudoers.d/user"
}

# inside RELEASE COMMAND...: the mounts and processes end with the command.
# It uses pivot_root, because tests need user namespaces, which a chroot does not have.
inside() {
    local dir=$work/$1
    make_root "$1" || return
    shift
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --mount --pid --fork sh -ec '
        mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; mount --rbind /sys "$0/sys"
        cd "$0"; pivot_root . mnt; umount --lazy /mnt
        exec env -i -C /kvorum HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin "$@"' "$dir" "$@"
}

# as_user RELEASE COMMAND...: with Debian's PATH for users, which lacks /usr/sbin.
as_user() {
    inside "$1" runuser -u user -- env PATH=/usr/local/bin:/usr/bin "${@:2}"
}
