# Reads what `pods`, `replicas` and `failing_restarts` in `check` print. Exits with 1, and prints the
# reason, if a rolling update would stop a Raft group that works now, or a broker that cannot return.
#
# Kubernetes restarts the outdated pods from the last to the first. Before each restart it waits
# until all later pods are ready, but it ignores the earlier ones.

# The value of a key in this line's JSON. A list is returned as "1,2,3".
function value(key,    text) {
    text = substr($0, index($0, "\"" key "\":") + length(key) + 3)
    sub(text ~ /^\[/ ? "].*" : "[,}].*", "", text)
    gsub(/["[]/, "", text)
    return text
}

function is_up(id, in_sync) {
    return runs[id] && !down[id] && index("," in_sync ",", "," id ",")
}

# Whether a replica will be in sync when Kubernetes stops the broker `stopped`. A pod that starts
# is ready only once it has caught up, and the replicas of a leaving broker move first.
function will_work(id, in_sync, stopped) {
    if (id > wanted ? id <= n_pods : id > stopped && (restarts[id] || !ready[id]))
        return 1
    return id != stopped && ready[id] && is_up(id, in_sync)
}

# A majority, and at least `needed` replicas, must work during each restart. If `needed` means all of
# them, the owner has chosen that writes pause.
function judge(group, replicas, in_sync, needed,    n, ids, i, k, up, working, missing, pauses) {
    n = split(replicas, ids, ",")
    for (i = 1; i <= n; i++)
        up += is_up(ids[i] + 0, in_sync) ? 1 : 0
    if (2 * up <= n)
        return
    for (i = 1; i <= n; i++) {
        if (!restarts[ids[i]])
            continue
        working = 0
        missing = ""
        for (k = 1; k <= n; k++) {
            if (will_work(ids[k] + 0, in_sync, ids[i] + 0))
                working++
            else if (k != i)
                missing = ids[k]
        }
        if (2 * working <= n || (working < needed && needed < n && needed <= up))
            return note(n == 1 ? "one" : n == 2 ? "two" : missing, group)
        pauses = needed >= n
    }
    if (pauses)
        note("all", group)
}

function note(cause, group) {
    if (++count[cause] <= 3)
        examples[cause] = examples[cause] (count[cause] > 1 ? ", " : "") group
}

function affected(cause) {
    return examples[cause] (count[cause] > 3 ? " and " count[cause] - 3 " more partitions" : "")
}

function add(list, id) {
    return list (list == "" ? "" : ",") id
}

$1 == "pod" {
    runs[$2] = $3 + 0
    ready[$2] = $4 + 0
    restarts[$2] = $5 + 0
    pods = add(pods, $2)
    n_pods++
}
/^"node":/ {
    down[value("node")] = value("state") == "down"
    if (value("voter") == "true")
        voters = add(voters, value("node"))
}
/^"topic":/ { topic = value("topic") }
/^"partition":/ {
    partitions[++n_partitions] = topic " " value("partition") " " value("replicas") " " value("in_sync")
}
/^"key":"min.insync.replicas"/ { min_isr[topic] = value("value") + 0 }
/^Brokers? .* could not rejoin/ {
    for (i = 2; $i != "could"; i++)
        if (restarts[$i + 0]) {
            print
            failed++
            break
        }
}

END {
    for (i = 1; i <= n_partitions; i++) {
        split(partitions[i], p, " ")
        judge(p[1] "/" p[2], p[3], p[4], min_isr[p[1]] + 0)
    }
    if (voters != "") {
        judge("the controller", voters, voters)
    } else {
        print "Warning: Cannot read the cluster's replicas, so only the pods' readiness is checked."
        judge("partitions", pods, pods, n_pods - 1)
    }
    if ("one" in count)
        print "Warning: Partitions with one replica are unavailable while their broker restarts:",
            affected("one") "."
    if ("all" in count)
        print "Warning: min.insync.replicas needs all replicas, so acks=all writes fail while a broker",
            "restarts:", affected("all") "."
    delete count["one"]
    delete count["all"]
    for (cause in count) {
        if (cause == "two")
            print "A restart would stop " affected(cause) ", because two replicas tolerate no failure.",
                "Run 'flotilla-admin partition move TOPIC --factor 3' first, and set it in topics too."
        else
            print "Broker " cause " is down or out of sync, so restarting another broker would stop",
                affected(cause) ". Repair it first: 'flotilla-admin cluster health' shows how."
        failed++
    }
    exit failed > 0
}
