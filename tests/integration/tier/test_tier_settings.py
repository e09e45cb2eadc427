"""The rules for the settings of tiered topics, and the check of the store."""

ENABLE = "-c remote.storage.enable=true"


def test_rules(tier_cluster):
    cluster = tier_cluster(1, dev=True)
    for options, reason in [
        ("-c cleanup.policy=compact,delete", "both compacted and tiered"),
        ("-c retention.ms=10 -c local.retention.ms=11", "must not exceed retention.ms"),
        ("-c retention.bytes=10 -c local.retention.bytes=-1", "must not exceed retention.bytes"),
        ("-c local.retention.ms=1 -c remote.log.copy.disable=true", "must be -2 or equal"),
    ]:
        cluster.refused(f"topic create bad {ENABLE} {options}", 1, reason)
        cluster.call(f"topic create bad {options}")
        cluster.refused(f"topic alter bad {ENABLE}", 1, reason)
        cluster.call("topic delete bad --yes")

    cluster.call(f"topic create t {ENABLE} -c local.retention.ms=1000")
    cluster.refused("topic alter t -c cleanup.policy=compact", 1, "both compacted and tiered")
    cluster.refused("topic alter t -c retention.ms=999", 1, "must not exceed")
    cluster.refused("config set log.cleanup.policy=compact", 1, "would compact the tiered topic t")
    cluster.call("topic alter t -c cleanup.policy=delete")
    cluster.call("config set log.cleanup.policy=compact")
    cluster.refused(f"topic create inherits {ENABLE}", 1, "both compacted and tiered")
    cluster.refused("topic alter t --unset cleanup.policy", 1, "both compacted and tiered")

    off = "topic alter t -c remote.storage.enable=false"
    cluster.refused(off, 1, "deletes the remote records")
    cluster.refused("topic alter t --unset remote.storage.enable", 1, "deletes the remote records")
    cluster.call(off + " -c remote.log.delete.on.disable=true")
    cluster.call("topic alter t -c retention.ms=999")


def test_without_a_store(tier_cluster):
    cluster = tier_cluster(1, "tier.url=", "remote.log.storage.system.enable=true", "rsm.a=b")
    assert "tier.url is not set" in cluster.log(1)
    assert b"Set tier.url" in cluster.call("tier status")
    cluster.refused(f"topic create t {ENABLE}", 1, "set tier.url")
    create_link = f"link create l --from {cluster.bootstrap} --topics t --tiered"
    cluster.refused(create_link, 1, "set tier.url")
