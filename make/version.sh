#!/usr/bin/env bash
# Copies the version in the file VERSION into the files that are used without a build.
set -eu
version=$(<VERSION)
number='[0-9]+\.[0-9]+\.[0-9]+'
if ! [[ $version =~ ^$number$ ]]; then
    echo "The file VERSION contains '$version'. Write MAJOR.MINOR.PATCH." >&2
    exit 1
fi
sed -i -E "s/(image: flotilla:)$number/\1$version/" deploy/*.yaml
sed -i -E "/^(version|appVersion):/s/$number/$version/" deploy/helm/flotilla/Chart.yaml
