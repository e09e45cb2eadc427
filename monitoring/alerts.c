#include "monitoring/alerts.h"

/* clang-format off */
/* Selects the groups that have had a member recently. A consumer in a crash
 * loop has none most of the time. */
#define HAS_MEMBERS \
    "max by (group) (max_over_time(flotilla_group_members[15m])) > 0"
/* The same for consumer groups. Flink and Spark commit without joining. */
#define IS_ACTIVE \
    "(" HAS_MEMBERS " or " \
    "min by (group) (flotilla_group_commit_age_seconds) < 900)"
#define RUNS(offset) \
    "(max by (group) (flotilla_group_members" offset ") > 0 or " \
    "min by (group) (flotilla_group_commit_age_seconds" offset ") < 300)"
/* Selects the consumer groups that were running at two moments, 40 minutes
 * apart, in the last day. Short jobs and abandoned groups were not. */
#define WAS_RUNNING \
    "count_over_time((" RUNS("") " and " RUNS(" offset 40m") ")[1d:10m])"
#define SHARE_BACKLOG_IS_OLD \
    "max by (group, topic) (flotilla_share_backlog_seconds) > 600 and " \
    "max by (group, topic) (flotilla_share_records{state=\"available\"}) > 0"

const struct alert alerts[] = {
    {"FlotillaNotWatched", "absent(flotilla_registered)", "5m", "critical",
     "Prometheus gets metrics from no Flotilla broker",
     "Check that the brokers are running and that Prometheus can reach their "
     "admin ports (admin.listener)."},
    {"FlotillaBrokerDown",
     "max(flotilla_brokers{state=\"down\"}) > 0", "1m", "warning",
     "Brokers down: {{ $value }}",
     "`flotilla cluster health` names them, and their logs have the cause. A "
     "partition stays available while a majority of its replicas are up."},
    {"FlotillaBrokerCutOff", "flotilla_registered == 0", "1m", "critical",
     "Broker {{ $labels.instance }} is running but has no contact with the "
     "controller",
     "Check the network between the brokers' peer listeners. The broker's "
     "log names the peers that it cannot reach."},
    {"FlotillaBrokerUnfit",
     "max by (broker, cause) (flotilla_broker_unfit) > 0", "0m", "warning",
     "Broker {{ $labels.broker }} is unfit to lead: {{ $labels.cause }}",
     "Other brokers lead in its place, but cannot tolerate another failure. "
     "`flotilla cluster health` explains the cause."},
    {"FlotillaPeerChecksumFailures",
     "increase(flotilla_peer_checksum_failures_total[15m]) > 0", "0m",
     "warning",
     "{{ $labels.instance }} receives corrupt data from broker "
     "{{ $labels.peer }}",
     "The data is dropped and sent again. Check the network cards, cables and "
     "memory at both ends."},
    {"FlotillaClockWrong",
     "flotilla_clock_offset_seconds != 0 or flotilla_expiry_delay_seconds > 0",
     "1m", "warning",
     "The clock of {{ $labels.instance }} is wrong or has jumped",
     "Correct the clocks (NTP). If most of them have jumped ahead, retention "
     "follows them after clock.jump.pause.ms, and deletes records."},
    {"FlotillaNoController", "sum(flotilla_controller) < 1", "1m", "critical",
     "The cluster has no controller",
     "A majority of the metadata voters must be up and reach each other. "
     "Until then, topics and configuration cannot be changed."},
    {"FlotillaPartitionsWithoutLeader",
     "max(flotilla_leaderless_partitions) > 0", "1m", "critical",
     "{{ $value }} partitions have no leader and cannot be written or read",
     "`flotilla cluster health` names them. Start a majority of their "
     "replicas."},
    {"FlotillaPartitionsUnderReplicated",
     "sum(flotilla_under_replicated_partitions) > 0", "10m", "warning",
     "{{ $value }} partitions have replicas that are not in sync",
     "`flotilla cluster health` names them. A broker is down or cannot keep "
     "up."},
    {"FlotillaPartitionsUnderMinIsr",
     "max(flotilla_under_min_isr_partitions) > 0", "1m", "critical",
     "{{ $value }} partitions are below min.insync.replicas",
     "They reject writes with acks=all. `flotilla cluster health` names them. "
     "Start the brokers that are down."},
    {"FlotillaNotFaultTolerant",
     "max by (of) (flotilla_cluster_survives_loss) == 0", "30m", "warning",
     "The cluster would not survive the loss of one {{ $labels.of }}",
     "Partitions or the controller would have too few replicas, or a broker "
     "could not restart. `flotilla cluster health` gives the cause and the remedy."},
    {"FlotillaIsrFlaps",
     "changes(flotilla_isr_changes_total{change=\"shrink\"}[30m]) > 4 and "
     "increase(flotilla_isr_changes_total{change=\"shrink\"}[10m]) > 0", "15m",
     "warning",
     "Followers keep leaving the ISR of partitions led by "
     "{{ $labels.instance }}",
     "A broker restarts repeatedly, or its disk or network cannot keep up. "
     "flotilla_peer_lag_entries shows which."},
    {"FlotillaDiskFull",
     "flotilla_disk_available_bytes / flotilla_disk_bytes < 0.1", "5m",
     "critical",
     "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk "
     "left",
     "A broker with a full disk rejects writes. Shorten retention, trim "
     "topics (`flotilla topic trim`), or enlarge the disk."},
    {"FlotillaDiskSlow",
     "histogram_quantile(0.99, sum by (instance, le) "
     "(rate(flotilla_wal_flush_seconds_bucket[5m]))) > 0.5", "10m", "warning",
     "The p99 fsync latency of {{ $labels.instance }} is {{ $value | "
     "humanizeDuration }}",
     "Producers wait for these writes. Look for other users of the disk, an "
     "IOPS limit or failing hardware."},
    {"FlotillaDirectoryOffline", "flotilla_offline_directories > 0", "1m",
     "critical", "{{ $labels.instance }} has an offline data directory",
     "`flotilla cluster health` names it. Repair or replace the disk, and "
     "restart the broker."},
    {"FlotillaCorruptionFound",
     "flotilla_corruptions_found_total > 0 unless "
     "flotilla_corruptions_found_total == "
     "flotilla_corruptions_found_total offset 1h", "1m", "warning",
     "{{ $labels.instance }} found a corrupt {{ $labels.file }} file",
     "The broker repairs it from other replicas, and its log names the file. "
     "Replace a disk that corrupts data repeatedly."},
    {"FlotillaCorruptionNotRepaired", "flotilla_corrupt_replicas > 0", "10m",
     "critical",
     "{{ $labels.instance }} cannot repair {{ $value }} corrupt replicas",
     "The corrupt records are not served. The broker's log names the "
     "partitions; check that their other replicas are up."},
    {"FlotillaCompactionBehind",
     "flotilla_topic_compaction_backlog_bytes > 2 ^ 30", "60m", "warning",
     "{{ $labels.instance }} has {{ $value | humanize1024 }}B of "
     "{{ $labels.topic }} to compact",
     "Compaction is disabled, fails or cannot keep up, so the topic grows. "
     "Check log.cleaner.enable, free disk space and the broker's log."},
    {"FlotillaErasureLate",
     "flotilla_erasure_age_seconds > flotilla_erasure_deadline_seconds", "1m",
     "warning",
     "{{ $labels.instance }} has kept deleted data for "
     "{{ $value | humanizeDuration }}",
     "The erasure deadline has passed. `flotilla cluster health` gives the "
     "reason, and the broker's log names the partitions."},
    {"FlotillaFutureTimestamp",
     "max by (topic) (flotilla_topic_timestamp_ahead_seconds) > 3600", "5m",
     "warning",
     "{{ $labels.topic }} has a timestamp {{ $value | humanizeDuration }} in "
     "the future",
     "Retention or compaction waits for that time, so the topic grows. The "
     "leader's log names the partition and offset."},
    {"FlotillaTierStoreDown", "flotilla_tier_store_up == 0", "5m", "warning",
     "{{ $labels.instance }} cannot use the object store",
     "Its disks fill, and reads of remote records may fail. `flotilla tier "
     "status` shows the store's error."},
    {"FlotillaTierUploadsStalled", "flotilla_tier_upload_overdue_seconds > 600",
     "5m", "warning",
     "{{ $labels.instance }} does not upload {{ $labels.topic }}",
     "The records stay on the local disks. `flotilla tier status` names the "
     "cause, such as a hanging transaction."},
    {"FlotillaTierObjectLost", "flotilla_tier_faulted_replicas > 0", "1m",
     "critical", "An object of {{ $labels.topic }} is missing or corrupt",
     "Consumers stop at its records. `flotilla tier verify` names the "
     "objects; restore them in the bucket."},
    {"FlotillaTierObjectUnreadable", "flotilla_tier_unreadable_replicas > 0",
     "2m", "critical", "The store does not serve an object of {{ $labels.topic }}",
     "Consumers stop at its records. `flotilla tier verify` names the "
     "objects and the store's error."},
    {"FlotillaTierShared", "max(flotilla_tier_shared_generations) > 0",
     "1m", "warning", "A copy of the cluster has used the same object store",
     "The earlier objects are no longer deleted. When only one cluster uses "
     "them, run `flotilla tier adopt` there."},
    {"FlotillaConnectionsRejected",
     "increase(flotilla_connections_rejected_total[5m]) > 0", "0m", "warning",
     "{{ $labels.instance }} rejects clients at its limit {{ $labels.limit }}",
     "flotilla_connection_limit has the limit's value, and the broker's log "
     "names the clients. Raise the limit, or correct the clients."},
    {"FlotillaLoginsFail", "rate(flotilla_failed_logins_total[5m]) > 0.1",
     "10m", "warning",
     "{{ $labels.instance }} rejects {{ $value | humanize }} logins per second",
     "A client has outdated credentials or is guessing passwords. The "
     "broker's log has its address."},
    /* Large requests already wait at seven eighths of their limit. */
    {"FlotillaMemoryUsedUp",
     "flotilla_memory_bytes / flotilla_memory_max_bytes > 0.95 or "
     "flotilla_memory_bytes{use=\"requests\"} / flotilla_memory_max_bytes > 0.85", "10m",
     "warning",
     "{{ $labels.instance }} is near its memory limit for {{ $labels.use }}",
     "The broker is slowing clients down. The limits are "
     "request.memory.bytes, log.buffer.bytes and read.memory.bytes."},
    {"FlotillaFilesUsedUp",
     "process_open_fds / process_max_fds > 0.9 and on (instance, job) "
     "flotilla_registered", "5m", "warning",
     "{{ $labels.instance }} is running out of file descriptors",
     "Raise the limit (ulimit -n, or LimitNOFILE= in the systemd unit)."},
    {"FlotillaCertificateExpires",
     "flotilla_certificate_expiry_timestamp_seconds - time() < 14 * 86400",
     "5m", "warning",
     "A certificate or CA of {{ $labels.instance }} "
     "({{ or $labels.store $labels.listener }}) expires in "
     "{{ $value | humanizeDuration }}",
     "New connections fail once it has expired. `flotilla cluster health` "
     "names the certificate. A listener reloads its files automatically."},
    {"FlotillaRestartBlocked",
     "flotilla_restart_blocked == 1", "5m", "warning",
     "{{ $labels.instance }} could not rejoin the cluster after a restart",
     "Its configuration or a file no longer loads, or its peer certificate is "
     "invalid. `flotilla cluster health` gives the reason."},
    {"FlotillaBackupOld",
     "time() - max(flotilla_backup_timestamp_seconds > 0) > 26 * 3600",
     "5m", "warning",
     "The newest backup is {{ $value | humanizeDuration }} old",
     "Check the output of the job that runs `flotilla backup create`."},
    {"FlotillaProduceFails",
     "sum by (error) (rate(flotilla_request_errors_total{api=\"Produce\", "
     "error=~\"NOT_ENOUGH_REPLICAS.*|KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT\"}"
     "[5m])) > 0", "5m", "critical",
     "Produce requests are failing with {{ $labels.error }}",
     "Too few replicas are in sync (min.insync.replicas), or a disk is full, "
     "slow or broken. The brokers' logs have the cause."},
    {"FlotillaGroupLags",
     "max by (group, topic) (flotilla_group_lag_seconds) > 600 and on (group) "
     IS_ACTIVE, "10m", "warning",
     "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in "
     "{{ $labels.topic }}",
     "Its consumers are too slow, stuck or crashing. `flotilla group explain` "
     "shows which partitions, and why."},
    {"FlotillaGroupStopped",
     "max by (group, topic) (flotilla_group_lag_seconds) > 600 and on (group) "
     WAS_RUNNING " unless on (group) " IS_ACTIVE, "0m", "warning",
     "Group {{ $labels.group }} has stopped, and is "
     "{{ $value | humanizeDuration }} behind in {{ $labels.topic }}",
     "Start its consumers. If the group is no longer used, delete it with "
     "`flotilla group delete`."},
    {"FlotillaGroupRecordsLost",
     "max by (group, topic) (flotilla_group_deleted_offsets) > 0 and "
     "on (group) (" IS_ACTIVE " or " WAS_RUNNING ")", "5m", "critical",
     "{{ $value }} offsets of {{ $labels.topic }} were deleted before group "
     "{{ $labels.group }} read them",
     "Raise the topic's retention, and start or speed up the consumers."},
    {"FlotillaLagMetricsIncomplete",
     "flotilla_group_offsets_left_out > 0 or "
     "flotilla_share_partitions_left_out > 0", "30m", "warning",
     "{{ $labels.instance }} omits groups from its lag metrics",
     "The omitted groups cannot raise a lag alert. Groups with members or "
     "recent commits are omitted last. Delete unused groups."},
    {"FlotillaShareGroupLags",
     SHARE_BACKLOG_IS_OLD " and on (group) " HAS_MEMBERS, "10m", "warning",
     "Share group {{ $labels.group }} is {{ $value | humanizeDuration }} "
     "behind in {{ $labels.topic }}",
     "Its consumers are too few, too slow or stuck. `flotilla group explain` "
     "shows which partitions, and why."},
    {"FlotillaShareGroupStopped",
     SHARE_BACKLOG_IS_OLD " unless on (group) " HAS_MEMBERS, "5m", "warning",
     "Share group {{ $labels.group }} has no members, and is "
     "{{ $value | humanizeDuration }} behind in {{ $labels.topic }}",
     "Start its consumers. If the group is no longer used, delete it with "
     "`flotilla group delete`."},
    {"FlotillaShareRecordsLost",
     "increase((max by (group, topic, outcome) (flotilla_share_finished_total"
     "{outcome=~\"expired|discarded\"}))[1h:1m]) > 0", "0m", "warning",
     "Share group {{ $labels.group }} has lost records of {{ $labels.topic }}: "
     "{{ $labels.outcome }}",
     "Expired records were deleted before they were finished: raise the "
     "topic's retention. Discarded records failed without a dead-letter topic: "
     "set errors.deadletterqueue.topic.name."},
    {"FlotillaShareGroupAtLimit",
     "max by (group, topic, limit) "
     "(flotilla_share_limit_reached{limit!=\"locks\"}) > 0",
     "5m", "warning",
     "Share group {{ $labels.group }} has reached the limit "
     "{{ $labels.limit }} in {{ $labels.topic }}",
     "Delivery is held back, or retention can delete records before they are "
     "due. `flotilla group explain` shows the partitions and what to change."},
    {"FlotillaDeadLettersBlocked",
     "max by (group, topic) (flotilla_share_records{state=\"archiving\"}) > 0 "
     "unless max by (group, topic) "
     "(rate(flotilla_share_finished_total{outcome=\"dead_letter\"}[5m])) > 0",
     "5m", "warning",
     "Share group {{ $labels.group }} cannot write the dead letters of "
     "{{ $labels.topic }}",
     "The dead-letter topic is missing, not enabled or not writable. The log "
     "of the source partition's leader has the cause."},
    {"FlotillaLinkLags",
     "max by (link) (flotilla_link_lag_seconds) > 300", "5m", "warning",
     "Link {{ $labels.link }} is {{ $value | humanizeDuration }} behind its "
     "source",
     "A failover now would lose the records of that time. The link is paused, "
     "too slow or cut off from its source; `flotilla link status` shows why."},
    {"FlotillaLinkFaulted",
     "sum by (link) (flotilla_link_partitions{state=\"faulted\"}) > 0", "1m",
     "critical",
     "Link {{ $labels.link }} has stopped copying {{ $value }} partitions",
     "They do not recover automatically. `flotilla link status` has the "
     "cause, and `flotilla link rebuild` copies a topic again."},
    {"FlotillaLinkNotSyncing",
     "max by (link) (flotilla_link_sync_age_seconds) > 300", "5m", "warning",
     "Link {{ $labels.link }} has not synced topics and group offsets for "
     "{{ $value | humanizeDuration }}",
     "The controller cannot reach or log in to the source. `flotilla link "
     "status` has the error."},
    {"FlotillaLinkSkippedRecords",
     "sum by (link) (flotilla_link_skipped_offsets) - "
     "(sum by (link) (flotilla_link_skipped_offsets offset 1h) or "
     "0 * sum by (link) (flotilla_link_skipped_offsets)) > 0", "5m",
     "warning",
     "The source of link {{ $labels.link }} deleted {{ $value }} offsets "
     "before they were copied",
     "Consumers of the mirror never see those records. Raise the source's "
     "retention, or reduce the link's lag."},
    {"FlotillaSchemasFaulty",
     "max by (fault) (flotilla_registry_faulty_records) > 0", "1m", "critical",
     "The schema registry's topic has {{ $value }} faulty records: "
     "{{ $labels.fault }}",
     "Unreadable records block changes of schemas. After an id conflict, "
     "records may be decoded with the wrong schema. The log has the details."},
};
/* clang-format on */
const int n_alerts = (int)(sizeof alerts / sizeof alerts[0]);
