#!/usr/bin/env bash
# Prints the changelog's section for a release, with its links below the repository's URL:
#     release_notes.sh TAG URL
# Fails if the tag is not that of the file VERSION, or if the section is missing.
set -eu
tag=$1 url=$2
version=$(<VERSION)
if [ "$tag" != "v$version" ]; then
    echo "The tag $tag does not match the file VERSION, which requires v$version." >&2
    exit 1
fi
notes=$(awk -v version="$version" '/^## / { wanted = $2 == version; next } wanted' CHANGELOG.md)
if [ -z "$notes" ]; then
    echo "CHANGELOG.md has no section for $version. Add one before you tag the release." >&2
    exit 1
fi
sed -E "s|\]\(([^:)]+)\)|]($url/blob/$tag/\1)|g" <<<"$notes"
