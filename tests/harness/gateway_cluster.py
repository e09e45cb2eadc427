"""Three brokers that have a direct and a gateway listener, and a balancer before the latter."""


import balancer
from members import Members

GATEWAY_ID = 1_000_000_000


class GatewayCluster(Members):
    """`bootstrap` has the direct listeners, and `gateway` is the advertised gateway address:
    the balancer's or, without one, that of broker 1."""

    ports_per_broker = 4

    def __init__(self, build, port, settings=(), protocol="PLAINTEXT", balanced=True):
        super().__init__(build, 3, port, settings, dev=False)
        self.protocol, self.balanced = protocol, balanced
        self.gateway_ports = {node: port + 6 for node, port in self.ports.items()}
        self.gateway = f"127.0.0.1:{self.port + (9 if balanced else 6)}"
        self.balancer = None

    def settings(self, node):
        direct = "PLAINTEXT://" + self.address(node)
        return super().settings(node) | {
            "listeners": f"{direct},GATEWAY://127.0.0.1:{self.gateway_ports[node]}",
            "advertised.listeners": f"{direct},GATEWAY://{self.gateway}",
            "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,GATEWAY:{self.protocol}",
            "gateway.listeners": "GATEWAY",
            "disk.high.percent": 100,  # a nearly full test machine must not change the placement
            "group.initial.rebalance.delay.ms": 100,
            "offsets.topic.num.partitions": 6,
            "transaction.state.log.num.partitions": 6,
        }

    def __enter__(self):
        super().__enter__()
        if self.balanced:
            backends = [f"127.0.0.1:{port}" for port in self.gateway_ports.values()]
            self.balancer = balancer.start(self.gateway, backends)
        self.wait_all()
        return self

    def __exit__(self, *error):
        if self.balancer is not None:
            self.balancer.kill()
            self.balancer.communicate()
        super().__exit__(*error)
        statuses = [process.returncode for process in self.started_by_hand.values()]
        assert set(statuses) <= {0, -9}, f"the brokers exited with {statuses}"
