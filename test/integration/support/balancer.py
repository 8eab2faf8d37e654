"""A TCP load balancer in front of servers."""

import contextlib
import socket
import threading
import time


class Balancer:
    """A TCP proxy that passes up to 16 KiB after each pause. Its `targets` take turns."""

    def __init__(self, story, target, pause_s=0):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.pause_s, self.sockets, self.dead = pause_s, [], []
        self.targets, self.hanging_count = [target], 0
        story.at_end(lambda: [each.close() for each in (self.listener, *self.sockets)])
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                target = self.targets[len(self.sockets) // 2 % len(self.targets)]
                pair = client, socket.create_connection(("127.0.0.1", int(target.split(":")[1])))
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
        if source not in self.dead:
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_WR)

    def unplug(self, hanging_count=0):
        """Its connections stay open and silent, and so do the next `hanging_count`. Later ones work, as if they
        reached another member."""
        self.dead, self.hanging_count = list(self.sockets), hanging_count
