#!/usr/bin/env python3
"""Writes the container image as an archive that Docker and Podman load.

No engine is needed: the image is the binary with the libraries it links, a
shell, and the files under root/ beside this program. Everything in it has the
time and order given here, so the same inputs give the same bytes.
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "make"))

import bundled

HERE = Path(__file__).resolve().parent
SOURCES = HERE.parents[1]
SECOND = 10**9  # Docker durations are in nanoseconds
UID = 1000  # the broker's uid; its gid is 0, so that it can also run with any other uid
SCRIPTS = (
    "kafka-topics kafka-cluster kafka-broker-api-versions kafka-consumer-groups "
    "kafka-console-producer kafka-console-consumer"
)
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}  # by the kernel's name
FILES = {
    "/etc/passwd": f"root:x:0:0:root:/:/bin/sh\nflotilla:x:{UID}:0::/:/bin/sh\n",
    "/etc/group": "root:x:0:flotilla\n",
    "/etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
}
AUTHORITIES = "/usr/share/ca-certificates/mozilla"
LIBCURL = "libcurl.so.4"
DOCUMENTS = "/usr/share/doc/flotilla"
SBOM = f"{DOCUMENTS}/sbom.cdx.json"
BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
# Directories that the broker can write with any uid in group 0.
OWN = ["/var/lib/kafka", "/var/lib/kafka/data", "/etc/kafka/secrets", "/mnt/shared/config"]
# where a volume of Bitnami's image is mounted, with its data below kafka/data
OWN += ["/bitnami", "/bitnami/kafka", "/bitnami/kafka/data"]


class Tree:
    """What the image holds, by path."""

    def __init__(self, time: int) -> None:
        self.time = time
        self.entries: dict[str, tuple[tarfile.TarInfo, bytes]] = {}

    def add(self, path: str, kind: bytes, mode: int, data: bytes = b"", link: str = "") -> None:
        path = os.path.normpath(path)
        parent = os.path.dirname(path)
        if parent not in ("", "/") and parent not in self.entries:
            self.add(parent, tarfile.DIRTYPE, 0o755)
        info = tarfile.TarInfo(path.lstrip("/"))
        info.type, info.mode, info.mtime, info.linkname = kind, mode, self.time, link
        info.size = len(data)
        self.entries[path] = (info, data)

    def file(self, path: str, data: bytes, mode: int = 0o644) -> None:
        self.add(path, tarfile.REGTYPE, mode, data)

    def link(self, path: str, target: str) -> None:
        if path not in self.entries:
            self.add(path, tarfile.SYMTYPE, 0o777, link=target)

    def own(self, path: str) -> None:
        """Makes the broker the owner, and gives its group the owner's permissions."""
        if path not in self.entries:
            self.add(path, tarfile.DIRTYPE, 0o755)
        info, _ = self.entries[path]
        info.uid = UID
        info.mode |= (info.mode & 0o700) >> 3

    def tar(self) -> bytes:
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as tar:
            for _, (info, data) in sorted(self.entries.items()):
                tar.addfile(info, io.BytesIO(data))
        return out.getvalue()


