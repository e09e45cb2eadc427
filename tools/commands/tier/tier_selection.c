/* Selects the topics of `tier status` and `tier verify`. */
#include "tools/client/metadata.h"
#include "tools/commands/tier/tier_inspect.h"

const tiered_topic *tier_find_topic(const struct tier_broker *broker,
                                    struct wire_str name)
{
    for (int i = 0; i < broker->tier->n_topics; i++) {
        if (wire_str_equal(broker->tier->topics[i].name, name)) {
            return &broker->tier->topics[i];
        }
    }
    return NULL;
}

/* Tries every broker, because some may not know of a new topic yet. */
static bool add_topic(struct tier_selection *s, const char *name)
{
    for (int i = 0; i < s->overview.n_brokers; i++) {
        const tiered_topic *topic =
            tier_find_topic(&s->overview.brokers[i], wire_str_of(name));
        if (topic != NULL) {
            s->topics[s->n_topics++] = topic;
            return true;
        }
    }
    return false;
}

static int select_topics(const struct cli *cli,
                         const struct metadata_response *cluster,
                         struct tier_selection *s)
{
    int n_named = cli_n_arguments(cli);
    if (s->overview.n_brokers == 0) {
        return admin_rejected(cli, "Tiered storage could not be described",
                              s->overview.error, WIRE_NULL_STR);
    }
    s->topics = arena_array(&s->overview.arena,
                            (size_t)cluster->n_topics + (size_t)n_named,
                            sizeof(const tiered_topic *));
    for (int i = 0; n_named == 0 && i < cluster->n_topics; i++) {
        (void)add_topic(s, cluster->topics[i].name.p);
    }
    for (int i = 0; i < n_named; i++) {
        const char *name = cli_argument(cli, i);
        if (client_find_topic(cluster, name) == NULL) {
            return client_no_topic(cli, name);
        }
        if (!add_topic(s, name)) {
            return cli_fail(cli, EXIT_NOT_FOUND,
                            "Topic %s is not tiered. Set "
                            "remote.storage.enable=true on it.",
                            name);
        }
    }
    return EXIT_DONE;
}

static bool is_hidden(struct tier_selection *s, const tiered_topic *topic,
                      const struct metadata_response *cluster)
{
    return client_find_topic(
               cluster, client_text(&s->overview.arena, topic->name)) == NULL;
}

/* Brokers list every tiered topic, but the metadata has only those that the
 * user may describe. A topic is hidden if the metadata lacks it both before and
 * after that listing; otherwise it was just created or deleted. */
static int note_hidden(const struct cli *cli,
                       const struct metadata_response *before,
                       struct tier_selection *s)
{
    const struct describe_tier_response *all = s->overview.brokers->tier;
    const struct metadata_response *after = NULL;
    int status = EXIT_DONE, n = 0;
    for (int i = 0; i < all->n_topics; i++) {
        if (!is_hidden(s, &all->topics[i], before)) {
            continue;
        }
        if (after == NULL && (after = client_metadata(cli, &status)) == NULL) {
            return status;
        }
        n += is_hidden(s, &all->topics[i], after);
    }
    if (n > 0) {
        s->hidden = arena_printf(
            &s->overview.arena,
            "%d tiered topic%s left out, because the user may not describe %s "
            "(TOPIC_AUTHORIZATION_FAILED).",
            n, n == 1 ? " is" : "s are", n == 1 ? "it" : "them");
    }
    client_metadata_free(after);
    return EXIT_DONE;
}

int tier_with_selection(const struct cli *cli,
                        int (*run)(const struct cli *cli,
                                   struct tier_selection *selection))
{
    int status;
    struct tier_selection s = {0};
    (void)cli_output(cli);
    cli_distinct(cli);
    const struct metadata_response *cluster = client_metadata(cli, &status);
    if (cluster == NULL) {
        return status;
    }
    tier_overview_query(cli, cluster, client_attempt_ms(cli), &s.overview);
    status = select_topics(cli, cluster, &s);
    if (status == EXIT_DONE && cli_n_arguments(cli) == 0) {
        status = note_hidden(cli, cluster, &s);
    }
    if (status == EXIT_DONE) {
        status = run(cli, &s);
    }
    tier_overview_free(&s.overview);
    client_metadata_free(cluster);
    return status;
}
