/* Reads a cluster's spec from the catalog that backups use. Unlike Kafka's
 * describe requests, it is never stale, and has the credentials with which a
 * password can be compared. */
#include <sys/param.h>

#include "base/mem.h"
#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"
#include "schema/backup_catalog.h"
#include "tools/cli/row.h"
#include "tools/client/metadata.h"
#include "tools/commands/apply/load.h"
#include "tools/commands/security/acl_command.h"
#include "tools/query/configs.h"
#include "tools/query/links.h"
#include "tools/query/move_list.h"
#include "tools/query/role_support.h"

#define PARTITION_KEY_SIZE (TOPIC_NAME_MAX + 16)
#define NOT_READ "The cluster's metadata could not be read"
#define MIRROR "a mirror of a cluster link"
#define DESCRIBE_BATCH 500
/* In place of an exit status: the user may not read the section. */
#define DENIED (-1)

static void add_entry(struct spec *s, enum spec_kind kind,
                      const struct backup_catalog_response_entry *e)
{
    struct arena *a = &s->arena;
    struct spec_item item = {
        .kind = kind,
        .name = client_text(a, e->name),
        .settings = arena_array(a, (size_t)e->n_configs, sizeof *item.settings),
        .n_settings = e->n_configs,
        .partitions = e->partition_count,
        .replicas = e->replication_factor,
        .topic_id = e->topic_id,
        .unmanaged = e->internal         ? "internal"
                     : e->registry_owned ? "owned by the schema registry"
                     : e->restoring      ? "being restored"
                     : e->mirror         ? MIRROR
                                         : NULL};
    for (int i = 0; i < e->n_configs; i++) {
        const char *key = client_text(a, e->configs[i].name);
        char *value = config_spell(spec_sections[kind].scope, key,
                                   client_text(a, e->configs[i].value));
        item.settings[i] = (struct spec_setting){key, arena_strdup(a, value),
                                                 e->configs[i].inherited};
        mem_free(value);
    }
    spec_add(s, item);
}

static int read_page(const struct cli *cli,
                     const struct backup_catalog_request *in,
                     struct backup_catalog_response *out)
{
    const struct client_request call = {
        .cli = cli, .api = API_BACKUP_CATALOG, .patient = true};
    client_restart_timeout();
    do {
        if (!client_request(&call, in, NULL, out)) {
            continue;
        }
        if (out->error_code == KAFKA_NONE) {
            return EXIT_DONE;
        }
        if (out->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            return out->filtered
                       ? DENIED
                       : cli_fail(
                             cli, EXIT_FAILED, "%s",
                             in->describe
                                 ? "With brokers that run Flotilla 0.3, this "
                                   "command needs the permission "
                                   "cluster-action on the cluster."
                                 : "Comparing passwords needs the permission "
                                   "cluster-action on the cluster. Grant it, "
                                   "or add --skip-passwords.");
        }
        if (out->error_code != KAFKA_REQUEST_TIMED_OUT &&
            out->error_code != KAFKA_NOT_CONTROLLER) {
            return admin_rejected(cli, NOT_READ, out->error_code,
                                  WIRE_NULL_STR);
        }
    } while (client_pause(cli));
    return client_no_answer(cli, NOT_READ);
}

static int read_section(const struct cli *cli, struct spec *s,
                        enum spec_kind kind, bool credentials)
{
    struct backup_catalog_request in = {
        .describe = !credentials, .section = (int8_t)spec_sections[kind].scope};
    struct backup_catalog_response out = {0};
    int status;
    do {
        status = read_page(cli, &in, &out);
        s->filtered |= out.filtered;
        for (int i = 0; status == EXIT_DONE && i < out.n_entries; i++) {
            add_entry(s, kind, &out.entries[i]);
            in.after =
                wire_str_of(spec_at(s, kind, spec_count(s, kind) - 1)->name);
        }
    } while (status == EXIT_DONE && out.more && out.n_entries > 0);
    return status;
}

static void add_acl(void *spec, const struct acl *acl)
{
    spec_add(spec, (struct spec_item){
                       .kind = acl_is_membership(acl) ? SPEC_ROLE : SPEC_ACL,
                       .acl = *acl});
}

/* The catalog has no ACLs, but a request for an empty page makes the broker
 * catch up. After a lost response, another broker may have described the ACLs,
 * so both requests are repeated. */
