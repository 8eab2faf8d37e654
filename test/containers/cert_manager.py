"""cert-manager's real resource definitions, and a stand-in for its controller, which has no image here."""

import json

from engine import run
from support.story import ROOT

MODULE = "github.com/cert-manager/cert-manager@v1.22.0"
USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}


def install_definitions(node):
    go = run(ROOT / "test/foreign/tools.sh", "go").strip() + "/go"
    folder = json.loads(run(go, "mod", "download", "-json", MODULE, cwd="/"))["Dir"]
    for kind in ("issuers", "certificates"):
        node.kubectl(f"apply --server-side -f {folder}/deploy/crds/cert-manager.io_{kind}.yaml")
    node.kubectl("wait crd --all --for condition=Established --timeout 5m")


def specs_of(node, kind):
    return {item["metadata"]["name"]: item["spec"] for item in json.loads(node.kubectl(f"get {kind} -o json"))["items"]}


def extensions_of(spec):
    if spec.get("isCA"):
        return ["keyUsage=keyCertSign"]
    names = ",".join(f"DNS:{name}" for name in spec.get("dnsNames", []))
    usages = ",".join(USAGES[usage] for usage in spec["usages"] if usage in USAGES)
    return ["basicConstraints=CA:FALSE", f"extendedKeyUsage={usages}", *([f"subjectAltName={names}"] if names else [])]


def issue_all(node):
    """Issues or renews each Certificate. Returns a folder that has a copy of each Secret."""
    root, issuers = f"/opt/issued-{node.namespace}", specs_of(node, "issuers")
    for spec in sorted(specs_of(node, "certificates").values(), key=lambda spec: not spec.get("isCA")):
        secret = spec["secretName"]
        ca = issuers[spec["issuerRef"]["name"]].get("ca", {}).get("secretName")
        flags = [f"-addext '{extension}'" for extension in extensions_of(spec)]
        flags += [f"-CA ../{ca}/tls.crt -CAkey ../{ca}/tls.key"] if ca else []
        node.run(f"""mkdir -p {root}/{secret}; cd {root}/{secret}
            [ {spec['privateKey']['rotationPolicy']} = Never ] || rm -f tls.key
            [ -e tls.key ] || openssl ecparam -name prime256v1 -genkey -noout -out tls.key
            openssl req -x509 -key tls.key -subj /CN={spec['commonName']} -days 90 {' '.join(flags)} -out tls.crt
            cp ../{ca or secret}/tls.crt ca.crt
            kubectl create secret generic {secret} --from-file . -o yaml --dry-run=client | kubectl apply -f -""")
    return root