def run(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


class System:
    """The Debian system that the image's files come from: this one, or packages of
    another architecture that `make/sysroot.sh` has unpacked."""

    def __init__(self, root: str, machine: str) -> None:
        self.root, self.machine = root.rstrip("/"), machine
        self.folders = [f"/lib/{machine}-linux-gnu", f"/usr/lib/{machine}-linux-gnu"]

    def path(self, name: str) -> str:
        return self.root + name

    def libraries(self, *binaries: str) -> set[str]:
        """The files that these need at run time, where the loader finds them."""
        found: set[str] = set()
        todo = list(binaries)
        while todo:
            said = run("readelf", "-W", "-ld", todo.pop())
            needs = re.findall(r"program interpreter: (/.+)\]", said)
            for name in re.findall(r"\(NEEDED\) .*\[(.+)\]", said):
                if name == LIBCURL:
                    continue  # the image has its own build
                places = [f"{folder}/{name}" for folder in self.folders]
                needs += [p for p in places if os.path.exists(self.path(p))][:1] or [name]
            for need in needs:
                if not os.path.exists(self.path(need)):
                    raise SystemExit(f"{', '.join(binaries)}: library {need} is missing.")
                if need not in found:
                    found.add(need)
                    todo.append(self.path(need))
        return found

    def stripped(self, binary: str) -> bytes:
        strip = "strip" if self.root == "" else f"{self.machine}-linux-gnu-strip"
        with tempfile.NamedTemporaryFile() as out:
            run(strip, "-o", out.name, binary)
            return Path(out.name).read_bytes()


def add_authorities(tree: Tree, system: System) -> Path:
    """Debian's public CAs, for OAuth providers and S3. The build machine's own bundle is not
    used, because it may have private CAs in it. Returns one of the source files."""
    files = sorted(Path(system.path(AUTHORITIES)).glob("*.crt"))
    if not files:
        raise SystemExit(f"{AUTHORITIES} is empty: install ca-certificates.")
    tree.file(BUNDLE, b"".join(path.read_bytes().rstrip() + b"\n" for path in files))
    tree.link("/usr/lib/ssl/cert.pem", BUNDLE)  # where OpenSSL looks
    return files[0]


def add_records(
    tree: Tree, inventory: bundled.Inventory, binary: Path, origins: dict[str, Path]
) -> None:
    """Describes the image for scanners. `origins` has the source of each third-party file."""
    owners = inventory.owners(origins.values())
    packages = {*owners.values(), *inventory.linked(binary)}
    for package in packages:
        tree.file(f"/usr/share/doc/{package.name}/copyright", package.licence.read_bytes())
        if package.manifest is not None:
            tree.file(f"{DOCUMENTS}/{package.name}/package.json", package.manifest.read_bytes())
            continue
        # Scanners know this layout from the distroless images, which have no dpkg either.
        record = f"/var/lib/dpkg/status.d/{package.name}"
        tree.file(record, package.dpkg_record().encode())
        sums = [
            f"{hashlib.md5(tree.entries[path][1], usedforsecurity=False).hexdigest()}  {path[1:]}\n"
            for path, origin in sorted(origins.items())
            if owners[origin] == package
        ]
        tree.file(f"{record}.md5sums", "".join(sums).encode())
    for name in ("/etc/os-release", "/etc/debian_version"):  # select the security advisories
        tree.file(name, Path(name).read_bytes())
    tree.file(SBOM, bundled.bill_of_materials(packages, "container").encode())
    bundled.warn_of_updates(packages, "the image")


def contents(system: System, binary: str, time: int) -> Tree:
    tree = Tree(time)
    for name in ("bin", "sbin", "lib", "lib64"):
        tree.link(f"/{name}", f"usr/{name}")
    taken = {"/bin/bash", "/bin/busybox"}
    taken.add("/usr/bin/openssl")  # the Helm chart's scripts call the Kubernetes API with it
    taken.add(f"{system.folders[-1]}/ossl-modules/legacy.so")  # opens older PKCS12 stores
    curl = Path(binary).parent / "curl"  # from make/curl.sh
    origins = {f"{system.folders[-1]}/{LIBCURL}": curl / LIBCURL}
    tree.file(f"{system.folders[-1]}/{LIBCURL}", system.stripped(str(curl / LIBCURL)), 0o755)
    taken |= system.libraries(binary, str(curl / LIBCURL), *(system.path(path) for path in taken))
    for path in sorted(taken):
        usr = path if path.startswith("/usr/") else "/usr" + path
        origins[usr] = Path(system.path(path))
        tree.file(usr, origins[usr].read_bytes(), 0o755)
    origins[BUNDLE] = add_authorities(tree, system)
    inventory = bundled.Inventory(Path(binary).parent, system.root, ARCHITECTURES[system.machine])
    add_records(tree, inventory, Path(binary), origins)
    tree.file("/usr/bin/flotilla", system.stripped(binary), 0o755)
    for source in sorted((HERE / "root").rglob("*")):
        if source.is_file():
            name = "/" + str(source.relative_to(HERE / "root"))
            tree.file(name, source.read_bytes(), 0o755)
            if name.startswith("/etc/confluent/"):
                tree.own(name)  # scripts written for Confluent's images write there
    for name in SCRIPTS.split():
        tree.link(f"/opt/kafka/bin/{name}.sh", "kafka-tool")
    tree.link("/opt/bitnami/kafka/bin", "/opt/kafka/bin")
    # List the host's applets: one release has the same ones on every architecture.
    for applet in run("/bin/busybox", "--list").split():
        tree.link(f"/usr/bin/{applet}", "busybox")
    for name, text in FILES.items():
        tree.file(name, text.encode())
    for name in OWN:
        tree.own(name)
    for name in ("/tmp", "/var/tmp"):
        tree.add(name, tarfile.DIRTYPE, 0o1777)
    for name in ("LICENSE", "NOTICE"):
        tree.file(f"{DOCUMENTS}/{name}", (SOURCES / name).read_bytes())
    return tree


def configuration(layer: bytes, machine: str, version: str, time: int) -> dict[str, Any]:
    created = datetime.fromtimestamp(time, UTC).isoformat().replace("+00:00", "Z")
    # Upgrades depend on this: see root/etc/kafka/docker/data-directory.
    volumes: dict[str, Any] = {"/var/lib/kafka/data": {}}
    return {
        "architecture": ARCHITECTURES.get(machine, "unknown"),
        "os": "linux",
        "created": created,
        "config": {
            "User": f"{UID}:0",
            "Env": ["PATH=/usr/bin:/usr/sbin:/opt/kafka/bin", "LANG=C.UTF-8"],
            "Cmd": ["/etc/kafka/docker/run"],
            "ExposedPorts": {"9092/tcp": {}, "9093/tcp": {}, "9644/tcp": {}},
            "Volumes": volumes,
            "StopSignal": "SIGTERM",
            "Healthcheck": {
                "Test": ["CMD", "/usr/lib/flotilla/health"],
                "Interval": 5 * SECOND,
                "Timeout": 5 * SECOND,
                "StartPeriod": 30 * SECOND,
                "Retries": 6,
            },
            "Labels": {
                "org.opencontainers.image.title": "flotilla",
                "org.opencontainers.image.description": "A Kafka-compatible event-streaming broker",
                "org.opencontainers.image.version": version,
                "org.opencontainers.image.licenses": "Apache-2.0",
            },
        },
        # Compose 1 passes only these volumes on to a new container.
        "container_config": {"Volumes": volumes},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]},
        "history": [{"created": created, "created_by": "deploy/image/build.py"}],
    }


