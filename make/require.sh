#!/usr/bin/env bash
# Names the first missing or unfit dependency in one sentence, and fails:
#
#   require.sh ITEM...
#
# An ITEM is a header (uthash.h) or a pkg-config module with an optional minimum
# version (openssl:3.0). CC, CPPFLAGS and PKG_CONFIG come from the environment.
set -u
read -ra cc <<<"${CC:-gcc} ${CPPFLAGS:-}"
read -ra pkg_config <<<"${PKG_CONFIG:-pkg-config}"

missing() {
    echo "Cannot build Flotilla: $1 is not installed; run \`make deps\`." >&2
    exit 1
}
unfit() {
    echo "Cannot build Flotilla: $1." >&2
    exit 1
}
preprocesses() {
    printf '%b\n' "$1" | "${cc[@]}" -E -x c - >/dev/null 2>&1
}

command -v "${cc[0]}" >/dev/null || missing "the C compiler ${cc[0]}"
command -v "${pkg_config[0]}" >/dev/null || missing "${pkg_config[0]}"
command -v python3 >/dev/null || missing python3
python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' ||
    unfit "it needs Python 3.10 or later, but found $(python3 --version)"
preprocesses '#include <stdio.h>' || missing "the C library's header stdio.h"
preprocesses '#include <stdio.h>\n#ifndef __GLIBC__\n#error\n#endif' ||
    unfit "it needs Linux with glibc; on other systems, use Docker"

for item in "$@"; do
    name=${item%%:*}
    if [[ $item == *.h ]]; then
        preprocesses "#include <$item>" || missing "the header $item"
    elif ! "${pkg_config[@]}" --exists "$name"; then
        missing "the development package of $name"
    elif [[ $item == *:* ]] && ! "${pkg_config[@]}" --atleast-version="${item#*:}" "$name"; then
        unfit "it needs $name ${item#*:} or later, but found $("${pkg_config[@]}" --modversion "$name")"
    fi
done
