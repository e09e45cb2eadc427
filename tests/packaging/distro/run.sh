#!/usr/bin/env bash
# Follows the README on fresh Debian systems that have only make and git:
#
#   run.sh [--keep FOLDER] SUITE:USER...
#
# A USER other than root gets sudo. The systems get a clone of HEAD. With --keep
# they stay in FOLDER/SUITE for enter.sh, and the next run starts from the
# untouched copy in FOLDER/base-SUITE.
set -u
cd "$(dirname "$0")/../../.."
[ "$(id -u)" = 0 ] || {
    echo "This test needs root, for debootstrap." >&2
    exit 1
}
if [ "$1" = --keep ]; then
    folder=$(realpath -m "$2")
    shift 2
    mkdir -p "$folder"
else
    folder=$(mktemp -d /var/tmp/flotilla-distro-XXXXXX)
    trap 'rm -rf --one-file-system "$folder"' EXIT
fi
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Created-By: Packages' |
    grep -m 1 '/debian/$')
# The network is shared with this machine, where the usual ports may be taken.
dev_options='--ephemeral --port 29392 -D admin.listener=127.0.0.1:29382'
test_port=22000
passed=0 failed=0

step() {
    local name="$suite, as $user: $1" start=$SECONDS
    shift
    if "$@" >"$folder/$suite.log" 2>&1 </dev/null; then
        echo "ok   $name ($((SECONDS - start)) s)"
        passed=$((passed + 1))
    else
        echo "FAIL $name"
        tail -n 40 "$folder/$suite.log"
        failed=$((failed + 1))
        return 1
    fi
}
inside() {
    tests/packaging/distro/enter.sh "$root" "$@"
}
fresh_copy() {
    rm -rf --one-file-system "$root" && cp -a "$base" "$root"
}

prepare() {
    if [ ! -e "$base" ]; then
        debootstrap --variant=minbase --include=make,git "$suite" "$base.new" "$mirror" &&
            mv "$base.new" "$base" || return
    fi
    fresh_copy || return
    if [ "$user" != root ]; then
        inside root "apt-get -qq update && apt-get -qq -y --no-install-recommends install sudo &&
            useradd -m -s /bin/bash $user &&
            echo '$user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/$user" || return
    fi
    git bundle create -q "$root/srv/flotilla.bundle" HEAD &&
        inside "$user" "git clone -q /srv/flotilla.bundle flotilla"
}

# On a system without the build's libraries, so that a missing dependency shows.
install_package() {
    local built=$root root=$root-installed
    fresh_copy &&
        cp "$built/srv/serve.sh" "$built"/srv/flotilla_*.deb "$root/srv" &&
        inside root "apt-get -qq update &&
            apt-get -qq -y --no-install-recommends install /srv/flotilla_*.deb &&
            /srv/serve.sh flotilla flotilla dev $dev_options" &&
        rm -rf --one-file-system "$root"
}

for system in "$@"; do
    suite=${system%:*} user=${system#*:}
    base=$folder/base-$suite root=$folder/$suite
    step "debootstrap" prepare || continue
    cp tests/packaging/distro/serve.sh "$root/srv" && chmod 777 "$root/srv"
    step "make run serves a record" inside "$user" \
        "cd flotilla && /srv/serve.sh build/flotilla make run ARGS='$dev_options'" || continue
    step "make check" inside "$user" "cd flotilla && FLOTILLA_TEST_PORT=$test_port make check"
    step "make deb" inside "$user" "cd flotilla && make deb && cp build/flotilla_*.deb /srv" &&
        step "the package installs and serves a record" install_package
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
