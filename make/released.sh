#!/usr/bin/env bash
# Prints the commit, its time (seconds since 1970) and its author. A source tarball
# stores these in the file .released.
set -eu
if [ -e .released ]; then
    echo "$(<.released)"
else
    commit=$(git describe --always --dirty --exclude '*')
    echo "$commit $(git log -1 --format='%ct %an <%ae>')"
fi
