/* Checks that the brokers' own work is invisible and harmless, and the client
 * that gives erasure, retention and the scrub something to do. The functions do
 * nothing in a world that has not created their state. */
#ifndef TESTS_SIM_WHOLE_BACKGROUND_BACKGROUND_H
#define TESTS_SIM_WHOLE_BACKGROUND_BACKGROUND_H

#include "tests/sim/whole/impl.h"

struct group_entry;
struct partition;

/* ---- every offset was a client's: client_offsets.c ----------------------- */
void client_offsets_new(struct world *w);
/* A client is about to send this request. */
void client_offsets_sent(struct world *w, int16_t api_key, const void *request);
/* Call once for each committed batch. */
void client_offsets_committed(struct world *w, const struct partition *p,
                              const struct group_entry *batch);
void client_offsets_free(struct world *w);

/* ---- no deleted value outlives its deadline: deleted_values.c ------------ */
#define VALUE_TAG_BYTES 16
void deleted_values_new(struct world *w);
/* Fills a value for this topic with a tag that no other value has. `size` is a
 * multiple of VALUE_TAG_BYTES. */
void deleted_values_tag(struct world *w, const char *topic, uint8_t *value,
                        size_t size);
/* Call once for each committed batch. */
void deleted_values_committed(struct world *w, const struct partition *p,
                              const struct group_entry *batch);
/* Call when the cluster has recovered from its faults. Runs the simulation
 * until all deleted values are erased, or one misses its deadline. */
void deleted_values_finish(struct world *w);
void deleted_values_free(struct world *w);

/* ---- no corruption without a cause: false_corruption.c ------------------- */
void false_corruption_start(struct world *w);
/* Call after each event. */
void false_corruption_event(struct world *w, struct sim_node *node);

/* ---- the client that deletes records: eraser.c --------------------------- */
#define ERASER_PREFIX "e-" /* of its topics */
#define ERASER_DELETED ERASER_PREFIX "deleted"
#define ERASER_COMPACTION_LAG_MS 5000
/* It creates its topics before the faults begin. eraser_ready reports that. */
void eraser_add(struct world *w);
bool eraser_ready(void *world);
struct sim_node *eraser_node(const struct eraser *e);
/* Whether it has deleted all that it is going to. */
bool eraser_done(const struct world *w);
/* Whether it has requested the deletion of this topic. */
bool eraser_deletes(const struct world *w, const struct uuid *topic);
/* Draws one of its partitions, for a move. */
void eraser_draw_partition(struct prng *rng, char topic[16],
                           int32_t *partition);
void eraser_free(struct world *w);

#endif
