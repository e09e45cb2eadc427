"""What our verbs do while it changes who answers them: the controller and
leaders are killed, answers are lost, or say that somebody else leads."""
import json
import socket
import struct
import threading

from harness import expect, run
from launcher import Cluster

NOT_LEADER = 6
DELETE_RECORDS = 21

# with the API whose answer is lost: (API, verb)
LOST = (
    (19, "topic create new -p 2"),
    (37, "topic add-partitions new --to 3"),
    (32, "topic describe new"),
    (44, "topic alter new -c retention.ms=5000"),
    (32, "config get -t new retention.ms"),
    (49, "quota set --user u producer_byte_rate=1000"),
    (48, "quota get --user u"),
    (16, "group list"),
    (15, "group describe billing"),
    (9, "group reset-offsets billing --to end --dry-run"),
    (8, "group reset-offsets billing --to beginning --yes"),
    (47, "group delete-offsets billing --topic orders -p 0 --yes"),
    (42, "group delete billing --yes"),
    (20, "topic delete new --yes"),
)


class Between:
    """Stands between clients and a broker. The next answer to the API `lose`
    is lost together with its connection, though the broker has done what was
    asked; the next one to DeleteRecords has the error `refuse`. Each request waits
    for `before(API)`."""

    def __init__(self, port, to):
        self.to = to
        self.lose = self.refuse = None
        self.before = lambda key: None
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.close()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            broker = socket.create_connection(("127.0.0.1", self.to))
            keys = {}  # of the requests, by correlation id
            for pump in (self.ask, self.answer):
                threading.Thread(target=pump, args=(client, broker, keys),
                                 daemon=True).start()

    @staticmethod
    def frames(end):
        """What comes from there, until it is closed."""
        stream = end.makefile("rb")
        while True:
            head = stream.read(4)
            if len(head) < 4:
                return
            yield stream.read(struct.unpack(">i", head)[0])

    def ask(self, client, broker, keys):
        def note(frame):
            keys[frame[4:8]] = struct.unpack(">h", frame[:2])[0]
            self.before(keys[frame[4:8]])
            return frame
        self.pump(self.frames(client), broker, client, note)

    def answer(self, client, broker, keys):
        self.pump(self.frames(broker), client, broker,
                  lambda frame: self.changed(keys[frame[:4]], frame))

    @staticmethod
    def pump(frames, to, source, change):
        try:
            for frame in frames:
                frame = change(frame)
                if frame is None:
                    break
                to.sendall(struct.pack(">i", len(frame)) + frame)
        except OSError:
            pass
        for end in (to, source):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def changed(self, key, frame):
        if key == self.lose:
            self.lose = None
            return None
        if key == DELETE_RECORDS and self.refuse is not None:
            # of one partition: ... partition, low watermark, error
            frame = frame[:-10] + struct.pack(">qh", -1, self.refuse)
            self.refuse = None
        return frame


class Moves:
    def __init__(self, report, build, port):
        self.report = report
        self.build = build
        self.port = port
        self.cluster = Cluster(build, 3, port,
                               ["group.initial.rebalance.delay.ms=0"])
        self.flotilla = self.cluster.binary

    def all(self):
        self.report.suite("moves")
        check = self.report.check
        try:
            if check("start", self.start):
                for verb in ("topic create new -p 2", "topic describe new",
                             "topic add-partitions new --by 1",
                             "topic delete new --yes"):
                    check("the controller is killed: " + verb, self.killed,
                          self.controller, verb)
                check("a leader is killed: topic trim", self.killed,
                      self.leader, "topic trim orders --before 1 --yes")
        finally:
            self.cluster.close(self.report.failed())
        check("an answer is lost, or names another leader", self.answers)

    def call(self, verb, status=0, stdin=None):
        return self.cluster.call(verb, status, 60, stdin)

    def start(self):
        self.cluster.start()
        self.call("topic create orders -p 3")
        self.call("produce orders", stdin=b"a\nb\nc\nd\ne\nf\n")

    def controller(self):
        return json.loads(self.call("cluster status -o json"))["controller"]

    def leader(self):
        told = json.loads(self.call("topic describe orders -o json"))
        return told["partitions"][0]["leader"]

    def killed(self, find, verb):
        node = find()
        pid = self.cluster.kill(node)
        self.call(verb + " --wait 15")
        self.cluster.wait_dead(node, pid)
        self.cluster.restart(node)
        self.call("cluster health --until-healthy --wait 60")

    def answers(self):
        """One broker, whose clients all come through us."""
        between = self.port + 15
        self.cluster = Cluster(self.build, 1, self.port + 10, [
            "group.initial.rebalance.delay.ms=0",
            "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % between])
        self.between = Between(between, self.cluster.port)
        try:
            self.start()
            self.call("consume orders -g billing -e")
            self.trims()
            for key, verb in LOST:
                self.between.lose = key
                run([self.flotilla] + verb.split() +
                    ["-b", "127.0.0.1:%d" % between, "--wait", "10"])
                expect(self.between.lose is None, verb + ": nothing was lost")
        finally:
            self.between.close()
            self.cluster.close()

    def trims(self):
        """Once, though it is asked twice: +1 is no +2."""
        self.call("topic create one -p 1")
        self.call("produce one", stdin=b"a\nb\nc\nd\ne\n")
        for n, lose, refuse in ((1, DELETE_RECORDS, None),
                                (2, None, NOT_LEADER)):
            self.between.lose, self.between.refuse = lose, refuse
            rows = json.loads(self.call("topic trim one --before +1 --yes -o json"))
            expect([(r["before"], r["start"]) for r in rows] == [(n - 1, n)], repr(rows))
            expect(self.between.lose is None and self.between.refuse is None,
                   "nothing was asked")
