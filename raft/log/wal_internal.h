/* The WAL's internals, private to this folder. struct wal holds the WAL's
 * identity, options and life cycle, and embeds the state of each module.
 * Only a module's own source file touches that state; the others call the
 * functions in its header. */
#ifndef RAFT_LOG_WAL_INTERNAL_H
#define RAFT_LOG_WAL_INTERNAL_H

#include "base/mem.h"
#include "raft/log/wal.h"
#include "raft/log/wal_buffer.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/erase/wal_erase.h"
#include "raft/log/wal_file.h"
#include "raft/log/wal_pins.h"
#include "raft/log/wal_receipt.h"
#include "raft/log/wal_relog.h"
#include "raft/log/wal_reserve.h"
#include "raft/log/watch/wal_watch.h"
#include "raft/log/wal_tails.h"
#include "raft/log/wal_writer.h"
#include "raft/log/wal_zero_fill.h"

enum wal_life {
    WAL_OPEN,
    WAL_ENDED, /* nothing is appended any more */
    WAL_CLOSING
};

struct wal {
    struct env *env;
    char dir[512];
    struct wal_options options;
    struct wal_ops ops;
    void *arg;

    uint64_t log_id, made_ms;
    bool is_new;
    bool lacks; /* records that may have been creations are gone */
    uint32_t entry_bytes_max;
    uint32_t files_max;

    struct wal_groups groups; /* wal_pins.h */
    struct wal_files files;
    struct wal_zero_fill zero_fill;
    struct wal_buffer buffer;
    struct wal_reservations reserved;
    struct wal_relog relog;
    struct wal_tails tails;
    struct wal_writer writer;
    struct wal_bypass bypass;
    struct wal_receipts receipts;
    struct wal_watch watch;
    struct wal_erase erase;

    struct env_deferred turn;
    struct wal_recovered_group *recovered;
    size_t n_recovered;

    enum wal_life life;
    struct env_deferred close_step;
    void (*closed)(void *arg);
    void *closed_arg;
};

static inline uint64_t wal_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* wal.c */
void wal_turn_defer(struct wal *wal);
void wal_close_step(struct wal *wal);
void wal_free(struct wal *wal);

/* wal_recover.c */
enum err wal_recover(struct wal *wal, wal_settled_fn settled);

#endif
