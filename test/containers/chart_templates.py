"""What the Helm chart renders without a cluster."""

import json
import re
import shutil

import yaml
from engine import attempt, run
from release import CHART, VERSION, helm_folder
from support import expect
from support.story import CLI, ROOT, SERVER


def helm(*words):
    return attempt(helm_folder() / "helm", *words, cwd=ROOT)


def render(*values, release="phalanx", namespace="default", chart=CHART, flags=()):
    done = helm("template", release, chart, f"--namespace={namespace}", *flags,
                *(f"--set={value}" for value in values))
    expect(done.returncode == 0, done.stderr)
    return [item for item in yaml.safe_load_all(done.stdout) if item]


def spec_of(objects, kind):
    return next(item["spec"] for item in objects if item["kind"] == kind)


def refuses_wrong_values():
    for value, reason in (("replicaCount=5", "replicaCount"), ("replicas=-1", "replicas"),
                          ("plaintext=no", "plaintext"),
                          ("storage.size=8", "size"), ("spread.zones=yes", "zones"), ("backup.url=bucket", "url"),
                          ("backup.autoRestore=true", "need backup.url"), ("monitoring.rules=true", "podMonitor"),
                          ("backup.url=none,backup.autoRestore=true", "contradicts"),
                          ("plaintext=true,clusterKey.existingSecret=key", "has no effect"),
                          ("extraEnv[0].name=ETCD_DATA_DIR,extraEnv[0].value=/data", "without their data"),
                          ("extraEnv[0].name=ETCD_CERT_FILE,extraEnv[0].value=/own.pem", "connect in plaintext"),
                          ("monitorUrl.existingSecret=a,extraEnv[0].name=MONITOR_URL", "set either"),
                          ("backup.retention=2592000", "retention"), ("image.repository=null", "repository"),
                          ("requireClientCertificate=false", "leave the store open"),
                          ("certManager.clients={shop}", "need certManager.enabled"),
                          ("certManager.enabled=true,plaintext=true", "contradicts")):
        done = helm("template", CHART, f"--set={value}")
        expect(done.returncode != 0 and reason in done.stderr, value, done)


def pod_of(objects):
    return spec_of(objects, "StatefulSet")["template"]["spec"]


def renders_only_what_kubectl_can_apply_again():
    objects = render("certManager.enabled=true")
    expect(not {"Job", "Pod"} & {item["kind"] for item in objects}, objects)


def needs_no_value_that_an_earlier_release_lacks():
    """--reuse-values gives the chart the defaults of that release."""
    newer = ("maintenance", "certManager", "requireClientCertificate", "rbac", "adaptToOpenShift", "affinity",
             "topologySpreadConstraints", "takeover.ignore", "takeover.selector", "service.loadBalancerSourceRanges",
             "monitorUrl")
    common = "clusterKey.existingSecret=key,takeover.statefulSet=etcd"
    expect(render(common, *(f"{name}=null" for name in newer)) == render(common))


def lets_openshift_choose_the_user():
    def ids(*values):
        context = pod_of(render(*values, flags=["--api-versions=security.openshift.io/v1"]))["securityContext"]
        return [context.get(name) for name in ("runAsUser", "runAsGroup", "fsGroup")]

    expect(ids() == [None] * 3)
    expect(ids("podSecurityContext.runAsUser=1000680000") == [1000680000, None, None])
    expect(ids("adaptToOpenShift=false") == [1001] * 3)


def keeps_etcds_endpoints_if_it_cannot_read_the_selector():
    objects = render("takeover.statefulSet=store-etcd", release="store")
    expect(spec_of(objects, "Service")["selector"] == {"app.kubernetes.io/name": "etcd",
                                                       "app.kubernetes.io/instance": "store"})
    expect(pod_of(objects)["serviceAccountName"] == "default")
    objects = render("takeover.statefulSet=store-etcd", "takeover.selector.app=kv")
    expect(spec_of(objects, "StatefulSet")["selector"]["matchLabels"] == {"app": "kv"})


