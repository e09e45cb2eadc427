#!/usr/bin/env bash
# Builds the Debian package: build.sh BINARY BUILD, where BUILD is make's output
# directory. The package is reproducible for a given commit.
set -eu
binary=$(realpath "$1") build=$(realpath "$2")
here=$(dirname "$0")
# The release's commit, commit time and author.
read -r commit seconds maintainer < <(./make/released.sh)
release=$("$binary" --version | cut -d ' ' -f 2)
version=$release+git$(date -u -d "@$seconds" +%Y%m%d.%H%M%S).$commit

umask 022
rm -rf "$build/deb"
mkdir -p "$build/deb/flotilla/debian"
cp "$here"/* "$build/deb/flotilla/debian"
installed=$build/deb/flotilla/installed
make --no-print-directory -s install B="$build" DESTDIR="$installed" PREFIX=/usr \
    COMPLETION_ZSH=share/zsh/vendor-completions/_flotilla >/dev/null
install -m 755 "$binary" "$installed/usr/bin/flotilla"
install -D -m 644 "$here/server.properties" "$installed/usr/share/flotilla/server.properties"
install -d "$installed/etc/flotilla"
install -D -m 644 NOTICE "$installed/usr/share/doc/flotilla/NOTICE"
install -m 644 "$binary.cdx.json" "$installed/usr/share/flotilla/sbom.cdx.json"
cat "$binary.licenses" >>"$build/deb/flotilla/debian/copyright"

cd "$build/deb/flotilla/debian"
rm build.sh server.properties
sed -i "s|@MAINTAINER@|$maintainer|" control
cat >changelog <<EOF
flotilla ($version) unstable; urgency=medium

  * Commit $commit.

 -- $maintainer  $(date -u -R -d "@$seconds")
EOF
cd ..
export SOURCE_DATE_EPOCH=$seconds DPKG_DEB_THREADS_MAX=1 LC_ALL=C TZ=UTC
unset MAKEFLAGS MAKELEVEL MFLAGS
dpkg-buildpackage --build=binary --no-sign --no-check-builddeps >../log 2>&1 || {
    cat ../log >&2
    exit 1
}
rm -f "$build"/flotilla_*.deb
mv "$build"/deb/flotilla_*.deb "$build"
rm -r "$build/deb"
ls "$build"/flotilla_*.deb
