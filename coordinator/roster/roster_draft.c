/* Writes a roster's records, and removes members whose timers expire. */
#include <assert.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "coordinator/roster/roster.h"

static_assert(offsetof(struct share_group_metadata_value, epoch) == 0 &&
                  offsetof(struct streams_group_metadata_value, epoch) == 0,
              "ROSTER_EPOCH starts with the epoch");

void roster_draft_begin(struct roster_draft *d, const struct roster_type *type,
                        struct replicated_write *w,
                        const struct group_partition *gp, struct wire_str id)
{
    const struct roster *r = roster_find(gp, id, type);
    *d = (struct roster_draft){
        .type = type,
        .c = gp->c,
        .group = classic_group_find(gp, id),
        .roster = r,
        .group_id = id,
        .epoch = roster_epoch(r),
        .target_epoch = roster_target_epoch(r),
        .write = w,
    };
    arena_init(&d->scratch, 0);
    d->settings = roster_settings(
        gp->c, type, arena_printf(&d->scratch, "%.*s", (int)id.n, id.p));
}

void roster_draft_end(struct roster_draft *d)
{
    arena_free(&d->scratch);
}

static void encode_value(const struct roster_draft *d, enum roster_key key,
                         const void *value, struct wire_writer *out)
{
    wire_writer_init(out, 0);
    wire_write_i16(out, 0);
    codec_encode(d->type->records[key].value, out, value, 0);
}

void roster_put(struct roster_draft *d, enum roster_key key,
                struct wire_str member, const void *value)
{
    struct wire_writer k, v;
    ASSERT(d->group_id.n > 0 && (key < ROSTER_MEMBER || member.n > 0));
    wire_writer_init(&k, 0);
    wire_write_i16(&k, d->type->records[key].key_type);
    wire_write_string(&k, d->group_id, false, false);
    if (key >= ROSTER_MEMBER) {
        wire_write_string(&k, member, false, false);
    }
    if (value != NULL) {
        encode_value(d, key, value, &v);
    }
    records_add(replicated_records(d->write), env_wall_ms(d->c->options.env),
                &k, value == NULL ? NULL : &v);
}

bool roster_is_stored(struct roster_draft *d, enum roster_key key,
                      struct wire_str member, const void *value)
{
    const struct roster_member *m = roster_member(d->roster, member);
    if (d->roster == NULL || (key >= ROSTER_MEMBER && m == NULL)) {
        return false;
    }
    struct wire_bytes stored = key < ROSTER_MEMBER
                                   ? d->roster->records[key].encoded
                                   : roster_member_record(m, key)->encoded;
    struct wire_writer v;
    encode_value(d, key, value, &v);
    bool same = v.size == (size_t)stored.n;
    if (same) {
        void *bytes = arena_alloc(&d->scratch, v.size);
        wire_writer_copy(&v, bytes);
        same = memcmp(bytes, stored.p, v.size) == 0;
    }
    wire_writer_free(&v);
    return same;
}

bool roster_update(struct roster_draft *d, enum roster_key key,
                   struct wire_str member, const void *value)
{
    if (roster_is_stored(d, key, member, value)) {
        return false;
    }
    roster_put(d, key, member, value);
    return true;
}

/* Share groups and streams groups use the same format for this record. */
void roster_put_target_epoch(struct roster_draft *d)
{
    struct share_group_target_assignment_metadata_value value = {
        .assignment_epoch = d->epoch,
        .assignment_timestamp = env_wall_ms(d->c->options.env)};
    d->target_epoch = d->epoch;
    roster_put(d, ROSTER_TARGET_EPOCH, WIRE_NULL_STR, &value);
}

/* The assignment interval lets one assignment cover the changes of many
 * members, so a group with a single member does not wait. */
