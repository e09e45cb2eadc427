#!/usr/bin/env bash
# Lists the files that are new or changed since this branch left main, committed
# or not.
set -eu
if [ ! -e .git ]; then
    echo "This is not a git clone, so changed C files cannot be found; run make lint-fast." >&2
    exit 0
fi
# Of a local and a remote main, the one that this branch left last.
mains=$(git for-each-ref --format='%(refname)' refs/heads/main refs/remotes/origin/main)
base=HEAD
if [ -n "$mains" ]; then
    base=$(git merge-base HEAD $mains) || base=HEAD
fi
git diff --name-only --diff-filter=d "$base"
git ls-files --others --exclude-standard
