#include "partition/mirror/mirror_replica.h"

#include "partition/partition_impl.h"

static void step(struct mirror_log *log, const struct group_entry *entry,
                 kafka_offset end)
{
    struct mirror_entry change;
    struct batch_header h;
    if (entry->type == ENTRY_CONTROL &&
        control_read_mirror(entry->payload, entry->size, &change)) {
        mirror_log_step(log, &change, end);
    } else if (entry->type == ENTRY_DATA &&
               log->phase == MIRROR_PHASE_COPYING &&
               batch_header_read(entry->payload, entry->size, &h) == ERR_OK) {
        log->last_epoch = h.leader_epoch;
    }
}

void mirror_restore(struct partition *p, const struct mirror_log *flushed)
{
    p->mirror.appended = p->mirror.applied = *flushed;
}

void mirror_appended(struct partition *p, const struct group_entry *entry)
{
    struct mirror_log *log = &p->mirror.appended;
    bool was_copying = mirror_is_copying(&p->mirror);
    step(log, entry, p->log.end);
    if (!mirror_is_copying(&p->mirror)) {
        epochs_append(&p->log.epochs, (int32_t)entry->term.v, entry->index,
                      p->log.end);
    } else if (!was_copying) {
        epochs_drop_empty_tail(&p->log.epochs, p->log.end);
    } else if (entry->type == ENTRY_DATA &&
               log->last_epoch > epochs_newest(&p->log.epochs)) {
        epochs_append(&p->log.epochs, log->last_epoch, entry->index,
                      p->log.end);
    }
}

void mirror_applied(struct partition *p, const struct group_entry *entry)
{
    step(&p->mirror.applied, entry, p->log.high_watermark);
}

void mirror_truncated(struct partition *p)
{
    if (p->mirror.appended.phase == MIRROR_PHASE_NONE) {
        return;
    }
    p->mirror.appended = p->mirror.applied;
    for (uint32_t i =
             ring_find(&p->log.ring, (log_index){p->log.applied.v + 1});
         i < ring_count(&p->log.ring); i++) {
        struct group_entry entry = ring_view(p, i);
        step(&p->mirror.appended, &entry,
             ring_at(&p->log.ring, i)->base_offset);
    }
}

enum mirror_goal mirror_goal(const struct partition *p)
{
    const struct mirror_log *log = &p->mirror.appended;
    const struct mirror_config *config = &p->config.mirror;
    if (log->phase == MIRROR_PHASE_NONE ||
        (config->goal != MIRROR_GOAL_NONE && config->version >= log->version)) {
        return config->goal;
    }
    return log->phase == MIRROR_PHASE_COPYING ? MIRROR_GOAL_COPY
                                              : MIRROR_GOAL_END;
}

enum kafka_error mirror_check_write(const struct partition *p)
{
    enum mirror_goal goal = mirror_goal(p);
    bool ended = p->mirror.applied.phase == MIRROR_PHASE_ENDED &&
                 p->mirror.appended.phase == MIRROR_PHASE_ENDED;
    if (goal == MIRROR_GOAL_COPY) {
        return KAFKA_POLICY_VIOLATION;
    }
    return goal == MIRROR_GOAL_END && !ended ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                             : KAFKA_NONE;
}

bool partition_epoch_end(const struct partition *p, int32_t epoch,
                         int32_t *found, kafka_offset *end)
{
    int32_t newest = epochs_newest(&p->log.epochs);
    if (mirror_is_copying(&p->mirror) && epoch > newest &&
        epoch <= p->leadership.epoch) {
        *found = newest >= 0 ? newest : epoch;
        *end = p->log.end;
        return true;
    }
    return epochs_end(&p->log.epochs, epoch, p->log.start, p->log.end, found,
                      end);
}

int32_t partition_epoch_at(const struct partition *p, kafka_offset offset)
{
    return epochs_at(&p->log.epochs, offset);
}

struct mirror_position partition_mirror_position(const struct partition *p)
{
    const struct mirror_replica *m = &p->mirror;
    return (struct mirror_position){
        .phase = m->applied.phase,
        .end = p->log.end,
        .last_epoch = m->appended.phase == MIRROR_PHASE_NONE
                          ? -1
                          : m->appended.last_epoch,
        .fork = {m->applied.phase >= MIRROR_PHASE_ENDING ? m->applied.fork.v
                                                         : -1},
        .skipped = m->applied.skipped,
        .skipped_to = m->applied.skipped_to,
        .open_transactions = producers_open_count(p->producers),
    };
}

struct mirror_health partition_mirror_health(const struct partition *p)
{
    return p->mirror.appended.health;
}

int64_t partition_delete_retention_ms(const struct partition *p)
{
    return p->config.delete_retention_ms;
}

bool partition_is_compacted(const struct partition *p)
{
    return p->config.cleanup_compact ||
           segments_compacted(&p->segments).v > p->log.start.v;
}
