#!/usr/bin/env bash
# Downloads source packages of this Debian release, with its security updates, into the
# current folder: source.sh PACKAGE...
set -eu
mkdir -p lists/partial
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
# From the mirrors that binary packages come from.
apt-get indextargets --format 'deb-src $(REPO_URI) $(CODENAME) main' 'Created-By: Packages' \
    'Origin: Debian' | grep -E " $suite(-security)? main$" | sort -u >sources.list
from=(-qq -o "Dir::Etc::sourcelist=$PWD/sources.list"
    -o Dir::Etc::sourceparts=/dev/null -o "Dir::State::lists=$PWD/lists"
    -o "Dir::Cache=$PWD" -o APT::Sandbox::User=root)
apt-get "${from[@]}" update
apt-get "${from[@]}" source --download-only "$@" >log 2>&1 || {
    cat log >&2
    exit 1
}
for archive in *.orig.tar.?z; do
    tar -xf "$archive"
done
