#include "tools/commands/cluster/health_steps.h"

#include <stdio.h>
#include <string.h>

#include "base/buffer.h"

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

static const char *const problem_steps[] = {
    [PROBLEM_UNFIT] =
        "Check the disk and network of broker #. `flotilla debug bundle` on "
        "its machine collects the details, and `flotilla node drain #` keeps "
        "leadership off it during the repair.",
    [PROBLEM_NO_CONTROLLER] =
        "Start the brokers that are down, with their data: a controller needs "
        "a majority of the metadata voters. Only if that majority has "
        "permanently lost its disks, stop a surviving broker and run `flotilla "
        "cluster force-recover` on its machine. Its --help has the steps.",
    [PROBLEM_BROKER_DOWN] =
        "Start broker #. If it is running, `flotilla cluster health --local` "
        "on its machine says what it is waiting for. If it has lost its disk, "
        "run `flotilla node replace-disk #`. If it will not return, run "
        "`flotilla node remove #`.",
    [PROBLEM_CORRUPT] =
        "Start any other replicas, so that they can repair broker #. If there "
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

void health_steps_add_problems(json_t *steps, const struct cluster_health *h)
{
    for (const struct problem *p = h->problems; p != NULL; p = p->next) {
        const struct partition_examples *examples =
            p->kind == PROBLEM_LEADERLESS      ? &h->leaderless
            : p->kind == PROBLEM_UNDER_MIN_ISR ? &h->under_min_isr
                                               : &h->under_replicated;
        char topic[sizeof examples->names] = "TOPIC";
        (void)sscanf(examples->names, ": %399[^/]", topic);
        if (p->kind == PROBLEM_NO_CONTROLLER) {
            json_array_clear(steps);
            add(steps, problem_steps[p->kind], p->broker, topic);
            return;
        }
        add(steps, problem_steps[p->kind], p->broker, topic);
    }
}
