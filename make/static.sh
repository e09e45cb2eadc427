#!/usr/bin/env bash
# Builds the static version of a library that Debian ships only as a shared one:
# static.sh SOURCE ARCHIVE, where SOURCE is a folder of source.sh.
set -eu
source=$(realpath "$1") archive=$(realpath -m "$2")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap '[ $? = 0 ] || tail -30 "$work/log" >&2; rm -rf "$work"' EXIT
mkdir -p "${archive%/*}" "$work/source"
cd "$work/source"
CC=${CC:-gcc}
unset MAKEFLAGS MAKELEVEL MFLAGS # keep our make flags out of these builds

libisal() {
    make -f Makefile.unx CC="$CC" lib
    mv bin/isa-l.a built.a
}

# Compiles only the files needed for tables. The results of configure, which are the
# same on any glibc, are hard-coded to save minutes.
libsmartcols() {
    version=$(<.tarball-version)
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
    ar rcsD built.a ./*.o
}

{
    "$here/source.sh" unpack "$source"
    "$(basename "$archive" .a)"
} >../log 2>&1
ln -sfnr "$source" "${archive%.a}.source"
mv built.a "$archive"