def archive(layer: bytes, config: dict[str, Any], tags: list[str], time: int) -> bytes:
    """Returns a compressed archive in the format of `docker save`."""
    tree = Tree(time)
    text = json.dumps(config, sort_keys=True).encode()
    name = hashlib.sha256(text).hexdigest() + ".json"
    directory = hashlib.sha256(layer).hexdigest()
    manifest = [{"Config": name, "RepoTags": tags, "Layers": [f"{directory}/layer.tar"]}]
    tree.file("/" + name, text)
    tree.file(f"/{directory}/layer.tar", layer)
    tree.file("/manifest.json", json.dumps(manifest).encode())
    return gzip.compress(tree.tar(), 9, mtime=0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--binary", default="build/flotilla")
    parser.add_argument("--time", type=int, default=0, help="Unix timestamp for every file")
    parser.add_argument("--root", default="", help="sysroot with another architecture's packages")
    parser.add_argument("--machine", default=os.uname().machine)
    parser.add_argument("--output", default="build/flotilla-image.tar.gz")
    parser.add_argument("--unpack", help="only unpack the image into this directory, as root")
    options = parser.parse_args()
    system = System(options.root, options.machine)
    tree = contents(system, options.binary, options.time)
    layer = tree.tar()
    if options.unpack:
        os.makedirs(options.unpack, exist_ok=True)
        subprocess.run(["tar", "-xp", "-C", options.unpack], input=layer, check=True)
        return
    version = (SOURCES / "VERSION").read_text().strip()
    config = configuration(layer, options.machine, version, options.time)
    tags = [f"flotilla:{version}", "flotilla:latest"]
    if options.root:  # cross build: do not replace the native image's tags
        tags = [f"flotilla:{version}-{config['architecture']}"]
    packed = archive(layer, config, tags, options.time)
    Path(options.output).write_bytes(packed)
    Path(options.output.removesuffix(".tar.gz") + ".cdx.json").write_bytes(tree.entries[SBOM][1])
    print(f"{options.output}: {len(packed) / 1e6:.1f} MB, unpacked {len(layer) / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
