"""A client of SASL_SSL made of bytes, for what no library does: it logs in within
milliseconds, stops half-way, and says what came back."""

import base64
import hashlib
import hmac
import os
import socket
import ssl
import struct
import sys

HANDSHAKE, AUTHENTICATE, METADATA = 17, 36, 3


def text(value):
    data = value.encode()
    return struct.pack(">h", len(data)) + data


class Refused(Exception):
    """By the broker; its words."""


class RawLogin:
    """One connection, within TLS and not logged in."""

    def __init__(self, port, ca, timeout=20, source=None):
        context = ssl.create_default_context(cafile=ca)
        plain = socket.create_connection(("localhost", port), timeout, source)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.s = context.wrap_socket(plain, server_hostname="localhost")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.s.close()

    def read(self, n):
        data = b""
        while len(data) < n:
            piece = self.s.recv(n - len(data))
            if not piece:
                raise Refused("the connection is closed")
            data += piece
        return data

    def send(self, key, version, body):
        frame = struct.pack(">hhi", key, version, 1) + text("raw") + body
        self.s.sendall(struct.pack(">i", len(frame)) + frame)

    def ask(self, key, version, body):
        self.send(key, version, body)
        return self.read(struct.unpack(">i", self.read(4))[0])[4:]

    def choose(self, mechanism, version=1):
        error = struct.unpack(">h", self.ask(HANDSHAKE, version, text(mechanism))[:2])[0]
        if error != 0:
            raise Refused("error %d for %s" % (error, mechanism))

    def say(self, message):
        answer = self.ask(AUTHENTICATE, 0, struct.pack(">i", len(message)) + message)
        error, n = struct.unpack(">hh", answer[:4])
        words, at = (answer[4 : 4 + n], 4 + n) if n >= 0 else (b"", 4)
        if error != 0:
            raise Refused(words.decode())
        return answer[at + 4 :]

    def say_alone(self, message):
        """Without waiting for the answer."""
        self.send(AUTHENTICATE, 0, struct.pack(">i", len(message)) + message)

    def say_raw(self, message):
        """Without a header, as clients of before Kafka 1.0 and kafka-python 2.0."""
        self.s.sendall(struct.pack(">i", len(message)) + message)

    def read_raw(self):
        return self.read(struct.unpack(">i", self.read(4))[0])

    def plain(self, user, password):
        self.choose("PLAIN")
        self.say(b"\0" + user.encode() + b"\0" + password.encode())

    def scram_first(self, user):
        """What the server answers to the first message."""
        self.choose("SCRAM-SHA-256")
        self.bare = "n=%s,r=%s" % (user, base64.b64encode(os.urandom(12)).decode())
        return self.say(b"n,," + self.bare.encode()).decode()

    def scram(self, user, password):
        self.scram_final(self.scram_first(user), password)

    def scram_final(self, first, password):
        parts = dict(p.split("=", 1) for p in first.split(","))
        salt, rounds = base64.b64decode(parts["s"]), int(parts["i"])
        salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, rounds)
        key = hmac.digest(salted, b"Client Key", "sha256")
        final = "c=biws,r=" + parts["r"]
        signed = ",".join((self.bare, first, final)).encode()
        proof = hmac.digest(hashlib.sha256(key).digest(), signed, "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, proof, strict=True)))
        self.say(final.encode() + b",p=" + proof)

    def topic_error(self, topic):
        """What is told about a topic: 0, or that one may not know of it."""
        answer = self.ask(METADATA, 1, struct.pack(">i", 1) + text(topic))
        brokers, at = struct.unpack(">i", answer[:4])[0], 4
        for _ in range(brokers):
            for skip in (4, None, 4, None):  # id, host, port, rack
                n = skip or 2 + max(0, struct.unpack(">h", answer[at : at + 2])[0])
                at += n
        return struct.unpack(">h", answer[at + 8 : at + 10])[0]


def by_ticket(port, ca, raw=False):
    """With Debian's module for Kerberos: its clock may be any."""
    import gssapi

    name = gssapi.Name("kafka@localhost", gssapi.NameType.hostbased_service)
    caller = gssapi.SecurityContext(
        name=name, usage="initiate", mech=gssapi.MechType.kerberos, flags=[]
    )
    with RawLogin(port, ca) as c:
        c.choose("GSSAPI", 0 if raw else 1)
        if not raw:
            c.say(caller.step())
            return
        c.say_raw(caller.step())
        caller.step(c.read_raw())  # the broker proves itself, too
        c.say_raw(b"")
        caller.unwrap(c.read_raw())
        c.say_raw(caller.wrap(b"\x01\0\0\0", False).message)
        c.topic_error("logins")  # nothing answers the last message, nor is waited for


if __name__ == "__main__":
    by_ticket(int(sys.argv[1]), sys.argv[2], raw=sys.argv[3:] == ["raw"])
