/* The handlers in the tables of routes.c, by file. */
#ifndef HTTP_CONFLUENT_ROUTES_H
#define HTTP_CONFLUENT_ROUTES_H

#include "http/confluent/proxy.h"

/* v2_metadata.c */
void v2_brokers(struct rest_call *call);
void v2_topics(struct rest_call *call);
void v2_topic(struct rest_call *call);
void v2_partitions(struct rest_call *call);
void v2_partition_offsets(struct rest_call *call);
/* v2_produce.c */
void v2_produce(struct rest_call *call);
/* v2_consumers.c */
void v2_create_instance(struct rest_call *call);
void v2_delete_instance(struct rest_call *call);
void v2_subscribe(struct rest_call *call);
void v2_subscription(struct rest_call *call);
void v2_unsubscribe(struct rest_call *call);
/* v2_positions.c */
void v2_assign(struct rest_call *call);
void v2_assignments(struct rest_call *call);
void v2_seek(struct rest_call *call);
void v2_seek_to_beginning(struct rest_call *call);
void v2_seek_to_end(struct rest_call *call);
void v2_commit(struct rest_call *call);
void v2_committed(struct rest_call *call);
/* v2_poll.c */
void v2_poll(struct rest_call *call);

/* v3_metadata.c; each serves a list, or the item that the path names */
void v3_clusters(struct rest_call *call);
void v3_brokers(struct rest_call *call);
void v3_topics(struct rest_call *call);
void v3_partitions(struct rest_call *call);
void v3_replicas(struct rest_call *call);
void v3_configs(struct rest_call *call);
/* v3_topics.c */
void v3_create_topic(struct rest_call *call);
void v3_add_partitions(struct rest_call *call);
void v3_delete_topic(struct rest_call *call);
void v3_set_config(struct rest_call *call);
void v3_reset_config(struct rest_call *call);
void v3_alter_configs(struct rest_call *call);
/* v3_produce.c */
void v3_produce(struct rest_call *call);

#endif
