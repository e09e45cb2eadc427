#!/usr/bin/env bash
# Runs the unit test programs given, as many at a time as there are cores, and
# ends with one line of totals.
set -u
out=$(mktemp)
trap 'rm -f "$out"' EXIT
# Check's time-outs end what hangs; a slow or busy machine is no failure.
export CK_TIMEOUT_MULTIPLIER=${CK_TIMEOUT_MULTIPLIER:-30}

# one PROGRAM: "ok" or "FAIL" with its counts, and what it said if it failed
one() {
    local said code line checks bad n_bad=0 k
    local started=$SECONDS
    [[ " ${FLOTILLA_SAMPLED_PROGRAMS:-} " != *" $1 "* ]] || export FLOTILLA_UNIT_SAMPLE=1
    said=$("$1" 2>&1)
    code=$?
    line=$(printf '%s\n' "$said" | grep -E '^[0-9]+%: Checks: ' | tail -n 1)
    checks=$(printf '%s' "$line" | sed -n 's/.*Checks: \([0-9]*\),.*/\1/p')
    bad=$(printf '%s' "$line" | sed -n 's/.*Failures: \([0-9]*\), Errors: \([0-9]*\).*/\1 \2/p')
    for k in $bad; do n_bad=$((n_bad + k)); done
    if [ -z "$checks" ] || { [ "$code" != 0 ] && [ "$n_bad" = 0 ]; }; then
        checks=1 n_bad=1
    fi
    if [ "$n_bad" != 0 ]; then
        printf 'FAIL %s (%s of %s)\n%s\n' "$1" "$n_bad" "$checks" "$said"
    else
        printf 'ok   %s in %d s (%s)\n' "$1" $((SECONDS - started)) "$checks"
    fi
}
export -f one

printf '%s\0' "$@" | xargs -0 -n 1 -P "$(nproc)" bash -c 'one "$1"' one |
    tee "$out"
[ "${PIPESTATUS[1]}" = 0 ] || echo "FAIL not every program ran (1 of 1)" | tee -a "$out"
awk '/^ok   .* \([0-9]+\)$/ { sub(/.*\(/, ""); passed += $0 }
     /^FAIL .* \([0-9]+ of [0-9]+\)$/ {
         sub(/.*\(/, ""); failed += $1; passed += $3 - $1 }
     END { printf "%d passed, %d failed\n", passed, failed
           exit failed > 0 || passed == 0 }' "$out"
