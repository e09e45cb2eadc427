#!/usr/bin/env bash
# Downloads source packages of this Debian release into the current folder, and unpacks
# their upstream archives: source.sh PACKAGE...
set -eu
packages=("$@")
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
from=(-qq -o "Dir::Etc::sourcelist=$PWD/sources.list"
    -o Dir::Etc::sourceparts=/dev/null -o "Dir::State::lists=$PWD/lists"
    -o "Dir::Cache=$PWD" -o APT::Sandbox::User=root)
mkdir -p lists/partial

# download PATTERN uses the matching suites of the mirrors that binary packages come from.
download() {
    apt-get indextargets --format 'deb-src $(REPO_URI) $(CODENAME) main' \
        'Created-By: Packages' 'Origin: Debian' | grep -E " $1 main$" | sort -u >sources.list
    apt-get "${from[@]}" update && apt-get "${from[@]}" source --download-only "${packages[@]}"
}

if ! download "$suite(-security)?" >log 2>&1; then
    echo "Warning: cannot get the security updates of the sources of $*;" \
        "using the latest point release." >&2
    rm -f ./*.tar.*
    download "$suite" >log
fi
for archive in *.orig.tar.?z; do
    tar -xf "$archive"
done