static int read_acls(const struct cli *cli, struct spec *s)
{
    const struct backup_catalog_request barrier = {
        .section = CONFIG_TOPIC, .after = WIRE_STR("~"), .describe = true};
    const struct describe_acls_request in = acl_describe_request(NULL);
    struct backup_catalog_response page;
    struct describe_acls_response out = {0};
    int status;
    s->has_section[SPEC_ROLE] = false;
    do {
        status = read_page(cli, &barrier, &page);
    } while (status == EXIT_DONE &&
             admin_call(cli, API_DESCRIBE_ACLS, ACL_API_VERSION, NOT_READ, &in,
                        NULL, &out, &status) &&
             client_lost_response());
    if (status == EXIT_DONE && out.error_code == KAFKA_SECURITY_DISABLED) {
        s->has_section[SPEC_ACL] = false;
    } else if (status == EXIT_DONE &&
               out.error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        status = DENIED;
    } else if (status == EXIT_DONE && out.error_code != KAFKA_NONE) {
        status = admin_rejected(cli, "The ACLs could not be listed",
                                out.error_code, out.error_message);
    } else if (status == EXIT_DONE) {
        acl_each_described(&out, &s->arena, add_acl, s);
        status = role_support_query(cli, &s->no_roles);
        /* Until the upgrade is finalized, 0.5.0 must be able to read an export.
         */
        s->has_section[SPEC_ROLE] =
            s->no_roles == NULL || spec_count(s, SPEC_ROLE) > 0;
    }
    return status;
}

static int mark_mirrors(const struct cli *cli, struct spec *s)
{
    int status = EXIT_DONE;
    json_t *links = links_all(cli, &status);
    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *mirrors =
            json_object_get(json_array_get(links, i), "topics");
        for (size_t k = 0; k < json_array_size(mirrors); k++) {
            const json_t *mirror = json_array_get(mirrors, k);
            struct spec_item *topic =
                spec_find(s, SPEC_TOPIC, row_text(mirror, "topic"));
            if (topic != NULL && !links_topic_is_writable(mirror)) {
                topic->unmanaged = MIRROR;
            }
        }
    }
    json_decref(links);
    return status;
}

/* Maps "TOPIC/PARTITION" to the target brokers of each move in progress. */
static int add_move_targets(const struct cli *cli, json_t *targets)
{
    int16_t error;
    json_t *moves;
    while ((moves = move_list_query(cli, 0, &error)) == NULL) {
        if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            return DENIED;
        }
        if (!client_pause(cli)) {
            return client_no_answer(cli, NOT_READ);
        }
    }
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *move = json_array_get(moves, i);
        char key[PARTITION_KEY_SIZE];
        snprintf(key, sizeof key, "%s/%d", row_text(move, "topic"),
                 (int)row_number(move, "partition"));
        json_object_set(targets, key, json_object_get(move, "to"));
    }
    json_decref(moves);
    return EXIT_DONE;
}

/* The catalog has only the first partition's replication factor. Metadata has
 * them all, but includes the extra replicas of a move. So for a partition that
 * is moving before or after that request, the move's target counts. A user
 * who may not list moves cannot start any, and sees only the first partition.
 */
static int mark_uneven(const struct cli *cli, struct spec *s)
{
    json_t *targets = json_object();
    int status = add_move_targets(cli, targets);
    const struct metadata_response *m =
        status == EXIT_DONE ? client_metadata(cli, &status) : NULL;
    status = m != NULL ? add_move_targets(cli, targets) : status;
    for (int i = 0; m != NULL && status == EXIT_DONE && i < m->n_topics; i++) {
        const struct metadata_response_topic *t = &m->topics[i];
        struct spec_item *topic = spec_find(s, SPEC_TOPIC, t->name.p);
        for (int k = 0; topic != NULL && k < t->n_partitions; k++) {
            char key[PARTITION_KEY_SIZE];
            snprintf(key, sizeof key, "%s/%d", t->name.p, k);
            const json_t *to = json_object_get(targets, key);
            int n = to != NULL ? (int)json_array_size(to)
                               : t->partitions[k].n_replica_nodes;
            topic->uneven |= n != topic->replicas;
            topic->replicas = MAX(topic->replicas, n);
        }
    }
    client_metadata_free(m);
    json_decref(targets);
    return status == DENIED ? EXIT_DONE : status;
}

