"""Checks of the Helm chart that need no cluster."""

import json
import os
import re
import subprocess

import fetch
import yaml
from harness import ROOT, expect, run
from suite_monitoring import unpack_prometheus

CHART = os.path.join(ROOT, "deploy", "helm", "flotilla")
PRODUCTION = ("-f", os.path.join(ROOT, "deploy", "helm", "production.yaml"))
NAMESPACE = "shop"
TEMPLATE = ("helm", "template", "flotilla", CHART, "-n", NAMESPACE)


def promtool():
    return fetch.once("prometheus", unpack_prometheus) + "/usr/bin/promtool"


def render(*options):
    objects = filter(None, yaml.safe_load_all(run([*TEMPLATE, *options])))
    return {key_of(o): o for o in objects}


def key_of(resource):
    name = resource["metadata"]["name"].removeprefix("flotilla")
    return resource["kind"] + (name.rpartition("-")[0] if resource["kind"] == "Job" else name)


def fails(command, reason, stdin=""):
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=900, check=False
    )
    expect(done.returncode != 0 and reason in done.stderr, f"{command}: {done.stderr}")


def repeatable():
    for options in ((), PRODUCTION):
        run(["helm", "lint", "--strict", CHART, *options])
        expect(render(*options) == render(*options, "--is-upgrade"), "two renderings differ")


def bad_values():
    for setting, reason in (
        ("replicaCount=2", "replicaCount"),
        ("tls.enable=true", "enable"),
        ("tls.enabled=true", "needs tls.secretName"),
        ("tls.certManager.enabled=true", "without tls.enabled"),
        ("auth.enabled=true", "needs tls.enabled"),
        ("acls[0].user=shop", "without auth.enabled"),
        ("users[0].name=shop,users[0].secretName=s,users[0].password=secret", "password"),
        ("config.seeds=other:9093", "the chart sets it"),
        ("gateway.enabled=true,gateway.service.type=LoadBalancer", "needs auth.enabled"),
        ("gateway.enabled=true,gateway.host=kafka.example.com:9094", "without a scheme or port"),
        ("gateway.enabled=true,gateway.host=0.0.0.0", "that clients can connect to"),
        ("backup.enabled=true", "needs backup.claimName"),
        ("backup.tier=true", "needs tier.url"),
        ("tier.url=s3://events", "needs s3.secretName"),
        ("apply.prune={topics}", "prune"),
        ("apply.prune={acls},image.tag=0.6.0", "needs an image of 0.7.0"),
        ("fullnameOverride=" + "a" * 46, "at most 45"),
    ):
        fails([*TEMPLATE, "--set", setting], reason)
    for setting, reason in (
        (r"config.peer\.tls=accept", "needs peer.tls=required"),
        (r"config.peer\.tls=off", "needs peer.tls=required"),
        ("gateway.service.type=LoadBalancer", "Set gateway.host"),
        ("gateway.service.type=NodePort,gateway.host=node", "Set gateway.port"),
    ):
        fails([*TEMPLATE, *PRODUCTION, "--set", setting], reason)
    for setting in (
        'config={"log.retention.ms": 9223372036854775807}',
        'topics=[{"name": "a", "config": {"retention.ms": 9223372036854775807}}]',
    ):
        fails([*TEMPLATE, "--set-json", setting], "in quotes")


def names_stay_text():
    command = [*TEMPLATE, *PRODUCTION, "-f", "-"]
    for values in ("topics: [{name: 0123}]", "groups: [{name: no}]", "quotas: [{user: 1e3}]"):
        fails(command, "in quotes", values)
    text = run(command, stdin=b'topics: [{name: "0123"}]').decode()
    expect('name: "0123"' in text, text)


