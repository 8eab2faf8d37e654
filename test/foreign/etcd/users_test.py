#!/usr/bin/env python3
"""An etcd and Phalanx are asked the same about random users, roles and permissions, and must answer the
same. Needs an etcd of version 3.7 in PATH."""

from pair import compare, start_etcd  # first: it finds the others
from support import main, test
from support.scene import ask

USERS = ("ann", "bob", "cy", "di")
ROLES = ("painter", "reader", "writer", "root")
KEYS = ("a", "a1", "a2", "b", "b/", "b/1", "b/2", "c", "d")
ENDS = ("", "", "", "a2", "b0", "c", "d", r"\x00", "a")  # mostly one key
PASSWORDS = ("x",) * 9 + ("y",)

# What roles are granted: one span for each first key. Of several, etcd may keep two that are the same.
GRANTED = {"a": "", "a1": "a2", "a2": "b/1", "b": r"c\x00", "b/": "b0", "b/1": "", "c": "d", "d": r"\x00"}


# ---- Requests -----------------------------------------------------------------------------------


class Requests:
    """Random ones, in the text of support.scene."""

    def __init__(self, random):
        self.random = random
        self.one_of = random.choice
        self.is_enabled = False

    def span(self):
        """Who may ask for a span that ends before it begins depends on the shape of a tree in etcd."""
        key, end = self.one_of(KEYS), self.one_of(ENDS)
        return f'key:"{key}"' + (f' range_end:"{end}"' if end > key or end == r"\x00" else "")

    def granted(self):
        key = self.one_of(list(GRANTED))
        return f'key:"{key}" range_end:"{GRANTED[key]}"'

    def flag(self, name):
        return f" {name}:true" if self.random.random() < 0.3 else ""

    def put(self):
        lease = self.one_of(("", "", " lease:7", " lease:8"))
        return f'key:"{self.one_of(KEYS)}" value:"{self.random.randrange(9)}"{lease}{self.flag("prev_kv")}'

    def operation(self, depth=0):
        kind = self.random.randrange(3 if depth == 2 else 4)
        if kind == 0:
            return f"request_range:{{{self.span()}}}"
        if kind == 1:
            return f"request_put:{{{self.put()}}}"
        if kind == 2:
            return f'request_delete_range:{{{self.span()}{self.flag("prev_kv")}}}'
        return f"request_txn:{{{self.txn(depth + 1)}}}"

    def txn(self, depth=0):
        parts = [f"compare:{{target:VERSION {self.span()}}}"] * self.random.randrange(2)
        for branch in ("success", "failure"):
            parts += [f"{branch}:{{{self.operation(depth)}}}"] * self.random.randrange(2)
        return " ".join(parts)

    def of_keys(self):
        return self.one_of((
            lambda: f'KV/Range {self.span()}{self.flag("count_only")}{self.flag("serializable")}',
            lambda: f"KV/Put {self.put()}",
            lambda: f'KV/DeleteRange {self.span()}{self.flag("prev_kv")}',
            lambda: f"KV/Txn {self.txn()}",
            lambda: f"Watch/Watch create_request:{{{self.span()}}}",
            lambda: f"Lease/LeaseGrant ID:{self.one_of((7, 8))} TTL:5000",
            lambda: f"Lease/LeaseRevoke ID:{self.one_of((7, 8))}",
            lambda: f'Lease/LeaseKeepAlive ID:{self.one_of((7, 8))}',
            lambda: "Lease/LeaseLeases"))()

    def of_users(self):
        user, role = self.one_of(USERS), self.one_of(ROLES)
        kind = self.one_of(("READ", "WRITE", "READWRITE"))
        return self.one_of((
            *[f'UserAdd name:"{user}" password:"{self.one_of(PASSWORDS)}"'] * 5,
            f'UserDelete name:"{user}"',
            f'UserChangePassword name:"{user}" password:"{self.one_of(PASSWORDS)}"',
            *[f'UserGrantRole user:"{user}" role:"{role}"'] * 5,
            f'UserRevokeRole name:"{user}" role:"{role}"', f'UserGet name:"{user}"', "UserList",
            *[f'RoleAdd name:"{role}"'] * 2, f'RoleDelete role:"{role}"', f'RoleGet role:"{role}"',
            "RoleList", *[f'RoleGrantPermission name:"{role}" perm:{{permType:{kind} {self.granted()}}}'] * 8,
            f'RoleRevokePermission role:"{role}" {self.granted()}', "AuthStatus"))

    def next(self):
        chance = self.random.random()
        if not self.is_enabled and chance < 0.05:
            self.is_enabled = True
            return "Auth/AuthEnable"
        if chance < 0.01:
            self.is_enabled = False
            return "root:r@Auth/AuthDisable"
        if chance < 0.25:
            return f"root:r@Auth/{self.of_users()}"
        request = f"Auth/{self.of_users()}" if chance < 0.3 else self.of_keys()
        if chance > 0.97 and not request.startswith("KV/Txn"):  # etcd answers an empty one to anybody
            return request
        return f"{self.one_of(USERS)}:{self.one_of(PASSWORDS)}@{request}"


# ---- Answers ------------------------------------------------------------------------------------


def answer(client, request):
    """As the clients of etcd ask: who has no valid login gets one."""
    user, has_user, rest = request.partition("@")
    said = ask(client, request)
    if has_user and "invalid auth token" in said:
        client.tokens.pop(user, None)
        said = ask(client, request)
    if "authentication is not enabled" in said:
        said = ask(client, rest)
    return sorted(said.split()) if request.endswith("LeaseLeases") else said  # in any order


@test
def users_may_do_the_same_as_in_etcd(story):
    etcd = start_etcd(story)
    phalanx = story.server().start().client()
    requests = Requests(story.random)
    first = [*(f'Auth/UserAdd name:"{user}" password:"x"' for user in USERS),
             *(f'Auth/RoleAdd name:"{role}"' for role in ROLES),
             'Auth/UserAdd name:"root" password:"r"', 'Auth/UserGrantRole user:"root" role:"root"',
             "Auth/AuthEnable"]
    requests.is_enabled = True
    denied = 0
    for number in range(story.rounds(3000)):
        request = first[number] if number < len(first) else requests.next()
        right = answer(etcd, request)
        compare(number, request, right, answer(phalanx, request))
        denied += "ermission" in right
    story.say(f"{denied} of them were not permitted")


if __name__ == "__main__":
    main()
