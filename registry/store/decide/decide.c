#include "registry/store/decide.h"

#include <inttypes.h>

#include "base/assert.h"
#include "registry/store/decide/decide_impl.h"
#include "registry/store/settings.h"

bool decide_check_mode(struct decider *d)
{
    struct wire_str scope = d->write->subject;
    enum registry_mode mode = registry_mode_of(d->state, scope);
    if (mode != REGISTRY_READONLY && mode != REGISTRY_READONLY_OVERRIDE) {
        return true;
    }
    return DECIDE_FAIL(
        d, REGISTRY_NOT_PERMITTED,
        "%s is in read-only mode. To change it, set the mode to READWRITE.",
        scope.n == 0
            ? "The registry"
            : arena_printf(d->arena, "Subject '%.*s'", REGISTRY_STR(scope)));
}

bool decide_needs_level(struct decider *d, const char *what, int level)
{
    return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                       "%s needs feature level %d. Upgrade all brokers, then "
                       "run `flotilla cluster finalize`.",
                       what, level);
}

bool decide_check_upgraded(struct decider *d, const char *what)
{
    return !d->write->may_have_0_5 || decide_needs_level(d, what, 19);
}

static bool decide_skip(struct decider *d)
{
    json_out_object(&d->response, NULL);
    json_out_int(&d->response, "skipped", d->state->stats.unreadable);
    if (d->state->stats.unreadable > 0) {
        struct json_out value = {0};
        json_out_object(&value, NULL);
        (void)batch_skip_ids(d);
        batch_put(d, KEY_SKIP, WIRE_STR(""), &value);
    }
    return true;
}

static bool decide_operation(struct decider *d)
{
    switch (d->write->operation) {
        case REGISTRY_REGISTER:
            return decide_registration(d);
        case REGISTRY_DELETE_VERSION:
            return decide_delete_version(d);
        case REGISTRY_DELETE_SUBJECT:
            return decide_delete_subject(d);
        case REGISTRY_SET_CONFIG:
            return decide_set_config(d);
        case REGISTRY_DELETE_CONFIG:
            return decide_delete_setting(d, KEY_CONFIG);
        case REGISTRY_SET_MODE:
            return decide_set_mode(d);
        case REGISTRY_DELETE_MODE:
            return decide_delete_setting(d, KEY_MODE);
        case REGISTRY_SKIP_UNREADABLE:
            return decide_skip(d);
    }
    UNREACHABLE("no such operation");
}

static bool check_batch(struct decider *d)
{
    const struct registry_stats *stats = &d->state->stats;
    if (d->records.size > 0 && stats->unreadable > 0 &&
        d->write->operation != REGISTRY_SKIP_UNREADABLE) {
        return DECIDE_FAIL(
            d, REGISTRY_STORE_ERROR,
            "The registry is read-only, because the record at offset %" PRId64
            " of its topic is unreadable and may hide a schema id. Inspect the "
            "record, and then run `flotilla schema skip-unreadable`.",
            stats->first_unreadable_offset);
    }
    enum registry_operation operation = d->write->operation;
    int64_t most = d->write->bytes_max;
    if (d->records.size > 0 && most > 0 && stats->bytes > most &&
        (operation == REGISTRY_REGISTER || operation == REGISTRY_SET_CONFIG)) {
        return DECIDE_FAIL(d, REGISTRY_TOO_LARGE,
                           "The registry is full: its schemas take %" PRId64
                           " bytes of memory, and "
                           "schema.registry.max.bytes is %" PRId64
                           ". Permanently delete versions that no record uses, "
                           "or give all brokers more memory.",
                           stats->bytes, most);
    }
    return d->bytes <= LIMIT_REGISTRY_BATCH ||
           DECIDE_FAIL(d, REGISTRY_TOO_LARGE,
                       "The write needs %zu bytes in the registry's topic, but "
                       "the limit is %d.",
                       d->bytes, LIMIT_REGISTRY_BATCH);
}

void registry_decide(const struct registry_state *state,
                     struct registry_cache *cache, const struct uuid *lineage,
                     const struct registry_write *write, struct arena *arena,
                     struct registry_decision *out)
{
    struct decider d = {.state = state,
                        .cache = cache,
                        .lineage = lineage,
                        .write = write,
                        .arena = arena,
                        .out = out};
    *out = (struct registry_decision){0};
    if (decide_operation(&d) && check_batch(&d)) {
        const struct buffer *text = &d.response.text;
        json_out_end_all(&d.response);
        out->response = (struct wire_str){
            arena_copy(arena, text->data, text->size), (int32_t)text->size};
        out->records = arena_copy(arena, d.records.data, d.records.size);
        out->n_records = (int32_t)(d.records.size / sizeof *out->records);
    }
    ASSERT((out->error.code == REGISTRY_OK) == (out->response.n > 0));
    json_out_reset(&d.response);
    buffer_free(&d.records);
    registry_cache_unpin(cache);
}
