"""An OAuth identity provider on loopback, and a Kafka login with one of its tokens."""

import base64
import json
import select
import socket
import ssl
import struct
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from stores import Authority
from tokens import Issuer


class Handler(BaseHTTPRequestHandler):
    server: "Provider"

    def send(self, status: int, body: object = None, location: str = "") -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self) -> None:
        provider = self.server
        provider.requested.set()
        provider.may_respond.wait()
        if self.path in provider.redirects:
            self.send(302, location=provider.redirects[self.path])
        elif self.path != "/realm/keys" or not provider.available:
            self.send(503)
        elif provider.media_type not in self.headers["Accept"]:
            self.send(406)
        else:
            self.send(200, provider.keys)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        given = base64.b64decode(self.headers.get("Authorization", "")[len("Basic ") :]).decode()
        if self.server.credentials not in ("", given):
            self.send(401, {"error": f"unknown client {given}"})
            return
        self.server.requested.set()
        self.send(200, {"access_token": self.server.issuer.token("alice")})


class Provider(ThreadingHTTPServer):
    """Serves keys at /realm/keys and tokens for any POST; by HTTPS if it has an authority."""

    def __init__(self, folder: Path, authority: Authority | None, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), Handler)
        self.issuer = Issuer(str(folder))
        self.issuer.publish(str(folder / "keys.json"))
        self.keys = json.loads((folder / "keys.json").read_text())
        self.available, self.media_type = True, "application/json"
        self.redirects: dict[str, str] = {}
        self.credentials = ""  # "ID:SECRET", if it checks them
        self.requested, self.may_respond = threading.Event(), threading.Event()
        self.may_respond.set()
        if authority:
            authority.issue("provider", f"IP:{host}")
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(folder / "provider.crt", folder / "provider.key")
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if authority else 'http'}://{host}:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()


class Tunnel(BaseHTTPRequestHandler):
    server: "EgressProxy"

    def do_CONNECT(self) -> None:
        self.server.targets.append(self.path)
        if self.server.behavior == "hangs":
            self.connection.recv(1)
            return
        self.send_response(200 if self.server.behavior == "tunnels" else 403)
        self.end_headers()
        with socket.create_connection(self.server.destination) as far:
            other = {far: self.connection, self.connection: far}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)


class EgressProxy(ThreadingHTTPServer):
    """Tunnels every CONNECT to one destination, or denies it, or hangs."""

    def __init__(self, behavior: str, destination: tuple[str, int]) -> None:
        super().__init__(("127.0.0.1", 0), Tunnel)
        self.behavior, self.destination = behavior, destination
        self.targets: list[str] = []
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


def login(address: str, token: str) -> str:
    """One attempt: "accepted", "rejected", "disconnected" or "not listening"."""

    def call(api: int, version: int, body: bytes) -> bytes:
        request = struct.pack(">hhih", api, version, 1, -1) + body
        connection.sendall(struct.pack(">i", len(request)) + request)
        return stream.read(int.from_bytes(stream.read(4), "big"))[4:]

    host, port = address.split(":")
    message = f"n,,\x01auth=Bearer {token}\x01\x01".encode()
    try:
        with socket.create_connection((host, int(port)), timeout=60) as connection:
            stream = connection.makefile("rb")
            call(17, 1, struct.pack(">h", 11) + b"OAUTHBEARER")
            response = call(36, 0, struct.pack(">i", len(message)) + message)
    except ConnectionRefusedError:
        return "not listening"
    if not response:
        return "disconnected"
    error, challenge = response[:2], response[8:]
    return "accepted" if error == bytes(2) and not challenge else "rejected"
