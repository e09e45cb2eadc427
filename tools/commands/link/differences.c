#include "tools/commands/link/differences.h"

#include "tools/cli/row.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/commands/cluster/cluster_level.h"
#include "tools/commands/link/inventory.h"
#include "tools/commands/link/source_config.h"

#define TRANSACTION "transaction"

struct comparison {
    struct inventory source, local;
    struct arena arena;
    json_t *differences, *not_compared;
};

static void add_difference(struct comparison *c, const char *kind,
                           const struct inventory_item *source,
                           const struct inventory_item *local, const char *fix)
{
    json_array_append_new(
        c->differences,
        json_pack("{s:s, s:o, s:o?, s:o?, s:o}", "kind", kind, "name",
                  output_text(source != NULL ? source->name : local->name),
                  "source", source != NULL ? output_text(source->value) : NULL,
                  "destination",
                  local != NULL ? output_text(local->value) : NULL, "fix",
                  output_text(fix)));
}

static void add_not_compared(struct comparison *c, const char *kind,
                             const char *reason)
{
    json_array_append_new(
        c->not_compared,
        json_pack("{s:s, s:o}", "kind", kind, "reason", output_text(reason)));
}

static void add_unread(struct comparison *c, const char *kind)
{
    bool source = c->source.why != NULL;
    add_not_compared(c, kind,
                     arena_printf(&c->arena, "Cannot read %s: %s.",
                                  source ? "the source" : "this cluster",
                                  source ? c->source.why : c->local.why));
}

static void clear(struct comparison *c)
{
    inventory_clear(&c->source);
    inventory_clear(&c->local);
}

static void compare(struct comparison *c, const char *kind,
                    bool (*read)(struct inventory *v))
{
    if (!read(&c->source) || !read(&c->local)) {
        add_unread(c, kind);
        clear(c);
        return;
    }
    const struct inventory_item *s, *l;
    for (s = c->source.items; s != NULL; s = s->hh.next) {
        l = inventory_find(&c->local, s->name);
        /* Built-in defaults that differ are documented differences. */
        bool both_default = s->is_default && (l == NULL || l->is_default);
        if (!both_default && (l == NULL || strcmp(s->value, l->value) != 0)) {
            add_difference(c, kind, s, l, s->add);
        }
    }
    for (l = c->local.items; l != NULL; l = l->hh.next) {
        if (l->remove != NULL && inventory_find(&c->source, l->name) == NULL) {
            add_difference(c, kind, NULL, l, l->remove);
        }
    }
    clear(c);
}

static bool copies_commits(const struct cli *cli)
{
    int status;
    struct cluster_level level = {0};
    const struct metadata_response *metadata = client_metadata(cli, &status);
    if (metadata != NULL) {
        cluster_level_query(cli, metadata, &level);
    }
    client_metadata_free(metadata);
    return level.now >= LEVEL_SCHEMAS;
}

/* Lists the commits that a promotion cannot copy. An id with the same producer
 * on both clusters is a copy that an earlier promotion made. */
static void compare_commits(struct comparison *c)
{
    bool copies = c->source.items == NULL || copies_commits(c->local.cli);
    for (const struct inventory_item *s = c->source.items; s != NULL;
         s = s->hh.next) {
        const struct inventory_item *l = inventory_find(&c->local, s->name);
        if (!copies) {
            add_difference(c, TRANSACTION, s, l, "flotilla cluster finalize");
        } else if (l != NULL && strcmp(s->value, l->value) != 0) {
            add_difference(
                c, TRANSACTION, s, l,
                "# The id is in use here, so its commit is not "
                "copied. Start a Flink job without its sink's state.");
        }
    }
}

static void compare_transactions(struct comparison *c)
{
    client_restart_timeout();
    if (!inventory_read_transactions(&c->source, true) ||
        !inventory_read_transactions(&c->local, false)) {
        add_unread(c, TRANSACTION);
    } else if (c->source.items == NULL &&
               inventory_hides_transactions(&c->source)) {
        add_not_compared(c, TRANSACTION,
                         "The source hides its transactional ids. Allow the "
                         "link's user Describe on them, or a Flink job cannot "
                         "start from its savepoint.");
    } else {
        compare_commits(c);
    }
    clear(c);
}

static void compare_all(struct comparison *c)
{
    if (!cli_has(c->local.cli, "topic")) {
        compare(c, "topic", inventory_read_topics);
    }
    compare(c, "broker-setting", inventory_read_broker_settings);
    compare(c, "topic-setting", inventory_read_topic_settings);
    compare(c, "user", inventory_read_users);
    compare(c, "delegation-token", inventory_read_tokens);
    compare(c, "quota", inventory_read_quotas);
    /* Members first, since their roles' Deny ACLs may limit the other ACLs. */
    compare(c, "role", inventory_read_role_members);
    compare(c, "acl", inventory_read_acls);
    compare_transactions(c);
}

static void connect_and_compare(struct comparison *c, const struct cli *cli,
                                const json_t *link)
{
    c->local = (struct inventory){.cli = cli, .link = link, .arena = &c->arena};
    c->source = c->local;
    c->source.cli = source_config_login(cli, link);
    if (!inventory_open(&c->source) || !inventory_open(&c->local)) {
        add_unread(c, "all");
    } else if (!wire_str_is(c->source.metadata.cluster_id,
                            row_text(link, "source_cluster_id"))) {
        add_not_compared(c, "all",
                         "The address is not that of the link's source. Check "
                         "--from.");
    } else {
        compare_all(c);
    }
}

json_t *differences_find(const struct cli *cli, const json_t *link)
{
    struct comparison c = {.differences = json_array(),
                           .not_compared = json_array()};
    if (source_config_lacks_login(cli, link)) {
        add_not_compared(&c, "all",
                         "The source uses TLS or SASL. Add --source-config.");
    } else {
        connect_and_compare(&c, cli, link);
    }
    arena_free(&c.arena);
    client_restart_timeout();
    return json_pack("{s:o, s:o}", "differences", c.differences, "not_compared",
                     c.not_compared);
}

/* ---- printing ------------------------------------------------------------ */
static const char *value_text(const json_t *row, const char *side)
{
    return json_is_null(json_object_get(row, side)) ? "none"
                                                    : row_text(row, side);
}

void differences_print(const json_t *report)
{
    size_t i;
    json_t *row, *differences = json_object_get(report, "differences");
    json_t *not_compared = json_object_get(report, "not_compared");
    if (json_array_size(differences) > 0) {
        printf("These would differ from the source after the promotion:\n");
    } else if (json_array_size(not_compared) == 0) {
        printf("Settings, users, quotas and ACLs match the source's.\n");
    }
    json_array_foreach(differences, i, row)
    {
        const char *fix = row_text(row, "fix");
        cli_print(stdout, "  # %s %s: %s on the source, %s here",
                  row_text(row, "kind"), row_text(row, "name"),
                  value_text(row, "source"), value_text(row, "destination"));
        putchar('\n');
        if (!row_is(json_array_get(differences, i + 1), "fix", fix)) {
            cli_print(stdout, "  %s", fix);
            putchar('\n');
        }
    }
    json_array_foreach(not_compared, i, row)
    {
        cli_print(stdout, "Not compared (%s): %s", row_text(row, "kind"),
                  row_text(row, "reason"));
        putchar('\n');
    }
    putchar('\n');
}
