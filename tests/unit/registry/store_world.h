/* A schemas topic in memory, with the state that has applied it. */
#ifndef TESTS_UNIT_REGISTRY_STORE_WORLD_H
#define TESTS_UNIT_REGISTRY_STORE_WORLD_H

#include <check.h>

#include "registry/store/decide.h"
#include "registry/store/proposal.h"
#include "registry/store/schema.h"

struct logged {
    int64_t offset;
    struct registry_record record;
};

static struct {
    struct arena arena;
    struct buffer log; /* of struct logged */
    int64_t end;
    struct registry_state *state;
    struct registry_cache *cache;
    struct uuid lineage;
    int64_t bytes_max;
    struct registry_decision last;
} world;

#define TEXT(...) arena_printf(&world.arena, __VA_ARGS__)

static inline void world_open(void)
{
    memset(&world, 0, sizeof world);
    world.state = registry_state_new();
    world.cache = registry_cache_new(20000);
}

static inline void world_close(void)
{
    registry_state_release(world.state);
    registry_cache_free(world.cache);
    buffer_free(&world.log);
    arena_free(&world.arena);
}

/* Tests write ' for " and ` for \" to keep JSON readable. */
static inline struct wire_bytes quoted(const char *text)
{
    if (text == NULL) {
        return (struct wire_bytes){NULL, -1};
    }
    uint8_t *out = arena_zalloc(&world.arena, 2 * strlen(text) + 1);
    int32_t n = 0;
    for (; *text != '\0'; text++) {
        if (*text == '`') {
            out[n++] = '\\';
        }
        out[n++] = *text == '\'' || *text == '`' ? '"' : (uint8_t)*text;
    }
    return (struct wire_bytes){out, n};
}

static inline struct json_in json_of(const char *text)
{
    struct wire_bytes bytes = quoted(text);
    struct json_in json = {0};
    ck_assert(text == NULL ||
              json_in_parse(bytes.p, (size_t)bytes.n, &json, NULL));
    return json;
}

static inline void append_record(struct registry_record record)
{
    struct logged entry = {world.end++, record};
    buffer_append(&world.log, &entry, sizeof entry);
    registry_state_apply(world.state, entry.offset, record.key, record.value);
}

/* Appends another registry's record. */
static inline void append(const char *key, const char *value)
{
    append_record((struct registry_record){quoted(key), quoted(value)});
}

static inline enum registry_code submit(struct registry_write write)
{
    write.bytes_max = world.bytes_max;
    registry_decide(world.state, world.cache, &world.lineage, &write,
                    &world.arena, &world.last);
    if (world.last.n_records > 0 && world.last.reservation.id != 0) {
        for (int32_t i = 0; i < world.last.n_reserving_records; i++) {
            append_record(world.last.reserving_records[i]);
        }
        write.reserved = world.last.reservation;
        registry_decide(world.state, world.cache, &world.lineage, &write,
                        &world.arena, &world.last);
        ck_assert_int_eq(world.last.id, write.reserved.id);
        ck_assert_int_eq(world.last.reservation.id, 0);
    }
    for (int32_t i = 0; i < world.last.n_records; i++) {
        append_record(world.last.records[i]);
    }
    return world.last.error.code;
}

static inline enum registry_code send_body(enum registry_operation operation,
                                           const char *subject,
                                           const char *body)
{
    return submit((struct registry_write){.operation = operation,
                                          .subject = wire_str_of(subject),
                                          .body = json_of(body),
                                          .force = true});
}

/* Returns the id, or the negated error code. */
static inline int post(const char *subject, const char *body)
{
    enum registry_code code = send_body(REGISTRY_REGISTER, subject, body);
    return code != REGISTRY_OK ? -(int)code : world.last.id;
}

/* Version 0 means the whole subject. */
static inline enum registry_code drop(const char *subject, int32_t version,
                                      bool permanent)
{
    return submit((struct registry_write){
        .operation =
            version != 0 ? REGISTRY_DELETE_VERSION : REGISTRY_DELETE_SUBJECT,
        .subject = wire_str_of(subject),
        .version = version,
        .permanent = permanent});
}

/* The n-th of many compatible schemas, as the member of a request. */
static inline const char *schema(int n)
{
    return TEXT(
        "'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`f%d`,"
        "`type`:`int`,`default`:0}]}'",
        n);
}

static inline const char *body(int n)
{
    return TEXT("{%s}", schema(n));
}

static inline const struct registry_version *version_of(const char *subject,
                                                        int32_t version)
{
    return registry_find(world.state, wire_str_of(subject), version, true);
}

static inline bool is_superseded(const struct logged *log, size_t i, size_t n)
{
    struct wire_bytes key = log[i].record.key;
    for (size_t j = i + 1; j < n; j++) {
        if (log[j].record.key.n == key.n &&
            memcmp(log[j].record.key.p, key.p, (size_t)key.n) == 0) {
            return true;
        }
    }
    return false;
}

/* Compacts the records before `end`, with their tombstones, and restarts. */
static inline void compact_before(int64_t end)
{
    struct logged *log = (void *)world.log.data;
    size_t n = world.log.size / sizeof *log, kept = 0;
    registry_state_release(world.state);
    world.state = registry_state_new();
    for (size_t i = 0; i < n; i++) {
        if (log[i].offset >= end ||
            (log[i].record.value.n >= 0 && !is_superseded(log, i, n))) {
            registry_state_apply(world.state, log[i].offset, log[i].record.key,
                                 log[i].record.value);
            log[kept++] = log[i];
        }
    }
    world.log.size = kept * sizeof *log;
}

static inline void compact(void)
{
    compact_before(world.end);
}

#endif
