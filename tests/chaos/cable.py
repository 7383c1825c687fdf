"""A cable that delays packets, for kernels without netem. Its ends are two TAP devices."""
import collections
import fcntl
import os
import select
import struct
import threading
import time

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


class Cable:
    def __init__(self, names, delay_ms):
        """The devices appear in this process's namespace, and work wherever they are moved."""
        self.delay_s, self.ends, self.removed = delay_ms / 1000, [], False
        for name in names:
            self.ends.append(os.open("/dev/net/tun", os.O_RDWR))
            fcntl.ioctl(self.ends[-1], TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
        self.thread = threading.Thread(target=self.carry, daemon=True)

    def carry(self):
        queue = collections.deque()
        while not self.removed:
            wait_s = max(0, queue[0][0] - time.monotonic()) if queue else 0.2
            for end in select.select(self.ends, [], [], wait_s)[0]:
                queue.append((time.monotonic() + self.delay_s, self.ends[end == self.ends[0]], os.read(end, 1 << 16)))
            while queue and queue[0][0] <= time.monotonic():
                os.write(*queue.popleft()[1:])

    def remove(self):
        self.removed = True
        if self.thread.is_alive():
            self.thread.join()
        for end in self.ends:
            os.close(end)
