#!/usr/bin/env bash
# Unpacks Debian packages of another architecture and their dependencies into a folder
# for cross builds: sysroot.sh ARCHITECTURE FOLDER PACKAGE... Nothing is installed on
# the host. `dpkg -S --root FOLDER` shows which package owns a file. The folder is
# rebuilt when Debian has updated one of the packages.
set -eu
arch=$1 root=$(realpath -m "$2")
shift 2
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
: >"$work/status"

# From the mirrors and suites that this system's packages come from.
apt-get indextargets --format "deb [arch=$arch] \$(REPO_URI) \$(CODENAME) main" \
    'Created-By: Packages' 'Origin: Debian' | grep -E " $suite(-security|-updates)? main$" |
    sort -u >"$work/sources.list"
grep -q " $suite-security " "$work/sources.list" ||
    echo "Warning: apt's lists lack $suite-security, so the $arch packages get no security" \
        "updates. Add that suite to apt's sources, and run \`apt-get update\`." >&2
apt() {
    apt-get -qq -o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=/dev/null \
        -o "Dir::State::lists=$work/lists" -o "Dir::State::status=$work/status" \
        -o "Dir::Cache=$work/cache" -o "APT::Architecture=$arch" -o "APT::Architectures=$arch" \
        -o APT::Sandbox::User=root -y --no-install-recommends "$@" >"$work/log" 2>&1 || {
        cat "$work/log" >&2
        return 1
    }
}
if ! apt update --error-on=any; then
    [ "$(head -1 "$root/.has" 2>/dev/null)" = "$* $suite" ] || exit 1
    echo "Warning: cannot check the $arch packages in $root for updates." >&2
    exit 0
fi
apt --simulate install "$@"
wanted=$(echo "$* $suite" && awk '$1 == "Inst" { print $2, substr($3, 2) }' "$work/log" | sort)
[ "$(cat "$root/.has" 2>/dev/null)" != "$wanted" ] || exit 0
apt --download-only install "$@"

rm -rf "$root"
mkdir -p "$root/var/lib/dpkg/info" "$root"/usr/{bin,sbin,lib}
for name in bin sbin lib; do
    ln -s "usr/$name" "$root/$name"
done
for package in "$work"/cache/archives/*.deb; do
    name=$(dpkg-deb -f "$package" Package)
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
    dpkg-deb --fsys-tarfile "$package" | tar -t | sed 's/^\.//; s:/$::; s/^$/\/./' \
        >"$root/var/lib/dpkg/info/$name.list"
    {
        dpkg-deb -f "$package" Package Source Version Architecture Maintainer Description
        printf 'Status: install ok installed\n\n'
    } >>"$root/var/lib/dpkg/status"
done

# Make absolute symbolic links relative, so that they resolve inside the folder.
find "$root" -type l -lname '/*' -printf '%l %p\n' | while read -r target link; do
    ln -sfnr "$root$target" "$link"
done
echo "$wanted" >"$root/.has"
