#!/usr/bin/env bash
# Describes the libraries that are linked into the portable binary and the Debian package:
#     bundled.sh versions|licenses BUILD
set -euo pipefail
build=$2
packages=(libuv1-dev liburing-dev libisal-dev zlib1g-dev libsnappy-dev liblz4-dev
    libzstd-dev libsmartcols-dev libjansson-dev libyaml-dev librdkafka-dev libpcre2-dev
    libexpat1-dev libssl-dev "libstdc++-$(gcc -dumpversion)-dev" uthash-dev)
if pkg-config --exists libxxhash; then
    packages+=(libxxhash-dev)
fi

versions() {
    dpkg-query -W -f '${source:Package} ${source:Version}\n' "${packages[@]}" |
        # static.sh builds these two from their upstream sources, without Debian's patches.
        sed -E '/^(libisal|util-linux) /s/-[^-]*$//'
    sed -n 's/^VERSION = "\(.*\)"/libraft \1/p' make/libraft.py
    cat "$build/curl/version"
    for name in $(sed -n 's/^==== \(.*\) ====$/\1/p' "$build/console/licenses.txt"); do
        echo "$name $(node -p "require('./console/package.json').dependencies['$name']")"
    done
}

licenses() {
    for package in "${packages[@]}"; do
        printf '\n\n==== %s ====\n\n' "$package"
        cat "/usr/share/doc/$package/copyright"
    done
    printf '\n\n==== curl ====\n\n'
    cat "$build/curl/copyright"
    printf '\n\n==== libraft ====\n\n'
    cat "$build/libraft/copyright" "$build/console/licenses.txt"
}

case $1 in
versions) versions | LC_ALL=C sort -u ;;
licenses) licenses ;;
*) echo "Usage: $0 versions|licenses BUILD" >&2 && exit 2 ;;
esac