def roles():
    values = """
config: {sasl.oauthbearer.groups.claim.name: realm_access.roles}
roles: [{name: billing, members: [shop, "Group:/team/a"]}]
"""
    command = [*TEMPLATE, *PRODUCTION, "-f", "-"]
    text = run(command, stdin=values.encode()).decode()
    expect("    roles:\n    - members:\n      - shop\n      - Group:/team/a\n" in text, text)
    expect("FLOTILLA_SASL_OAUTHBEARER_GROUPS_CLAIM_NAME" in text, text)
    expect("    roles:" not in run([*TEMPLATE, *PRODUCTION]).decode(), "an empty section")
    fails([*TEMPLATE, "-f", "-"], "without auth.enabled", values)
    fails(command, "in quotes", "roles: [{name: 007, members: []}]")
    fails(command, "members", "roles: [{name: a, members: [007]}]")


def gateway_address():
    for setting, address in (
        ("gateway.enabled=true", "localhost:9094"),
        ("gateway.service.type=LoadBalancer,gateway.host=localhost", "localhost:9094"),
        (
            "gateway.service.type=NodePort,gateway.host=fd00::1,gateway.port=30094",
            "[fd00::1]:30094",
        ),
    ):
        brokers = render(*PRODUCTION, "--set", setting)["StatefulSet"]
        expect(f"GATEWAY://{address}'" in repr(brokers), repr(brokers))


def jobs_without_helm():
    """Kubernetes neither changes a Job nor runs it again, so each change needs a new name."""
    changes = ("replicaCount=3", "replicaCount=4", "image.tag=next", "topics[0].name=a")
    renderings = [render("--set", change) for change in changes]
    for job, different in (("Job-configure", 4), ("Job-resize", 3), ("Job-check", 3)):
        names = {objects[job]["metadata"]["name"] for objects in renderings}
        expect(len(names) == different, repr(names))
        expect("ttlSecondsAfterFinished" in renderings[0][job]["spec"], f"{job} never expires")
    longest = run([*TEMPLATE, "--set=fullnameOverride=" + "a" * 45]).decode()
    expect(max(map(len, re.findall(r"name: (a{45}\S*)", longest))) <= 63, "a name is too long")


def job_arguments(job, *options):
    return render(*options)[job]["spec"]["template"]["spec"]["containers"][0]["args"][2:]


def options_of_apply():
    """`apply=null` is what --reuse-values gives after an earlier release."""
    for setting, options in (
        ("apply=null", "--confirm=roles --exact-roles"),
        ("apply.allowOtherMembers=true", "--confirm=roles"),
        ("apply.confirm={topics}", "--confirm=topics --exact-roles"),
        ("apply.prune={users}", "--prune=users --all --confirm=roles,users --exact-roles"),
    ):
        found = job_arguments("Job-configure", "--set", setting)
        expect(found == options.split(), f"{setting}: {found}")


def template_hash():
    """The hook predicts restarts by the hash, so it must change exactly with the pod template."""

    def template(setting):
        pod = render("--set", setting)["StatefulSet"]["spec"]["template"]
        digest = pod["metadata"]["annotations"].pop("flotilla/template")
        expect(job_arguments("Job-check", "--set", setting)[0] == digest, "the hook's differs")
        return pod, digest

    first = template("replicaCount=3")
    for setting in ("replicaCount=5", "forceUpdate=true", "topics[0].name=a", "image.tag=next",
                    "podLabels.a=b", "podAnnotations.a=b", "config.shards=1"):  # fmt: skip
        pod, digest = template(setting)
        expect((pod == first[0]) == (digest == first[1]), setting)


