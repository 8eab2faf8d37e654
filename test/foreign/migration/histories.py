"""Random requests of every kind that etcd logs. Some are denied, and some are invalid."""

from support.contents import revision_of
from support.scene import ask, enable, login

KEYS = [*"abcdefgh", r"\001\377", "l" * 600, "l" * 600 + "x"]
LEASES = [1, 2, 3, 2**62]


def add_users(client):
    enable(client, 'Auth/UserAdd name:"ann" password:"a"', 'Auth/RoleAdd name:"some"',
           'Auth/UserAdd name:"cert" options { no_password:true }',
           'Auth/RoleGrantPermission name:"some" perm { permType:READWRITE key:"a" range_end:"e" }',
           'Auth/UserGrantRole user:"ann" role:"some"')


def as_root(client):
    return {"token": login(client, "root", "r")}


def _put(random):
    lease = random.choice([0, 0, 0, *LEASES])
    value = "ignore_value:true" if random.random() < 0.1 else f'value:"{random.randrange(999)}"'
    return f'key:"{random.choice(KEYS)}" {value} lease:{lease}'


def _span(random):
    first, last = sorted(random.sample("abcdefghz", 2))
    return random.choice([f'key:"{random.choice(KEYS)}"', f'key:"{first}" range_end:"{last}"'])


def _txn(random):
    return (f"compare {{ {_span(random)} result:GREATER version:{random.randrange(3)} }} "
            f"success {{ request_put {{ {_put(random)} }} }} "
            f"success {{ request_txn {{ success {{ request_put {{ {_put(random)} }} }} }} }} "
            f"failure {{ request_delete_range {{ {_span(random)} }} }}")


def _auth_change(random, sets_passwords):
    user, role, key = f"u{random.randrange(2)}", f"r{random.randrange(2)}", random.choice("fgh")
    passwords = [f'UserAdd name:"{user}" password:"p"', 'UserChangePassword name:"u0" password:"q"']
    return random.choice([
        f'RoleAdd name:"{role}"', f'RoleDelete role:"{role}"', f'UserDelete name:"{user}"',
        f'RoleGrantPermission name:"some" perm {{ permType:WRITE key:"{key}" }}',
        f'RoleRevokePermission role:"some" key:"{key}"', f'UserGrantRole user:"ann" role:"{role}"',
        f'UserRevokeRole name:"ann" role:"{role}"', *(passwords if sets_passwords else [])])


def write(client, random, count, sets_passwords=True, users=("root:r", "root:r", "ann:a")):
    for number in range(count):
        user = random.choice(users)
        ask(client, random.choices([
            f"{user}@KV/Put {_put(random)}", f"{user}@KV/DeleteRange {_span(random)}",
            f"root:r@KV/Txn {_txn(random)}",
            f"{user}@Lease/LeaseGrant ID:{random.choice(LEASES)} TTL:{random.randrange(900, 999)}",
            f"{user}@Lease/LeaseRevoke ID:{random.choice(LEASES)}",
            f"{user}@Auth/{_auth_change(random, sets_passwords)}"], [12, 2, 4, 3, 1, 3])[0])
        if number == count // 3:
            revision = random.randint(1, revision_of(client, **as_root(client)))
            ask(client, f"root:r@KV/Compact revision:{revision}")
