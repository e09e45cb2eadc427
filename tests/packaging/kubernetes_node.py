"""A real Kubernetes cluster of one node: etcd, the API server, the controllers, the scheduler,
a kubelet, containerd, kube-proxy and CoreDNS. Nothing enforces network policies.

The caller must be in private network, mount and PID namespaces (see `isolate`), so that
every process and mount ends with it."""

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

from harness import ROOT, run, until

sys.path.insert(0, os.path.join(ROOT, "deploy", "image"))

import build as image_build

NODE, ZONE = "node-1", "zone-a"
ADDRESS, POD_SUBNET = "198.18.45.1", "198.18.45.0/24"  # from the range reserved for tests
# Kubernetes assigns the first sixteenth of this range last, and the fixed addresses must be in it.
API_ADDRESS, SERVICE_SUBNET = "198.18.48.1", "198.18.48.0/22"
SOCKET = "/run/containerd/containerd.sock"
START_S = 300
# The kubelet sets these for the whole machine, unless they appear to have these values.
SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1000000,
    "kernel/keys/root_maxbytes": 25000000,
}
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:test"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "%s"
"""
DNS_CACHE_S = 30  # as in most clusters, for an address and for a "no such name" answer
COREFILE = f""". {{
    bind {ADDRESS}
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig kubeconfig test
        ttl {DNS_CACHE_S}
    }}
    cache {DNS_CACHE_S}
    loadbalance
}}
"""


def isolate():
    """Runs this program again in private namespaces, with a shell as their init process."""
    if not os.environ.get("KUBERNETES_NODE_ISOLATED"):
        os.environ["KUBERNETES_NODE_ISOLATED"] = "1"
        unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
        os.execvp("unshare", [*unshare, "sh", "-c", '"$@"; exit', "sh", sys.executable, *sys.argv])


def kubectl(*args, timeout=START_S + 30, **more):
    return run(["kubectl", *args], timeout=timeout, **more).decode()


def get(*args):
    return json.loads(kubectl("get", *args, "-o", "json"))


def apply(api_version, kind, name, **fields):
    resource = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}
    kubectl("apply", "-f", "-", stdin=json.dumps(resource).encode())


class Node:
    def __init__(self, logs, namespace):
        self.logs, self.namespace = Path(logs), namespace
        self.files = Path("/var/lib/cluster")

    def write(self, name, content):
        path = self.files / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return str(path)

    def spawn(self, *command):
        with open(self.logs / (command[0] + ".log"), "wb") as log:
            return subprocess.Popen(command, cwd=self.files, stdout=log, stderr=log)

    def wait(self, condition, program):
        until(condition, lambda: f"see {self.logs}/{program}.log", START_S, 1)

    def start(self, image):
        # Go's garbage collector and idle threads would take much of these programs' CPU time.
        os.environ.update(GOGC="400", GOMAXPROCS="1")
        self.prepare_namespaces()
        self.start_runtime(image)
        self.start_control_plane()
        self.start_kubelet()
        self.start_services()
        return get("node", NODE)["status"]["nodeInfo"]["kubeletVersion"]

    def prepare_namespaces(self):
        self.logs.mkdir(parents=True, exist_ok=True)
        for folder in ("/run", "/var/lib", "/var/log"):
            run(["mount", "-t", "tmpfs", "--make-shared", "tmpfs", folder])
        for name, value in SYSCTLS.items():
            if os.path.exists("/proc/sys/" + name):
                run(["mount", "--bind", self.write(name, value), "/proc/sys/" + name])
        for command in (
            "link set lo up",
            f"address add {API_ADDRESS}/32 dev lo",
            "link add pods address 02:00:00:00:00:01 type bridge",
            f"address add {ADDRESS}/24 dev pods",
            "link set pods up",
            f"route add {SERVICE_SUBNET} dev pods",
        ):
            run(["ip", *command.split()])

    def start_runtime(self, image):
        bridge = {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True,
                  "ipam": {"type": "host-local", "subnet": POD_SUBNET}}  # fmt: skip
        self.write(
            "cni/pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}
        )
        config = self.write("containerd.toml", CONTAINERD % (self.files / "cni"))
        self.spawn("containerd", "--config", config)
        self.wait(lambda: os.path.exists(SOCKET), "containerd")
        for archive in (Path(image).read_bytes(), pause_image()):
            command = ["ctr", "-a", SOCKET, "-n", "k8s.io", "images", "import", "-"]
            run(command, stdin=gzip.decompress(archive), timeout=START_S)

    def start_control_plane(self):
        """The API server listens at the address of the service `kubernetes`."""
        run(["openssl", "genrsa", "-out", str(self.files / "accounts.key"), "2048"])
        self.write("tokens", "test,admin,1,system:masters\n")
        ca = str(self.files / "certs/apiserver.crt")
        server = "https://" + API_ADDRESS
        cluster = {"server": server, "certificate-authority": ca}
        context = {"cluster": "test", "user": "test", "namespace": self.namespace}
        os.environ["KUBECACHEDIR"] = str(self.files / "cache")
        os.environ["KUBECONFIG"] = self.write("kubeconfig", {
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": "test"}}],
            "contexts": [{"name": "test", "context": context}],
        })  # fmt: skip
        self.spawn("etcd")
        self.spawn(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--secure-port=443",
            "--bind-address=" + API_ADDRESS, "--advertise-address=" + API_ADDRESS,
            "--cert-dir=certs", "--token-auth-file=tokens", "--authorization-mode=RBAC",
            "--service-account-key-file=accounts.key", "--service-account-issuer=" + server,
            "--service-account-signing-key-file=accounts.key",
            "--service-cluster-ip-range=" + SERVICE_SUBNET,
            "--kubelet-preferred-address-types=InternalIP",
        )  # fmt: skip
        self.wait(lambda: kubectl("get", "--raw=/readyz", status=None) == "ok", "kube-apiserver")
        common = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"]
        self.spawn("kube-scheduler", *common)
        self.spawn("kube-controller-manager", *common, "--root-ca-file=" + ca,
                   "--flex-volume-plugin-dir=plugins")  # fmt: skip
        kubectl("create", "namespace", self.namespace)

    def start_kubelet(self):
        config = self.write("kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "containerRuntimeEndpoint": "unix://" + SOCKET,
            "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
            "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "failSwapOn": False,
            "oomScoreAdj": int(Path("/proc/self/oom_score_adj").read_text()),
            "evictionHard": {"memory.available": "1Mi"}, "localStorageCapacityIsolation": False,
            "makeIPTablesUtilChains": False, "volumePluginDir": str(self.files / "plugins"),
            "syncFrequency": "5s",
        })  # fmt: skip
        self.spawn(
            "kubelet", "--config=" + config, "--kubeconfig=kubeconfig", "--node-ip=" + ADDRESS,
            "--hostname-override=" + NODE, "--node-labels=topology.kubernetes.io/zone=" + ZONE,
        )  # fmt: skip
        self.wait(lambda: " Ready " in kubectl("get", "nodes"), "kubelet")

    def start_services(self):
        # A limit of 0 leaves the machine's connection tracking table alone.
        self.spawn(
            "kube-proxy", "--kubeconfig=kubeconfig", "--hostname-override=" + NODE,
            "--masquerade-all", "--conntrack-max-per-core=0", "--oom-score-adj=1000",
        )  # fmt: skip
        self.spawn("coredns", "-conf", self.write("Corefile", COREFILE))
        self.wait(lambda: API_ADDRESS.encode() in run(["iptables-save"]), "kube-proxy")
        lookup = ["busybox", "nslookup", "-type=a", "kubernetes.default.svc.cluster.local", ADDRESS]
        self.wait(lambda: API_ADDRESS.encode() in run(lookup, status=None), "coredns")

    def add_volumes(self, count):
        """Adds local volumes that belong to root, like newly formatted disks."""
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
        first = len(list(self.files.glob("volume-*")))
        for n in range(first, first + count):
            path = self.files / f"volume-{n}"
            (path / "lost+found").mkdir(0o700, parents=True)
            apply("v1", "PersistentVolume", path.name, spec={
                "capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"],
                "local": {"path": str(path)},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}},
            })  # fmt: skip


def pause_image():
    """Builds the image that holds a pod's namespaces, so that nothing has to be pulled."""
    machine, tree = os.uname().machine, image_build.Tree(0)
    for path in {"/bin/sleep"} | image_build.System("", machine).libraries("/bin/sleep"):
        tree.file(path, Path(path).read_bytes(), 0o755)
    config = image_build.configuration(tree.tar(), machine, "test", 0)
    config["config"] = {"User": "65535", "Cmd": ["/bin/sleep", "infinity"]}
    return image_build.archive(tree.tar(), config, ["pause:test"], 0)
