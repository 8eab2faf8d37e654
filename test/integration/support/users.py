"""A user with a role, and JSON Web Tokens of an external issuer."""

import base64
import json
import subprocess

READER = ('Auth/RoleAdd name:"reader"',
          'Auth/RoleGrantPermission name:"reader" perm:{key:"p/" range_end:"p0"}',
          'Auth/UserAdd name:"ann" password:"a"', 'Auth/UserGrantRole user:"ann" role:"reader"')


def base64_url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def web_token(key, claims):
    """Signed by openssl, as others than this server would."""
    content = base64_url(b'{"alg":"EdDSA","typ":"JWT"}') + "." + base64_url(json.dumps(claims).encode())
    (key.parent / "content").write_text(content)
    signature = subprocess.run(
        ["openssl", "pkeyutl", "-sign", "-rawin", "-inkey", key, "-in", key.parent / "content"],
        capture_output=True, check=True).stdout
    return content + "." + base64_url(signature)
