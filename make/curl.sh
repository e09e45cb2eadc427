#!/usr/bin/env bash
# Builds libcurl for HTTP and HTTPS only, from Debian's source with its security patches:
# curl.sh SOURCE FOLDER, where SOURCE is a folder of source.sh. The portable binary links
# libcurl.a, and the image contains libcurl.so.4.
# Debian's own build needs 25 more libraries, and cannot be linked statically.
set -eu
source=$(realpath "$1") out=$(realpath -m "$2")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap '[ $? = 0 ] || tail -30 "$work/log" >&2; rm -rf "$work"' EXIT
mkdir -p "$out"
cd "$work"
export CC=${CC:-gcc}
unset MAKEFLAGS MAKELEVEL MFLAGS # keep our make flags out of this build

mkdir curl && cd curl
{
    "$here/source.sh" unpack "$source"
    ./configure --host="$($CC -dumpmachine)" CFLAGS="-O2 -fstack-protector-strong" \
        --with-pic --with-openssl --with-ca-fallback --without-{ca-bundle,ca-path} \
        --enable-{versioned-symbols,ipv6,threaded-resolver} --disable-dependency-tracking \
        --disable-{dict,file,ftp,gopher,imap,ldap,mqtt,pop3,rtsp,smb,smtp,telnet,tftp} \
        --disable-{alt-svc,cookies,doh,hsts,manual,netrc,ntlm,tls-srp} \
        --without-{brotli,libgsasl,libidn2,libpsl,librtmp,nghttp2,zlib,zstd} --disable-static
    make -j"$(nproc)" -C lib
} >../log 2>&1
ln -sfnr "$source" "$out/libcurl.source"
cp -L lib/.libs/libcurl.so.4 "$out"
rm -f "$out/libcurl.a"
find lib -path '*/.libs/libcurl_la-*.o' | LC_ALL=C sort | xargs ar rcsD "$out/libcurl.a"
