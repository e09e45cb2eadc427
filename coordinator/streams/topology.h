/* A streams group's topology, and its layout: the partition counts and tasks
 * that follow from it for the topics that exist now. Pure. */
#ifndef COORDINATOR_STREAMS_TOPOLOGY_H
#define COORDINATOR_STREAMS_TOPOLOGY_H

#include "coordinator/roster/roster.h"
#include "coordinator/streams/streams_group.h"

/* A streams group's topology, with its subtopologies sorted by id. */
typedef struct streams_group_topology_value streams_topology;
typedef struct streams_group_topology_value_subtopology streams_subtopology;
typedef struct streams_group_topology_value_topic_info streams_internal_topic;

/* ---- topology.c ---------------------------------------------------------- */
/* The result points into the request. */
streams_topology *topology_from_request(
    struct arena *a, const struct streams_group_heartbeat_request_topology *in);
/* Returns why the topology is invalid whichever topics exist, or NULL if it is
 * valid. */
const char *topology_defect(struct arena *a, const streams_topology *t);
/* Returns the subtopology's index, or -1 if there is no such subtopology. */
int topology_find(const streams_topology *t, struct wire_str id);
/* A subtopology's inputs are its source topics, then its repartition topics. */
int subtopology_n_inputs(const streams_subtopology *s);
struct wire_str subtopology_input(const streams_subtopology *s, int i);

/* ---- topology_layout.c --------------------------------------------------- */
struct layout_topic {
    struct wire_str name;
    const streams_internal_topic *internal; /* NULL: a source topic */
    const struct image_topic *existing;     /* NULL: the topic does not exist */
    int32_t partitions;                     /* the required partition count */
};

struct topology_layout {
    const streams_topology *topology;
    /* Why the topology is invalid, or NULL. If set, the fields below are
     * undefined. */
    const char *defect;
    enum streams_status status;
    const char *detail;
    int64_t hash;                /* hash of the topics that exist */
    struct layout_topic *topics; /* sorted by name */
    int n_topics;
    /* Tasks are numbered across subtopologies: those of subtopology i start at
     * first[i], and end before first[i + 1]. Valid if STREAMS_READY. */
    int *first;
};
struct topology_layout topology_layout(struct arena *a,
                                       const streams_topology *t,
                                       const struct image *image);
struct layout_topic *layout_find_topic(const struct topology_layout *l,
                                       struct wire_str name);
/* A task's number, or -1. The layout must be ready. */
int layout_task_number(const struct topology_layout *l,
                       struct wire_str subtopology, int32_t partition);
/* The internal topics to create, copied to `a`. Returns their number. */
int layout_missing_topics(const struct topology_layout *l, struct arena *a,
                          struct metadata_new_topic **out);

#endif