static bool is_hidden(const struct cli *cli, const struct spec_item *item,
                      int16_t code, struct arena *a)
{
    if (item->kind == SPEC_TOPIC && code == KAFKA_NONE) {
        const struct client_request call = {.cli = cli, .patient = true};
        struct metadata_response out;
        const struct metadata_response_topic *t =
            client_topic(call, item->name, a, &out);
        return t != NULL && t->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return code == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
           code == KAFKA_GROUP_AUTHORIZATION_FAILED;
}

static int check_batch(const struct cli *cli, const struct spec_item **items,
                       int n)
{
    struct describe_configs_request_resource resources[DESCRIBE_BATCH];
    const struct describe_configs_request in = {.resources = resources,
                                                .n_resources = n};
    struct describe_configs_response out;
    struct arena a;
    int status = EXIT_DONE;
    bool topics = items[0]->kind == SPEC_TOPIC;
    for (int i = 0; i < n; i++) {
        resources[i] = (struct describe_configs_request_resource){
            topics ? RESOURCE_TOPIC : RESOURCE_GROUP,
            wire_str_of(items[i]->name), NULL, -1};
    }
    client_restart_timeout();
    bool ok = admin_call(cli, API_DESCRIBE_CONFIGS, 1, NOT_READ, &in, &a, &out,
                         &status);
    for (int i = 0; ok && i < MIN(n, out.n_results); i++) {
        if (is_hidden(cli, items[i], out.results[i].error_code, &a)) {
            status = spec_fail(
                cli, EXIT_FAILED, items[i],
                topics ? "This user needs describe and describe-configs on the "
                         "topic."
                       : "This user needs describe-configs on the group.");
        }
    }
    arena_free(&a);
    return status;
}

/* An entry that a filtered catalog lacks may be hidden. Treating it as new
 * would report false drift, and overwrite its settings without confirmation. */
static int check_absent(const struct cli *cli, const struct spec *file,
                        const struct spec *s, enum spec_kind kind)
{
    const struct spec_item *absent[DESCRIBE_BATCH];
    int status = EXIT_DONE, n = 0;
    size_t count = spec_count(file, kind);
    for (size_t i = 0; i < count && status == EXIT_DONE; i++) {
        if (spec_find(s, kind, spec_at(file, kind, i)->name) == NULL) {
            absent[n++] = spec_at(file, kind, i);
        }
        if (n == DESCRIBE_BATCH || (n > 0 && i + 1 == count)) {
            status = check_batch(cli, absent, n);
            n = 0;
        }
    }
    return status;
}

static bool has_passwords(const struct spec *file, enum spec_kind kind)
{
    for (size_t i = 0; file != NULL && i < spec_count(file, kind); i++) {
        if (spec_at(file, kind, i)->password != NULL) {
            return true;
        }
    }
    return false;
}

static int load_section(const struct cli *cli, const struct spec *file,
                        struct spec *s, enum spec_kind kind)
{
    int status = kind == SPEC_ACL
                     ? read_acls(cli, s)
                     : read_section(cli, s, kind, has_passwords(file, kind));
    spec_sort(s);
    if (status == DENIED) {
        s->has_section[kind] = false;
        return cli_fail(
            cli, file != NULL ? EXIT_FAILED : EXIT_PARTLY,
            "Cannot read the %s: this user needs %s on the cluster.",
            spec_sections[kind].key,
            kind == SPEC_QUOTA ? "describe-configs" : "describe");
    }
    if (status == EXIT_DONE && s->filtered && file != NULL &&
        (kind == SPEC_TOPIC || kind == SPEC_GROUP)) {
        status = check_absent(cli, file, s, kind);
    }
    if (status != EXIT_DONE || kind != SPEC_TOPIC || spec_count(s, kind) == 0) {
        return status;
    }
    status = s->filtered ? EXIT_DONE : mark_mirrors(cli, s);
    return status == EXIT_DONE ? mark_uneven(cli, s) : status;
}

int spec_load_cluster(const struct cli *cli, const struct spec *file,
                      struct spec *s)
{
    int status = EXIT_DONE;
    if (client_meet(cli, &status) && admin_broker_predates(cli, LEVEL_LINKS)) {
        return cli_fail(
            cli, EXIT_FAILED,
            "This command needs brokers that run Flotilla 0.3 or later.");
    }
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        if (s->has_section[kind] && kind != SPEC_SCHEMA && kind != SPEC_ROLE &&
            (status == EXIT_DONE || status == EXIT_PARTLY)) {
            int result = load_section(cli, file, s, kind);
            status = result != EXIT_DONE ? result : status;
        }
    }
    return status;
}

int spec_count_configured(const struct cli *cli, const struct spec *loaded,
                          size_t *count)
{
    static const enum spec_kind kinds[] = {SPEC_GROUP, SPEC_QUOTA, SPEC_USER};
    struct spec rest = {0};
    int status = EXIT_DONE;
    *count = 0;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds && status == EXIT_DONE;
         i++) {
        if (!loaded->has_section[kinds[i]]) {
            status = read_section(cli, &rest, kinds[i], false);
            status = status == DENIED ? EXIT_DONE : status;
        }
        *count += spec_count(loaded, kinds[i]) + spec_count(&rest, kinds[i]);
    }
    spec_free(&rest);
    return status;
}
