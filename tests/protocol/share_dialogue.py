#!/usr/bin/env python3
"""Sends valid and invalid ShareFetch and ShareAcknowledge requests, and notes the responses.

tests/integration/queues compares Flotilla's with share_dialogue_expected.json. Run as a
program, this records that file from Kafka 4.3.1."""

import json
import struct
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "harness"))

import messages
from harness import comes_to
from kafka_peer import KafkaPeer
from rosters import KAFKA_SETTINGS, share_reset
from share_cases import CASES
from suite_wire import crc32c, varint

EXPECTED = Path(__file__).with_name("share_dialogue_expected.json")
DIFFERENCES = Path(__file__).with_name("share_dialogue_differences.json")
SETTINGS = ["offsets.topic.num.partitions=1"]
APIS = messages.load()
GROUP_RESOURCE = 32


def batch(count):
    bodies = (b"\0\0" + varint(i) + b"\1\2x\0" for i in range(count))
    checked = struct.pack(">hiqqqhii", 0, count - 1, -1, -1, -1, -1, -1, count)
    checked += b"".join(varint(len(body)) + body for body in bodies)
    return struct.pack(">qiibI", 0, len(checked) + 9, 0, 2, crc32c(checked)) + checked


def base_offsets(records):
    while records:
        offset, size = struct.unpack_from(">qi", records)
        yield offset
        records = records[12 + size:]


def describe_partition(p):
    words = [f"partition {p['partition_index']}"]
    words += [f"{key}={p[key]}" for key in ("error_code", "acknowledge_error_code") if p.get(key)]
    words += ["{first_offset}-{last_offset}x{delivery_count}".format(**r)
              for r in p.get("acquired_records", ())]
    words += [f"batch@{offset}" for offset in base_offsets(p.get("records"))]
    return " ".join(words)


def describe(response):
    """One line, without error messages and leader hints."""
    words = [f"error {response['error_code']}" if response["error_code"] else "ok"]
    if response.get("acquisition_lock_timeout_ms"):
        words.append(f"lock {response['acquisition_lock_timeout_ms']}")
    partitions = [p for topic in response["responses"] for p in topic["partitions"]]
    return ", ".join(words + sorted(map(describe_partition, partitions)))


class Member:
    """One connection and its share session."""

    release_seconds = 0

    def __init__(self, port, group, name, topic_id):
        self.connection = messages.Connection("127.0.0.1", port, APIS)
        self.ids = {"group_id": group, "member_id": name}
        self.topic_id = topic_id
        self.epoch = 0

    def request(self, step):
        batches = [{"first_offset": first, "last_offset": last, "acknowledge_types": types}
                   for first, last, *types in step.acks]
        named = [{"partition_index": p, "acknowledgement_batches": batches}
                 for p in step.partitions]
        topics = [{"topic_id": step.topic_id or self.topic_id, "partitions": named}]
        request = self.ids | {"share_session_epoch": self.epoch, "topics": topics if named else []}
        if step.forget:
            request["forgotten_topics_data"] = [{"topic_id": self.topic_id, "partitions": [0]}]
        return request | step.fields

    def send(self, step):
        request = self.request(step)
        try:
            response = self.connection.ask(step.api, step.version, request)
        except messages.Closed:
            return "closed"
        if response["error_code"] == 0:
            self.epoch = request["share_session_epoch"] + 1
        if request["share_session_epoch"] == -1:
            time.sleep(self.release_seconds)
        return describe(response)


class Dialogue:
    """The broker must be new, and have SETTINGS."""

    def __init__(self, port):
        self.port = port
        self.connection = messages.Connection("127.0.0.1", port, APIS)
        self.ask = self.connection.ask
        self.topic_id = self.ask("create_topics", 7, {"timeout_ms": 30000, "topics": [
            {"name": "jobs", "num_partitions": 3, "replication_factor": 1}],
        })["topics"][0]["topic_id"]
        produce = {"acks": -1, "timeout_ms": 30000, "topic_data": [
            {"name": "jobs", "partition_data": [{"index": 0, "records": batch(5)}]}]}
        comes_to(lambda: self.ask("produce", 7, produce),
                 lambda r: r["responses"][0]["partition_responses"][0]["base_offset"] == 145,
                 pause=0.01)
        comes_to(lambda: self.ask("find_coordinator", 3, {"key": "g"}),
                 lambda r: r["error_code"] == 0)

    def create_group(self, group, case):
        if case.settings:
            configs = [{"name": key, "value": value} for key, value in case.settings.items()]
            response = self.ask("incremental_alter_configs", 1, {"resources": [
                {"resource_type": GROUP_RESOURCE, "resource_name": group, "configs": configs}]})
            assert response["responses"][0]["error_code"] == 0, response
        reset = share_reset(group, "jobs", partitions=(0, 1), offset=0)
        reset["topics"][0]["partitions"][0]["start_offset"] = case.start
        comes_to(lambda: self.ask("alter_share_group_offsets", 0, reset),
                 lambda r: r["error_code"] == 0
                 and not any(p["error_code"] for p in r["responses"][0]["partitions"]))

    def play(self, group, case):
        members = {name: Member(self.port, group, name, self.topic_id) for name in "ab"}
        responses = [members[step.member].send(step) for step in case.steps]
        for member in members.values():
            member.connection.close()
        return responses


def transcript(port):
    dialogue = Dialogue(port)
    groups = {name: f"g{i}" for i, name in enumerate(CASES)}
    for name, case in CASES.items():
        dialogue.create_group(groups[name], case)
    dialogue.connection.close()
    return {name: dialogue.play(groups[name], case) for name, case in CASES.items()}


def main():
    Member.release_seconds = 0.4  # Kafka releases a closed session's records after it responds
    kafka = KafkaPeer("build", defines=SETTINGS + KAFKA_SETTINGS)
    try:
        kafka.start(300)
        EXPECTED.write_text(json.dumps(transcript(kafka.port), indent=1) + "\n")
    finally:
        kafka.stop()


if __name__ == "__main__":
    main()
