#!/usr/bin/env bash
# Checks that the portable binary starts on glibc 2.34, as in RHEL 9 and Amazon Linux 2023:
# glibc.sh BINARY. tools/portable/glibc.c has the newer functions that Debian 12's
# libraries call. Those of a later system call more, so a build there only gets a warning.
set -euo pipefail
floor=2.34 last_supported=2.36
is_newer() { [ "$(printf '%s\n' "$1" "$2" | sort -V | tail -1)" != "$2" ]; }

needs=
for version in $(LC_ALL=C readelf -W -V "$1" | sed -n 's/.* Name: GLIBC_\([^ ]*\) .*/\1/p' | sort -uV); do
    is_newer "$version" $floor || continue
    needs+=" GLIBC_$version ($(readelf -W --dyn-syms "$1" |
        sed -n "s/.* \([^ ]*\)@GLIBC_$version .*/\1/p" | xargs))"
done
[ -n "$needs" ] || exit 0
if is_newer "$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2)" $last_supported; then
    echo "Warning: $1 does not start on glibc $floor, because it needs$needs." \
        "Build it on Debian 12 for older systems." >&2
else
    echo "$1 must start on glibc $floor, but needs$needs." \
        "Avoid these functions, or define them in tools/portable/glibc.c." >&2
    exit 1
fi
