"""`tier free` on a bucket that is at its quota."""

import json
import os
import pty
import subprocess
from pathlib import Path

import pytest
from command_line import wait_for_prompt
from folder_bucket import FolderBucket
from harness import ROOT, comes_to, until
from release import release
from s3_servers import s3_error
from tier_cluster import EARLIEST, LAST_TIERED, TierCluster, value_of


class QuotaBucket(FolderBucket):
    """Rejects every PUT while its objects have at least `quota` bytes."""

    def __init__(self, root, error):
        super().__init__(root)
        self.quota = float("inf")
        self.fault = lambda r: r.command == "PUT" and self.used() >= self.quota and error

    def sizes(self):
        sizes = {}
        for path in self.root.glob("tier/*/*/*/[0-9]*/*"):
            if path.suffix in (".log", ".page"):
                try:
                    sizes[path] = path.stat().st_size
                except FileNotFoundError:
                    continue
        return sizes

    def used(self):
        return sum(self.sizes().values())

    def listing(self, query):
        """Pages of three keys. As in S3, a token stays valid when keys are deleted."""
        after = query.get("continuation-token", [""])[0]
        found = filter(os.path.isfile, (self.root / query["prefix"][0]).rglob("*"))
        keys = sorted(key for p in found if (key := str(p.relative_to(self.root))) > after)
        sizes = self.sizes()
        text = f"<IsTruncated>{str(len(keys) > 3).lower()}</IsTruncated>"
        if len(keys) > 3:
            text += f"<NextContinuationToken>{keys[2]}</NextContinuationToken>"
        for key in keys[:3]:
            size = 256 if "probes/" in key else sizes.get(self.root / key, 0)
            text += f"<Contents><Key>{key}</Key><Size>{size}</Size>"
            text += "<LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()


def fill(cluster, bucket, code):
    """Sets the quota to what is used, and waits until all brokers name the error and the remedy."""
    bucket.quota = bucket.used()
    comes_to(
        lambda: cluster.ask("tier status")["warnings"],
        lambda got: sum(code in w and "flotilla tier free" in w for w in got) >= cluster.n,
    )
    assert "flotilla tier free" in Path(cluster.path(1, "broker.log")).read_text()


@pytest.mark.parametrize(
    ("status", "code"),
    [
        (400, "XMinioAdminBucketQuotaExceeded"),
        pytest.param(507, "XMinioStorageFull", marks=pytest.mark.slow),
    ],
)
def test_the_command_previews_confirms_and_audits(tier_cluster, tmp_path, status, code):
    with QuotaBucket(tmp_path, s3_error(status, code)) as bucket:
        cluster = tier_cluster(1, *bucket.settings)
        cluster.call("topic create plain")
        cluster.create_tiered("t")
        cluster.write("t", range(200))
        cluster.wait_remote("t", 200)
        fill(cluster, bucket, code)
        assert b"No object" in cluster.call("tier free")
        cluster.refused("tier free plain", 3, "never been tiered")
        cluster.refused("tier free absent", 3, "does not exist")

        cluster.call("topic trim t --before 200 --yes")
        before = bucket.sizes()
        cluster.refused("tier free t", 4, "--yes")
        assert b"unforked copy" in cluster.call("tier free --dry-run")
        preview = cluster.ask("tier free --dry-run")
        assert (preview["objects"], preview["bytes"]) == (len(before), sum(before.values()))
        assert bucket.sizes() == before
        assert cluster.ask("tier free t --yes") == preview | {"dry_run": False}
        assert bucket.used() == 0
        until(lambda: any("tier-free" in e["detail"] for e in cluster.ask("audit")), cluster.logs)


@pytest.mark.slow
def test_a_full_store_is_freed_while_a_broker_is_killed(tier_cluster, tmp_path):
    with QuotaBucket(tmp_path, s3_error(403, "QuotaExceeded")) as bucket:
        cluster = tier_cluster(3, *bucket.settings)
        for topic in "t", "gone":
            cluster.create_tiered(topic)
            cluster.write(topic, range(2000))
            cluster.wait_remote(topic, 2000)
        fill(cluster, bucket, "QuotaExceeded")
        cluster.write("t", range(2000, 2100))
        cluster.call("topic delete gone --now --yes")
        cluster.call("topic alter t -c retention.bytes=1500000")
        comes_to(lambda: cluster.offset("t", EARLIEST), lambda start: start >= 500)

        leader, over_quota = cluster.partitions("t")[0]["leader"], bucket.fault
        victims = [leader]

        def kill_at_first_delete(request):
            if request.command == "DELETE" and request.path.endswith(".log") and victims:
                cluster.kill(victims.pop())
            return over_quota(request)

        bucket.fault = kill_at_first_delete
        result = cluster.ask("tier free --yes --wait 120")
        assert result["complete"] and not victims
        assert [row["purged"] for row in result["topics"]] == [False, True]
        assert bucket.used() < 1800000

        cluster.wait_remote("t", 2100)
        cluster.call("topic alter t -c retention.bytes=-1")
        cluster.restart(leader)
        cluster.wait_all()
        records = cluster.read("t")
        assert 500 <= min(records) < 1000
        assert records == {n: value_of(n) for n in range(min(records), 2100)}
        cluster.call("tier verify")


def trimmed_topics(cluster, *topics, options=""):
    for topic in topics:
        cluster.call(f"topic create {topic} -p 1 -c remote.storage.enable=true {options}")
        cluster.write(topic, range(200))
        comes_to(lambda t=topic: cluster.offset(t, LAST_TIERED), lambda last: last == 199)
        cluster.call(f"topic trim {topic} --before 100 --yes")


def test_a_rejected_folder_does_not_stop_the_others(tier_cluster, tmp_path):
    with QuotaBucket(tmp_path, None) as bucket:
        cluster = tier_cluster(1, *bucket.settings)
        trimmed_topics(cluster, "a", "b")
        denied = cluster.ask("tier free a --dry-run")["topics"][0]["id"]
        bucket.deny(f"DELETE .*/{denied}/")
        result = json.loads(cluster.call("tier free --yes -o json", status=5))
        assert [row["objects"] > 0 for row in result["topics"]] == [False, True]
        assert not result["complete"]
        cluster.refused("tier free --yes", 1, "s3:DeleteObject")


@pytest.mark.slow
def test_the_prompt_skips_an_offline_partition_and_limits_the_deletion(tier_cluster):
    cluster = tier_cluster(3)
    trimmed_topics(cluster, "a", "b", options="--replicas 1")
    offline, online = (cluster.partitions(topic)[0]["leader"] for topic in "ab")
    assert offline != online
    expected = cluster.ask("tier free b --dry-run")["objects"]
    before = len(cluster.objects())
    cluster.kill(offline)
    terminal, stdin = pty.openpty()
    command = cluster.command("tier free --wait 10")
    with subprocess.Popen(command, stdin=stdin, stderr=subprocess.PIPE) as process:
        said = wait_for_prompt(process)
        cluster.call("topic trim b --before 200 --yes")
        os.write(terminal, b"y\n")
    os.close(terminal)
    os.close(stdin)
    assert process.returncode == 5 and b"a/0" in said
    assert 0 < expected == before - len(cluster.objects())


@pytest.mark.slow
def test_a_broker_of_an_earlier_release_is_named(build, port):
    cluster = TierCluster(build, 3, port)
    old = os.path.join(ROOT, release(os.path.relpath(build, ROOT), "0.4.0"), "flotilla")
    cluster.binaries[3] = old
    with cluster:
        cluster.wait_all()
        cluster.refused("tier free --yes", 1, "Broker 3 runs a release before 0.5.0")
