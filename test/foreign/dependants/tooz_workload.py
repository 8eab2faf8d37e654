"""Two coordinators of OpenStack's tooz. One holds a lock throughout, and both stay in their group."""

import time

from tooz import coordination
from workload import ADDRESSES, SLOWNESS, numbers, step


def join(name):
    coordinator = coordination.get_coordinator(f"etcd3+http://{ADDRESSES[0]}?timeout={30 * SLOWNESS}", name)
    coordinator.start(start_heart=True)
    coordinator.join_group_create(b"workers")
    return coordinator


def check(number):
    assert not second.get_lock(b"held").acquire(blocking=False), "the lock has two holders"
    assert second.get_members(b"workers").get() == {b"first", b"second"}, "a member has expired"
    first.update_capabilities(b"workers", {"number": number}).get()
    assert second.get_member_capabilities(b"workers", b"first").get() == {"number": number}
    with second.get_lock(b"job-%d" % number):
        pass


first, second = join(b"first"), join(b"second")
held = first.get_lock(b"held")
assert held.acquire()
for count in numbers():
    with step():
        check(count)
    time.sleep(0.5)
check(-1)
assert held.heartbeat() and held.release() and second.get_lock(b"held").acquire(blocking=False)
