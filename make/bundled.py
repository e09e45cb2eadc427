#!/usr/bin/env python3
"""Describes the third-party code in the portable binary: bundled.py BINARY BUILD.

Reads the linker's BINARY.map, writes the bill of materials BINARY.cdx.json and the licenses
BINARY.licenses, and warns of packages for which apt has an update. The image is described
with the same functions.
"""

import json
import os
import platform
import re
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote

import libraft

SOURCES = Path(__file__).resolve().parents[1]
FIELDS = ("Package", "Version", "source:Package", "source:Version", "Architecture")


@dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    source: str
    source_version: str
    architecture: str
    licence: Path
    installed: bool = False  # on this system, where apt can upgrade it
    downloaded: bool = False  # built from Debian's source by make/source.sh
    manifest: Path | None = None  # the package.json of an npm package

    def purl(self) -> str:
        if self.manifest is not None:
            return f"pkg:npm/{self.name}@{self.version}"
        release = platform.freedesktop_os_release()
        distribution = "-".join(release[key] for key in ("ID", "VERSION_ID") if key in release)
        # Security advisories name the source package.
        upstream = quote(f"{self.source}@{self.source_version}")
        return (
            f"pkg:deb/{release['ID']}/{quote(self.name)}@{quote(self.version)}"
            f"?arch={self.architecture}&distro={distribution}&upstream={upstream}"
        )

    def license_names(self) -> list[str]:
        """The upstream source's licenses, if they are declared in machine-readable form."""
        if self.manifest is not None:
            declared = json.loads(self.manifest.read_text()).get("license")
            return [declared] if isinstance(declared, str) else []
        text = self.licence.read_text(errors="replace")
        if not text.startswith("Format:"):
            return []
        names = set()
        for paragraph in re.split(r"\n\s*\n", text):
            files = re.search(r"^Files:(.*(?:\n[ \t].*)*)", paragraph, re.MULTILINE)
            if files and not all(name.startswith("debian/") for name in files[1].split()):
                names.add(fields_of(paragraph).get("License", "").strip())
        return sorted(names - {""})

    def dpkg_record(self) -> str:
        return (
            f"Package: {self.name}\nStatus: install ok installed\n"
            f"Architecture: {self.architecture}\n"
            f"Source: {self.source} ({self.source_version})\nVersion: {self.version}\n"
        )


def output(*command: str) -> str:
    """Ignores the status, because these tools fail if any of their arguments is unknown."""
    environment = {**os.environ, "LC_ALL": "C"}
    return subprocess.run(
        command, capture_output=True, text=True, check=False, env=environment
    ).stdout


def fields_of(record: str) -> dict[str, str]:
    return dict(re.findall(r"^([\w-]+): (.*)$", record, re.MULTILINE))


def debian_owners(files: set[Path], root: str) -> dict[Path, Package]:
    """The packages that own these files, in the system at `root` ("" for this one)."""
    query = ("dpkg-query", f"--root={root or '/'}")
    names = {}
    for file in files:
        real = os.path.realpath(file).removeprefix(root)
        names[file] = (real, real.removeprefix("/usr"))  # dpkg may know a file below /lib
    found = output(*query, "-S", *(name for pair in names.values() for name in pair))
    owner = {path: name for name, path in re.findall(r"^([^ ,]+).*: (/.*)$", found, re.MULTILINE)}
    template = " ".join(f"${{{field}}}" for field in ("binary:Package", *FIELDS)) + "\n"
    packages = {}
    for line in output(*query, "-W", "-f", template, *set(owner.values())).splitlines():
        key, name, version, source, source_version, architecture = line.split()
        licence = Path(f"{root}/usr/share/doc/{name}/copyright")
        packages[key] = Package(
            name, version, source, source_version, architecture, licence, installed=not root
        )
    result = {}
    for file, candidates in names.items():
        owners = [packages[owner[name]] for name in candidates if owner.get(name) in packages]
        if not owners:
            sys.exit(f"No Debian package owns {file}, so its version and license are unknown.")
        result[file] = owners[0]
    return result


