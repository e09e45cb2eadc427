#include "tools/query/risks.h"

#include <ctype.h>
#include <sys/param.h>
#include <unistd.h>

#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/query/preview.h"

#define NAMES_SHOWN 100 /* in one warning */
#define CLIENTS_SHOWN 20

/* ---- presenting ---------------------------------------------------------- */
static json_t *row_of(const char *resource, const char *name,
                      const struct risk *r)
{
    return json_pack("{s:s, s:s, s:o, s:s?, s:o}", "kind",
                     risk_kind_name(r->kind), "resource", resource, "name",
                     output_text(name), "key", r->key, "message",
                     output_text(r->message));
}

void risks_append(json_t *rows, const char *resource, const char *name,
                  const struct risks *risks)
{
    for (const struct risk *r = risks->first; r != NULL; r = r->next) {
        json_array_append_new(rows, row_of(resource, name, r));
    }
}

/* Clients choose their ids and the names of their groups. Such a name must not
 * add a line of its own, or bytes that are not text. */
static const char *one_line(struct arena *arena, const char *text)
{
    json_t *checked = json_string(text); /* NULL unless it is UTF-8 */
    char *out = arena_zalloc(arena, 4 * strlen(text) + 1), *at = out;
    for (; *text != '\0'; text++) {
        unsigned char c = (unsigned char)*text;
        if (c < ' ' || (c >= 0x80 && checked == NULL)) {
            at += snprintf(at, 5, "\\x%02x", c);
        } else {
            *at++ = *text;
        }
    }
    json_decref(checked);
    return out;
}

/* `rows` have the same message. One about jobs names its group and topic, and
 * one about a role names the role. */
static void warn(const struct cli *cli, const json_t *rows)
{
    const json_t *first = json_array_get(rows, 0);
    size_t n = json_array_size(rows);
    struct arena arena = {0};
    const char *subject = "";
    if (!row_is(first, "name", "") && !row_is(first, "kind", "jobs") &&
        !row_is(first, "resource", "acl") &&
        !row_is(first, "resource", "role")) {
        const char *noun = row_text(first, "resource");
        subject = arena_printf(&arena, "%c%s%s", toupper((unsigned char)*noun),
                               noun + 1, n > 1 ? "s" : "");
        for (size_t i = 0; i < MIN(n, NAMES_SHOWN); i++) {
            subject = arena_printf(&arena, "%s%s %s", subject, i > 0 ? "," : "",
                                   row_text(json_array_get(rows, i), "name"));
        }
        subject = n > NAMES_SHOWN
                      ? arena_printf(&arena,
                                     "%s and %zu more (see -o json): ", subject,
                                     n - NAMES_SHOWN)
                      : arena_printf(&arena, "%s: ", subject);
    }
    cli_fail(cli, EXIT_DONE, "Warning: %s%s", one_line(&arena, subject),
             one_line(&arena, row_text(first, "message")));
    arena_free(&arena);
}

void risks_warn(const struct cli *cli, const json_t *rows)
{
    const char *message;
    json_t *by_message = json_object(), *same;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        message = row_text(row, "message");
        if (json_object_get(by_message, message) == NULL) {
            json_object_set_new(by_message, message, json_array());
        }
        same = json_object_get(by_message, message);
        /* The partitions of a topic follow each other. */
        if (!json_equal(json_array_get(same, json_array_size(same) - 1), row)) {
            json_array_append(same, row);
        }
    }
    json_object_foreach(by_message, message, same)
    {
        warn(cli, same);
    }
    json_decref(by_message);
}

void risks_attach(json_t *result, json_t *rows)
{
    if (json_array_size(rows) > 0) {
        json_object_set(result, "risks", rows);
    }
    json_decref(rows);
}

static json_t *row_of_wire(const struct preview_changes_response_risk *r)
{
    bool of_acl = wire_str_is(r->resource, "acl"); /* its row names the ACL */
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "kind", output_wire(r->kind),
                     "resource", output_wire(r->resource), "name",
                     of_acl ? json_string("") : output_wire(r->name), "key",
                     output_wire(r->key), "message", output_wire(r->message));
}

static size_t count(const struct risk_preview *p)
{
    return p->changes.size / sizeof(struct preview_changes_request_change);
}

static struct preview_changes_request_change *change_at(
    const struct risk_preview *p, size_t index)
{
    return (struct preview_changes_request_change *)(void *)p->changes.data +
           index;
}

json_t *risks_of_change(const struct risk_preview *p, size_t index)
{
    json_t *rows = json_array();
    for (int i = 0; p->results != NULL && i < p->results[index].n_risks; i++) {
        json_array_append_new(rows, row_of_wire(&p->results[index].risks[i]));
    }
    return rows;
}

json_t *risks_of_partition(const struct risk_preview *p, size_t index,
                           const char *topic, int32_t partition)
{
    json_t *rows = json_array();
    for (int i = 0; p->results != NULL && i < p->results[index].n_partitions;
         i++) {
        const struct preview_changes_response_partition *one =
            &p->results[index].partitions[i];
        if (one->partition_index == partition &&
            wire_str_is(one->topic, topic)) {
            json_array_append_new(rows, row_of_wire(&one->risk));
        }
    }
    return rows;
}

void risks_attach_clients(json_t *row,
                          const struct preview_changes_response_result *result)
{
    if (result == NULL || result->n_clients == 0) {
        return;
    }
    json_t *clients = json_array();
    for (int i = 0; i < result->n_clients; i++) {
        const struct preview_changes_response_client *c = &result->clients[i];
        json_array_append_new(
            clients,
            json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:I}", "topic",
                      output_wire(c->topic), "role", output_wire(c->role),
                      "user", output_wire(c->user), "client_id",
                      output_wire(c->client_id), "host", output_wire(c->host),
                      "library",
                      c->library.n > 0 ? output_wire(c->library) : json_null(),
                      "idle_ms", (json_int_t)c->idle_ms));
    }
    json_object_set_new(row, "clients", clients);
    if (result->more_clients > 0) {
        row_set_number(row, "more_clients", result->more_clients);
    }
}

