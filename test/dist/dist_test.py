"""The release archive and package, in the roots where users unpack them. Run by run.sh."""

import os
import pathlib
import shutil
import stat
import subprocess
import tarfile

from support import expect, main, test
from support.network import NAME_SERVER, Network, enter
from support.story import CLI, ROOT, SERVER, wait_until
from support.tls import Authority

VERSION = subprocess.check_output([CLI, "version"], text=True).split()[1]
ARCHIVE = next(ROOT.glob(f"build/phalanx-{VERSION}-linux-*.tar.gz"))
PACKAGE = next(ROOT.glob(f"build/phalanx_{VERSION}_*.deb"))


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    expect(done.returncode == 0, done)
    return done.stdout


def unpack(root):
    """Returns bin/ as seen from inside the root."""
    root.mkdir(exist_ok=True)
    run("tar", "-xf", ARCHIVE, "-C", root)
    return pathlib.Path("/", ARCHIVE.name.removesuffix(".tar.gz"), "bin")


@test
def the_archive_has_one_folder_with_all_that_an_operator_needs(story):
    with tarfile.open(ARCHIVE) as archive:
        names = archive.getnames()
    expect(len({name.split("/")[0] for name in names}) == 1)
    for wanted in ("bin/phalanx-etcd", "phalanx.service", "alerts.yaml", "grafana.json", "sbom.cdx.json",
                   "LICENSE", "licenses/libgrpc", "licenses/glibc/recipe"):
        expect(any(name.endswith("/" + wanted) for name in names), wanted)


@test
def the_programs_ask_for_dev_urandom_where_it_is_missing(story):
    root = story.directory / "root"
    programs = unpack(root)
    for command in ([programs / "phalanx-server", "--grpc-addr=127.0.0.1:0"], [programs / "phalanx", "get", "key"]):
        done = subprocess.run(["chroot", root, *command], capture_output=True, text=True, timeout=600)
        expect(done.returncode == 1 and "cannot read /dev/urandom" in done.stderr, done)


@test
def the_programs_find_the_ca_bundle_of_each_distribution(story):
    """The error about an empty bundle names it."""
    root = story.directory / "root"
    command = ["chroot", root, unpack(root) / "phalanx", "get", "key", "-addr", "https://127.0.0.1:1"]
    (root / "dev").mkdir()
    os.mknod(root / "dev/urandom", stat.S_IFCHR | 0o444, os.makedev(1, 9))
    for bundle in ("etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "etc/ssl/certs/ca-certificates.crt"):
        (root / bundle).parent.mkdir(parents=True)
        (root / bundle).touch()
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, env={"PATH": os.environ["PATH"]})
        expect(f"/{bundle}" in done.stderr, done)


@test
def a_cluster_forms_by_dns_with_mutual_tls_in_an_empty_root(story):
    root = story.directory / "root"
    programs = unpack(root)
    (root / "dev").mkdir()
    os.mknod(root / "dev/urandom", stat.S_IFCHR | 0o444, os.makedev(1, 9))
    (root / "etc").mkdir()
    (root / "etc/resolv.conf").write_text(f"nameserver {NAME_SERVER}\n")
    Authority(root, "tls").issue("node", "DNS:phalanx.test")
    network = Network(story)
    nodes = network.machines(3, DISCOVERY_DNS="phalanx.test", BOOTSTRAP_EXPECT=3, TLS_NAME="phalanx.test",
                             TLS_CERT="/tls/node.pem", TLS_KEY="/tls/node.key", TLS_CA="/tls/ca.pem")
    network.tell("phalanx.test", nodes)
    network.start_name_server()
    for node in nodes:
        node.program = programs / "phalanx-server"
        node.settings["DATA_DIR"] = f"/{node.name}"
        node.launch(under=["chroot", root])
    cli = ["chroot", root, programs / "phalanx"]
    flags = ["-addr=phalanx.test:9000", "-timeout=120s", "-tls-name=phalanx.test",
             "-tls-cert=/tls/node.pem", "-tls-key=/tls/node.key", "-tls-ca=/tls/ca.pem"]
    run(*cli, "put", "key", "value", *flags)
    expect(run(*cli, "get", "key", *flags).strip() == "value")
    expect("NODE_ID=a\n" in run("chroot", root, programs / "phalanx-etcd", "--name=a", "--", "--check-config"))


@test
def archive_and_package_serve_a_put_in_bare_debian(story):
    for suite in ("bookworm", "trixie"):
        root = story.directory / suite
        run("cp", "-a", ROOT / "build/dist/roots" / suite, root)
        shutil.copy(PACKAGE, root)
        run("chroot", root, "dpkg", "--install", PACKAGE.name)
        for revision, programs in enumerate([unpack(root), pathlib.Path("/usr/bin")], 2):
            node = story.server(DATA_DIR="/data")
            node.program = programs / "phalanx-server"
            node.start(under=["chroot", root])
            said = run("chroot", root, programs / "phalanx", "put", "key", "value", "-addr", node.address)
            expect(said == f"revision {revision}\n", said)
            expect(node.terminate() == 0)


@test
def both_builds_form_one_cluster_and_open_each_others_directories(story):
    builds = [SERVER, str(ROOT / "build/bin/phalanx-server")]
    expect(len({run(build, "--version").partition("gRPC")[2] for build in builds}) == 2)
    cluster = story.cluster(3, STATE_FLUSH_MS=50)
    written = []
    for turn in range(3):
        for i, node in enumerate(cluster):
            node.program = builds[(i + turn) % 2]
        cluster.start()
        for node in cluster:
            written.append(f"{turn}/{node.name}")
            node.put(written[-1], "x" * 10000)
            listed = run(CLI, "export", "-addr", node.address)
            expect([line.split("\t")[0] for line in listed.splitlines()] == written)
            expect(not list(node.data_dir.glob("aside*")), node.name, "rejected its directory")
        for node in cluster:
            expect(node.terminate() == 0)


@test
def an_api_server_accepts_the_statefulset_under_the_restricted_policy(story):
    tools = pathlib.Path(run(ROOT / "test/foreign/tools.sh", "kubernetes").strip())
    node = story.server().start()
    identity = Authority(story.directory, "tls").issue("admin", "IP:127.0.0.1", organization="system:masters")
    with open(story.directory / "api.log", "w") as log:
        api = subprocess.Popen([
            tools / "kube-apiserver", f"--etcd-servers=http://{node.address}", "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=127.1.0.0/24", f"--client-ca-file={identity.ca}",
            f"--tls-cert-file={identity.cert}", f"--tls-private-key-file={identity.key}",
            "--service-account-issuer=https://localhost", f"--service-account-key-file={identity.cert}",
            f"--service-account-signing-key-file={identity.key}"], stderr=log)
    story.at_end(api.kill)
    kubectl = [tools / "kubectl", "--server=https://127.0.0.1:6443", f"--certificate-authority={identity.ca}",
               f"--client-certificate={identity.cert}", f"--client-key={identity.key}",
               f"--cache-dir={story.directory}", "--warnings-as-errors"]

    def has_default_namespace():
        expect(api.poll() is None, (story.directory / "api.log").read_text()[-2000:])
        return "/default" in run(CLI, "export", "-prefix=/registry/namespaces/", "-addr", node.address)

    wait_until(has_default_namespace, 30, "that the API server is ready")
    run(*kubectl, "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")
    created = run(*kubectl, "apply", "--validate=strict", "-f", ROOT / "deploy/kubernetes")
    expect(created.count(" created\n") == 4, created)


if __name__ == "__main__":
    enter()
    main()
