#include "metadata/security/audit.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/log/log_quote.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/security/audit_acl.h"

const char *const audit_action_names[AUDIT_ACTION_COUNT] = {
    [AUDIT_TRIM] = "trim",
    [AUDIT_DELETE_GROUP] = "delete-group",
    [AUDIT_DELETE_OFFSETS] = "delete-offsets",
    [AUDIT_ABORT] = "abort-txn",
    [AUDIT_COMMIT] = "commit-txn",
    [AUDIT_ELECT] = "elect",
    [AUDIT_MOVE_DIR] = "move-dir",
    [AUDIT_BACKUP] = "backup",
    [AUDIT_RESTORE] = "restore",
    [AUDIT_HOLD_COMMITS] = "hold-commits",
    [AUDIT_BACKUP_DONE] = "backup-done",
    [AUDIT_WARNING] = "warning"};

/* The reserved shares of both limits, in percent. The classes divide one log,
 * so that every release can load a snapshot without evicting events. */
static const int reserved_percent[AUDIT_CLASS_COUNT] = {
    [AUDIT_CLASS_ACCESS] = 40,
    [AUDIT_CLASS_TOKENS] = 10,
    [AUDIT_CLASS_QUOTAS] = 5,
    [AUDIT_CLASS_CLUSTER] = 10,
    [AUDIT_CLASS_TOPICS] = 20};

static size_t text_bytes(const char *text)
{
    return text == NULL ? 0 : strlen(text) + 1;
}

/* Copies a text into the memory after the event. */
static const char *text_keep(char **to, const char *text)
{
    size_t n = text_bytes(text);
    char *at = *to;
    if (n == 0) {
        return NULL;
    }
    memcpy(at, text, n);
    *to += n;
    return at;
}

static void drop(struct audit *audit, struct audit_event *e)
{
    ASSERT(audit->n > 0 && audit->bytes >= e->bytes);
    struct audit_class_events *own = &audit->classes[e->class_id];
    ASSERT(own->n > 0 && own->bytes >= e->bytes);
    DL_DELETE2(own->list, e, prev_in_class, next_in_class);
    own->n--;
    own->bytes -= e->bytes;
    if (e == audit->last_backup) {
        audit->last_backup = NULL;
    }
    DL_DELETE(audit->list, e);
    audit->n--;
    audit->bytes -= e->bytes;
    mem_free(e);
}

void audit_drop_oldest(struct audit *audit)
{
    drop(audit, audit->list);
}

