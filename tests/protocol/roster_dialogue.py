#!/usr/bin/env python3
"""Takes a share group and a streams group through their lives, and notes the whole responses.

tests/integration/streams compares Flotilla's with roster_dialogue_expected.json. Run as a
program, this records that file from Kafka 4.3.1."""

import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "harness"))

import messages
from harness import comes_to
from kafka_peer import KafkaPeer
from rosters import (
    KAFKA_SETTINGS,
    NO_TASKS,
    share_delete,
    share_join,
    share_offsets,
    share_reset,
    streams_join,
    subtopology,
)
from suite_wire import batch

EXPECTED = Path(__file__).with_name("roster_dialogue_expected.json")
SETTINGS = ["offsets.topic.num.partitions=1", "group.streams.initial.rebalance.delay.ms=0",
            "group.share.assignment.interval.ms=0", "group.streams.assignment.interval.ms=0"]
# Free text, random ids, Raft terms, and the differences in docs/compatibility.md.
IGNORED = ("error_message", "status_detail", "topic_id", "leader_epoch", "throttle_time_ms",
           "heartbeat_interval_ms", "endpoint_information_epoch")
STORE = {"name": "store", "topic_configs": [{"key": "cleanup.policy", "value": "compact"}]}
TOPOLOGY = (subtopology("one", repartition_sink_topics=["moved"]),
            subtopology("two", name="1", repartition_source_topics=[{"name": "moved"}],
                        state_changelog_topics=[STORE],
                        copartition_groups=[{"source_topics": [0],
                                             "repartition_source_topics": [0]}]))


def comparable(value):
    if isinstance(value, dict):
        return {k: comparable(v) for k, v in value.items() if k not in IGNORED}
    if isinstance(value, list):
        return sorted(map(comparable, value), key=json.dumps)
    return value


