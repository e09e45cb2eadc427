#!/usr/bin/env bash
# Collects the artifacts of a release in BUILD/dist, after `make dist` has built them:
#     dist.sh BUILD
set -euo pipefail
export LC_ALL=C
umask 022
build=$1 dist=$1/dist
version=$(<VERSION)
name=flotilla-$version
arch=$(dpkg --print-architecture)
read -r _ seconds _ < <(./make/released.sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# pack PARENT FOLDER prints an archive that does not depend on owners, times or the umask.
pack() {
    tar -c -C "$1" --dereference --sort=name --mtime="@$seconds" --owner=0 --group=0 \
        --numeric-owner --mode=u=rwX,go=rX "$2" | gzip -9n
}

# libraries SBOM prints each source package of a bill of materials, with its version.
libraries() {
    python3 -c 'import json, sys
for component in json.load(sys.stdin)["components"]:
    print(component["properties"][0]["value"])' <"$1" | sort -u
}

rm -rf "$dist"
mkdir "$dist" "$work/$name"
cp "$build/$name.tar.gz" "$dist/$name-source.tar.gz"
cp "$build"/flotilla_*.deb "$dist/flotilla_${version}_$arch.deb"
cp "$build/flotilla-image.tar.gz" "$dist/$name-image-$arch.tar.gz"
pack deploy/helm flotilla >"$dist/$name.tgz"

cp "$build/portable/flotilla" LICENSE NOTICE CHANGELOG.md "$work/$name"
cp "$build/portable/flotilla.licenses" "$work/$name/THIRD-PARTY-LICENSES"
cp "$build/portable/flotilla.cdx.json" "$work/$name/sbom.cdx.json"
cp "$build/portable/flotilla.cdx.json" "$dist/$name-sbom-linux-$arch.cdx.json"
cp "$build/flotilla-image.cdx.json" "$dist/$name-sbom-image-$arch.cdx.json"
pack "$work" "$name" >"$dist/$name-linux-$arch.tar.gz"

{
    echo "# Linked into the portable binary and the Debian package"
    libraries "$dist/$name-sbom-linux-$arch.cdx.json"
    echo
    echo "# In the container image"
    libraries "$dist/$name-sbom-image-$arch.cdx.json"
} >"$dist/bundled-libraries.txt"

(cd "$dist" && sha256sum -- *) >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$dist"
ls -d "$dist"/*
