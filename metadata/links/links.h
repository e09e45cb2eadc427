/* Cluster links, and the desired mirror state of topics, as the image holds
 * them. Partition leaders follow that state; the controller changes it.
 *
 *   ACTIVE <-> PAUSED, FAULTED
 *   ACTIVE <-> DRAINING -> PROMOTING -> PROMOTED
 *   ACTIVE, PAUSED, FAULTED, DRAINING -> FAILING_OVER -> FAILED_OVER
 *   RESTORING -> RESTORED
 *
 * Invariants:
 * - A topic never returns to MIRROR_NONE. A new mirror has that state between
 *   two records of one log entry, so it is no reason to end a mirror.
 * - A fault does not cancel a promotion: the topic stays DRAINING, with
 * `fault`.
 * - Only failback turns a writable topic into a mirror.
 * - The link of a mirror exists until the mirror has ended.
 *
 * Thread: pure; each shard reads its own image. */
#ifndef METADATA_LINKS_LINKS_H
#define METADATA_LINKS_LINKS_H

#include "base/types.h"

struct buffer;
struct image;
struct image_config;
struct reader;

/* The most links in a cluster. Each link needs connections from every shard. */
#define LIMIT_LINKS 32
#define LIMIT_LINK_NAME 64
#define LIMIT_LINK_SETTINGS 64
/* The maximum size of a setting's value, such as a PEM bundle. */
#define LIMIT_LINK_VALUE 32767

/* These values are stored on disk: add new ones only at the end. */
enum link_phase {
    LINK_PHASE_OPEN,
    /* The whole link is being promoted, including any new topics. */
    LINK_PHASE_DRAINING,
    LINK_PHASE_CLOSED, /* promoted or failed over; the source is ignored */
    LINK_PHASE_COUNT
};

struct image_link {
    struct uuid id;
    char *name;
    char *source_cluster; /* the source's cluster id; "" until first contact */
    bool paused;
    enum link_phase phase;
    /* Increases when the settings change, which makes the link reconnect. */
    uint32_t version;
    int n_configs;
    struct image_config *configs; /* includes secrets; see link_settings.h */
};

/* These values are stored on disk: add new ones only at the end. */
enum mirror_state {
    MIRROR_NONE,
    MIRROR_ACTIVE,
    MIRROR_PAUSED,
    MIRROR_FAULTED,
    MIRROR_DRAINING,  /* to be promoted once the mirror has caught up */
    MIRROR_PROMOTING, /* caught up; the leaders are ending the mirror */
    MIRROR_PROMOTED,
    MIRROR_FAILING_OVER,
    MIRROR_FAILED_OVER,
    MIRROR_RESTORING, /* being filled from a backup, without a link */
    MIRROR_RESTORED,
    MIRROR_STATE_COUNT
};

/* Why a whole topic is faulted. These values are stored on disk: add new ones
 * only at the end. */
enum source_fault {
    SOURCE_FAULT_NONE,
    SOURCE_FAULT_DELETED,
    SOURCE_FAULT_RECREATED,
    SOURCE_FAULT_COUNT
};

/* A topic's mirror state. The source's topic has the same name. */
struct image_mirror {
    enum mirror_state state;
    enum source_fault fault;
    struct uuid link; /* the link's id or, in a restore, the backup's id */
    struct uuid source_topic; /* zero if the source has no topic ids */
};

/* The producer ids that this cluster issues: those below `low_end`, and those
 * from `high_start` to image_next_producer_id. Both are zero until the first
 * link moves the counter away from other clusters' ids. */
struct producer_ranges {
    int64_t low_end, high_start;
};

struct link_set {
    struct image_link *list; /* sorted by name */
    int n;
    uint64_t version;
    struct producer_ranges producers;
};

/* ---- reading; pointers are valid for one event loop iteration ------------ */
int image_links(const struct image *image, const struct image_link **out);
const struct image_link *image_link(const struct image *image,
                                    const char *name);
const struct image_link *image_link_by_id(const struct image *image,
                                          const struct uuid *id);
/* Grows with every change of a link or of a topic's mirror state. */
uint64_t image_links_version(const struct image *image);
struct producer_ranges image_producer_ranges(const struct image *image);

/* The link to fetch from, or NULL if the topic is not to be fetched now. */
const struct image_link *mirror_fetches_from(const struct image *image,
                                             const struct image_mirror *mirror);
/* Whether the mirror's source topic is missing or was recreated. */
bool mirror_is_faulted(const struct image_mirror *mirror);
/* Whether the topic's partitions are to be mirrors, and reject clients'
 * records. */
bool mirror_is_read_only(enum mirror_state state);
/* Whether the topic's partitions are to stop mirroring, if they have not
 * yet. */
bool mirror_is_released(enum mirror_state state);
/* Whether mirroring is to stop, but not all partitions are known to be writable
 * yet. */
bool mirror_is_ending(enum mirror_state state);
/* Whether the topic is read-only, and belongs to a link. */
bool mirror_follows_link(enum mirror_state state);
/* The state's name as the API reports it, such as "mirroring". */
const char *mirror_state_name(enum mirror_state state);
/* The mirror's state, except that a fault takes precedence over a pending
 * promotion. */
enum mirror_state mirror_effective_state(const struct image_mirror *mirror);

/* ---- for records and the image ------------------------------------------- */
/* Reads a one-byte enum value, which must be below `count`. */
uint8_t link_get_enum(struct reader *r, unsigned count);
void image_link_put(struct buffer *b, const struct image_link *link);
/* The caller must clear `out`, also after an error. */
void image_link_get(struct reader *r, struct image_link *out);
void image_link_clear(struct image_link *link);
void image_mirror_put(struct buffer *b, const struct image_mirror *mirror);
struct image_mirror image_mirror_get(struct reader *r);

/* Inserts `link`, or replaces the link with the same name. Takes ownership of
 * the link's contents. */
void link_set_put(struct link_set *set, struct image_link *link);
void link_set_remove(struct link_set *set, const struct uuid *id);
void link_set_clear(struct link_set *set);

#endif
