/* Keeps this broker's verdicts on which brokers are fit to lead. Every shard
 * samples its WAL and connections. Shard 0 turns the samples into measurements
 * (fitness_meter.h), stores the other brokers' reports, and computes the
 * verdicts (fitness_judge.h). peer_status.c drives the monitor and distributes
 * the verdicts. */
#ifndef BROKER_PEERS_FITNESS_MONITOR_H
#define BROKER_PEERS_FITNESS_MONITOR_H

#include "broker/peers/fitness/fitness_meter.h"

struct broker;
struct broker_shard;
struct fitness_monitor;

/* ---- on any shard -------------------------------------------------------- */
/* Samples the shard's requests, WAL and connections. Call every
 * FITNESS_TICK_MS. */
void fitness_sample(struct broker_shard *s);
/* Records that a peer went down while it led a Raft group of the shard. */
void fitness_lost_leader(struct broker_shard *s, node_id node);
bool fitness_is_isolated(const struct broker_shard *s, node_id node);
/* Whether this broker's own disk hangs. */
bool fitness_is_stalled(const struct broker_shard *s);
/* Whether `node` has the only replica of some partition. Scans all
 * partitions. */
bool fitness_is_irreplaceable(const struct broker_shard *s, node_id node);
/* The value of leader.demotion.enable. */
bool fitness_may_demote(const struct broker_shard *s);
/* Passes the verdicts in the shard's peer status to its Raft groups. */
void fitness_apply(struct broker_shard *s);

/* ---- on shard 0 ---------------------------------------------------------- */
struct fitness_monitor *fitness_monitor_new(struct broker *b);
void fitness_monitor_free(struct fitness_monitor *m);
/* Call every FITNESS_TICK_MS. Returns true if a verdict has changed. */
bool fitness_monitor_tick(struct fitness_monitor *m);
void fitness_monitor_peer_changed(struct fitness_monitor *m, node_id node,
                                  bool up);
struct fitness fitness_monitor_verdict(const struct fitness_monitor *m,
                                       node_id node);
/* Appends this broker's report, if the feature level allows it. With
 * `may_probe`, it may be padded to test the link. */
void fitness_monitor_write(const struct fitness_monitor *m, node_id to,
                           bool may_probe, struct buffer *out);
/* A missing or malformed report is ignored. */
void fitness_monitor_read(struct fitness_monitor *m, node_id from,
                          struct reader *r);

#endif
