#!/usr/bin/env bash
# usage: headers.sh ROOT COMPILER FLAGS...
# Every header compiles alone. No output when it does, else the compiler's.
set -u
cd "$1" || exit 2
shift

files() {
    find base config auth raft partition metadata coordinator broker client link \
        net registry http monitoring tools jepsen tests -name "$1" -type f 2>/dev/null | LC_ALL=C sort
}

# The build already shows it for a header that is the first directive of a C file.
included_first() {
    files '*.c' | xargs -r grep -h -m 1 '^#' | sed -n 's/^#include "\(.*\)"$/\1/p' | LC_ALL=C sort -u
}

bad=0
while read -r header; do
    printf '#include "%s"\nextern int not_empty;\n' "$header" |
        "$@" -x c -fsyntax-only - || {
        echo "$header: does not compile alone"
        bad=1
    }
done < <(LC_ALL=C comm -23 <(files '*.h') <(included_first))
exit $bad
