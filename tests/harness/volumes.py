"""Small volumes in loop files: filled to the brim, frozen, or cut off from power."""
import atexit
import contextlib
import errno
import fcntl
import os
import shutil
import struct
import subprocess
import tempfile
import time

EXT4_IOC_SHUTDOWN = 0x8004587D  # _IOR('X', 125, __u32)
GOING_FLAGS_NOLOGFLUSH = 2      # nothing that lies in memory reaches the disk any more, not even the journal

MKFS_OPTIONS = {"ext4": ["-F", "-m", "0"], "xfs": [], "btrfs": []}

# The quick suites need volumes too, and a user with sudo can run those.
SUDO = [] if os.geteuid() == 0 else ["sudo"]

volumes = []


def run(*command):
    done = subprocess.run([*SUDO, *command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        raise RuntimeError("%s: %s" % (" ".join(command), done.stdout.strip()))


class Volume:
    def __init__(self, name, size_mb, keep=False, file_system="ext4", mkfs_options=()):
        self.keep, self.size_mb, self.file_system, self.mkfs_options = keep, size_mb, file_system, mkfs_options
        self.base = tempfile.mkdtemp(prefix="kvorum-volume-%s-" % name)
        self.image = os.path.join(self.base, "image")
        self.path = os.path.join(self.base, "mount")
        self.ballast = os.path.join(self.path, "ballast")
        self.mounted = False
        volumes.append(self)
        try:
            os.mkdir(self.path)
            self.replace()
        except (OSError, RuntimeError) as e:
            self.remove()
            raise RuntimeError("no %s volume in a loop file can be had here, and this test needs one (%s)" % (file_system, e)) from e

    def replace(self):
        """Mounts an empty file system at the same path."""
        self.unmount()
        with open(self.image, "wb") as f:
            f.truncate(self.size_mb << 20)
        run("mkfs." + self.file_system, "-q", *MKFS_OPTIONS[self.file_system], *self.mkfs_options, self.image)
        self.mount()
        run("chown", str(os.geteuid()), self.path)

    def mount(self):
        run("mount", "-o", "loop", self.image, self.path)
        self.mounted = True

    def unmount(self):
        if self.mounted:
            run("umount", self.path)
            self.mounted = False
            self.wait_released()

    def wait_released(self):
        """A mount namespace that was made meanwhile, as by `ip -n`, keeps the file system alive: mounted again it would still be shut down."""
        deadline = time.monotonic() + 10
        while subprocess.check_output([*SUDO, "losetup", "--associated", self.image]):
            if time.monotonic() > deadline:
                raise RuntimeError("%s is still mounted in another mount namespace" % self.image)
            with contextlib.suppress(OSError):
                os.rmdir(self.path)  # the kernel then unmounts it in every namespace, also in those of other tests
                os.mkdir(self.path)
            time.sleep(0.02)

    def cut_power(self):
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(fd)

    @contextlib.contextmanager
    def frozen(self):
        """Every write to it hangs meanwhile, and a process that waits for one cannot even be killed."""
        run("fsfreeze", "--freeze", self.path)
        try:
            yield
        finally:
            run("fsfreeze", "--unfreeze", self.path)

    def fill(self):
        """Take every free block."""
        piece = 1 << 20
        with open(self.ballast, "ab", buffering=0) as f:
            size = os.fstat(f.fileno()).st_size
            while piece >= 1024:
                try:
                    os.posix_fallocate(f.fileno(), size, piece)
                    size += piece
                except OSError as e:
                    if e.errno != errno.ENOSPC:
                        raise
                    piece //= 2

    def relieve(self):
        """Durably: a power cut would bring the ballast back."""
        os.unlink(self.ballast)
        fd = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)

    def remove(self):
        if self.mounted:
            if subprocess.run([*SUDO, "umount", self.path], stderr=subprocess.DEVNULL).returncode != 0:
                subprocess.run([*SUDO, "umount", "-l", self.path], stderr=subprocess.DEVNULL)
            self.mounted = False
        if self.keep:
            print("kept: %s" % self.image)
        else:
            shutil.rmtree(self.base, ignore_errors=True)
        if self in volumes:
            volumes.remove(self)


class CaselessVolume(Volume):
    """exFAT, which ignores letter case. It needs exfatprogs and exfat-fuse."""

    def replace(self):
        self.unmount()
        with open(self.image, "wb") as f:
            f.truncate(self.size_mb << 20)
        run("mkfs.exfat", self.image)
        self.mount()

    def mount(self):
        run("mount", "-t", "exfat-fuse", "-o", f"loop,uid={os.geteuid()},gid={os.getegid()}", self.image, self.path)
        self.mounted = True


def cut_power(cluster, disks):
    """Nothing that is not on a disk yet will ever be there."""
    for volume in disks.values():
        volume.cut_power()
    for b in cluster.brokers:
        b.kill()
    for volume in disks.values():
        volume.unmount()
        volume.mount()


def remove_all():
    for v in list(volumes):
        v.remove()


atexit.register(remove_all)
