/* What the copying of consumer groups' and share groups' offsets has in common.
 */
#ifndef NET_LINKS_SYNC_OFFSETS_H
#define NET_LINKS_SYNC_OFFSETS_H

#include "net/links/sync_impl.h"

struct sync_offset {
    const struct sync_partition *partition;
    struct group_position source, wanted;
    struct wire_str metadata;
    int64_t local; /* -1: none */
    bool commits;
    bool assumed; /* the source did not list this share-partition */
};

struct sync_group {
    struct wire_str id;
    node_id coordinator; /* on the source */
    bool is_share, has_members;
    bool blocks;                 /* a promotion needs the commit */
    bool differs;                /* the commit is more than a refresh */
    struct sync_offset *offsets; /* sorted by topic and partition */
    int n_offsets;
};

struct synced_offset {
    uint64_t key;        /* offset_key */
    int64_t offset;      /* -1: none yet */
    int64_t sent;        /* of the last commit, whose outcome may be unknown */
    uint64_t refresh_ms; /* 0: no commit has succeeded */
    uint64_t round;      /* the last one that compared it */
    UT_hash_handle hh;
};

/* ---- sync_offsets.c ---- */
/* False, with a notice: the round has no memory for `n` more offsets. */
bool offsets_reserve(struct survey *s, const struct sync_group *g, int n);
void offsets_sort(struct sync_group *g);
/* NULL if the group has none there, or if `t` is NULL. */
struct sync_offset *offsets_find(const struct sync_group *g,
                                 struct sync_topic *t, int32_t index);
/* Writes those that need it. Their `local` must be set. */
void offsets_write(struct survey *s, struct sync_group *g);
void offsets_note_written(struct survey *s, const struct sync_group *g,
                          const struct sync_offset *o);

/* ---- sync_share_offsets.c ---- */
void share_offsets_read_source(struct survey *s, struct sync_group *g);
/* Continues with offsets_write. */
void share_offsets_read_local(struct survey *s, struct sync_group *g);
enum offset_plan share_offsets_plan(const struct sync_offset *o,
                                    const struct synced_offset *synced);
/* Writes the `n` offsets that have `commits` set. */
void share_offsets_reset(struct survey *s, struct sync_group *g, int n);

#endif