class Dialogue:
    def __init__(self, port):
        self.connection = messages.Connection("127.0.0.1", port, messages.load())
        self.ask = self.connection.ask
        self.notes = {}

    def note(self, step, api, version, request, until=lambda _: True):
        response = comes_to(lambda: self.ask(api, version, request), until)
        self.notes[step] = comparable(response)
        return response

    def prepare(self):
        self.ask("create_topics", 5, {"timeout_ms": 30000, "topics": [
            {"name": name, "num_partitions": n, "replication_factor": 1}
            for name, n in (("one", 1), ("two", 2))]})
        record = {"acks": -1, "timeout_ms": 30000, "topic_data": [
            {"name": "two", "partition_data": [{"index": 0, "records": batch(b"x")}]}]}
        comes_to(lambda: self.ask("produce", 7, record),
                 lambda r: r["responses"][0]["partition_responses"][0]["base_offset"] == 4)
        comes_to(lambda: self.ask("find_coordinator", 3, {"key": "g"}),
                 lambda r: r["error_code"] == 0)

    def other_apis(self, group, epoch):
        ids = {"group_id": group, "member_id": "m"}
        topics = [{"name": "two", "partitions": [{"partition_index": 0}]}]
        commit = ids | {"topics": topics, "generation_id_or_member_epoch": epoch}
        for step, api, version, request in [
            ("list", "list_groups", 5, {"types_filter": [group]}),
            ("classic description", "describe_groups", 6, {"groups": [group]}),
            ("consumer description", "consumer_group_describe", 1, {"group_ids": [group]}),
            ("classic join", "join_group", 5, {
                "group_id": group, "session_timeout_ms": 30000, "protocol_type": "consumer",
                "protocols": [{"name": "range", "metadata": b""}]}),
            ("classic heartbeat", "heartbeat", 4, ids),
            ("consumer join", "consumer_group_heartbeat", 1,
             share_join(group, "two", rebalance_timeout_ms=1000, topic_partitions=[])),
            ("commit", "offset_commit", 9, commit),
            ("commit, old version", "offset_commit", 8, commit),
            ("commit, old epoch", "offset_commit", 9,
             commit | {"generation_id_or_member_epoch": epoch - 1}),
            ("commit, stranger", "offset_commit", 9, commit | {"member_id": "other"}),
            ("fetch offsets", "offset_fetch", 9, {"groups": [{"group_id": group, "topics": None}]}),
            ("delete an offset", "offset_delete", 0, {"group_id": group, "topics": topics}),
            ("delete with members", "delete_groups", 2, {"groups_names": [group]}),
        ]:
            self.note(f"{group}: {step}", api, version, request)

    def share(self):
        beat, offsets = ("share_group_heartbeat", 1), ("describe_share_group_offsets", 1)
        describe = ("share_group_describe", 1, {"group_ids": ["share"]})
        me = {"group_id": "share", "member_id": "m"}
        self.note("share: join", *beat, share_join("share", "two", rack_id="r"),
                  until=lambda r: r["error_code"] == 0)
        self.note("share: assigned", *beat, me | {"member_epoch": 2}, lambda r: r["assignment"])
        self.note("share: steady", *beat, me | {"member_epoch": 3})
        self.note("share: describe", *describe)
        self.note("share: offsets before a fetch", *offsets, share_offsets("share"))
        self.other_apis("share", 3)
        self.note("share: leave", *beat, me | {"member_epoch": -1})
        self.note("share: describe empty", *describe)
        self.note("share: reset", "alter_share_group_offsets", 0,
                  share_reset("share", "two", offset=2))
        self.note("share: lag after the reset", *offsets, share_offsets("share"))
        self.note("share: delete offsets", "delete_share_group_offsets", 0,
                  share_delete("share", "two"))
        self.note("share: deleted offsets", *offsets, share_offsets("share", "two"))
        self.note("share: delete", "delete_groups", 2, {"groups_names": ["share"]})
        self.note("share: describe deleted", *describe)

    def streams(self):
        beat = ("streams_group_heartbeat", 0)
        describe = ("streams_group_describe", 0, {"group_ids": ["streams"]})
        me = {"group_id": "streams", "member_id": "m"}
        self.note("streams: join", *beat, streams_join(
            "streams", *TOPOLOGY, user_endpoint={"host": "h", "port": 1},
            client_tags=[{"key": "zone", "value": "a"}]))
        comes_to(lambda: self.ask("metadata", 12, {"topics": None})["topics"],
                 lambda topics: {"moved", "store"} <= {t["name"] for t in topics})
        got = self.note("streams: assigned", *beat, me | {"member_epoch": 2},
                        lambda r: r["active_tasks"])
        steady = me | {k: got[k] for k in ("member_epoch", "endpoint_information_epoch", *NO_TASKS)}
        self.note("streams: steady", *beat, steady)
        self.note("streams: describe", *describe)
        self.other_apis("streams", 3)
        self.note("streams: shutdown", *beat, steady | {"shutdown_application": True})
        self.note("streams: leave", *beat, me | {"member_epoch": -1})
        self.note("streams: describe empty", *describe)
        self.note("streams: delete", "delete_groups", 2, {"groups_names": ["streams"]})
        self.note("streams: missing source", *beat, streams_join("streams", subtopology("none")))
        self.note("streams: describe not ready", *describe)
        self.note("streams: not copartitioned", *beat, streams_join("uneven", subtopology(
            "one", "two", copartition_groups=[{"source_topics": [0, 1]}])))


def transcript(port):
    """The broker must be new, and have SETTINGS."""
    dialogue = Dialogue(port)
    try:
        dialogue.prepare()
        dialogue.share()
        dialogue.streams()
    finally:
        dialogue.connection.close()
    return dialogue.notes


def main():
    kafka = KafkaPeer("build", defines=SETTINGS + KAFKA_SETTINGS)
    try:
        kafka.start()
        lines = [f"{json.dumps(k)}: {json.dumps(v)}" for k, v in transcript(kafka.port).items()]
        EXPECTED.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    finally:
        kafka.stop()


if __name__ == "__main__":
    main()