class Inventory:
    """Finds the origin of the files that went into a build. `root` is a cross build's sysroot."""

    def __init__(self, build: Path, root: str, architecture: str) -> None:
        self.build, self.root, self.architecture = build.resolve(), root, architecture

    def built_here(self, file: Path) -> Package:
        """static.sh and curl.sh leave a link to the source beside each library."""
        folder = file.with_name(file.name.partition(".")[0] + ".source")
        if not folder.exists():
            sys.exit(f"{folder} is missing, so the version and license of {file} are unknown.")
        record = fields_of((folder / "package").read_text())
        name, version, source = record["Package"], record["Version"], record["Source"]
        licence = folder / "copyright"
        return Package(name, version, source, version, self.architecture, licence, downloaded=True)

    def owners(self, files: Iterable[Path]) -> dict[Path, Package]:
        found: dict[Path, Package] = {}
        by_root: dict[str, set[Path]] = {}
        for file in files:
            if self.root and file.resolve().is_relative_to(self.root):
                by_root.setdefault(self.root, set()).add(file)
            elif file.resolve().is_relative_to(self.build):
                found[file] = self.built_here(file)
            else:
                by_root.setdefault("", set()).add(file)
        for root, owned in by_root.items():
            found |= debian_owners(owned, root)
        return found

    def raft(self) -> Package:
        if (self.build / "libraft/origin").read_text().strip() == "system package":
            header = Path(f"{self.root}/usr/include/raft.h")
            if header.exists():
                return self.owners([header])[header]
        version, licence = libraft.VERSION, self.build / "libraft/copyright"
        return Package("libraft-dev", version, "raft", version, self.architecture, licence)

    def console(self) -> Iterable[Package]:
        bundled = (self.build / "console/licenses.txt").read_text()
        for name in re.findall(r"^==== (.+) ====$", bundled, re.MULTILINE):
            folder = self.build / "console/node_modules" / name
            manifest = folder / "package.json"
            version = json.loads(manifest.read_text())["version"]
            yield Package(name, version, name, version, "", folder / "LICENSE", manifest=manifest)

    def linked(self, binary: Path) -> set[Package]:
        """The packages whose code is in the binary itself."""
        link_map = Path(f"{binary}.map").read_text(errors="replace")
        # An archive that the linker took nothing from is not listed with a member.
        names = set(re.findall(r"(?<!\S)(\S+\.a)\(", link_map))
        files = {Path(name).resolve() for name in names} - {self.build / "libflotilla.a"}
        files |= set(map(Path, (self.build / ".header-files").read_text().split()))
        raft = self.build / "libraft/libraft.a"
        packages = {*self.owners(files - {raft}).values(), *self.console()}
        return packages | {self.raft()} if raft in files else packages


def timestamp() -> dict[str, str]:
    """The time of the commit, if it is known."""
    released = subprocess.run(
        [SOURCES / "make/released.sh"], cwd=SOURCES, capture_output=True, text=True, check=False
    ).stdout.split()
    if len(released) < 2:
        return {}
    return {"timestamp": f"{datetime.fromtimestamp(int(released[1]), UTC):%Y-%m-%dT%H:%M:%SZ}"}


def bill_of_materials(packages: Iterable[Package], kind: str) -> str:
    """A CycloneDX document. For reproducible builds, it has no build time or serial number."""
    components = [
        {
            "type": "library",
            "bom-ref": package.purl(),
            "name": package.name,
            "version": package.version,
            "purl": package.purl(),
            "licenses": [{"license": {"name": name}} for name in package.license_names()],
            "properties": [
                {"name": "flotilla:source", "value": f"{package.source} {package.source_version}"}
            ],
        }
        for package in sorted(packages)
    ]
    product = {
        "type": kind,
        "bom-ref": "flotilla",
        "name": "flotilla",
        "version": (SOURCES / "VERSION").read_text().strip(),
        "licenses": [{"license": {"id": "Apache-2.0"}}],
    }
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {**timestamp(), "component": product},
        "components": components,
        "dependencies": [{"ref": "flotilla", "dependsOn": [c["bom-ref"] for c in components]}],
    }
    return json.dumps(document, indent=2) + "\n"


def is_older(version: str, other: str) -> bool:
    command = ("dpkg", "--compare-versions", version, "lt", other)
    return version != other and subprocess.run(command, check=False).returncode == 0


def warn_of_updates(packages: Iterable[Package], artifact: str) -> None:
    """Compares with apt's lists, which are as recent as the last `apt-get update`."""
    tracked = {p.name: p for p in sorted(packages) if p.installed or p.downloaded}
    lines, upgradable = [], []
    for text in output("apt-cache", "show", "--no-all-versions", *tracked).split("\n\n"):
        record = fields_of(text)
        package = tracked.get(record.get("Package", ""))
        if package is None:
            continue
        newest = record["Version"]
        if package.downloaded and (source := re.search(r"\((.+)\)", record.get("Source", ""))):
            newest = source[1]
        if is_older(package.version, newest):
            note = " (its source could not be downloaded)" if package.downloaded else ""
            lines.append(f"  {package.name} {package.version} -> {newest}{note}")
            upgradable += [package.name] if package.installed else []
    if upgradable:
        names = " ".join(upgradable)
        lines.append(f"Run `apt-get install --only-upgrade {names}`, and build again.")
    if lines:
        heading = f"Warning: {artifact} contains packages that have a pending update:"
        print(heading, *lines, sep="\n", file=sys.stderr)


def main(binary: Path, build: Path) -> None:
    architecture = output("dpkg", "--print-architecture").strip()
    packages = sorted(Inventory(build, "", architecture).linked(binary))
    Path(f"{binary}.cdx.json").write_text(bill_of_materials(packages, "application"))
    Path(f"{binary}.licenses").write_bytes(
        b"".join(f"\n\n==== {p.name} ====\n\n".encode() + p.licence.read_bytes() for p in packages)
    )
    warn_of_updates(packages, str(binary))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
