"""Applications get their credentials from the Helm chart's values: a password, and cert-manager's certificates."""

import cert_manager
import manual
import yaml
from chart_recipes import stopped_servers
from chart_stages import replace_a_volume
from kube_node import eventually
from release import Release, documented, start_node
from support import expect


def documented_values(heading):
    return yaml.safe_load(manual.blocks(heading, "yaml")[0])


def put(release, flags=""):
    return release.attempt(f"etcdctl --endpoints {release.url()} --command-timeout 20s {flags} put other value")


def install_with_a_password(release):
    release.run(documented("With a password"))
    release.install(rootPassword=documented_values("With a password")["rootPassword"], plaintext=True)
    release.login = "root:" + release.node.kubectl("get secret phalanx-root -o jsonpath={.data.*} | base64 -d")
    release.expect_voters(3)
    expect("user name is empty" in put(release).stderr)
    release.node.story.say("without TLS, clients need the password")


def move_to_cert_manager(release):
    node = release.node
    for words in ("user add shop --no-password", "user grant-role shop root"):
        release.etcdctl(words)
    cert_manager.install_definitions(node)
    release.expect_refusal("--reset-then-reuse-values --set plaintext=false,certManager.enabled=true", "uses plaintext")
    with stopped_servers(release):
        release.deploy(maintenance=True, plaintext=False, **documented_values("With cert-manager"))
        release.certificates = cert_manager.issue_all(node)
        release.run(f"cd {release.certificates}; cp phalanx-client-shop/* .; "
                    "mv ca.crt ca.pem; mv tls.crt shop.pem; mv tls.key shop.key")
    folder = release.certificates
    expect(put(release, f"--cacert {folder}/ca.pem --cert {folder}/shop.pem --key {folder}/shop.key").returncode == 0)
    expect(put(release, f"--cacert {folder}/ca.pem --user {release.login}").returncode != 0)
    release.run("helm test phalanx; kubectl exec phalanx-0 -- phalanx get hello -timeout 60s")
    release.expect_refusal("--reset-values", "certManager.enabled=true")
    node.story.say("with cert-manager, clients need their certificate")


def renew(release):
    """The client keeps its earlier files."""
    pods = release.pods()
    with release.writing("a renewal of the CA and all certificates") as errors:
        renewed = release.run(f"cat {cert_manager.issue_all(release.node)}/phalanx-members/tls.crt")
        eventually(lambda: renewed in release.attempt(f"openssl s_client -connect {release.address()}:2379").stdout,
                   "that a member serves its new certificate")
    expect(release.pods() == pods and not errors, errors)


def accept_the_password_alone(release):
    release.deploy(maintenance=False, replicas=1, **documented_values("With a password"))
    release.expect_voters(1)
    ca = f"--cacert {release.certificates}/ca.pem"
    expect(put(release, f"{ca} --user {release.login}").returncode == 0)
    expect("user name is empty" in put(release, ca).stderr)
    release.node.story.say("with TLS, the password alone is enough")


def chart_credentials(story):
    release = Release(start_node(story), "phalanx")
    for step in (install_with_a_password, replace_a_volume, move_to_cert_manager, renew, accept_the_password_alone):
        step(release)
