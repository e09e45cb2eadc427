"""Health and the metrics report expiring certificates, and what would fail at the next restart."""

import json
import os
import re
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import ROOT, capture, comes_to, http_get
from members import TOLERATE_STALLS, Members
from release import release
from stores import openssl

DAY, YEAR = 86400, 365 * 86400
EXPIRY = "flotilla_certificate_expiry_timestamp_seconds"
BLOCKED = "could not rejoin the cluster after a restart. "
CA_CONFIG = """[ca]
default_ca=signer
[signer]
database={0}/index
new_certs_dir={0}
rand_serial=yes
default_md=sha256
policy=policy
x509_extensions=extensions
[policy]
commonName=supplied
[extensions]
{1}
"""


def replace(path: Path, text: str) -> None:
    path.parent.mkdir(exist_ok=True)
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").replace(path)


class TlsCluster(Members):
    """Brokers with TLS between them, a TLS listener whose keystore is a Secret, and metrics."""

    ports_per_broker = 4  # plaintext clients, peers, TLS clients, admin

    def __init__(self, build: str, n: int, port: int) -> None:
        super().__init__(build, n, port, [TOLERATE_STALLS, "shards=1"], dev=False)
        self.folder = Path(self.data)
        self.ca = self.issue("ca", 10 * YEAR)
        self.peer = self.issue("peer", YEAR, "ca") + self.key("peer")
        replace(self.folder / "secret/tls.crt", self.issue("clients", YEAR, "ca"))
        replace(self.folder / "secret/tls.key", self.key("clients"))
        for node in self.ports:
            replace(self.file(node, "peer.pem"), self.peer)
            replace(self.file(node, "ca.pem"), self.ca)
            replace(self.file(node, "password"), "key=secret\n")

    def key(self, name: str) -> str:
        return (self.folder / f"{name}.key").read_text()

    def issue(self, name: str, seconds: int, signer: str = "", host: str = "127.0.0.1") -> str:
        """Returns a certificate, or without a signer a CA. A name keeps its key."""
        key, request, config = (self.folder / f for f in (f"{name}.key", "request", "ca.cnf"))
        if not key.exists():
            openssl("genpkey", "-algorithm", "ed25519", "-out", key)
        openssl("req", "-new", "-key", key, "-subj", f"/CN={name}", "-out", request)
        extension = f"subjectAltName=IP:{host}" if signer else "basicConstraints=critical,CA:TRUE"
        config.write_text(CA_CONFIG.format(self.folder, extension))
        (self.folder / "index").write_text("")
        begin, end = (
            time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + s)) for s in (-DAY, seconds)
        )
        by = ["-cert", self.folder / f"{signer}.crt"] if signer else ["-selfsign"]
        text = openssl(
            "ca", "-batch", "-notext", "-config", config, "-in", request, *by,
            "-keyfile", self.folder / f"{signer or name}.key", "-startdate", begin, "-enddate", end,
        ).decode()  # fmt: skip
        (self.folder / f"{name}.crt").write_text(text)
        return text

    def file(self, node: int, name: str) -> Path:
        return Path(self.path(node, name))

    def settings(self, node: int) -> dict[str, Any]:
        return super().settings(node) | {
            "listeners": f"PLAINTEXT://{self.address(node)},SSL://{self.address(node, 2 * self.n)}",
            "admin.listener": self.address(node, 3 * self.n),
            "ssl.keystore.location": self.folder / "secret",
            "peer.tls": "required",
            "listener.name.peer.ssl.keystore.location": self.file(node, "peer.pem"),
            "listener.name.peer.ssl.truststore.location": self.file(node, "ca.pem"),
            "config.providers": "file",
            "config.providers.file.class": "FileConfigProvider",
            "ssl.key.password": f"${{file:{self.file(node, 'password')}:key}}",
        }

    def report(self, node: int = 1, binary: str = "") -> dict[str, Any]:
        """Makes the brokers check now. No finding may change the exit status."""
        for pid in self.pids():
            os.kill(pid, signal.SIGHUP)
        line = f"cluster health --until-healthy -o json -b {self.address(node)}"
        done = capture([binary or self.binary, *line.split()], text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def expect(self, survives: bool, *patterns: str, **options: Any) -> None:
        """Waits for this verdict, and one warning for each pattern."""

        def matches(report: dict[str, Any]) -> bool:
            warnings = report["warnings"]
            return (
                report["survives_broker_loss"] == survives
                and len(warnings) == len(patterns)
                and all(map(re.search, patterns, warnings))
            )

        comes_to(lambda: self.report(**options), matches, seconds=30)

    def metric(self, node: int, name: str) -> dict[str, float]:
        """The values by their labels."""
        page = http_get(self.address(node, 3 * self.n), "/metrics", 30)
        return {k: float(v) for k, v in re.findall(rf"(?m)^{name}(?:{{(.*)}})? (\S+)$", page)}

    def days_left(self, node: int) -> dict[str, int]:
        return {k: round((v - time.time()) / DAY) for k, v in self.metric(node, EXPIRY).items()}


@pytest.fixture
def cluster(build: str, port: int) -> Iterator[TlsCluster]:
    with TlsCluster(build, 3, port) as started:
        started.expect(True)
        yield started


def test_an_expiring_authority_is_reported_until_it_is_renewed(cluster: TlsCluster) -> None:
    assert cluster.days_left(1) == {'listener="SSL"': 365, 'listener="peer"': 365}
    unrelated = cluster.issue("unrelated", -60) + cluster.issue("unused", DAY)
    old = cluster.issue("ca", 2 * DAY)
    for node in (1, 2):
        replace(cluster.file(node, "ca.pem"), unrelated + old)
    cluster.expect(True, r'^Brokers 1, 2: The CA certificate "CN=ca" .*peer.* expires in 2 days')
    assert cluster.days_left(1) == {'listener="SSL"': 2, 'listener="peer"': 2}

    for node in (1, 2):
        replace(cluster.file(node, "ca.pem"), unrelated + old + cluster.ca)
    cluster.expect(True)
    assert cluster.days_left(1) == {'listener="SSL"': 365, 'listener="peer"': 365}


def test_a_broker_with_an_expired_peer_certificate_cannot_rejoin(cluster: TlsCluster) -> None:
    def loaded_a_short_one() -> bool:
        """The broker rejects a certificate that has expired before it is loaded."""
        short = cluster.issue("peer", 2, "ca") + cluster.key("peer")
        replace(cluster.file(3, "peer.pem"), short)
        cluster.report()
        return cluster.days_left(3)['listener="peer"'] == 0

    comes_to(loaded_a_short_one, bool)
    cluster.expect(
        False,
        f"^Broker 3 {BLOCKED}The certificate of the peer listener has expired",
        r'^Broker 3: The certificate "CN=peer" \(listener peer\) expired on',
    )
    assert [cluster.metric(n, "flotilla_restart_blocked") for n in (1, 3)] == [{"": 0}, {"": 1}]
    assert cluster.metric(1, "flotilla_cluster_survives_loss") == {'of="broker"': 0}

    cluster.end(3, signal.SIGTERM)
    cluster.restart(3)
    cluster.wait_log(3, "the certificate of this broker has expired")
    replace(cluster.file(3, "peer.pem"), cluster.peer)
    cluster.wait_ready(3)
    cluster.expect(True)


def test_files_that_would_fail_a_restart_are_reported(cluster: TlsCluster) -> None:
    settings = cluster.file(2, "server.properties").read_text()
    cluster.issue("stranger", YEAR)
    foreign = cluster.issue("peer", YEAR, "stranger") + cluster.key("peer")
    misnamed = cluster.issue("peer", YEAR, "ca", "127.0.0.9") + cluster.key("peer")
    for name, text, reason in [
        ("server.properties", None, "Cannot read the configuration file"),
        ("server.properties", settings + "num.partitions=many\n", "num.partitions"),
        ("server.properties", settings + "node.id=7\n", "node.id"),
        ("server.properties", settings + f"log.dirs={cluster.folder}/new\n", "log.dirs now"),
        ("server.properties", settings + "peer.tls=off\n", "peer.tls=accept first"),
        ("server.properties", settings + "tier.url=s3://logs\ntier.s3.sse.kms.key.id=k\n", "kms"),
        ("password", None, "Cannot resolve"),
        ("peer.pem", cluster.peer.split("-----BEGIN PRIVATE")[0], "no private key"),
        ("peer.pem", foreign, "unable to get local issuer"),
        ("peer.pem", misnamed, "subjectAltName"),
    ]:  # fmt: skip
        path = cluster.file(2, name)
        before = path.read_text()
        if text is None:
            path.unlink()
        else:
            replace(path, text)
        cluster.expect(False, f"^Broker 2 {BLOCKED}.*{reason}")
        replace(path, before)
    cluster.expect(True)

    replace(cluster.folder / "secret/tls.crt", cluster.issue("clients", -60, "ca"))
    cluster.expect(True, "^Brokers 1, 2, 3: Listener SSL keeps its previous .* has expired")


def test_client_authorities_and_outgoing_connections_are_covered(build: str, port: int) -> None:
    cluster = TlsCluster(build, 1, port)
    folder, nobody = cluster.folder, f"127.0.0.1:{port + 30}"
    for days, name in enumerate(["users", "provider", "store", "registry", "source"], start=3):
        cluster.issue(name, days * DAY)
    replace(folder / "secret/ca.crt", cluster.issue("ca", 20 * DAY))
    cluster.issue("link", 2 * DAY, "ca")
    cluster.defines += [
        f"listeners=PLAINTEXT://{cluster.address(1)},SSL://{cluster.address(1, 2)},"
        f"SASL_PLAINTEXT://127.0.0.1:{port + 31}",
        "peer.tls=off",
        "listener.name.ssl.ssl.client.auth=required",
        f"ssl.truststore.location={folder}/users.crt",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        f"sasl.oauthbearer.jwks.endpoint.url=https://{nobody}/keys",
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config="
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
        f'ssl.truststore.location="{folder}/provider.crt";',
        "tier.url=s3://bucket",
        f"tier.s3.endpoint=https://{nobody}",
        "tier.s3.credentials=static",
        f"tier.s3.ca.file={folder}/store.crt",
        f"console.schema.registry.ssl.truststore.location={folder}/registry.crt",
    ]
    cluster.env = {k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")}
    cluster.env |= {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
    (folder / "source.properties").write_text(
        f"bootstrap.servers={nobody}\nsecurity.protocol=SSL\nssl.ca.location={folder}/source.crt\n"
        f"ssl.certificate.location={folder}/link.crt\nssl.key.location={folder}/link.key\n"
    )
    expected = {
        'listener="SSL"': 20,
        'store="ssl.keystore.certificate.chain of link east"': 2,
        'listener="SSL",store="ssl.truststore"': 3,
        'listener="SASL_PLAINTEXT",store="oauthbearer.sasl.jaas.config"': 4,
        'store="tier.s3.ca.file"': 5,
        'store="console.schema.registry.ssl.truststore.location"': 6,
        'store="ssl.truststore.certificates of link east"': 7,
    }
    with cluster:
        source = f"--source-config {folder}/source.properties"
        cluster.call(f"link create east --topics a {source} --wait 1", None)
        cluster.kill(1, signal.SIGHUP)
        comes_to(lambda: cluster.days_left(1), expected.__eq__, seconds=30)

        def warnings() -> str:
            return "\n".join(json.loads(cluster.call("cluster health -o json", None))["warnings"])

        subjects = ["link", "users", "provider", "store", "registry", "source"]
        comes_to(warnings, lambda text: re.findall(r'"CN=(\w+)"', text) == subjects)
        (folder / "provider.crt").unlink()
        (folder / "store.crt").unlink()
        cluster.kill(1, signal.SIGHUP)
        text = comes_to(warnings, lambda text: "store.crt cannot be read" in text)
        assert re.search(f"{BLOCKED}.*provider.crt cannot be read", text)


def test_the_reason_needs_permission(build: str, port: int) -> None:
    cluster = TlsCluster(build, 1, port)
    cluster.defines += [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ]
    with cluster:
        cluster.file(1, "password").unlink()
        cluster.expect(False, f"{BLOCKED}.*Cannot resolve")
        cluster.call("acl allow ANONYMOUS describe cluster")
        cluster.expect(False, f"{BLOCKED}A user with DescribeConfigs")


@pytest.mark.slow
def test_a_configuration_from_a_pipe_is_not_read_again(build: str, port: int) -> None:
    cluster = TlsCluster(build, 1, port)
    script = 'exec "$0" server --config <(cat "$3")'
    command = cluster.server_command(1)
    cluster.server_command = lambda node: ["bash", "-c", script, *command]
    with cluster:
        comes_to(lambda: cluster.days_left(1), bool)
        assert cluster.metric(1, "flotilla_restart_blocked") == {"": 0}
        shutil.rmtree(cluster.folder / "secret")
        comes_to(lambda: cluster.metric(1, "flotilla_restart_blocked"), {"": 1}.__eq__, seconds=90)


@pytest.mark.slow
def test_older_brokers_are_reported_as_unchecked(build: str, port: int) -> None:
    old = os.path.join(ROOT, release(os.path.relpath(build, ROOT), "0.6.0"), "flotilla")
    cluster = TlsCluster(build, 3, port)
    cluster.binaries = dict.fromkeys(cluster.ports, old)
    with cluster:
        cluster.expect(True, "^All brokers: .* are not checked")
        cluster.end(3, signal.SIGTERM)
        del cluster.binaries[3]
        cluster.restart(3)
        cluster.wait_ready(3)
        cluster.file(3, "password").unlink()
        warnings = f"^Broker 3 {BLOCKED}", "^Brokers 1, 2: .* are not checked"
        cluster.expect(False, *warnings, node=1)
        cluster.expect(False, *warnings, node=3, binary=old)
