#!/usr/bin/env bash
# Issues a certificate for one year to each named broker, in secrets/BROKER:
#
#     ./secrets.sh BROKER...
#
# The first run also creates a certificate authority and the admin's password. Running it
# again for a broker renews the certificate. Needs OpenSSL 3.
set -euo pipefail
[ $# -gt 0 ] || { echo "Usage: $0 BROKER..., for example: $0 flotilla-3" >&2 && exit 2; }
cd "$(dirname "$0")"
[[ $(openssl version) =~ ^OpenSSL\ [3-9] ]] || { echo "$0 needs OpenSSL 3." >&2 && exit 1; }

# The name under which clients reach this machine, from the same place as for Compose.
public=${PUBLIC_HOST:-$(sed -n 's/^PUBLIC_HOST=//p' .env 2>/dev/null | tail -1 | tr -d "\"'" || true)}
names=DNS:localhost,IP:127.0.0.1
if [[ $public =~ ^[0-9.]+$ ]]; then
    names+=,IP:$public
elif [ -n "$public" ]; then
    names+=,DNS:$public
fi

# Only the owner can enter the folder. The files in it are readable by all, because the
# containers run as another user.
umask 022
mkdir -p secrets
chmod 700 secrets
cd secrets

issue() {
    local log
    log=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@" 2>&1) ||
        { echo "$log" >&2 && exit 1; }
}

for path in ca.pem admin.properties; do
    if [ -d $path ]; then
        echo "secrets/$path is a directory, which Docker created because a container started" \
            "before this script ran. Run \`docker compose down\`, and remove the folder secrets." >&2
        exit 1
    fi
done
if [ ! -e ca.pem ]; then
    issue -days 3650 -subj /CN=flotilla-ca -keyout ca.key -out ca.pem
fi
if [ ! -e users ]; then
    password=$(openssl rand -hex 16)
    cat >admin.properties <<EOF
security.protocol=SASL_SSL
ssl.ca.location=secrets/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.username=admin
sasl.password=$password
EOF
    echo "admin=$password" >users
fi

for broker in "$@"; do
    issue -days 365 -subj "/CN=$broker" -CA ca.pem -CAkey ca.key -keyout new.key -out new.pem \
        -addext "subjectAltName=DNS:$broker,$names" -addext basicConstraints=CA:FALSE
    cat new.key >>new.pem
    rm new.key
    mkdir -p "$broker"
    cp ca.pem users "$broker"
    sed 's#=secrets/#=/etc/kafka/secrets/#' admin.properties >"$broker/admin.properties"
    mv new.pem "$broker/broker.pem" # a running broker never sees half a file
    echo "Issued secrets/$broker/broker.pem"
done
