/* Reads a cluster's spec from the catalog that backups use. Unlike Kafka's
 * describe requests, it is never stale, never hides a topic, and has the
 * credentials with which a password can be compared. */
#include <sys/param.h>

#include "base/mem.h"
#include "net/api/security/acl_wire.h"
#include "schema/backup_catalog.h"
#include "tools/cli/row.h"
#include "tools/client/metadata.h"
#include "tools/commands/apply/load.h"
#include "tools/query/links.h"
#include "tools/query/move_list.h"
#include "tools/query/permissions.h"

#define PARTITION_KEY_SIZE (TOPIC_NAME_MAX + 16)
#define NOT_READ "The cluster's metadata could not be read"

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
        .unmanaged = e->internal    ? "internal"
                     : e->restoring ? "being restored"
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
                     const struct backup_catalog_request *in, struct arena *a,
                     struct backup_catalog_response *out)
{
    const struct client_request call = {
        .cli = cli, .api = API_BACKUP_CATALOG, .patient = true};
    client_restart_timeout();
    do {
        if (!client_request(&call, in, a, out)) {
            continue;
        }
        if (out->error_code == KAFKA_NONE) {
            return EXIT_DONE;
        }
        if (out->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            return permissions_lacking(cli, EXIT_FAILED, ACL_CLUSTER_ACTION,
                                       ACL_CLUSTER, NULL);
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
                        enum spec_kind kind)
{
    struct backup_catalog_request in = {.section =
                                            (int8_t)spec_sections[kind].scope};
    struct backup_catalog_response out = {0};
    int status;
    do {
        struct arena page = {0};
        status = read_page(cli, &in, &page, &out);
        for (int i = 0; status == EXIT_DONE && i < out.n_entries; i++) {
            add_entry(s, kind, &out.entries[i]);
            in.after =
                wire_str_of(spec_at(s, kind, spec_count(s, kind) - 1)->name);
        }
        arena_free(&page);
    } while (status == EXIT_DONE && out.more && out.n_entries > 0);
    return status;
}

static void add_acl(void *spec, const struct acl *acl)
{
    spec_add(spec, (struct spec_item){.kind = SPEC_ACL, .acl = *acl});
}

/* The catalog has no ACLs, but a request for an empty page makes the broker
 * catch up. After a lost response, another broker may have described the ACLs,
 * so both requests are repeated. */
static int read_acls(const struct cli *cli, struct spec *s)
{
    const struct backup_catalog_request barrier = {.section = CONFIG_TOPIC,
                                                   .after = WIRE_STR("~")};
    const struct describe_acls_request in = acl_describe_request(NULL);
    struct backup_catalog_response page;
    struct describe_acls_response out = {0};
    struct arena response = {0};
    int status;
    do {
        status = read_page(cli, &barrier, &response, &page);
        arena_free(&response);
    } while (status == EXIT_DONE &&
             admin_call(cli, API_DESCRIBE_ACLS, 2, NOT_READ, &in, &response,
                        &out, &status) &&
             client_lost_response());
    if (status == EXIT_DONE && out.error_code == KAFKA_SECURITY_DISABLED) {
        s->has_section[SPEC_ACL] = false;
    } else if (status == EXIT_DONE && out.error_code != KAFKA_NONE) {
        status = admin_rejected(cli, "The ACLs could not be listed",
                                out.error_code, out.error_message);
    } else if (status == EXIT_DONE) {
        acl_each_described(&out, &s->arena, add_acl, s);
    }
    arena_free(&response);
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
                topic->unmanaged = "a mirror of a cluster link";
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
    while ((moves = move_list_query(cli, NULL, 0, &error)) == NULL) {
        if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            return admin_rejected(cli, NOT_READ, error, WIRE_NULL_STR);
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
 * is moving before or after that request, the move's target counts. */
static int mark_uneven(const struct cli *cli, struct spec *s)
{
    json_t *targets = json_object();
    int status = add_move_targets(cli, targets);
    const struct rd_kafka_metadata *m =
        status == EXIT_DONE ? client_metadata(cli, &status) : NULL;
    status = m != NULL ? add_move_targets(cli, targets) : status;
    for (int i = 0; m != NULL && i < m->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *t = &m->topics[i];
        struct spec_item *topic = spec_find(s, SPEC_TOPIC, t->topic);
        for (int k = 0; topic != NULL && k < t->partition_cnt; k++) {
            char key[PARTITION_KEY_SIZE];
            snprintf(key, sizeof key, "%s/%d", t->topic, k);
            const json_t *to = json_object_get(targets, key);
            int n = to != NULL ? (int)json_array_size(to)
                               : t->partitions[k].replica_cnt;
            topic->uneven |= n != topic->replicas;
            topic->replicas = MAX(topic->replicas, n);
        }
    }
    client_metadata_free(m);
    json_decref(targets);
    return status;
}

int spec_load_cluster(const struct cli *cli, struct spec *s)
{
    int status = EXIT_DONE;
    if (client_meet(cli, &status) && admin_broker_predates(cli, LEVEL_LINKS)) {
        return cli_fail(
            cli, EXIT_FAILED,
            "This command needs brokers that run Flotilla 0.3 or later.");
    }
    for (enum spec_kind kind = 0; kind < SPEC_KINDS && status == EXIT_DONE;
         kind++) {
        if (s->has_section[kind]) {
            status = kind == SPEC_ACL ? read_acls(cli, s)
                                      : read_section(cli, s, kind);
        }
    }
    spec_sort(s);
    if (status != EXIT_DONE || spec_count(s, SPEC_TOPIC) == 0) {
        return status;
    }
    status = mark_mirrors(cli, s);
    return status == EXIT_DONE ? mark_uneven(cli, s) : status;
}
