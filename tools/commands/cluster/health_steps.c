#include "tools/commands/cluster/health_steps.h"

#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "tools/commands/cluster/health_lost_disks.h"
#include "tools/commands/partition/move_state.h"

#define TOPICS_MAX 20 /* in one command; the next run names the others */

/* In a step, # stands for the broker's id, and @ for an affected topic. */
static const char *const finding_steps[FINDINGS] = {
    [FINDING_NO_RESPONSE] =
        "Run `flotilla cluster health --local` on the machine of broker #. If "
        "the broker is healthy there, set its advertised.listeners to an "
        "address that clients can reach.",
    [FINDING_LARGE_PACKETS] =
        "Until the network is repaired, move leadership off broker # with "
        "`flotilla node drain #`.",
    [FINDING_MISDIRECTED] =
        "Give each broker its own address in advertised.listeners, and restart "
        "it. `flotilla node list` shows the addresses.",
    [FINDING_OFFLINE_DIRECTORY] =
        "Mount the disk of broker # again, and restart the broker. If the disk "
        "is lost, move its replicas with `flotilla partition move TOPIC --off "
        "#`.",
    [FINDING_NOT_READY] =
        "Run `flotilla cluster health --local --ready` on the machine of that "
        "broker, to see what it is waiting for.",
};

#define START_OR_REPLACE                                                    \
    "Start broker #. If it is running, `flotilla cluster health --local` "  \
    "on its machine says what it is waiting for. If it has lost its disk, " \
    "start it with an empty data directory and run `flotilla node "         \
    "replace-disk #`"
#define OR_REMOVE "If it will not return, run `flotilla node remove #`."
#define RECOVER_METADATA                                                      \
    "stop one surviving broker, run `flotilla cluster force-recover` on its " \
    "machine (with its --config, if it has one), and start it again."

static const char *const problem_steps[] = {
    [PROBLEM_UNFIT] =
        "Check the disk and network of broker #. `flotilla debug bundle` on "
        "its machine collects the details, and `flotilla node drain #` keeps "
        "leadership off it during the repair.",
    [PROBLEM_NO_CONTROLLER] =
        "Start the brokers that are down, with their data: a controller needs "
        "a majority of the metadata voters. Only if that majority has "
        "permanently lost its disks, " RECOVER_METADATA,
    [PROBLEM_BROKER_DOWN] = START_OR_REPLACE ". " OR_REMOVE,
    [PROBLEM_CORRUPT] =
        "Start any other replicas, so that they can repair broker #. If they "
        "are in sync and its log reports an input/output error, move the "
        "replica off it with `flotilla partition move`. If there "
        "are none, `flotilla partition force-recover TOPIC --dry-run` shows "
        "what a recovery would lose.",
    [PROBLEM_DIVERGED] =
        "List the kept files with `flotilla log kept DATA_DIRECTORY` on the "
        "machine of broker #, and save the records that you need.",
    [PROBLEM_DISK_FULL] =
        "Enlarge the disk of broker #, or find large topics with `flotilla "
        "topic list -o wide` and shorten them with `flotilla topic trim`.",
    [PROBLEM_LEADERLESS] =
        "`flotilla partition describe @` shows the missing replicas. Start "
        "their brokers. Only if a majority of them are permanently lost, run "
        "`flotilla partition force-recover @ --dry-run`.",
    [PROBLEM_UNDER_REPLICATED] =
        "Replicas catch up automatically while their brokers are up. `flotilla "
        "partition describe @` shows which are behind, and `flotilla cluster "
        "health --until-healthy --wait 600` waits for them.",
    [PROBLEM_UNDER_MIN_ISR] =
        "Writes resume when enough replicas are in sync. `flotilla topic "
        "describe @ --all` shows the topic's min.insync.replicas.",
};
_Static_assert(sizeof problem_steps / sizeof *problem_steps == PROBLEM_KINDS,
               "every problem has a next step");

static void add(json_t *steps, const char *step, node_id broker,
                const char *topic)
{
    char id[16];
    struct buffer text = {0};
    snprintf(id, sizeof id, "%d", (int)broker);
    for (const char *at = step; *at != '\0'; at++) {
        const char *name = *at == '#' ? id : *at == '@' ? topic : NULL;
        buffer_append(&text, name != NULL ? name : at,
                      name != NULL ? strlen(name) : 1);
    }
    json_t *added = json_stringn((const char *)text.data, text.size);
    buffer_free(&text);
    for (size_t i = 0; i < json_array_size(steps); i++) {
        if (json_equal(json_array_get(steps, i), added)) {
            json_decref(added);
            return;
        }
    }
    json_array_append_new(steps, added);
}

void health_steps_add_finding(json_t *steps, enum probe_finding finding,
                              node_id broker)
{
    add(steps, finding_steps[finding], broker, "TOPIC");
}

