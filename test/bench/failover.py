"""How long nobody can write after kill -9 of the leader: the longest time between two successful
writes, of clients that go on all the time through the other nodes."""

import threading
import time

# Each writer gives a try up after this, and goes on with the next.
TRY_SECONDS = 0.5
WRITERS = 4  # to each node


def import_grpc():
    """None: it is not there."""
    try:
        import grpc
        return grpc
    except ImportError:
        return None


def put_request(key, value):
    """Of etcd's API: key = 1, value = 2."""
    return b"\x0a" + bytes([len(key)]) + key + b"\x12" + bytes([len(value)]) + value


class Writers:
    """Note when each write was answered. One that fails waits a little, as a client would."""

    def __init__(self, members):
        self.grpc = import_grpc()
        self.answered = []
        self.is_stopping = False
        self.threads = [threading.Thread(target=self._write, args=(member.address, number))
                        for member in members for number in range(WRITERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_stopping = True
        for thread in self.threads:
            thread.join()

    def _write(self, address, number):
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0)]
        with self.grpc.insecure_channel(address, options) as channel:
            put = channel.unary_unary("/etcdserverpb.KV/Put")
            request = put_request(b"key-%d" % number, b"value")
            while not self.is_stopping:
                try:
                    put(request, timeout=TRY_SECONDS)
                    self.answered.append(time.monotonic())
                except self.grpc.RpcError:
                    time.sleep(0.005)

    def wait_for_more(self, count=20, seconds=60):
        goal = len(self.answered) + count
        deadline = time.monotonic() + seconds
        while len(self.answered) < goal:
            if time.monotonic() > deadline:
                raise RuntimeError("no more writes are answered")
            time.sleep(0.01)

    def longest_gap(self, since):
        times = sorted(moment for moment in self.answered if moment > since)
        return max(late - early for early, late in zip(times, times[1:]))


def one_gap(cluster):
    leader = cluster.wait_for_leader()
    others = [member for member in cluster.members if member is not leader]
    with Writers(others) as writers:
        writers.wait_for_more()
        time.sleep(0.3)
        since = time.monotonic() - 0.2
        leader.kill()
        time.sleep(0.1)
        writers.wait_for_more()
        gap = writers.longest_gap(since)
    leader.start()
    cluster.wait_for_leader()
    time.sleep(1)  # everybody is back and quiet
    return gap