def tells_unknown_members_from_none():
    for cli, status in (("echo kv-2 ab voter", 0), ("echo kv-3 ab voter", 1), ("false", 2)):
        script = f"STATEFUL_SET=kv; . ./common.sh; . ./scaling.sh; phalanx() {{ {cli}; }}; remove_members_from 3"
        done = attempt("bash", "-c", script, cwd=ROOT / CHART / "scripts")
        expect(done.returncode == status, cli, done)


def lists_the_pods_that_kubectl_scale_adds():
    def settings(replicas):
        objects = render(f"replicas={replicas}")
        expect(spec_of(objects, "StatefulSet")["replicas"] == replicas)
        return {one["name"]: one.get("value", "") for one in pod_of(objects)["containers"][0]["env"]}

    for rendered, ordinal, api, wanted in ((3, 3, "echo 5", 5), (3, 3, "false", 4), (3, 0, "echo 1", 3),
                                           (0, 0, "false", 3)):
        script = (f"POD_NAME=phalanx-{ordinal}; . ./scaling.sh; wanted_replicas() {{ {api}; }}; "
                  "complete_initial_cluster; printf %s $ETCD_INITIAL_CLUSTER")
        listed = run("bash", "-c", script, cwd=ROOT / CHART / "scripts", env=settings(rendered))
        expect(listed == settings(wanted)["ETCD_INITIAL_CLUSTER"], rendered, ordinal, api, listed)
    for own in ("", "east-phalanx-0=https://east.example.com:2380"):
        environment = settings(3) | {"ETCD_INITIAL_CLUSTER": own}
        expect(run("bash", "-c", script, cwd=ROOT / CHART / "scripts", env=environment) == own, own)


def works_as_a_copy(story):
    copy = shutil.copytree(ROOT / CHART, story.directory / "copy", symlinks=True)
    expect(spec_of(render("monitoring.rules=true,monitoring.podMonitor=true", chart=copy), "PrometheusRule")["groups"])


def gives_each_release_valid_names_of_its_own():
    seen = set()
    for release in ("a" * 52 + "1", "a" * 52 + "2", "a" * 44, "7", "a.b", "a-b", "true"):
        for item in render(release=release):
            name = item["metadata"]["name"]
            limit = {"StatefulSet": 52, "Secret": 253}.get(item["kind"], 63)
            expect(re.fullmatch("[a-z]([-a-z0-9]*[a-z0-9])?", name) and len(name) <= limit, name)
            expect((item["kind"], name) not in seen, name)
            expect(item["metadata"]["labels"]["app.kubernetes.io/instance"] == release)
            seen.add((item["kind"], name))


def sets_what_the_server_accepts(story):
    """With the longest names, and the most members."""
    objects = render("replicas=9", "extraEnv[0].name=DEBUG_PAGES,extraEnv[0].value=on",
                     "extraEnv[1].name=TLS_NAME,extraEnv[1].value=example.com", release="a" * 44, namespace="n" * 63)
    variables = pod_of(objects)["containers"][0]["env"]
    expect(len({variable["name"] for variable in variables}) == len(variables), variables)
    pod = "a" * 44 + "-phalanx-8"
    environment = {one["name"]: one["value"].replace("$(POD_NAME)", pod) for one in variables if "value" in one}
    key = story.directory / "key"
    key.write_text(run(CLI, "keygen"))
    key.chmod(0o440)
    done = attempt(SERVER, "--etcd", "--", "--check-config",
                   env={**environment, "CLUSTER_KEY_FILE": key, "ETCD_DATA_DIR": story.directory / "data"})
    expect(done.returncode == 0 and not done.stderr and "DEBUG_PAGES=on" in done.stdout, done)


