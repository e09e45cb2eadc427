/* The controller's decisions on deleting a topic with a grace period, and on
 * undeleting, renaming and purging it. Pure, like the rest of decide.h.
 *
 * Internal topics are never kept or renamed, and no other topic takes their
 * names. Nothing is kept or renamed below LEVEL_LINKS. */
#ifndef METADATA_CONTROLLER_UNDELETE_H
#define METADATA_CONTROLLER_UNDELETE_H

#include "metadata/controller/decide.h"

extern const char DELETE_GRACE_KEY[];

/* Keeps the topic for topic.delete.grace.ms, or purges it. */
void decide_delete_topic(struct decide *d, const struct image_topic *topic);
/* Also undeletes a deleted topic. False: `result` says why not. */
bool decide_rename_topic(struct decide *d, const struct image_topic *topic,
                         const char *name,
                         struct metadata_topic_result *result);
/* CHANGE_UNDELETE and CHANGE_PURGE. */
void decide_undelete_or_purge(struct decide *d, const struct change *change);
/* Purges the deleted topics whose grace period is over, that exceed
 * LIMIT_DELETED_PARTITIONS, or that would block the removal of a broker. */
void decide_due_purges(struct decide *d);

#endif
