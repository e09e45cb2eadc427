#!/usr/bin/env bash
# Builds static versions of the libraries that Debian ships only as shared ones, from
# the Debian release's sources: static.sh FOLDER. Does nothing if they exist.
set -eu
out=$(realpath -m "$1")
[ ! -e "$out/libisal.a" ] || [ ! -e "$out/libsmartcols.a" ] || exit 0
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
cd "$work"
CC=${CC:-gcc}
unset MAKEFLAGS MAKELEVEL MFLAGS # keep our make flags out of these builds

"$here/source.sh" libisal util-linux

isal() {
    make -C ./*isa*l-*/ -f Makefile.unx CC="$CC" lib
    cp ./*isa*l-*/bin/isa-l.a "$out/libisal.a"
}

# Compiles only the files needed for tables. The results of configure, which are the
# same on any glibc, are hard-coded to save minutes.
smartcols() {
    cd util-linux-*/
    version=$(basename "$PWD" | sed 's/.*-//')
    sed "s/@LIBSMARTCOLS_VERSION@/$version/" libsmartcols/src/libsmartcols.h.in \
        >libsmartcols/src/libsmartcols.h
    has="DECL_DIRFD DIRFD ERR ERRX ERR_H EXPLICIT_BZERO FSYNC LANGINFO_ALTMON
        LANGINFO_H LOCALE_H LOFF_T MEMPCPY MKOSTEMP NANOSLEEP OPEN_MEMSTREAM
        PROGRAM_INVOCATION_SHORT_NAME REALLOCARRAY STRNDUP STRNLEN
        STRUCT_STAT_ST_MTIM_TV_NSEC SYSCONF SYS_IOCTL_H SYS_SYSMACROS_H
        SYS_TTYDEFAULTS_H WARN WARNX WIDECHAR"
    for name in $has; do
        echo "#define HAVE_$name 1"
    done >config.h
    echo "#define PACKAGE_STRING \"util-linux $version\"" >>config.h
    "$CC" -O2 -fPIC -D_GNU_SOURCE -include config.h -Iinclude \
        -Ilibsmartcols/src -c libsmartcols/src/*.c lib/buffer.c \
        lib/color-names.c lib/jsonwrt.c lib/mbsalign.c lib/strutils.c \
        lib/ttyutils.c
    ar rcsD "$out/libsmartcols.a" ./*.o
}

for library in isal smartcols; do
    set +e # testing the subshell with || would disable set -e inside it
    (
        set -e
        "$library"
    ) >log 2>&1
    status=$?
    set -e
    [ $status = 0 ] || {
        tail -30 log >&2
        exit 1
    }
done
