"""A TCP relay to one broker that shows each Kafka request and response to the test."""

import contextlib
import socket
import socketserver
import threading


class FrameRelay(socketserver.ThreadingTCPServer):
    """Calls `passes(direction, frame)` with "requests" or "responses" before it forwards a frame.

    After a false result, that direction of the connection forwards nothing more."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, port, broker_port, passes):
        super().__init__(("127.0.0.1", port), Connection)
        self.broker_port, self.passes = broker_port, passes
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *error):
        self.shutdown()
        super().__exit__(*error)


class Connection(socketserver.BaseRequestHandler):
    def handle(self):
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.server.broker_port)) as broker,
        ):
            back = (broker, self.request, "responses")
            threading.Thread(target=self.forward, args=back, daemon=True).start()
            self.forward(self.request, broker, "requests")
            broker.shutdown(socket.SHUT_RDWR)

    def forward(self, source, to, direction):
        passing = True
        with contextlib.suppress(OSError):
            while len(head := source.recv(4, socket.MSG_WAITALL)) == 4:
                frame = source.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)
                passing = passing and self.server.passes(direction, frame)
                if passing:
                    to.sendall(head + frame)
