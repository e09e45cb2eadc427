"""Three brokers that have a direct and a gateway listener, and a balancer before the latter."""

import os
from pathlib import Path

import balancer
from harness import free_ports
from members import Members

GATEWAY_ID = 1_000_000_000


class GatewayCluster(Members):
    """`bootstrap` has the direct listeners, and `gateway` is the advertised gateway address:
    the balancer's or, without one, that of broker 1."""

    def __init__(self, build, port, settings=(), protocol="PLAINTEXT", balanced=True):
        super().__init__(build, 3, free_ports(port, 10), settings)
        self.protocol, self.balanced = protocol, balanced
        self.gateway_ports = {node: port + 6 for node, port in self.ports.items()}
        self.gateway = f"127.0.0.1:{self.port + (9 if balanced else 6)}"
        self.balancer = None

    def configure(self, node):
        direct = f"PLAINTEXT://127.0.0.1:{self.ports[node]}"
        os.mkdir(self.path(node, ""))
        Path(self.path(node, "server.properties")).write_text(
            "\n".join(
                [
                    f"node.id={node}",
                    f"listeners={direct},GATEWAY://127.0.0.1:{self.gateway_ports[node]}",
                    f"advertised.listeners={direct},GATEWAY://{self.gateway}",
                    f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATEWAY:{self.protocol}",
                    "gateway.listeners=GATEWAY",
                    f"peer.listener=127.0.0.1:{self.ports[node] + 3}",
                    "seeds=" + ",".join(f"127.0.0.1:{port + 3}" for port in self.ports.values()),
                    "admin.listener=",
                    "log.dirs=" + self.path(node, "data"),
                    "group.initial.rebalance.delay.ms=100",
                    "offsets.topic.num.partitions=6",
                    "transaction.state.log.num.partitions=6",
                    *self.defines,
                    "",
                ]
            )
        )

    def pid(self, node):
        process = self.started_by_hand[node]
        return process.pid if process.poll() is None else 0

    def logs(self, n=1500):
        return "".join(f"broker {node}: {self.log(node)[-n:]}\n" for node in self.ports)

    def __enter__(self):
        for node in self.ports:
            self.configure(node)
            self.restart(node)
        if self.balanced:
            backends = [f"127.0.0.1:{port}" for port in self.gateway_ports.values()]
            self.balancer = balancer.start(self.gateway, backends)
        self.wait_all()
        return self

    def __exit__(self, error, *_):
        if self.balancer is not None:
            self.balancer.kill()
            self.balancer.communicate()
        self.stop()
        statuses = [process.returncode for process in self.started_by_hand.values()]
        crashed = any(status not in (0, -9) for status in statuses)
        self.close(failed=crashed or error is not None)
        assert not crashed, f"the brokers exited with {statuses}"