bool roster_assignment_waits(const struct roster_draft *d,
                             const struct roster_member *self)
{
    const struct roster *r = d->roster;
    return r != NULL && r->assigned_ms != 0 &&
           HASH_COUNT(r->members) > (self == NULL ? 0u : 1u) &&
           env_now_ms(d->c->options.env) - r->assigned_ms <
               (uint64_t)d->settings.assignment_interval_ms;
}

void roster_put_removal(struct roster_draft *d, struct wire_str member)
{
    int32_t *epoch =
        arena_copy(&d->scratch, d->roster->records[ROSTER_EPOCH].value,
                   d->type->records[ROSTER_EPOCH].value->body->size);
    *epoch = ++d->epoch;
    roster_put(d, ROSTER_CURRENT, member, NULL);
    roster_put(d, ROSTER_TARGET, member, NULL);
    roster_put(d, ROSTER_MEMBER, member, NULL);
    roster_put(d, ROSTER_EPOCH, WIRE_NULL_STR, epoch);
}

void roster_put_deletion(struct replicated_write *w, const struct roster *r)
{
    struct roster_draft d;
    ASSERT(r->members == NULL);
    roster_draft_begin(&d, r->type, w, r->group->owner,
                       bytes_text(&r->group->id));
    roster_put(&d, ROSTER_TARGET_EPOCH, WIRE_NULL_STR, NULL);
    roster_put(&d, ROSTER_TOPICS, WIRE_NULL_STR, NULL);
    roster_put(&d, ROSTER_EPOCH, WIRE_NULL_STR, NULL);
    roster_draft_end(&d);
}

/* ---- expiry -------------------------------------------------------------- */
struct removal {
    struct replicated_write write;
    const struct roster_type *type;
    struct bytes group, member;
};

/* Whether the member is still expired. A heartbeat may have restarted its
 * timers while the removal was queued. */
static bool is_expired(const struct roster_member *m)
{
    const struct roster_type *type = m->roster->type;
    return !env_timer_running(&m->session) ||
           (type->revocation_ms != NULL && type->revocation_ms(m) >= 0 &&
            !env_timer_running(&m->revocation));
}

static enum kafka_error removal_decide(struct replicated_write *w,
                                       const void *state)
{
    const struct removal *removal = w->arg;
    struct wire_str id = bytes_text(&removal->member);
    struct roster_draft d;
    roster_draft_begin(&d, removal->type, w, state,
                       bytes_text(&removal->group));
    const struct roster_member *m = roster_member(d.roster, id);
    if (m != NULL && is_expired(m)) {
        roster_put_removal(&d, id);
    }
    roster_draft_end(&d);
    return KAFKA_NONE;
}

static void removal_done(struct replicated_write *w, void *state)
{
    struct removal *removal = w->arg;
    struct roster_member *m = roster_member(
        roster_find(state, bytes_text(&removal->group), removal->type),
        bytes_text(&removal->member));
    if (m != NULL && !env_timer_running(&m->session)) {
        /* The removal failed. Restart the session timer, whose expiry retries
         * the removal. */
        roster_touch(m);
    }
    bytes_free(&removal->group);
    bytes_free(&removal->member);
    mem_free(removal);
}

void roster_member_expired(struct env_timer *timer)
{
    const struct roster_member *m = timer->arg;
    const struct classic_group *g = m->roster->group;
    struct removal *removal = mem_zalloc(sizeof *removal);
    log_info("coordinator", "removed a %s group member: %s group=%s member=%s",
             m->roster->type->name,
             timer == &m->session
                 ? "its session timed out"
                 : "it did not revoke its tasks within the rebalance timeout",
             LOG_VALUE(g->id.p), LOG_VALUE(m->id.p));
    removal->type = m->roster->type;
    bytes_set(&removal->group, g->id.p, g->id.n);
    bytes_set(&removal->member, m->id.p, m->id.n);
    removal->write = (struct replicated_write){
        .decide = removal_decide, .done = removal_done, .arg = removal};
    replicated_write(g->owner->c->log, g->owner->index, &removal->write);
}
