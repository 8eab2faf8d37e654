"""Many users on a server without TLS."""

from support import pipeline
from support.proto import etcd_auth
from support.shell import Shell
from support.story import expect

ROOT_LOGIN = "-user", "root:pw"


def add_users(server, count):
    """Each user N has a role of its own, which may read the folder app/N/. Then it enables authentication."""
    stream = pipeline.Pipeline(server.client())
    for method, make in (
            ("RoleAdd", lambda name: etcd_auth.AuthRoleAddRequest(name=name)),
            ("RoleGrantPermission", lambda name: etcd_auth.AuthRoleGrantPermissionRequest(
                name=name, perm={"key": f"app/{name}/".encode(), "range_end": f"app/{name}0".encode()})),
            ("UserAdd", lambda name: etcd_auth.AuthUserAddRequest(name=name, options={"no_password": True})),
            ("UserGrantRole", lambda name: etcd_auth.AuthUserGrantRoleRequest(user=name, role=name))):
        stream.send(*(pipeline.request(number, f"/etcdserverpb.Auth/{method}", make(str(number)))
                      for number in range(count)))
        expect(all(response.code == 0 for response in stream.take(count).values()), method)
    stream.end()
    for step in "user add root:pw", "user grant root root", "auth enable":
        done = Shell(server.address)(*step.split())
        expect(done[0] == 0, step, done)
