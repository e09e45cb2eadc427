/* Reports a topic's use to the controller, unless the metadata already covers
 * it (metadata/image/topic_uses.h). One for each shard. No client waits for a
 * report, so a crash can lose the uses of the last moment. */
#ifndef NET_USAGE_USE_REPORTS_H
#define NET_USAGE_USE_REPORTS_H

#include "broker/shard/shard.h"

/* Call once the shard has its topic_clients. */
struct use_reports *use_reports_new(struct broker_shard *s);
void use_reports_stop(struct use_reports *r);
void use_reports_free(struct use_reports *r);

#endif