static bool is_reported(const char *action)
{
    for (int i = 0; i < AUDIT_ACTION_COUNT; i++) {
        if (strcmp(action, audit_action_names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static enum audit_class class_of(const struct audit_texts *t)
{
    if (is_reported(t->action) || starts_with(t->resource, "subject:")) {
        return AUDIT_CLASS_REPORTED;
    }
    if (strcmp(t->action, AUDIT_ACL_ADDED) == 0 ||
        strcmp(t->action, AUDIT_ACL_REMOVED) == 0 ||
        starts_with(t->resource, "user:")) {
        return AUDIT_CLASS_ACCESS;
    }
    if (starts_with(t->resource, "token:")) {
        return AUDIT_CLASS_TOKENS;
    }
    if (starts_with(t->resource, "quota:")) {
        return AUDIT_CLASS_QUOTAS;
    }
    bool routine = (starts_with(t->resource, "topic:") &&
                    strcmp(t->action, "force-recover") != 0) ||
                   starts_with(t->resource, "group:");
    return routine ? AUDIT_CLASS_TOPICS : AUDIT_CLASS_CLUSTER;
}

static bool repeats(const struct audit_texts *a, const struct audit_texts *b)
{
    return strcmp(a->resource, b->resource) == 0 &&
           strcmp(a->action, b->action) == 0 && a->user != NULL &&
           b->user != NULL && strcmp(a->user, b->user) == 0;
}

/* Evicts the most repeated events first. Kafka Streams trims its topics twice a
 * minute, which must not push out other changes or one-time actions. */
static void limit_reported(struct audit *audit, const struct audit_event *added)
{
    struct audit_class_events *reported = &audit->classes[AUDIT_CLASS_REPORTED];
    struct audit_event *e;
    DL_FOREACH2(reported->list, e, next_in_class)
    {
        e->n_repeated += e != added && repeats(&e->texts, &added->texts);
    }
    while (reported->n > LIMIT_AUDIT_REPORTED ||
           reported->bytes > LIMIT_AUDIT_REPORTED_BYTES) {
        struct audit_event *most = reported->list;
        most = most == audit->last_backup ? most->next_in_class : most;
        DL_FOREACH2(reported->list, e, next_in_class)
        {
            most = e->n_repeated > most->n_repeated ? e : most;
        }
        drop(audit, most);
    }
}

static bool exceeds_share(const struct audit_class_events *events, int percent)
{
    return events->n * 100 > LIMIT_AUDIT_EVENTS * percent ||
           events->bytes * 100 > LIMIT_AUDIT_BYTES * (size_t)percent;
}

static struct audit_event *next_to_evict(const struct audit *audit)
{
    struct audit_event *oldest = NULL;
    for (int i = 0; i < AUDIT_CLASS_COUNT; i++) {
        struct audit_event *e = audit->classes[i].list;
        e = e != NULL && e == audit->last_backup ? e->next_in_class : e;
        if (e != NULL &&
            exceeds_share(&audit->classes[i], reserved_percent[i]) &&
            (oldest == NULL || e->index < oldest->index)) {
            oldest = e;
        }
    }
    /* No class exceeds its share only if the last backup's event is huge. */
    return oldest != NULL                      ? oldest
           : audit->list == audit->last_backup ? audit->list->next
                                               : audit->list;
}

void audit_add(struct audit *audit, uint64_t index, int64_t at_ms,
               const struct audit_texts *t)
{
    ASSERT(t->action != NULL && t->resource != NULL && t->detail != NULL);
    size_t bytes = sizeof(struct audit_event) + text_bytes(t->user) +
                   text_bytes(t->address) + text_bytes(t->action) +
                   text_bytes(t->resource) + text_bytes(t->detail);
    struct audit_event *e = mem_zalloc(bytes);
    char *to = (char *)(e + 1);
    e->index = index;
    e->at_ms = at_ms;
    e->bytes = bytes;
    e->class_id = class_of(t);
    e->texts = (struct audit_texts){.user = text_keep(&to, t->user),
                                    .address = text_keep(&to, t->address),
                                    .action = text_keep(&to, t->action),
                                    .resource = text_keep(&to, t->resource),
                                    .detail = text_keep(&to, t->detail)};
    ASSERT(to == (char *)e + bytes);
    DL_APPEND(audit->list, e);
    audit->n++;
    audit->bytes += bytes;
    struct audit_class_events *own = &audit->classes[e->class_id];
    DL_APPEND2(own->list, e, prev_in_class, next_in_class);
    own->n++;
    own->bytes += bytes;
    if (strcmp(t->action, audit_action_names[AUDIT_BACKUP_DONE]) == 0) {
        audit->last_backup = e;
    }
    if (e->class_id == AUDIT_CLASS_REPORTED) {
        limit_reported(audit, e);
    }
    while (audit->n > LIMIT_AUDIT_EVENTS ||
           (audit->bytes > LIMIT_AUDIT_BYTES && audit->n > 1)) {
        drop(audit, next_to_evict(audit));
    }
}

int64_t audit_acls_complete_since(const struct audit *audit)
{
    const struct audit_class_events *own = &audit->classes[AUDIT_CLASS_ACCESS];
    /* A class that has lost events remains close to its share. */
    if (exceeds_share(own, reserved_percent[AUDIT_CLASS_ACCESS] / 2)) {
        return own->list->at_ms;
    }
    /* Only an earlier release can have evicted ACL events. It evicted the
     * oldest events first, except for those of backups. */
    const struct audit_event *first = audit->list;
    while (first != NULL && first->next != NULL &&
           strcmp(first->texts.action, audit_action_names[AUDIT_BACKUP_DONE]) ==
               0) {
        first = first->next;
    }
    return first != NULL ? first->at_ms : 0;
}

void audit_clear(struct audit *audit)
{
    while (audit->list != NULL) {
        audit_drop_oldest(audit);
    }
    ASSERT(audit->n == 0 && audit->bytes == 0);
}

void audit_trim_partial_character(char *text)
{
    size_t n = strlen(text);
    if (n < LIMIT_AUDIT_TEXT) {
        return;
    }
    while (n > 0 && ((unsigned char)text[n - 1] & 0xc0) == 0x80) {
        n--;
    }
    if (n > 0 && (unsigned char)text[n - 1] >= 0xc0) {
        n--;
    }
    text[n] = '\0';
}

struct audit_texts audit_name_roles(struct audit_texts t, struct arena *arena)
{
    static const char role[] = "user:Role:", before[] = "allow ",
                      after[] = " all from *";
    bool added = strcmp(t.action, AUDIT_ACL_ADDED) == 0;
    int n = (int)strlen(t.detail) - (int)(strlen(before) + strlen(after));
    if ((added || strcmp(t.action, AUDIT_ACL_REMOVED) == 0) && n > 0 &&
        starts_with(t.resource, role) && starts_with(t.detail, before) &&
        strcmp(t.detail + strlen(before) + n, after) == 0) {
        t.action = added ? "add-member" : "remove-member";
        t.resource = arena_printf(arena, AUDIT_ROLE_PREFIX "%s",
                                  t.resource + strlen(role));
        t.detail = arena_printf(arena, "%.*s", n, t.detail + strlen(before));
    }
    return t;
}

/* ---- the log ------------------------------------------------------------- */
void audit_quote(const char *text, size_t size, char out[AUDIT_QUOTED])
{
    log_quote(text, size, out, AUDIT_QUOTED);
}

static void quote(const char *text, char out[AUDIT_QUOTED])
{
    audit_quote(text, text == NULL ? 0 : strlen(text), out);
}

void audit_log_one(const char *what, const struct audit_texts *t)
{
    char user[AUDIT_QUOTED], resource[AUDIT_QUOTED], detail[AUDIT_QUOTED];
    quote(t->user, user);
    quote(t->resource, resource);
    quote(t->detail, detail);
    log_info("audit", "%s%s resource=%s detail=%s user=%s from=%s", what,
             t->action, resource, detail, user,
             t->address == NULL ? "-" : t->address);
}

void audit_log(const struct audit *audit, uint64_t index)
{
    const struct audit_event *e =
        audit->list == NULL ? NULL : audit->list->prev;
    while (e != NULL && e->index == index && e != audit->list) {
        e = e->prev;
    }
    if (e != NULL && e->index != index) {
        e = e->next;
    }
    for (; e != NULL; e = e->next) {
        struct arena arena = {0};
        const struct audit_texts texts = audit_name_roles(e->texts, &arena);
        audit_log_one("", &texts);
        arena_free(&arena);
    }
}
