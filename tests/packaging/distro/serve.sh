#!/usr/bin/env bash
# Starts a cluster with COMMAND, writes a record and reads it back:
#
#   serve.sh FLOTILLA COMMAND...
#
# COMMAND must print "ready: ADDRESSES". Run it through enter.sh, which ends the
# brokers.
set -eu
flotilla=$1
shift
exec 3< <("$@" 2>&1)
while IFS= read -r line <&3 && echo "$line"; do
    [[ $line == ready:* ]] || continue
    cat <&3 &
    export FLOTILLA_BOOTSTRAP_SERVER=${line#ready: }
    "$flotilla" topic create greetings
    echo hello | "$flotilla" produce greetings
    record=$("$flotilla" consume greetings -e)
    echo "read: $record"
    [ "$record" = hello ]
    exit
done
echo "$* ended before the brokers were ready." >&2
exit 1