def takes_the_monitors_url_from_a_secret():
    def sources(*values):
        variables = pod_of(render(*values))["containers"][0]["env"]
        return [variable["valueFrom"] for variable in variables if variable["name"] == "MONITOR_URL"]

    expect(sources() == [])
    expect(sources("monitorUrl.existingSecret=check", "extraEnv[0].name=MONITOR_INTERVAL_S,extraEnv[0].value=x") ==
           [{"secretKeyRef": {"name": "check", "key": "MONITOR_URL"}}])
    variables = pod_of(render("monitorUrl.ignore={PhalanxSlowDisk,PhalanxQuota}"))["containers"][0]["env"]
    expect({"name": "MONITOR_IGNORE", "value": "PhalanxSlowDisk,PhalanxQuota"} in variables, variables)


def certifies_every_name_of_a_member():
    def names(*values):
        objects = render("certManager.enabled=true", *values, namespace="shop")
        return next(item["spec"]["dnsNames"] for item in objects if item["metadata"]["name"] == "phalanx-members")

    headless = "phalanx-headless.shop.svc.cluster.local"
    released = [headless, f"*.{headless}", "phalanx", "localhost", "phalanx.shop.svc.cluster.local",
                "phalanx.shop.svc", "phalanx.shop"]
    expect(names("certManager.issuerRef.name=vault") == released, "an upgrade asks another issuer for new names")
    short = [f"{pod}phalanx-headless{domain}" for pod in ("", "*.") for domain in ("", ".shop", ".shop.svc")]
    own = names("replicas=5", "certManager.dnsNames={phalanx-headless}")
    expect({*released, *short, "phalanx-4", "phalanx-4.phalanx-headless"} <= set(own), own)
    expect(len(set(own)) == len(own), own)


def limits_the_alerts_to_the_release(story):
    rules = spec_of(render("monitoring.rules=true", "monitoring.podMonitor=true"), "PrometheusRule")
    (story.directory / "rules.yaml").write_text(json.dumps(rules))
    (story.directory / "test.yaml").write_text(json.dumps({"rule_files": ["rules.yaml"], "tests": [{
        "input_series": [{"series": 'phalanx_raft_has_leader{job="default/phalanx"}', "values": "0x5"},
                         {"series": 'phalanx_raft_has_leader{job="default/other"}', "values": "1x5"}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertname="PhalanxNoLeader", alertstate="firing"})',
                              "eval_time": "3m", "exp_samples": [{"value": 1}]}]}]}))
    run("promtool", "test", "rules", "test.yaml", cwd=story.directory)
    expect(len(rules["groups"][0]["rules"]) == (ROOT / "deploy/alerts.yaml").read_text().count("- alert:"))


def links_the_alerts_to_the_chosen_runbook():
    packaged, chosen = "file:///usr/share/doc/phalanx/docs/reference/runbook.md", "https://example.com/runbook.md"
    for value, page in (("", packaged), ("null", packaged), (chosen, chosen)):
        rendered = render("monitoring.rules=true", "monitoring.podMonitor=true", f"monitoring.runbookUrl={value}")
        for rule in spec_of(rendered, "PrometheusRule")["groups"][0]["rules"]:
            expect(rule["annotations"]["runbook_url"] == f"{page}#{rule['alert'].lower()}", rule)
            expect(" Action: " in rule["annotations"]["description"], rule)


def chart_templates(story):
    expect(helm("lint", "--strict", CHART).returncode == 0)
    expect(run(CLI, "version").split()[1] == VERSION)
    refuses_wrong_values()
    render("podLabels=null", "extraEnv=null", "monitoring.labels=null", "monitoring.podMonitor=true")
    renders_only_what_kubectl_can_apply_again()
    needs_no_value_that_an_earlier_release_lacks()
    lets_openshift_choose_the_user()
    keeps_etcds_endpoints_if_it_cannot_read_the_selector()
    tells_unknown_members_from_none()
    lists_the_pods_that_kubectl_scale_adds()
    works_as_a_copy(story)
    gives_each_release_valid_names_of_its_own()
    sets_what_the_server_accepts(story)
    takes_the_monitors_url_from_a_secret()
    certifies_every_name_of_a_member()
    limits_the_alerts_to_the_release(story)
    links_the_alerts_to_the_chosen_runbook()
