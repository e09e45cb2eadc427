/* Releases up to 0.5.0 sent some of Flotilla's operations inside Kafka's
 * requests. These adapters translate each old form to its named message and
 * back, for the commands and consoles of those releases. They are frozen: a new
 * field or operation goes into a named message only. tools/client/legacy has
 * the opposite translations.
 *
 * `in` must live as long as the request. An adapter that returns bool returns
 * false if the request is an ordinary one; otherwise the adapter responds. */
#ifndef NET_API_LEGACY_LEGACY_H
#define NET_API_LEGACY_LEGACY_H

#include "net/wire/request.h"
#include "schema/describe_cluster.h"
#include "schema/describe_quorum.h"
#include "schema/elect_leaders.h"
#include "schema/list_groups.h"

/* DescribeQuorum for this topic name is DescribeBroker. Its only partition has:
 * - error_message: not_ready_reason
 * - high_watermark: corrupt_replicas
 * - one voter: last_fetch_timestamp is wall_clock_ms, and log_end_offset is 1
 *   for has_diverged_files */
#define LEGACY_BROKER_TOPIC "/"
/* DescribeQuorum with this prefix before the topic names is DescribeReplicas:
 * - leader_epoch: last_term
 * - error_message: problem
 * - one voter, if the replica is open: last_caught_up_timestamp is
 *   last_timestamp_ms
 * - one observer, if there are files: replica_id is condition, log_end_offset
 * is stored_bytes, and last_fetch_timestamp is stranded_end_offset */
#define LEGACY_REPLICA_PREFIX '/'
bool legacy_describe_quorum(struct request *rq,
                            const struct describe_quorum_request *in);

/* ElectLeaders with this type plus a mode is SalvageReplicas. */
#define LEGACY_SALVAGE_TYPE 100
bool legacy_elect_leaders(struct request *rq,
                          const struct elect_leaders_request *in);

/* DescribeLogDirs with describe_tier is DescribeTier. */
void legacy_describe_tier(struct request *rq);
/* ListGroups with lag_query is ListGroupLags. */
void legacy_list_lags(struct request *rq,
                      const struct list_groups_request_lag_query *in);
/* DescribeCluster with drain adds DescribeBrokerImpact to the response `out`,
 * which must live as long as the request. */
void legacy_preview_drain(struct request *rq,
                          const struct describe_cluster_request *in,
                          struct describe_cluster_response *out);

#endif
