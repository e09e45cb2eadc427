#!/usr/bin/env bash
# Unpacks Debian packages of another architecture and their dependencies into a folder
# for cross builds: sysroot.sh ARCHITECTURE FOLDER PACKAGE... Nothing is installed on
# the host. `dpkg -S --root FOLDER` shows which package owns a file.
set -eu
arch=$1 root=$(realpath -m "$2")
shift 2
wanted="$* $(. /etc/os-release && echo "$VERSION_CODENAME")"
[ "$(cat "$root/.has" 2>/dev/null)" != "$wanted" ] || exit 0
rm -rf "$root"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$root/var/lib/dpkg/info" "$root"/usr/{bin,sbin,lib} "$work/lists/partial" "$work/cache/archives/partial"
: >"$root/var/lib/dpkg/status"
for name in bin sbin lib; do
    ln -s "usr/$name" "$root/$name"
done

# From the mirror that packages come from.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' |
    grep -v security | head -1)
echo "deb [arch=$arch] $mirror ${wanted##* } main" >"$work/sources.list"
from=(-qq -o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=/dev/null
    -o "Dir::State::lists=$work/lists" -o "Dir::State::status=$root/var/lib/dpkg/status"
    -o "Dir::Cache=$work/cache" -o "APT::Architecture=$arch" -o "APT::Architectures=$arch"
    -o APT::Sandbox::User=root)
{
    apt-get "${from[@]}" update
    apt-get "${from[@]}" -y --no-install-recommends --download-only install "$@"
} >"$work/log" 2>&1 || {
    cat "$work/log" >&2
    exit 1
}
for package in "$work"/cache/archives/*.deb; do
    name=$(dpkg-deb -f "$package" Package)
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
    dpkg-deb --fsys-tarfile "$package" | tar -t | sed 's/^\.//; s:/$::; s/^$/\/./' \
        >"$root/var/lib/dpkg/info/$name.list"
    {
        dpkg-deb -f "$package" Package Version Architecture Maintainer Description
        printf 'Status: install ok installed\n\n'
    } >>"$root/var/lib/dpkg/status"
done

# Make absolute symbolic links relative, so that they resolve inside the folder.
find "$root" -type l -lname '/*' -printf '%l %p\n' | while read -r target link; do
    ln -sfnr "$root$target" "$link"
done
echo "$wanted" >"$root/.has"
