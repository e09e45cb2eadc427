#include "tools/commands/topic/topic_deleted.h"

#include <string.h>

#include "base/kafka_error.h"
#include "schema/list_deleted_topics.h"
#include "schema/purge_topic.h"
#include "schema/undelete_topic.h"
#include "tools/cli/output.h"
#include "tools/client/request.h"
#include "tools/query/risks.h"

const struct cli_option topic_undelete_options[] = {
    CLI_CLIENT_OPTIONS,
    {"as", 0, "NAME", "bring the topic back under another name"},
    {"id", 0, "ID", "which deleted topic of this name (default: the latest)"},
    CLI_UNASKED_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char topic_undelete_more[] =
    "Brokers keep a deleted topic for topic.delete.grace.ms. It returns with\n"
    "its records, configuration and group offsets.\n"
    "Examples:\n"
    "  flotilla topic list --deleted\n"
    "  flotilla topic undelete orders --as orders-old\n";
const char topic_delete_more[] =
    "If topic.delete.grace.ms is set, `flotilla topic undelete` can bring a\n"
    "topic back for that long. --now purges the topic that has the name or,\n"
    "if there is none, the deleted topics that had it.\n";

struct listing {
    struct arena answer;
    struct list_deleted_topics_response response;
};

static json_t *id_json(const struct uuid *id)
{
    char text[UUID_TEXT_SIZE];
    uuid_format(id, text);
    return json_string(text);
}

static void keep_only(struct list_deleted_topics_response *list,
                      const struct uuid *id)
{
    int n = 0;
    for (int i = 0; i < list->n_topics; i++) {
        if (memcmp(&list->topics[i].topic_id, id, sizeof *id) == 0) {
            list->topics[n++] = list->topics[i];
        }
    }
    list->n_topics = n;
    list->live_topic_id = (struct uuid){0};
}

/* Requests the deleted topics that match `name` and --id, or all of them if
 * `name` is NULL. The caller frees the response, even after a failure. */
static int request_list(const struct cli *cli, const char *name,
                        const char *failed, struct listing *out)
{
    const struct list_deleted_topics_request request = {wire_str_of(name)};
    const char *id_text = name == NULL ? NULL : cli_value(cli, "id", NULL);
    struct uuid id = {0};
    int status;
    if (id_text != NULL && !uuid_parse(id_text, &id)) {
        cli_usage(cli,
                  "--id %s is not a topic id. See `flotilla topic list "
                  "--deleted`.",
                  id_text);
    }
    *out = (struct listing){0};
    if (!client_meet(cli, &status)) {
        return status;
    }
    if (admin_broker_predates(cli, LEVEL_LINKS)) {
        return admin_rejected(
            cli, failed, KAFKA_UNSUPPORTED_VERSION,
            WIRE_STR(
                "the broker's release does not keep deleted topics. Upgrade "
                "all brokers, then run `flotilla cluster finalize`"));
    }
    if (!admin_call(cli, API_LIST_DELETED_TOPICS, 0, failed, &request,
                    &out->answer, &out->response, &status)) {
        return status;
    }
    int16_t error = out->response.error_code;
    if (error == KAFKA_REQUEST_TIMED_OUT) {
        return cli_fail(cli, EXIT_TIMED_OUT,
                        "%s: the controller is not responding. Check `flotilla "
                        "cluster health`.",
                        failed);
    }
    if (error != KAFKA_NONE) {
        return admin_rejected(cli, failed, error, WIRE_NULL_STR);
    }
    if (id_text != NULL) {
        keep_only(&out->response, &id);
    }
    return EXIT_DONE;
}

/* ---- list ---------------------------------------------------------------- */
static void print_list(const struct cli *cli,
                       const struct list_deleted_topics_response *list)
{
    static const struct output_column columns[] = {
        {"NAME", "topic", false, false},
        {"PARTITIONS", "partitions", true, false},
        {"DELETED", "deleted", false, false},
        {"KEPT-UNTIL", "kept_until", false, false},
        {"ID", "id", false, false},
        {0}};
    json_t *rows = json_array();
    for (int i = 0; i < list->n_topics; i++) {
        const struct list_deleted_topics_response_topic *t = &list->topics[i];
        json_array_append_new(
            rows,
            json_pack("{s:o, s:i, s:o, s:o, s:o}", "topic",
                      output_wire(t->name), "partitions", (int)t->partitions,
                      "deleted", output_time(t->deleted_ms), "kept_until",
                      output_time(t->purge_ms), "id", id_json(&t->topic_id)));
    }
    output_rows(cli, rows, columns);
    json_decref(rows);
}

int topic_list_deleted(const struct cli *cli)
{
    struct listing list;
    int status = request_list(cli, NULL, "Cannot list deleted topics", &list);
    if (status == EXIT_DONE) {
        print_list(cli, &list.response);
    }
    arena_free(&list.answer);
    return status;
}

/* ---- undelete ------------------------------------------------------------ */
static void print_undeleted(const struct cli *cli, const struct uuid *id,
                            const struct risk_preview *preview)
{
    const char *name = cli_argument(cli, 0);
    bool dry = cli_has(cli, "dry-run");
    if (cli_output(cli) == OUTPUT_JSON) {
        json_t *result = json_pack("{s:s, s:s, s:o, s:b}", "topic", name, "as",
                                   cli_value(cli, "as", name), "id",
                                   id_json(id), "undeleted", !dry);
        risks_attach(result, risks_of_change(preview, 0));
        output_json_new(result);
    } else {
        printf("%s %sundeleted%s%s\n", name, dry ? "would be " : "",
               cli_has(cli, "as") ? " as " : "", cli_value(cli, "as", ""));
    }
}

static struct wire_str explain(const struct undelete_topic_response *response)
{
    switch (response->error_code) {
        case KAFKA_TOPIC_ALREADY_EXISTS:
            return WIRE_STR(
                "another topic has that name. Choose a free name with --as");
        case KAFKA_TOPIC_AUTHORIZATION_FAILED:
            return WIRE_STR(
                "permission denied. The user needs READ on the old name and "
                "CREATE on the new one. With --as, it also needs DELETE on the "
                "old name");
        case KAFKA_UNKNOWN_TOPIC_ID:
            return WIRE_STR("it has been purged");
        default:
            return response->error_message;
    }
}

static int undelete(const struct cli *cli, const char *failed,
                    const struct uuid *id)
{
    const struct undelete_topic_request request = {
        .topic_id = *id,
        .new_name = wire_str_of(cli_value(cli, "as", cli_argument(cli, 0))),
        .validate_only = cli_has(cli, "dry-run"),
        .timeout_ms = client_timeout_ms(cli)};
    struct undelete_topic_response response;
    struct risk_preview preview = {0};
    int status;
    risks_add(&preview, PREVIEW_UNDELETE_TOPIC, cli_argument(cli, 0))
        ->new_name = request.new_name;
    risks_show(cli, &preview);
    if (admin_call(cli, API_UNDELETE_TOPIC, 0, failed, &request, NULL,
                   &response, &status)) {
        if (response.error_code == KAFKA_NONE) {
            print_undeleted(cli, id, &preview);
        } else {
            status = admin_rejected(cli, failed, response.error_code,
                                    explain(&response));
        }
    }
    risks_free(&preview);
    return status;
}

int topic_undelete_run(struct cli *cli)
{
    const char *name = cli_argument(cli, 0);
    char failed[320];
    struct listing list;
    cli_output(cli);
    cli_once(cli, "as");
    cli_once(cli, "id");
    snprintf(failed, sizeof failed, "Topic %s was not undeleted", name);
    int status = request_list(cli, name, failed, &list);
    int n = status == EXIT_DONE ? list.response.n_topics : -1;
    if (n == 0) {
        status = cli_fail(cli, EXIT_NOT_FOUND,
                          "%s: there is no such deleted topic. Topics are kept "
                          "for topic.delete.grace.ms, unless a disk runs low. "
                          "See `flotilla topic list --deleted`.",
                          failed);
    }
    if (n > 1) {
        cli_fail(cli, EXIT_DONE,
                 "%d deleted topics had the name %s; using the latest. Choose "
                 "another with --id.",
                 n, name);
    }
    if (n > 0) {
        status = undelete(cli, failed, &list.response.topics[n - 1].topic_id);
    }
    arena_free(&list.answer);
    return status;
}

/* ---- purge --------------------------------------------------------------- */
static int purge_id(const struct cli *cli, const char *failed,
                    const struct uuid *id, bool deleted)
{
    const struct purge_topic_request request = {
        .topic_id = *id,
        .only_if_deleted = deleted,
        .validate_only = cli_has(cli, "dry-run"),
        .timeout_ms = client_timeout_ms(cli)};
    struct purge_topic_response response;
    int status;
    if (admin_call(cli, API_PURGE_TOPIC, 0, failed, &request, NULL, &response,
                   &status) &&
        response.error_code != KAFKA_NONE &&
        response.error_code != KAFKA_UNKNOWN_TOPIC_ID) { /* already purged */
        status = admin_rejected(cli, failed, response.error_code,
                                response.error_message);
    }
    return status;
}

/* If a live topic has the name, only that topic is purged. It may have been
 * created automatically after a mistaken deletion, so the deleted topics of the
 * same name are kept. */
static int purge_listed(const struct cli *cli, const char *failed,
                        const struct list_deleted_topics_response *list)
{
    if (!uuid_is_zero(&list->live_topic_id)) {
        return purge_id(cli, failed, &list->live_topic_id, false);
    }
    if (list->n_topics == 0) {
        return cli_fail(cli, EXIT_NOT_FOUND,
                        "%s: there is no such topic. See `flotilla topic "
                        "list`, with and without --deleted.",
                        failed);
    }
    int status = EXIT_DONE;
    for (int i = 0; i < list->n_topics && status == EXIT_DONE; i++) {
        status = purge_id(cli, failed, &list->topics[i].topic_id, true);
    }
    return status;
}

static int purge_name(const struct cli *cli, const char *name)
{
    char failed[320];
    struct listing list;
    snprintf(failed, sizeof failed, "Topic %s was not purged", name);
    int status = request_list(cli, name, failed, &list);
    if (status == EXIT_DONE) {
        status = purge_listed(cli, failed, &list.response);
    }
    arena_free(&list.answer);
    return status;
}

int topic_purge(const struct cli *cli)
{
    json_t *rows = json_array();
    int status = EXIT_DONE;
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        const char *name = cli_argument(cli, i);
        int one = purge_name(cli, name);
        if (one == EXIT_DONE) {
            output_deleted(rows, "topic", name, !cli_has(cli, "dry-run"));
        } else {
            status = one;
        }
    }
    output_deletions(cli, rows, "topic");
    bool partly = status != EXIT_DONE && json_array_size(rows) > 0;
    json_decref(rows);
    return partly ? EXIT_PARTLY : status;
}
