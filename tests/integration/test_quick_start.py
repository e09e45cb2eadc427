"""The first thing a user does: create a topic, produce and consume."""


def test_acknowledged_records_survive_a_killed_broker(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create orders -p 3 -r 3")
    records = [b"order %d" % i for i in range(100)]
    cluster.call("produce orders", stdin=b"\n".join(records) + b"\n")

    cluster.end(1)

    consumed = cluster.call("consume orders -o beginning -e")
    assert sorted(consumed.splitlines()) == sorted(records)
