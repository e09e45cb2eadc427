#!/usr/bin/env bash
# Runs the parts of `make test` one after the other. Each part ends with a line
# "N passed, M failed"; so does the whole, after a table of the parts and what
# each failure said first.
set -u
cd "$(dirname "$0")/.."
passed=0 failed=0
out=$(mktemp) table=$(mktemp) failures=$(mktemp) aside=$(mktemp -d)
trap 'rm -rf "$out" "$table" "$failures" "$aside"' EXIT

# tally NAME STATUS SECONDS OUTPUT: a line of the table, and what failed
tally() {
    local name=$1 status=$2 seconds=$3 out=$4
    local line p=0 f=0
    line=$(grep -a -E '^[0-9]+ passed, [0-9]+ failed$' "$out" | tail -n 1)
    if [ -n "$line" ]; then
        p=${line%% passed*}
        f=${line##*, }
        f=${f%% failed*}
    elif [ "$status" = 0 ]; then
        # the simulator counts seeds, a gate is one check
        p=$(sed -n 's/^\([0-9][0-9]*\) seeds, .*/\1/p' "$out" | tail -n 1)
        p=${p:-1}
    fi
    if [ "$status" != 0 ] && [ "$f" = 0 ]; then
        f=1
    fi
    passed=$((passed + p)) failed=$((failed + f))
    printf '%-50s %7d %7d %8d\n' "$name" "$p" "$f" "$seconds" >>"$table"
    if [ "$f" != 0 ]; then
        {
            echo "-- $name"
            grep -a -A 3 -E '^(FAIL|seed [0-9]+: |missed: )' "$out" || tail -n 5 "$out"
        } | head -n 60 | cut -c 1-300 >>"$failures"
    fi
}

# part NAME COMMAND...
part() {
    local name=$1 start=$SECONDS
    shift
    echo "== $name"
    "$@" 2>&1 | tee "$out"
    tally "$name" "${PIPESTATUS[0]}" $((SECONDS - start)) "$out"
}

# aside NAME COMMAND...: the same beside other parts, after those put aside
# before; told by come_back
asides=()
aside() {
    local name=$1 nr=${#asides[@]}
    shift
    asides+=("$name")
    {
        while [ "$nr" != 0 ] && [ ! -e "$aside/$((nr - 1)).status" ]; do
            sleep 1
        done
        local start=$SECONDS status=0
        "$@" >"$aside/$nr" 2>&1 || status=$?
        echo "$status $((SECONDS - start))" >"$aside/$nr.new"
        mv "$aside/$nr.new" "$aside/$nr.status"
    } &
}
come_back() {
    wait
    local nr status seconds
    for nr in "${!asides[@]}"; do
        echo "== ${asides[nr]}"
        cat "$aside/$nr"
        read -r status seconds <"$aside/$nr.status"
        tally "${asides[nr]}" "$status" "$seconds" "$aside/$nr"
    done
    asides=()
}

part "layers, headers, symbols, clang, ruff, mypy" make --no-print-directory \
    -s lint-layers lint-headers lint-symbols lint-clang lint-python
part "checks of the tests" python3 tests/conformance/selftest.py
part "defects to plant" python3 tests/fault/defects.py
part "unit tests" make --no-print-directory -s -j"$(nproc)" unit
if [ -e make/sim.mk ]; then
    part "simulator, groups alone" make --no-print-directory -s sim-seeds
    part "simulator, whole brokers" make --no-print-directory -s sim-ci
    part "simulator, whole brokers, brief" make --no-print-directory -s sim-brief N=320
fi
# These only compute: side by side, and nothing that is timed beside them.
make --no-print-directory -s deps-foreign >/dev/null
if [ -e make/sim.mk ]; then
    aside "simulator, other compilers" make --no-print-directory -s -j"$(nproc)" sim-hashes
fi
aside "fuzzing's corpus" make --no-print-directory -s -j"$(nproc)" fuzz-corpus
aside "fuzzing" make --no-print-directory -s fuzz FUZZ_SEED=1 \
    TIME="${FUZZ_TIME:-10}" TARGET="batch broker codec config login partition peer state wal"
part "crash points" make --no-print-directory -s crash-points
come_back
if [ -e broker/broker.c ] && [ -e tests/conformance/kill_test.py ]; then
    part "kill test, short" make --no-print-directory -s kill-test ROUNDS=2 \
        PATIENCE=3
    part "upgrade from an earlier release, short" make --no-print-directory -s \
        upgrade-test SHORT=1 PATIENCE=3
fi
part "Debian package" make --no-print-directory -s deb-test
part "containers" make --no-print-directory -s image-test PATIENCE=3
part "damage of real brokers" make --no-print-directory -s damage-test ROUNDS=2
if [ "${CONFORMANCE:-}" = short ]; then
    part "start to the first record" make --no-print-directory -s conformance SET=first-record
    # much of it waits: two halves side by side
    make --no-print-directory -s conformance SET=short HALF=2 >"$aside/half" 2>&1 &
    half=$!
    part "conformance, short, first half" \
        make --no-print-directory -s conformance SET=short HALF=1
    status=0
    wait "$half" || status=$?
    part "conformance, short, what waits" \
        bash -c 'cat "$0"; exit "$1"' "$aside/half" "$status"
elif [ "${CONFORMANCE:-}" != "" ]; then
    part "conformance, $CONFORMANCE" \
        make --no-print-directory -s conformance SET="$CONFORMANCE"
fi
if [ "${JEPSEN_TIME:-}" != "" ]; then
    part "chaos: disks that do not sync" make --no-print-directory -s \
        jepsen-control
    part "chaos over transactions" make --no-print-directory -s jepsen WORKLOAD=txn TIME=40 \
        SEED=3 PACE=fast RATE=30 NEMESIS=kill,pause,reset,rolling ARGS='--clients 2'
    part "chaos, $JEPSEN_TIME s" make --no-print-directory -s jepsen TIME="$JEPSEN_TIME"
fi
echo
printf '%-50s %7s %7s %8s\n' PART PASSED FAILED SECONDS
cat "$table" "$failures"
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
