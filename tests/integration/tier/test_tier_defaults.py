"""Tiered topics keep their records when the brokers' default cleanup policy changes."""

from backup_cluster import backup, read
from harness import comes_to
from suite_wire import crc32c
from wire_client import WireClient

TOPIC_RESOURCE = 2


def setting(cluster, topic, key="cleanup.policy", node=1):
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic}
    resource["configuration_keys"] = [key]
    response = WireClient(cluster, node).request("describe_configs", 1, resources=[resource])
    return next((config["value"] for config in response["results"][0]["configs"]), None)


def is_tiered(cluster, topic):
    return topic in [row["topic"] for row in cluster.ask("tier status")["topics"]]


def record_compaction_in(manifest):
    """As release 0.4.0 did for a tiered topic that inherited cleanup.policy=compact."""
    data = manifest.read_bytes()[:-4]
    assert data.count(b"cleanup.policy\x01") == 1
    data = data.replace(b"cleanup.policy\x01", b"cleanup.policy\x08compact")
    manifest.write_bytes(data + crc32c(data).to_bytes(4, "big"))


def test_no_copy_of_a_tiered_topic_inherits_compaction(tier_cluster, tmp_path):
    source = tier_cluster(1, "topic.delete.grace.ms=3600000")
    source.create_tiered("t")
    source.write("t", range(100))
    source.wait_remote("t", 50)
    source.call("topic delete t --yes")
    source.call("config set log.cleanup.policy=compact,delete")
    source.call("topic undelete t")
    assert setting(source, "t") == "delete"
    source.call("config set --unset log.cleanup.policy")
    source.kill(1)
    source.restart(1, "log.cleanup.policy=compact")
    source.healthy()
    assert setting(source, "t") == ""
    backup(source, "create", tmp_path, "--tier")

    target = tier_cluster(1, f"tier.url=file://{source.bucket}", "log.cleanup.policy=compact")
    backup(target, "restore", tmp_path, "--attach", "-t", "t", "--as", "attached")
    record_compaction_in(*tmp_path.glob("snapshots/*.manifest"))
    backup(target, "restore", tmp_path, "-t", "t", "--as", "older")
    target.call(f"link create l --from {source.bootstrap} --topics t --tiered")
    comes_to(lambda: setting(target, "t"), lambda policy: policy == "")
    expected = read(source, "t")
    for topic in "attached", "older", "t":
        assert (setting(target, topic), is_tiered(target, topic)) == ("", True)
        comes_to(lambda: read(target, topic), expected.__eq__)  # noqa: B023


def test_a_restored_topic_keeps_what_it_inherited_on_every_broker(tier_cluster, tmp_path):
    source = tier_cluster(1, "log.retention.hours=720")
    source.call("topic create plain")
    source.create_tiered("tiered", "local.retention.ms=-2")
    backup(source, "create", tmp_path)
    inherited = {"retention.ms": "2592000000", "retention.bytes": "-1", "cleanup.policy": "delete"}

    target = tier_cluster(2, "log.retention.hours=1", "log.cleanup.policy=compact")
    target.wait_all()
    target.call("config set --node 2 log.retention.bytes=1")
    backup(target, "restore", tmp_path, "-b", target.address(1))
    for topic in "plain", "tiered":
        for node in target.ports:
            comes_to(
                lambda: {key: setting(target, topic, key, node) for key in inherited},  # noqa: B023
                inherited.__eq__,
            )
    assert is_tiered(target, "tiered")