def majorities():
    """A broker is ready (r), ready and already updated (R), starting (s), down (d), or down and
    already updated (D). A partition is its replicas, those in sync, and perhaps its
    min.insync.replicas. None is an unknown one. A broker that is x could not rejoin."""
    for brokers, wanted, partition, status, text in (
        ("rrr", 3, ("123", "123"), 0, ""),
        ("drr", 3, ("123", "23"), 1, "Broker 1 is down or out of sync"),
        ("rdr", 3, ("123", "13"), 1, "would stop a/0, the controller"),
        ("srr", 3, ("123", "123"), 1, "Broker 1 is down"),
        ("rrr", 3, ("123", "13"), 1, "Broker 2 is down or out of sync"),
        ("rrd", 3, ("123", "12"), 0, ""),  # The last pod is replaced first.
        ("rrr", 3, ("123", "12"), 0, ""),
        ("rrR", 3, ("123", "12"), 1, "Broker 3 is down or out of sync"),
        ("rdR", 3, ("123", "13"), 0, ""),
        ("RRd", 3, ("12", "12"), 0, ""),  # the rollback of a bad update
        ("RdR", 3, ("123", "13"), 0, ""),
        ("Drr", 3, ("123", "23"), 1, "Broker 1 is down"),
        ("ddr", 3, ("123", "123"), 0, ""),  # There is no majority to lose.
        ("rrr", 3, ("12", "12"), 1, "two replicas tolerate no failure"),
        ("rrr", 3, ("2", "2"), 0, "one replica are unavailable"),
        ("drrrr", 5, ("12345", "2345"), 0, ""),
        ("drrrr", 5, ("145", "45"), 1, "would stop a/0."),
        ("rrrrd", 3, ("125", "12"), 0, ""),  # The drain comes first.
        ("rrr", 3, ("124", "12"), 1, "Broker 4 is down"),  # It has no pod.
        ("rrr", 4, ("124", "12"), 0, ""),
        ("rrr", 3, ("123", "123", 2), 0, ""),
        ("rrr", 3, ("123", "123", 3), 0, "acks=all writes fail while a broker restarts: a/0."),
        ("drr", 3, ("123", "23", 3), 1, "would stop a/0"),
        ("rrrrr", 5, ("12345", "12345", 4), 0, ""),
        ("drrrr", 5, ("12345", "2345", 4), 1, "would stop a/0."),
        ("rrrrr", 5, ("12345", "2345", 4), 1, "Broker 1 is down or out of sync"),
        ("rxx", 3, ("123", "123"), 1, "Brokers 2, 3 could not rejoin"),
        ("rrrx", 3, ("123", "123"), 0, ""),  # It leaves.
        ("rrr", 3, None, 0, "only the pods' readiness"),
        ("drrrr", 5, None, 1, "Broker 1 is down"),
        ("ddd", 3, None, 0, "only the pods' readiness"),
    ):
        lines, objects = [], []
        for node, state in enumerate(brokers, 1):
            up, restarts = state not in "dD", state.islower() and node <= wanted
            lines.append(f"pod {node} {up:d} {state in 'rRx':d} {restarts:d}")
            objects.append({"node": node, "state": "up" if up else "down", "voter": True})
        if partition:
            replicas, in_sync = (list(map(int, ids)) for ids in partition[:2])
            row = {"partition": 0, "replicas": replicas, "in_sync": in_sync}
            configs = [{"key": "min.insync.replicas", "value": str(n)} for n in partition[2:]]
            objects.append({"topic": "a", "partitions": [row], "configs": configs})
            lines += json.dumps(objects, separators=(",", ":")).split("{")
        if blocked := [str(node) for node, state in enumerate(brokers, 1) if state == "x"]:
            lines.append(f"Brokers {', '.join(blocked)} could not rejoin the cluster.")
        command = ["busybox", "awk", "-v", f"wanted={wanted}", "-f", CHART + "/files/check.awk"]
        report = run(command, status=status, stdin="\n".join(lines).encode()).decode()
        expect(text in report if text else not report, f"{brokers} {partition}: {report}")


def registry():
    """`registry=null` is what --reuse-values gives after an earlier release."""
    expect("Service-registry" not in render("--set=registry=null"), "the registry is on")
    objects = render(
        *PRODUCTION, "--set=console.enabled=false,registry.hosts={schemas.example.com}"
    )
    expect(objects["Service-registry"]["spec"]["ports"][0]["port"] == 8081, "wrong port")
    for name in ("StatefulSet", "Certificate-tls"):
        for host in ("flotilla-registry.shop", "schemas.example.com"):
            expect(host in repr(objects[name]), f"{name} lacks {host}")


def openshift():
    text = run([*TEMPLATE, *PRODUCTION, "--api-versions=security.openshift.io/v1"]).decode()
    expect(not re.search(r"(runAsUser|runAsGroup|fsGroup):", text), "a pod has a fixed id")


