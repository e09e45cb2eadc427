"""Each alert fires after its delay, alone, and ends with its cause. The series are synthetic."""

import pytest
from alert_rules import check_alerts

pytestmark = pytest.mark.slow

FIRING = 'group by (alertname) (ALERTS{alertstate="firing"})'
GROUP = '{group="g",topic="t"}'
MEMBERS, COMMIT_AGE = 'group_members{group="g"}', "group_commit_age_seconds" + GROUP
LAG, BACKLOG = "group_lag_seconds" + GROUP, "share_backlog_seconds" + GROUP
AVAILABLE = 'share_records{group="g",topic="t",state="available"}'
FINISHED = 'share_finished_total{group="g",topic="t",outcome="%s"}'
FLUSHES = 'wal_flush_seconds_bucket{le="%s"}'
CRASH_LOOP, BEHIND = "1 1 1 1 1 1 1 1 0 " * 5, "0+60x39 0"

# The alert; the series, with a sample a minute; the minutes in which it begins and ends.
CASES = [
    ("NotWatched", {"registered": "1 stale _x8 1"}, 6, 10),
    ("BrokerDown", {'brokers{state="down"}': "0 0 1 1 1 0"}, 3, 5),
    ("BrokerCutOff", {"registered": "1 1 0 0 0 1"}, 3, 5),
    ("NoController", {"controller": "1 1 0 0 0 1"}, 3, 5),
    ("PartitionsWithoutLeader", {"leaderless_partitions": "0 0 1 1 1 0"}, 3, 5),
    ("PartitionsUnderReplicated", {"under_replicated_partitions": "0 1x14 0"}, 11, 16),
    ("PartitionsUnderMinIsr", {"under_min_isr_partitions": "0 0 1 1 1 0"}, 3, 5),
    ("NotFaultTolerant", {'cluster_survives_loss{of="rack"}': "1 0x34 1"}, 31, 36),
    ("IsrFlaps", {'isr_changes_total{change="shrink"}': "0+1x30 30x15"}, 20, 41),
    ("DiskFull", {"disk_available_bytes": "50 9x9 50", "disk_bytes": "100x12"}, 6, 11),
    ("DiskSlow", {FLUSHES % 0.1: "0x20 1e4+1e4x3", FLUSHES % 1: "0+9x20 10180+1e4x3",
                  FLUSHES % "+Inf": "0+9x20 10180+1e4x3"}, 11, 21),
    ("BrokerUnfit", {'broker_unfit{broker="3",cause="isolated"}': "_ _ 1 1 stale"}, 2, 4),
    ("PeerChecksumFailures", {'peer_checksum_failures_total{peer="2"}': "0x4 1x20"}, 5, 20),
    ("ClockWrong", {"clock_offset_seconds": "0 0 -90 -90 -90 0"}, 3, 5),
    ("ClockWrong", {"expiry_delay_seconds": "0 0 90 90 90 0"}, 3, 5),
    ("DirectoryOffline", {"offline_directories": "0 0 1 1 1 0"}, 3, 5),
    ("CorruptionFound", {'corruptions_found_total{file="segment"}': "0x69 1x70"}, 71, 130),
    ("CorruptionFound", {'corruptions_found_total{file="wal"}': "1x70"}, 1, 60),
    ("CorruptionNotRepaired", {"corrupt_replicas": "0 1x14 0"}, 11, 16),
    ("CompactionBehind", {'topic_compaction_backlog_bytes{topic="t"}': "1e9 2e9x64 0"}, 61, 66),
    ("ErasureLate", {"erasure_age_seconds": "0 900 960 1020 1080 0",
                     "erasure_deadline_seconds": "900x6"}, 3, 5),
    ("FutureTimestamp", {'topic_timestamp_ahead_seconds{topic="t"}': "3600 9e4x9 0"}, 6, 11),
    ("TierStoreDown", {"tier_store_up": "1 0x9 1"}, 6, 11),
    ("TierUploadsStalled", {'tier_upload_overdue_seconds{topic="t"}': "0+60x19 0"}, 16, 20),
    ("TierObjectLost", {'tier_faulted_replicas{topic="t"}': "0 0 1 1 1 0"}, 3, 5),
    ("TierObjectUnreadable", {'tier_unreadable_replicas{topic="t"}': "0 1 0 1x3 0"}, 5, 7),
    ("TierShared", {"tier_shared_generations": "0 0 1 1 1 0"}, 3, 5),
    ("ConnectionsRejected", {'connections_rejected_total{limit="memory"}': "0x4 1x20"}, 5, 10),
    ("LoginsFail", {"failed_logins_total": "0x9 60+60x19 1200x9"}, 20, 34),
    ("MemoryUsedUp", {"memory_bytes": "1 99x14 1", "memory_max_bytes": "100x20"}, 11, 16),
    ("MemoryUsedUp", {'memory_bytes{use="requests"}': "1 87x14 1",
                      'memory_max_bytes{use="requests"}': "100x20"}, 11, 16),
    ("FilesUsedUp", {"process_open_fds": "1 95x9 1", "process_max_fds": "100x12"}, 6, 11),
    ("CertificateExpires", {"certificate_expiry_timestamp_seconds": "1209630x9 1e8"}, 6, 10),
    ("RestartBlocked", {"restart_blocked": "0 1x9 0"}, 6, 11),
    ("BackupOld", {"backup_timestamp_seconds": "30x1569 94000"}, 1566, 1570),
    ("ProduceFails", {'request_errors_total{api="Produce",error="NOT_ENOUGH_REPLICAS"}':
                      "0+1x10 10x9"}, 6, 16),
    ("GroupLags", {LAG: BEHIND, MEMBERS: "1x45"}, 21, 40),
    ("GroupLags", {LAG: BEHIND, MEMBERS: CRASH_LOOP}, 21, 40),
    ("GroupLags", {LAG: BEHIND, MEMBERS: "0x45", COMMIT_AGE: "5x45"}, 21, 40),
    ("GroupStopped", {LAG: "0x59 0+60x29 0", MEMBERS: "1x59 0x40"}, 75, 90),
    ("GroupStopped", {LAG: "0x59 0+60x29 0", COMMIT_AGE: "5x59 0+60x40"}, 75, 90),
    ("GroupRecordsLost", {"group_deleted_offsets" + GROUP: "_ 9x9 stale", MEMBERS: "1x20"}, 6, 11),
    ("LagMetricsIncomplete", {"group_offsets_left_out": "0 1x34 0"}, 31, 36),
    ("ShareGroupLags", {BACKLOG: BEHIND, AVAILABLE: "1x45", MEMBERS: CRASH_LOOP}, 21, 40),
    ("ShareGroupStopped", {BACKLOG: BEHIND, AVAILABLE: "1x45", MEMBERS: "1 0x45"}, 21, 40),
    ("ShareRecordsLost", {FINISHED % "expired": "0x4 7x70"}, 5, 66),
    ("ShareRecordsLost", {FINISHED % "discarded": "0x4 7x70"}, 5, 66),
    ("ShareGroupAtLimit", {'share_limit_reached{limit="ranges"}': "0 1x9 0"}, 6, 11),
    ("DeadLettersBlocked", {AVAILABLE.replace("available", "archiving"): "0 1x20",
                            FINISHED % "dead_letter": "0x10 1+1x9"}, 6, 11),
    ("LinkLags", {'link_lag_seconds{link="l"}': "0+60x14 0"}, 11, 15),
    ("LinkNotSyncing", {'link_sync_age_seconds{link="l"}': "0+60x14 0"}, 11, 15),
    ("LinkFaulted", {'link_partitions{link="l",state="faulted"}': "0 0 1 1 1 0"}, 3, 5),
    ("LinkSkippedRecords", {'link_skipped_offsets{link="l"}': "0x69 7x70"}, 75, 130),
    ("SchemasFaulty", {'registry_faulty_records{fault="unreadable"}': "0 0 1 1 1 0"}, 3, 5),
]  # fmt: skip

