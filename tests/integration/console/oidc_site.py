"""What surrounds a console with single sign-on: a real identity provider, and a proxy."""

import contextlib
import itertools
import json
import shutil
import subprocess
import threading
import zlib
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from fetch import once
from harness import Lines, die_with_parent, run

SOURCES = Path(__file__).with_name("oidc_provider")
PREFIX = "/tools/kafka"


def install(folder: str) -> None:
    for name in "package.json", "package-lock.json", ".npmrc":
        shutil.copy(SOURCES / name, folder)
    run(["npm", "ci", "--prefix", folder], timeout=900)


class RealProvider:
    """It is at localhost, which for the browser is another site than 127.0.0.1."""

    def __init__(self, port: int, client: dict[str, object]) -> None:
        digest = zlib.crc32((SOURCES / "package-lock.json").read_bytes())
        program = shutil.copy(SOURCES / "provider.mjs", once(f"oidc-{digest:08x}", install))
        self.command = ["node", program, str(port), json.dumps(client)]
        self.url = f"http://localhost:{port}"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        self.process = subprocess.Popen(
            self.command, stdout=subprocess.PIPE, preexec_fn=die_with_parent
        )
        lines = Lines(self.process.stdout)
        assert "ready" in iter(lambda: lines.next(120), None)

    def stop(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class Forwarder(BaseHTTPRequestHandler):
    server: "Proxy"

    def log_message(self, *_: object) -> None:
        pass

    def forward(self) -> None:
        if not self.path.startswith(f"{PREFIX}/"):
            self.send_error(404)
            return
        path = self.path.removeprefix(PREFIX)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        # Like nginx by default, the proxy replaces Host.
        headers = {name: value for name, value in self.headers.items() if name != "Host"}
        for address in self.server.candidates(path):
            with (
                contextlib.closing(HTTPConnection(address, timeout=60)) as connection,
                contextlib.suppress(OSError, HTTPException),
            ):
                connection.request(self.command, path, body or None, headers)
                response = connection.getresponse()
                data = response.read()
                self.server.requests.append((self.command, path.partition("?")[0], address))
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(data)
                return

    do_GET = do_POST = do_DELETE = forward  # noqa: N815


class Proxy(ThreadingHTTPServer):
    """Serves the brokers in turn under PREFIX, and skips a dead one."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.url = f"http://127.0.0.1:{self.server_address[1]}{PREFIX}"
        self.brokers: list[str] = []
        self.requests: list[tuple[str, str, str]] = []
        self.login_turns, self.other_turns = itertools.count(), itertools.count()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def candidates(self, path: str) -> list[str]:
        """Logins have their own turns, so that each ends on another broker than it began."""
        turns = self.login_turns if "/session/oidc" in path else self.other_turns
        first = next(turns) % len(self.brokers)
        return self.brokers[first:] + self.brokers[:first]

    def callbacks(self) -> list[str]:
        """The brokers that have received callbacks."""
        return [address for _, path, address in self.requests if path.endswith("/callback")]
