/* A change of a cluster link or of mirror states (CHANGE_LINK), and its
 * encoding. link_decide.c decides it, as one log entry.
 *
 * Thread: shard 0's. */
#ifndef METADATA_LINKS_LINK_CHANGE_H
#define METADATA_LINKS_LINK_CHANGE_H

#include "metadata/metadata.h"

/* These values are sent to peers: add new ones only at the end. */
enum link_action {
    /* Users' actions, with the numbers of alter_link.schema. */
    LINK_CREATE,
    LINK_UPDATE,
    LINK_DELETE,
    LINK_PAUSE,
    LINK_RESUME,
    LINK_PROMOTE,
    LINK_FAILOVER,
    LINK_REBUILD,
    /* Actions that brokers take automatically. */
    LINK_PIN,     /* records `source_cluster`, unless it is already set */
    LINK_ADVANCE, /* applies `steps`, and needs no link */
    /* Closes a link that is being promoted, once no mirror is left. */
    LINK_CLOSE,
    LINK_ACTION_COUNT
};

/* A change of one topic's mirror state. It is skipped if the topic is gone or
 * no longer in the state `from`. */
struct mirror_step {
    struct uuid topic;
    enum mirror_state from;
    struct image_mirror to;
};

struct link_change {
    enum link_action action;
    char *name;     /* names the link in a user's action */
    struct uuid id; /* names the link in a broker's action */
    char *source_cluster;
    int n_configs;
    struct image_config *configs; /* a NULL value removes the setting */
    int n_topics;                 /* 0: the whole link */
    char **topics;
    int n_steps;
    struct mirror_step *steps;
};

/* Sends a copy of the change to the controller. The outcome is in call->error
 * and call->sentence, and the number of topics that changed in
 * call->first_id. */
void metadata_change_link(struct metadata *m, const struct link_change *change,
                          bool validate_only, uint32_t timeout_ms,
                          struct metadata_call *call);

/* Whether the change is within the limits of its encoding. */
bool link_change_fits(const struct link_change *change);
void link_change_put(struct buffer *b, const struct link_change *change);
/* The caller must clear `out`, also after an error. */
void link_change_get(struct reader *r, struct link_change *out);
void link_change_clear(struct link_change *change);

#endif
