#!/usr/bin/env python3
"""600 connections send the same request at once to a broker with 2,000 partitions, for every API.

The request is made from the API's schema: it names all partitions where it can, and asks for
everything where a list may be null. The broker is paused while the requests are sent, so that it
finds them in one event loop iteration. No iteration may have more steps than a few of the requests
(base/env/loop/work_budget.h). Its CPU time is limited too, for work that counts no steps.
"""

import argparse
import contextlib
import re
import resource
import selectors
import signal
import struct
import sys
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("harness", "protocol")]
import messages  # noqa: E402
from harness import Report, comes_to, expect  # noqa: E402
from launcher import Cluster  # noqa: E402
from suite_wire import batch  # noqa: E402
from turns import LONG, TOLD_EVERY  # noqa: E402

TOPIC, GROUP = "wide", "crowd"
STEPS = re.compile(r"busy event loop iteration. steps=(\d+)")
INDEX = re.compile(r"(partition|index|partition_index|partition_id)$")
VALUES = {"acks": -1, "replica_id": -1, "timestamp": -1, "session_epoch": -1, "resource_type": 2,
          "timeout_ms": 5000, "max_wait_ms": 100, "max_bytes": 1 << 20,
          "partition_max_bytes": 1 << 20, "response_partition_limit": 2000,
          "session_timeout_ms": 6000, "rebalance_timeout_ms": 1000,
          "resource_type_filter": 1, "pattern_type_filter": 1, "resource_pattern_type": 3,
          "operation": 3, "permission_type": 3, "principal": "User:crowd", "host": "*"}
MOST_MS = {"metadata": 50}  # all clients send it at once when a broker restarts
# These would leave no topic, or no broker, for the others.
LAST = "delete_topics", "unregister_broker"


class Crowds:
    def __init__(self, args):
        self.args, self.apis, self.most_steps = args, messages.load(), 0
        self.cluster = Cluster(args.build, 1, args.port, ["shards=1", "log.level=debug"], dev=False)

    def connect(self):
        return messages.Connection("127.0.0.1", self.cluster.port, self.apis)

    def start(self):
        self.cluster.start()
        self.cluster.call(f"topic create {TOPIC} -p {self.args.partitions} -r 1", timeout=300)
        self.cluster.call("cluster health --until-healthy --wait 120", timeout=300)
        ask = self.connect().ask
        self.topic_id = ask("metadata", 12, {"topics": [{"name": TOPIC}]})["topics"][0]["topic_id"]
        comes_to(lambda: ask("offset_commit", 8, self.request("offset_commit", 8, False)),
                 lambda a: not ask("find_coordinator", 3, {"key": GROUP})["error_code"] and
                 all(p["error_code"] == 0 for p in a["topics"][0]["partitions"]))

    def request(self, name, version, nulls):
        message = self.apis[name].request

        def value(f, index, within):
            if f.base in message.structs:
                return fields(message.structs[f.base], index, f.name)
            if f.base == "string" and re.search("group|key", f.name) and "instance" not in f.name:
                return GROUP
            if f.base == "string" and re.search("name|topic", f.name):
                return TOPIC
            if f.base == "uuid" and "topic" in f.name:
                return self.topic_id
            if f.base == "records":
                return batch(b"v")
            if f.base == "i32" and (f.array or ("partition" in within and INDEX.match(f.name))):
                return index
            return VALUES.get(f.name)

        def fields(of, index, within):
            out = {}
            for f in of.fields:
                if f.array and nulls and messages.inside(f.nullable, version):
                    out[f.name] = None
                elif f.tag is None and f.array:
                    wide = "partition" in f.name and "topic" not in f.name and not index
                    items = [value(f, i, within)
                             for i in range(self.args.partitions if wide else 1)]
                    out[f.name] = [item for item in items if item is not None]
                elif f.tag is None and (one := value(f, index, within)) is not None:
                    out[f.name] = one
            return out

        return fields(message.body, 0, "")

    def exchange(self, crowd, api, version, body):
        """Returns how many got a response, and not a closed connection."""
        frame = crowd[0].header(api.key, version, version >= api.request.flexible) + body
        frame, answered = struct.pack(">i", len(frame)) + frame, 0
        with selectors.DefaultSelector() as ready:
            self.cluster.kill(1, signal.SIGSTOP)
            for c in crowd:
                c.socket.setblocking(False)
                ready.register(c.socket, selectors.EVENT_READ, bytearray())
            unsent = [(c.socket, frame[c.socket.send(frame):]) for c in crowd]
            self.cluster.kill(1, signal.SIGCONT)
            for socket, rest in unsent:
                socket.settimeout(60)
                socket.sendall(rest)
            while ready.get_map():
                events = ready.select(120)
                expect(events, f"{len(ready.get_map())} requests got no response")
                for key, _ in events:
                    part = b""
                    with contextlib.suppress(ConnectionResetError):
                        part = key.fileobj.recv(1 << 20)
                    key.data.extend(part)
                    whole = len(key.data) == 4 + int.from_bytes(key.data[:4], "big")
                    answered += whole
                    if whole or not part:
                        ready.unregister(key.fileobj)
        return answered

    def check(self, name):
        api, answered = self.apis[name], 0
        version, logged = api.offer[1], len(self.cluster.whole_log())
        for body in {messages.Encoder(api.request, version).encode(
                self.request(name, version, nulls)) for nulls in (False, True)}:
            with contextlib.ExitStack() as stack:
                crowd = [stack.enter_context(contextlib.closing(self.connect()))
                         for _ in range(self.args.clients)]
                crowd[-1].ask("api_versions", 0, {})  # all have been accepted
                answered = max(answered, self.exchange(crowd, api, version, body))
        time.sleep(TOLD_EVERY)  # the delay of the log line
        log = self.cluster.whole_log()[logged:]
        longest = max((int(m[2]) for m in LONG.findall(log)), default=0)
        steps = max(map(int, STEPS.findall(log)), default=0)
        self.most_steps = max(self.most_steps, steps)
        expect(answered == self.args.clients, f"only {answered} requests got a response")
        expect(longest <= MOST_MS.get(name, self.args.most),
               f"an iteration took {longest} ms of CPU time")
        expect(steps <= self.args.steps, f"an iteration had {steps} steps")
        return " ".join(f"{n} {unit}" for n, unit in ((longest, "ms"), (steps, "steps")) if n)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=39392)
    parser.add_argument("--clients", type=int, default=600)
    parser.add_argument("--partitions", type=int, default=2000)
    parser.add_argument("--most", type=int, default=100, help="ms of CPU time in one iteration")
    parser.add_argument("--steps", type=int, default=20000, help="steps in one iteration")
    parser.add_argument("--api", action="append", help="only these")
    args = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    report, crowds = Report(), Crowds(args)
    report.suite("crowds")
    try:
        crowds.start()
        offered = {a["api_key"] for a in crowds.connect().ask("api_versions", 0, {})["api_keys"]}
        for name in sorted(args.api or crowds.apis, key=lambda name: (name in LAST, name)):
            if crowds.apis[name].key in offered:
                report.check(name, crowds.check, name)
        report.check("the broker reports its steps", expect, crowds.most_steps, "it logged none")
    finally:
        crowds.cluster.close()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
