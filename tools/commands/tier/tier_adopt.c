/* Requests an adoption with AdoptTier, and waits for the controller's decision.
 */
#include "tools/commands/tier/tier_adopt.h"

#include <stdio.h>

#include "metadata/tier/owner_keys.h"
#include "schema/adopt_tier.h"
#include "tools/client/loop.h"
#include "tools/client/metadata.h"
#include "tools/query/nodes.h"
#include "tools/query/tier.h"
#include "tools/query/risks.h"

#define POLL_MS 250
#define DEFAULT_WAIT_MS 600000

const struct cli_option tier_adopt_options[] = {
    {"discard-unused", 0, NULL,
     "also delete the objects that no partition uses"},
    CLI_CLIENT_OPTIONS,
    CLI_CONFIRM_OPTIONS,
    {"wait", 0, "SECONDS", "stop waiting after this time (default: 600)"},
    CLI_OUTPUT_OPTION,
    {0}};
const char tier_adopt_more[] =
    "A restored or copied cluster reads the older objects, but never deletes\n"
    "them. After this command it does, when their records expire. Use it only\n"
    "when every other cluster that used them is permanently gone.\n"
    "`flotilla tier status` lists the generations. The controller first "
    "watches\n"
    "the store for three times tier.check.interval.ms, and rejects the "
    "adoption\n"
    "if a running cluster claims the generation.\n";

struct ownership {
    bool has_store, is_owned;
};

static int query_ownership(const struct cli *cli,
                           const struct tier_generation *wanted,
                           struct ownership *out)
{
    int status;
    struct tier_overview o;
    const struct metadata_response *cluster = client_metadata(cli, &status);
    *out = (struct ownership){0};
    if (cluster == NULL) {
        return status;
    }
    tier_overview_query(cli, cluster, client_attempt_ms(cli), &o);
    for (int b = 0; b < o.n_brokers; b++) {
        const struct describe_tier_response *tier = o.brokers[b].tier;
        out->has_store = out->has_store || tier->store_url.n > 0;
        for (int i = 0; i < tier->n_generations; i++) {
            const struct describe_tier_response_generation *g =
                &tier->generations[i];
            if (uuid_equal(&g->cluster_id, &wanted->cluster) &&
                uuid_equal(&g->generation_id, &wanted->id) &&
                (wire_str_is(g->state, tier_tenure_name(TIER_CURRENT)) ||
                 wire_str_is(g->state, tier_tenure_name(TIER_ADOPTED)))) {
                out->is_owned = true;
            }
        }
    }
    status = o.n_brokers > 0
                 ? EXIT_DONE
                 : admin_rejected(cli, "Tiered storage could not be described",
                                  o.error, WIRE_NULL_STR);
    tier_overview_free(&o);
    client_metadata_free(cluster);
    return status;
}

static int await_decision(const struct cli *cli, const char *name,
                          const struct tier_generation *generation)
{
    int64_t end = cli_now_ms() + (cli_has(cli, "wait") ? client_patience_ms(cli)
                                                       : DEFAULT_WAIT_MS);
    bool pending;
    if (cli_output(cli) != OUTPUT_JSON) {
        fputs(
            "Checking that no other cluster claims the generation. This can "
            "take a few minutes.\n",
            stderr);
    }
    while (!nodes_query_flag(cli, client_attempt_ms(cli), TIER_ADOPT_KEY, name,
                             &pending) ||
           pending) {
        if (cli_now_ms() >= end) {
            return cli_fail(
                cli, EXIT_TIMED_OUT,
                "Timed out waiting for the adoption, which continues "
                "in the background. `flotilla tier status` shows the result.");
        }
        loop_sleep(POLL_MS);
    }
    struct ownership now;
    client_restart_timeout(); /* the decision takes longer than the timeout */
    int status = query_ownership(cli, generation, &now);
    if (status != EXIT_DONE || now.is_owned) {
        return status;
    }
    return cli_fail(
        cli, EXIT_REFUSED,
        "Generation %s was not adopted: a running cluster still claims "
        "it, or it is not in the store. The controller's log has the reason.",
        name);
}

static int request_adoption(const struct cli *cli, const char *generation,
                            bool discard_unused)
{
    const struct adopt_tier_request in = {
        .generation = wire_str_of(generation),
        .discard_unused = discard_unused,
        .validate_only = cli_has(cli, "dry-run")};
    const struct client_request call = {
        .cli = cli, .api = API_ADOPT_TIER, .patient = true};
    struct adopt_tier_response out;
    int status = EXIT_DONE;
    return client_change(&call, &in, NULL, &out, &status)
               ? operation_status(cli,
                                  discard_unused
                                      ? "The unused objects were not discarded"
                                      : "The generation was not adopted",
                                  out.error_code, out.error_message)
               : status;
}

static void show_risks(const struct cli *cli, const char *generation,
                       bool discards)
{
    struct preview_changes_request_setting settings[] = {
        {wire_str_of(TIER_ADOPT_KEY), wire_str_of(generation)},
        {wire_str_of(TIER_DISCARD_KEY), wire_str_of(generation)}};
    struct risk_preview preview = {0};
    struct preview_changes_request_change *change =
        risks_add(&preview, PREVIEW_ALTER_BROKER_CONFIG, "");
    change->configs = settings;
    change->n_configs = 1 + discards;
    risks_show(cli, &preview);
    risks_free(&preview);
}

int tier_adopt_run(struct cli *cli)
{
    const char *name = cli_argument(cli, 0);
    bool json = cli_output(cli) == OUTPUT_JSON, dry = cli_has(cli, "dry-run");
    struct tier_generation generation;
    struct ownership before;
    if (!tier_generation_parse(name, &generation)) {
        cli_usage(cli,
                  "GENERATION must be two ids with a slash between them, as "
                  "`flotilla tier status` prints it.");
    }
    int status = query_ownership(cli, &generation, &before);
    if (status != EXIT_DONE) {
        return status;
    }
    if (!before.has_store) {
        return cli_fail(
            cli, EXIT_REFUSED,
            "The cluster has no object store: tier.url is not set.");
    }
    bool discards = cli_has(cli, "discard-unused");
    show_risks(cli, name, discards);
    if (!cli_confirmed(
            cli, "Let this cluster delete objects in %s%s?", name,
            discards ? ", including records that it has not restored" : "")) {
        return EXIT_REFUSED;
    }
    status = request_adoption(cli, name, false);
    if (status == EXIT_DONE && !dry) {
        status = await_decision(cli, name, &generation);
    }
    if (status == EXIT_DONE && discards) {
        status = request_adoption(cli, name, true);
    }
    if (status == EXIT_DONE && json) {
        output_json_new(
            json_pack("[{s:s, s:b}]", "generation", name, "adopted", !dry));
    } else if (status == EXIT_DONE) {
        printf("%s generation %s.\n", dry ? "Would try to adopt" : "Adopted",
               name);
    }
    return status;
}
