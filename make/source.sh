#!/usr/bin/env bash
# Keeps a source package of this Debian release in a folder, and unpacks it:
#
#     source.sh update FOLDER PACKAGE   downloads the source of the binary PACKAGE, unless
#                                       FOLDER has the newest version in apt's lists
#     source.sh unpack FOLDER           unpacks it here, with Debian's patches
#
# FOLDER/package names the package, its source and the version. It changes only when they do.
set -euo pipefail
folder=$(realpath -m "$2")

# Sets $source and $newest.
look_up() {
    local record
    record=$(apt-cache show --no-all-versions "$package")
    read -r source newest < <(sed -n 's/^Source: //p' <<<"$record" | tr -d '()') || true
    source=${source:-$package}
    newest=${newest:-$(sed -n 's/^Version: //p' <<<"$record")}
}

# download PATTERN uses the matching suites of the mirrors that binary packages come from.
download() {
    local from=(-qq -o "Dir::Etc::sourcelist=$PWD/sources.list"
        -o Dir::Etc::sourceparts=/dev/null -o "Dir::State::lists=$folder/../lists"
        -o "Dir::Cache=$PWD" -o APT::Sandbox::User=root -o APT::Get::List-Cleanup=false)
    rm -f ./*.tar.* ./*.dsc
    apt-get indextargets --format 'deb-src $(REPO_URI) $(CODENAME) main' \
        'Created-By: Packages' 'Origin: Debian' | grep -E " $1 main$" | sort -u >sources.list
    apt-get "${from[@]}" update && apt-get "${from[@]}" source --download-only --only-source "$source"
}

update() {
    local suite version had
    look_up
    had=$(sed -n 's/^Version: //p' "$folder/package" 2>/dev/null) || true
    if [ -n "$had" ] && dpkg --compare-versions "$had" ge "$newest"; then
        return
    fi
    suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
    mkdir -p "$folder/../lists/partial"
    exec 9<"$folder/../lists" # all source packages share these lists
    flock 9
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    if ! download "$suite(-security|-updates)?" >log 2>&1; then
        echo "Warning: cannot download the source of $source $newest;" \
            "using ${had:-the latest point release}. The next build tries again." >&2
        [ -z "$had" ] || return 0
        download "$suite" >log
    fi
    version=$(sed -n '0,/^Version: /s/^Version: //p' ./*.dsc)
    [ "$version" != "$had" ] || return 0
    rm -f "$folder"/*
    tar -xOf ./*.debian.tar.* debian/copyright >"$folder/copyright"
    mv ./*.tar.?z "$folder"
    printf 'Package: %s\nSource: %s\nVersion: %s\n' "$package" "$source" "$version" >"$folder/package"
}

unpack() {
    tar -xf "$folder"/*.orig.tar.?z --no-same-owner --strip-components=1
    tar -xf "$folder"/*.debian.tar.* --no-same-owner
    [ -e debian/patches/series ] || return 0
    # The patches that are left out turn curl into Debian's other TLS flavours.
    for name in $(sed -E 's/#.*//; /^(9[0-9]_|ZZZ)(gnutls|nss)/d' debian/patches/series); do
        patch -p1 <"debian/patches/$name"
    done
}

case $1 in
update) package=$3 && mkdir -p "$folder" && update ;;
unpack) unpack ;;
*) echo "Usage: $0 update FOLDER PACKAGE | unpack FOLDER" >&2 && exit 2 ;;
esac
