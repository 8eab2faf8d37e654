"""A TCP load balancer in front of one server."""

import contextlib
import socket
import threading
import time


class Balancer:
    """A TCP proxy that passes up to 16 KiB after each pause."""

    def __init__(self, story, target, pause_s=0):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.pause_s, self.sockets, self.dead = pause_s, [], []
        self.hanging_count = 0
        story.at_end(lambda: [each.close() for each in (self.listener, *self.sockets)])
        threading.Thread(target=self.accept, args=[int(target.split(":")[1])], daemon=True).start()

    def accept(self, port):
        with contextlib.suppress(OSError):
            while True:
                pair = self.listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                self.sockets += pair
                if self.hanging_count > 0:
                    self.hanging_count -= 1
                    continue
                for ends in pair, pair[::-1]:
                    threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            while (data := source.recv(16384)) and source not in self.dead:
                sink.sendall(data)
                time.sleep(self.pause_s * len(data) / 16384)

    def unplug(self, hanging_count=0):
        """Its connections stay open and silent, and so do the next `hanging_count`. Later ones work, as if they
        reached another member."""
        self.dead, self.hanging_count = list(self.sockets), hanging_count