/* ---- lost disks ---------------------------------------------------------- */
#define MOUNT                                                              \
    "If the disk of broker # is only unmounted, mount it and restart the " \
    "broker. "

static void add_no_controller(json_t *steps,
                              const struct missing_brokers *missing)
{
    json_array_clear(steps);
    add(steps,
        json_array_size(missing->empty) == 0 ||
                json_array_size(missing->silent) > 0
            ? problem_steps[PROBLEM_NO_CONTROLLER]
            : "A controller needs a majority of the metadata voters, with "
              "their "
              "data. If the disks of the empty brokers are only unmounted, "
              "mount them and restart those brokers. Only if the disks are "
              "permanently lost, " RECOVER_METADATA,
        -1, "");
}

static void add_empty_broker(json_t *steps, const struct health_check *check,
                             const struct missing_brokers *missing,
                             node_id broker)
{
    add(steps,
        !lost_disk_is_needed(check, broker, missing->empty) ? MOUNT
            "If the disk is lost, run `flotilla node replace-disk #`."
        : json_array_size(missing->silent) > 0 ? MOUNT
            "If the disk is lost, start the other brokers before you "
            "replace it, because partitions have no majority without "
            "them."
                                               : MOUNT
            "If the disk is lost, run `flotilla node replace-disk # "
            "--lose-data`. Partitions have no majority without it, and "
            "can lose records.",
        broker, "");
}

/* In `step`, @ stands for the names, separated by spaces. */
static void add_for_topics(json_t *steps, const char *step, const json_t *names)
{
    struct buffer list = {0};
    for (size_t i = 0; i < json_array_size(names) && i < TOPICS_MAX; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        buffer_append(&list, " ", i > 0 ? 1 : 0);
        buffer_append(&list, name, strlen(name));
    }
    if (list.size > 0) {
        buffer_append(&list, "", 1);
        add(steps, step, -1, (const char *)list.data);
    }
    buffer_free(&list);
}

/* Returns whether any partition has lost its majority with replaced disks. */
static bool add_lost_topics(json_t *steps, const struct health_check *check)
{
    size_t n_before = json_array_size(steps);
    struct lost_topics lost = lost_topics_find(check);
    add_for_topics(
        steps,
        "Partitions have lost a majority of their replicas with the "
        "replaced disks. Run `flotilla partition force-recover @` to "
        "continue from the surviving replicas. It first shows which "
        "records are lost.",
        lost.recoverable);
    add_for_topics(steps,
                   "Partitions of these topics have lost all replicas with the "
                   "replaced disks: @. Export the records that you need from "
                   "their other partitions, and restore any tiered records "
                   "under another name. Then run `flotilla topic delete @`, "
                   "and create the topics again or restore a backup.",
                   lost.gone);
    json_decref(lost.recoverable);
    json_decref(lost.gone);
    return json_array_size(steps) > n_before;
}

void health_steps_add_problems(json_t *steps, const struct cluster_health *h,
                               const struct health_check *check,
                               const struct missing_brokers *missing)
{
    const struct problem *p = h->problems;
    for (; p != NULL && p->kind < PROBLEM_LEADERLESS; p = p->next) {
        if (p->kind == PROBLEM_NO_CONTROLLER) {
            add_no_controller(steps, missing);
            return;
        }
        if (p->kind == PROBLEM_BROKER_DOWN &&
            move_state_has(missing->empty, p->broker)) {
            add_empty_broker(steps, check, missing, p->broker);
        } else if (p->kind == PROBLEM_BROKER_DOWN && h->leaderless.n > 0 &&
                   lost_disk_is_needed(check, p->broker, missing->empty)) {
            add(steps,
                START_OR_REPLACE
                " with --lose-data, because partitions have no majority "
                "without that disk.",
                p->broker, "");
        } else {
            add(steps, problem_steps[p->kind], p->broker, "TOPIC");
        }
    }
    /* The remaining problems are about partitions. Their steps do not apply
     * until lost disks are replaced and their partitions recovered. */
    if (json_array_size(missing->empty) > 0 ||
        (p != NULL && json_array_size(missing->silent) == 0 &&
         add_lost_topics(steps, check))) {
        return;
    }
    for (; p != NULL; p = p->next) {
        const struct partition_examples *examples =
            p->kind == PROBLEM_LEADERLESS      ? &h->leaderless
            : p->kind == PROBLEM_UNDER_MIN_ISR ? &h->under_min_isr
                                               : &h->under_replicated;
        char topic[sizeof examples->names] = "TOPIC";
        (void)sscanf(examples->names, ": %399[^/]", topic);
        /* Without a leader, no replica catches up. */
        if (p->kind != PROBLEM_UNDER_REPLICATED ||
            examples->n > h->leaderless.n) {
            add(steps, problem_steps[p->kind], p->broker, topic);
        }
    }
}
