#!/usr/bin/env bash
# usage: access.sh [ROOT]
# Handlers must look up topics, groups and cluster resources through net/api/access.h,
# which authorizes the request's operation. They must not read the metadata or the
# shard's group coordinator directly. Prints a line for each violation and exits 1, or
# prints nothing and exits 0.
set -u
cd "${1:-.}" || exit 2

bad=0
# past PATTERN FILE WHAT: only FILE may match.
past() {
    local found
    found=$(find net/api net/route -name '*.[ch]' ! -path "$2" 2>/dev/null |
        LC_ALL=C sort | xargs -r grep -nHE "$1")
    [ -z "$found" ] && return
    printf '%s\n' "$found" | sed "s|\$|    <- $3|"
    bad=1
}
past '\bimage_(topic|topics|topic_by_id|stored_topics?|deleted_topics|resource|resources|resource_config|broker_config|broker_configs) *\(' \
    net/api/access.c "by net/api/access.h, with request and operation"
past '(->|\.)coordinator\b' net/route/group_api.c \
    "by group_api_locate, with request and operation"
exit $bad
