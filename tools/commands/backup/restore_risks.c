/* Previews the changes that a restore makes to its topics. */
#include "tools/commands/backup/restore.h"

static struct preview_changes_request_setting *settings_of(
    const struct backup_manifest_topic *topic, struct arena *arena)
{
    struct preview_changes_request_setting *list =
        arena_array(arena, (size_t)topic->n_configs, sizeof *list);
    for (int32_t i = 0; i < topic->n_configs; i++) {
        list[i].name = topic->configs[i].name;
        list[i].value = topic->configs[i].value;
    }
    return list;
}

void restore_show_risks(struct restore *r)
{
    const struct cli *cli = r->brokers.cli;
    if (!cli_has(cli, "as") && !cli_has(cli, "config")) {
        return;
    }
    for (int32_t i = 0; i < r->n_topics; i++) {
        const struct target_topic *t = &r->topics[i];
        struct preview_changes_request_change *c =
            risks_add(&r->risks, PREVIEW_RESTORE_TOPIC, "");
        c->name = t->source.name;
        c->new_name = t->name;
        c->configs = settings_of(&t->source, &r->risks.arena);
        c->n_configs = t->source.n_configs;
        c->previous_configs = settings_of(&t->original, &r->risks.arena);
        c->n_previous_configs = t->original.n_configs;
    }
    client_restart_timeout();
    risks_show(cli, &r->risks);
}
