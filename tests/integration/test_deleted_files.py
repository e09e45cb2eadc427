"""Files are deleted under running brokers, on a real file system."""

import shutil

from harness import comes_to
from test_corrupt_replicas import VALUES, Brokers


def test_all_brokers_restore_their_deleted_data_directories(build, port):
    with Brokers(build, 3, port) as c:
        c.topic("t", VALUES[:20], options="-p 1")
        for node in c.ports:
            comes_to(lambda node=node: c.stored(node, "t"), lambda n: n == 20)
        for node in c.ports:
            # The broker may put files back while they are being removed.
            shutil.rmtree(c.path(node, "data"), ignore_errors=True)
        c.write("t", VALUES[20:])
        for node in c.ports:
            comes_to(lambda node=node: c.log(node), lambda log: "has been restored" in log)
        c.shut_down()
        c.start_up()
        assert c.values("t") == VALUES
