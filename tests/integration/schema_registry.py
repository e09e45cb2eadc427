"""A stand-in for the read routes of a schema registry, with Basic authentication."""

import base64
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SECRET = "reader:registry-secret"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        registry = self.server
        authorized = (
            self.headers["Authorization"] == "Basic " + base64.b64encode(SECRET.encode()).decode()
        )
        path = self.path.partition("?subject=")[0]
        registry.requests.append((path, authorized))
        registry.may_respond.wait()
        document = registry.documents.get(self.path, registry.documents.get(path))
        redirect = isinstance(document, str)
        self.send_response(401 if not authorized else 302 if redirect else 200 if document else 404)
        if redirect:
            self.send_header("Location", document)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())


class Registry(ThreadingHTTPServer):
    """`documents` maps a path to a response, or to the target of a redirect."""

    def __init__(self, *certificate_and_key):
        super().__init__(("127.0.0.1", 0), Handler)
        self.documents, self.requests, self.may_respond = {}, [], threading.Event()
        self.may_respond.set()
        if certificate_and_key:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate_and_key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        scheme = "https" if certificate_and_key else "http"
        self.settings = (
            f"console.schema.registry.url={scheme}://127.0.0.1:{self.server_address[1]}",
            f"console.schema.registry.basic.auth.user.info={SECRET}",
        )
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.may_respond.set()
        self.shutdown()
        self.server_close()
