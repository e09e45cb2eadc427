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

# The image has a copyright file for each Debian package that it takes files from.
image_packages() {
    tar -xzOf "$build/flotilla-image.tar.gz" --wildcards '*/layer.tar' | tar -t |
        sed -n 's|^usr/share/doc/\(.*\)/copyright$|\1|p'
}

rm -rf "$dist"
mkdir "$dist" "$work/$name"
cp "$build/$name.tar.gz" "$dist/$name-source.tar.gz"
cp "$build"/flotilla_*.deb "$dist/flotilla_${version}_$arch.deb"
cp "$build/flotilla-image.tar.gz" "$dist/$name-image-$arch.tar.gz"
pack deploy/helm flotilla >"$dist/$name.tgz"

cp "$build/portable/flotilla" LICENSE NOTICE CHANGELOG.md "$work/$name"
./make/bundled.sh licenses "$build" >"$work/$name/THIRD-PARTY-LICENSES"
pack "$work" "$name" >"$dist/$name-linux-$arch.tar.gz"

{
    echo "# Linked into the portable binary and the Debian package"
    ./make/bundled.sh versions "$build"
    echo
    echo "# In the container image, besides curl, libraft, uthash and the console's libraries above"
    image_packages | xargs dpkg-query -W -f '${source:Package} ${source:Version}\n' | sort -u
} >"$dist/bundled-libraries.txt"

(cd "$dist" && sha256sum -- *) >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$dist"
ls -d "$dist"/*