def network_policy():
    objects = render(*PRODUCTION, "--set=networkPolicy.clients[0].podSelector.matchLabels.app=a")

    def allows(workload, port):
        labels = workload["spec"]["template"]["metadata"]["labels"]
        return any(
            peer["podSelector"].get("matchLabels", {}).items() <= labels.items()
            for rule in objects["NetworkPolicy"]["spec"]["ingress"]
            if {"port": port} in rule["ports"]
            for peer in rule.get("from", [{"podSelector": {}}])
        )

    expect(allows(objects["StatefulSet"], 9093), "brokers cannot reach each other")
    backup = objects["CronJob-backup"]["spec"]["jobTemplate"]
    for job in (objects["Job-check"], objects["Job-resize"], objects["Job-configure"], backup):
        expect(allows(job, 9092) and not allows(job, 9093), repr(job))
    for app, allowed in (("a", True), ("b", False)):
        client = {"spec": {"template": {"metadata": {"labels": {"app": app}}}}}
        for port in (9092, 9094, 8081, 8082):
            expect(allows(client, port) == allowed, f"wrong access for {app} to port {port}")


def web_identity():
    objects = render(
        "--set=tier.url=s3://events,backup.enabled=true,backup.url=s3://backups",
        "--set=s3.credentials=web-identity,s3.serviceAccountAnnotations.role=a,s3.caSecretName=ca",
        "--set=s3.sse=aws:kms,s3.kmsKeyId=alias/k",
    )
    expect(objects["ServiceAccount"]["metadata"]["annotations"] == {"role": "a"}, "no role")
    for owner in (objects["StatefulSet"], objects["CronJob-backup"]["spec"]["jobTemplate"]):
        pod = owner["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        expect(pod["serviceAccountName"] == "flotilla", repr(pod))
        for setting in ("web-identity", "aws:kms", "alias/k"):
            expect(setting in repr(container), repr(container))
        for volumes in (pod["volumes"], container["volumeMounts"]):
            expect("s3" in [volume["name"] for volume in volumes], repr(volumes))


def monitoring():
    objects = render(*PRODUCTION)
    wanted = objects["ServiceMonitor"]["spec"]["selector"]["matchLabels"].items()
    services = {name: o for name, o in objects.items() if o["kind"] == "Service"}
    scraped = [name for name, o in services.items() if wanted <= o["metadata"]["labels"].items()]
    expect(scraped == ["Service"], repr(scraped))
    rules = objects["PrometheusRule"]["spec"]
    run([promtool(), "check", "rules", "/dev/stdin"], stdin=yaml.dump(rules).encode())
    for rule in rules["groups"][0]["rules"]:
        expect('{namespace="shop", service="flotilla"' in rule["expr"], rule["expr"])


def follower_fetching():
    def selectors(*options):
        pod = render(*options)["StatefulSet"]["spec"]["template"]["spec"]
        env = pod["containers"][0]["env"]
        return [e["value"] for e in env if e["name"] == "FLOTILLA_REPLICA_SELECTOR_CLASS"]

    zones = "--set=zones.enabled=true"
    expect(selectors() == [], "follower fetching is on without zones")
    expect("RackAwareReplicaSelector" in "".join(selectors(zones)), "zones leave it off")
    expect(selectors(zones, r"--set=config.replica\.selector\.class=own") == ["own"], "config lost")


CHECKS = (
    ("the chart passes lint and renders the same every time", repeatable),
    ("bad values are rejected with a reason", bad_values),
    ("names that YAML reads as numbers are rejected, not changed", names_stay_text),
    ("the gateway advertises the address that clients use", gateway_address),
    ("roles and the groups claim", roles),
    ("without Helm, each change gets new jobs", jobs_without_helm),
    ("the job gets the options of apply", options_of_apply),
    ("the hook knows whether the pods will restart", template_hash),
    ("an update is rejected only if a restart would stop something", majorities),
    ("the registry has a service, and its names are allowed", registry),
    ("on OpenShift no pod has a fixed user or group", openshift),
    ("the network policy opens the peer port only to brokers", network_policy),
    ("brokers and backups get the identity and the CA for S3", web_identity),
    ("zones turn on follower fetching", follower_fetching),
    ("the alerts are valid and limited to the release", monitoring),
)