QUIET = {
    "a finished job": {LAG: "0x9 0+60x110", MEMBERS: "1x9 0x110", COMMIT_AGE: "5x9 0+60x110"},
    "an abandoned group": {LAG: "9999x120", MEMBERS: "0x120", COMMIT_AGE: "99999x120",
                           "group_deleted_offsets" + GROUP: "9x120"},
    "jobs that are not due": {BACKLOG: "9999x120", AVAILABLE: "0x120", MEMBERS: "0x120"},
    "a rolling restart": {'isr_changes_total{change="shrink"}': "0 5 9x9 12 18x9 25 27x90"},
}  # fmt: skip


def check(flotilla, folder, series, minutes, expectations, only=()):
    series = {"registered": f"1x{minutes}"} | series
    case = {
        "interval": "1m",
        "input_series": [
            {"series": name if name.startswith("process") else "flotilla_" + name, "values": values}
            for name, values in series.items()
        ],
        "promql_expr_test": [
            {"expr": query, "eval_time": f"{minute}m", "exp_samples": expected}
            for query, minute, expected in expectations
        ],
    }
    check_alerts(flotilla, folder, case, only)


@pytest.mark.parametrize(("alert", "series", "first", "over"), CASES, ids=[c[0] for c in CASES])
def test_alert(flotilla, tmp_path, alert, series, first, over):
    firing = [{"labels": f'{{alertname="Flotilla{alert}"}}', "value": 1}]
    expectations = (FIRING, first - 1, []), (FIRING, first, firing), (FIRING, over, [])
    only = ["Flotilla" + alert] if over > 1000 else []  # a day with all alerts takes too long
    check(flotilla, tmp_path, series, over, expectations, only)


@pytest.mark.parametrize("situation", QUIET)
def test_no_alert(flotilla, tmp_path, situation):
    ever = 'max_over_time(ALERTS{alertstate="firing"}[2h])'
    check(flotilla, tmp_path, QUIET[situation], 120, [(ever, 120, [])])
