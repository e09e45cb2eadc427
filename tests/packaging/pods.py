"""The pods of a StatefulSet as Docker containers, with what Kubernetes would give them:
host names, /etc/hosts and search domains, a name server for the headless service, another
address at each start, a volume that belongs to root, and the manifest's environment,
limits and security context. Needs root, and dnsmasq."""

import http.client
import ipaddress
import os
import shutil
import signal
import subprocess
import tempfile

from crashes import record_shell_exit
from engine import docker
from harness import die_with_parent, run, until

NETWORK = "flotilla-pods"
SUBNET = ipaddress.ip_network("198.18.44.0/24")  # of those reserved for tests
DOMAIN = "shop.svc.cluster.local"


class Pods:
    def __init__(self, stateful_set, service):
        self.set, self.service = stateful_set, service
        self.spec = stateful_set["spec"]["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self.files = tempfile.mkdtemp(prefix="flotilla-pods-")
        self.free = map(str, SUBNET.hosts())
        self.addresses = {}  # by ordinal, of the pods that exist
        self.published = {}  # the same, of those that the name server knows
        self.name_server = None

    def open(self):
        gateway = next(self.free)
        docker("network", "create", "--subnet", str(SUBNET), "--gateway", gateway, NETWORK)
        self.write(
            "resolv.conf",
            f"search {DOMAIN} svc.cluster.local cluster.local\n"
            f"nameserver {gateway}\noptions ndots:5\n",
        )
        log = self.write("dnsmasq.log", "")
        self.name_server = subprocess.Popen(
            ["dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=",
             "--user=root", "--no-resolv", "--no-hosts", "--address=/#/", "--bind-interfaces",
             "--listen-address=" + gateway, "--addn-hosts=" + self.write("names", ""),
             "--log-facility=" + log], preexec_fn=die_with_parent,
        )  # fmt: skip
        until(lambda: os.path.getsize(log) > 0, lambda: "dnsmasq does not start")

    def close(self):
        for container in docker("ps", "-aq", "--filter", "label=" + NETWORK).split():
            status = docker("inspect", "-f", "{{.State.ExitCode}}", container, status=None)
            record_shell_exit("a pod", int(status.strip() or 0))
            docker("rm", "-f", "-v", container, status=None)
        if self.name_server is not None:
            self.name_server.kill()
            self.name_server.wait()
        docker("network", "rm", NETWORK, status=None)
        shutil.rmtree(self.files)

    def write(self, name, text):
        with open(os.path.join(self.files, name), "w", encoding="utf-8") as f:
            f.write(text)
        return f.name

    # ---- names ----------------------------------------------------------------

    def host(self, ordinal):
        return "%s-%d" % (self.set["metadata"]["name"], ordinal)

    def full_name(self, ordinal):
        return "%s.%s.%s" % (self.host(ordinal), self.set["spec"]["serviceName"], DOMAIN)

    def name(self, ordinal):
        """Of its container."""
        return "%s-%d" % (NETWORK, ordinal)

    def publish(self):
        """Until this is called, the name server tells the addresses of before."""
        always = self.service["spec"].get("publishNotReadyAddresses")
        now = {n: at for n, at in self.addresses.items() if always or self.passes(n, "readiness")}
        if now != self.published:
            self.published = now
            service = "%s.%s" % (self.service["metadata"]["name"], DOMAIN)
            lines = [f"{at} {self.host(n)}.{service} {service}\n" for n, at in now.items()]
            self.write("names", "".join(lines))
            self.name_server.send_signal(signal.SIGHUP)

    # ---- pods -----------------------------------------------------------------

    def on_network(self, address):
        return ["--label", NETWORK, "--network", NETWORK, "--ip", address, "--no-healthcheck",
                "-v", self.files + "/resolv.conf:/etc/resolv.conf:ro"]  # fmt: skip

    def client(self, *args):
        """The command that runs `flotilla ARGS` in another pod of the namespace."""
        port = next(p["port"] for p in self.service["spec"]["ports"] if p["name"] == "kafka")
        return ["docker", "run", "-i", "--rm", *self.on_network(next(self.free)),
                self.container["image"], "flotilla", *args,
                "-b", "%s:%d" % (self.service["metadata"]["name"], port)]  # fmt: skip

    def volume(self, ordinal):
        path = os.path.join(self.files, "data-%d" % ordinal)
        if not os.path.exists(path):
            os.makedirs(os.path.join(path, "lost+found"), 0o700)
            if "fsGroup" in self.spec["securityContext"]:
                os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
                os.chmod(path, 0o2775)
        return path

    def confinement(self):
        context = {**self.spec["securityContext"], **self.container["securityContext"]}
        return [
            "--user=%d:%d" % (context["runAsUser"], context["runAsGroup"]),
            "--memory=%sB" % self.container["resources"]["limits"]["memory"],
            "--read-only=%s" % context["readOnlyRootFilesystem"],
            "--security-opt=no-new-privileges=%s" % (not context["allowPrivilegeEscalation"]),
            *("--cap-drop=" + name for name in context["capabilities"]["drop"]),
        ]

    def environment(self, ordinal):
        """The only reference that the manifest uses is the pod's name."""
        pod = self.host(ordinal)
        return [
            "--env=%s=%s" % (e["name"], e.get("value", pod).replace("$(POD_NAME)", pod))
            for e in self.container["env"]
        ]

    def create(self, ordinal, address=None):
        address = self.addresses[ordinal] = address or next(self.free)
        hosts = self.write(
            "hosts-%d" % ordinal,
            f"127.0.0.1 localhost\n{address} {self.full_name(ordinal)} {self.host(ordinal)}\n",
        )
        (mount,) = self.container["volumeMounts"]
        docker(
            "run", "-d", "--name", self.name(ordinal), "--hostname", self.host(ordinal),
            *self.on_network(address), *self.confinement(), "-v", hosts + ":/etc/hosts:ro",
            "-v", "%s:%s" % (self.volume(ordinal), mount["mountPath"]),
            *self.environment(ordinal),
            self.container["image"],
        )  # fmt: skip

    def delete(self, ordinal, force=False):
        """Gives the exit status."""
        grace = 0 if force else self.spec["terminationGracePeriodSeconds"]
        docker("stop", "-t", str(grace), self.name(ordinal), timeout=grace + 60)
        status = int(docker("wait", self.name(ordinal)))
        record_shell_exit(self.name(ordinal), status)
        docker("rm", self.name(ordinal))
        del self.addresses[ordinal]
        return status

    def probe(self, ordinal, kind):
        """Status and text of the startup, liveness or readiness probe."""
        probe = self.container[kind + "Probe"]
        ports = {p["name"]: p["containerPort"] for p in self.container["ports"]}
        c = http.client.HTTPConnection(
            self.addresses[ordinal], ports[probe["httpGet"]["port"]], probe.get("timeoutSeconds", 1)
        )
        try:
            c.request("GET", probe["httpGet"]["path"])
            answer = c.getresponse()
            return answer.status, answer.read().decode()
        except OSError as e:
            return None, str(e)
        finally:
            c.close()

    def passes(self, ordinal, kind):
        return self.probe(ordinal, kind)[0] == 200

    def log(self, ordinal):
        return run(["sh", "-c", 'docker logs "$0" 2>&1', self.name(ordinal)], status=None).decode()