/* Without clients, it mentions a gap only to a user who is about to decide. */
static void show_clients(const struct cli *cli,
                         const struct preview_changes_response *r,
                         struct risk_preview *p)
{
    struct arena *arena = &p->arena;
    int shown = 0, total = 0;
    for (int i = 0; i < r->n_results; i++) {
        total += r->results[i].n_clients + r->results[i].more_clients;
        for (int k = 0; k < r->results[i].n_clients && shown < CLIENTS_SHOWN;
             k++, shown++) {
            const struct preview_changes_response_client *c =
                &r->results[i].clients[k];
            char age[QUANTITY_AGE_SIZE];
            cli_fail(cli, EXIT_DONE,
                     "Affected client: %s of user %s at %s (topic %s, %s, last "
                     "seen %s).",
                     one_line(arena, client_text(arena, c->client_id)),
                     one_line(arena, client_text(arena, c->user)),
                     client_text(arena, c->host), client_text(arena, c->topic),
                     client_text(arena, c->role),
                     quantity_ago(c->idle_ms, age));
        }
    }
    if (total > shown) {
        cli_fail(cli, EXIT_DONE,
                 "%d more clients are affected. See `flotilla topic clients`.",
                 total - shown);
    }
    bool is_read = total > 0 || cli_has(cli, "dry-run") ||
                   (!cli_has(cli, "yes") && isatty(STDIN_FILENO));
    if (is_read && r->clients_gap.n > 0 && !p->showed_clients_gap) {
        p->showed_clients_gap = true;
        cli_fail(cli, EXIT_DONE, "%s", client_text(arena, r->clients_gap));
    }
}

int risks_report_deletions(const struct cli *cli, const struct risk_preview *p,
                           const char *kind,
                           int (*run)(const struct cli *cli, json_t *rows))
{
    json_t *rows = json_array();
    int status = run(cli, rows);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        for (size_t k = 0; k < count(p); k++) {
            if (wire_str_is(change_at(p, k)->name, row_text(row, kind))) {
                risks_attach(row, risks_of_change(p, k));
                risks_attach_clients(
                    row, p->results != NULL ? &p->results[k] : NULL);
            }
        }
    }
    output_deletions(cli, rows, kind);
    json_decref(rows);
    return status;
}

/* ---- previewing ---------------------------------------------------------- */
struct preview_changes_request_change *risks_add(
    struct risk_preview *p, enum preview_operation operation, const char *name)
{
    const struct preview_changes_request_change change = {
        .operation = wire_str_of(preview_operation_info(operation)->name),
        .name = wire_str_of(name)};
    buffer_append(&p->changes, &change, sizeof change);
    return change_at(p, count(p) - 1);
}

void risks_add_acl(struct risk_preview *p, enum preview_operation operation,
                   const struct acl *acl)
{
    const struct preview_changes_request_acl copy = {
        .resource_type = (int8_t)acl->resource,
        .resource_name = wire_str_of(acl->name),
        .resource_pattern_type = (int8_t)acl->pattern,
        .principal = wire_str_of(acl->principal),
        .host = wire_str_of(acl->host),
        .operation = (int8_t)acl->operation,
        .permission_type = (int8_t)acl->permission};
    risks_add(p, operation, "")->acl =
        arena_copy(&p->arena, &copy, sizeof copy);
}

void risks_limit(struct risk_preview *p,
                 struct preview_changes_request_change *change,
                 const struct offset_list *list)
{
    change->n_partitions = list->n;
    change->partitions =
        arena_array(&p->arena, (size_t)list->n, sizeof *change->partitions);
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *one = &list->items[i];
        change->partitions[i] = (struct preview_changes_request_partition){
            .topic = wire_str_of(arena_strdup(&p->arena, one->topic)),
            .partition_index = one->partition,
            .offset = one->error == KAFKA_NONE ? one->offset : -1};
    }
}

void risks_preview(const struct cli *cli, struct risk_preview *p)
{
    if (count(p) == 0) {
        return;
    }
    const struct preview_changes_request in = {
        .timeout_ms = client_timeout_ms(cli) / 4 + 1,
        .include_clients = true,
        .changes = change_at(p, 0),
        .n_changes = (int32_t)count(p)};
    const struct preview_changes_response *out =
        preview_query(cli, &in, &p->arena);
    for (int i = 0; i < out->n_gaps; i++) {
        cli_fail(cli, EXIT_DONE, "Warning: %s",
                 client_text(&p->arena, out->gaps[i]));
    }
    show_clients(cli, out, p);
    p->results = out->results;
}

json_t *risks_of_all(const struct risk_preview *p)
{
    json_t *all = json_array();
    for (size_t i = 0; i < count(p); i++) {
        json_t *rows = risks_of_change(p, i);
        json_array_extend(all, rows);
        json_decref(rows);
    }
    return all;
}

void risks_show(const struct cli *cli, struct risk_preview *p)
{
    risks_preview(cli, p);
    json_t *all = risks_of_all(p);
    risks_warn(cli, all);
    json_decref(all);
}

bool risks_are_needed(const struct cli *cli, int *status)
{
    *status = EXIT_DONE;
    return (cli_has(cli, "yes") || cli_has(cli, "dry-run") ||
            isatty(STDIN_FILENO)) &&
           client_meet(cli, status);
}

void risks_free(struct risk_preview *p)
{
    buffer_free(&p->changes);
    arena_free(&p->arena);
    p->results = NULL;
}
