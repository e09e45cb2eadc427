"""The command line's client, against stand-ins for other registries. No broker runs."""

import base64
import contextlib
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from schema_cli import Cli, columns
from stores import STORE_PASSWORD, Authority

SASL = "-X sasl.mechanism=PLAIN -X sasl.username=kafka -X sasl.password=secret -X security.protocol"
INHERIT = "-X basic.auth.credentials.source=SASL_INHERIT"
NOT_FOUND = 404, {"error_code": 40401, "message": "Not found."}


def basic(user_info):
    return "Basic " + base64.b64encode(user_info.encode()).decode()


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        server, login = self.server, self.headers["Authorization"]
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        server.logins.append(login)
        server.bodies.append(body)
        responses = server.routes.get(f"{self.command} {self.path}", [NOT_FOUND])
        status, document = responses.pop(0) if len(responses) > 1 else responses[0]
        if server.login not in (None, login):
            status, document = 401, {"error_code": 401, "message": "Unauthorized"}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    do_GET = do_POST = do_DELETE = respond

    def log_message(self, *_):
        pass


@pytest.fixture
def serve():
    """`routes` maps a request to its responses in turn, of which the last repeats."""

    def start(routes=None, login=None, tls=None):
        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        server.routes = {"GET /subjects": [(200, [])], **(routes or {})}
        server.login, server.logins, server.bodies = login, [], []
        server.url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_address[1]}"
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        stack.callback(server.shutdown)
        return server

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture
def cli(build, tmp_path, port):
    return Cli(build, tmp_path, "-b", f"127.0.0.1:{port}")


def test_it_fails_over_and_retries(cli, serve, port):
    unavailable = 500, {"error_code": 50004, "message": "No leader."}
    broken = serve({"GET /subjects": [unavailable]})
    recovering = serve({"GET /sr/subjects": [unavailable, (200, [])]})
    urls = f"http://127.0.0.1:{port},{broken.url},{recovering.url}/sr/"
    assert cli.ask(f"schema list --registry {urls}") == []
    assert len(broken.logins) == len(recovering.logins) == 2
    error = cli.error(f"schema list --wait 1 --registry http://u:hunter2@127.0.0.1:{port}", 1)
    assert f"http://127.0.0.1:{port} does not respond" in error and "hunter2" not in error
    assert "hunter2" not in cli.error("schema list --registry u:hunter2@127.0.0.1", 2)


def test_credentials_come_from_the_url_or_the_properties(cli, serve):
    server = serve(login=basic("a:p@ss"))
    assert "basic.auth.user.info" in cli.error(f"schema list --registry {server.url}", 1)
    cli.run(f"schema list --registry {server.url.replace('//', '//a:p%40ss@')}")
    cli.write(
        "app.properties",
        f"schema.registry.url={server.url}\nbasic.auth.credentials.source=USER_INFO\n"
        "basic.auth.user.info=a:p@ss\n",
    )
    assert cli.error("schema list --command-config app.properties", 0) == ""
    server.login = "Bearer t"
    cli.run(f"schema list --registry {server.url} -X bearer.auth.token=t")


def test_the_sasl_login_is_sent_only_on_demand_and_never_with_less_encryption(cli, serve):
    server = serve()
    cli.run(f"schema list --registry {server.url} {SASL}=SASL_PLAINTEXT")
    server.login = basic("kafka:secret")
    cli.run(f"schema list --registry {server.url} {SASL}=SASL_SSL {INHERIT}", 1)
    cli.run(f"schema import --from {server.url} --registry {serve().url} {SASL}=SASL_PLAINTEXT", 1)
    cli.run(f"schema list --registry {server.url} {SASL}=SASL_PLAINTEXT", 1)
    assert server.logins == [None] * 4
    cli.run(f"schema list --registry {server.url} {SASL}=SASL_PLAINTEXT {INHERIT}")


def test_tls_with_a_client_certificate(cli, serve, tmp_path):
    authority = Authority(tmp_path)
    authority.issue("registry")
    authority.issue("client")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.pem)
    tls.load_cert_chain(tmp_path / "registry.crt", tmp_path / "registry.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    command = f"schema list --registry {serve(tls=tls).url}"
    command += " -X ssl.certificate.location=client.crt -X ssl.key.location=client.key"
    assert "is not trusted" in cli.error(command, 1)
    cli.run(f"{command} -X ssl.ca.location=ca.crt")
    cli.run(
        f"{command} -X schema.registry.ssl.truststore.location={authority.truststore()}"
        f" -X schema.registry.ssl.truststore.password={STORE_PASSWORD}"
    )


def test_a_registry_that_checks_only_one_version_and_returns_only_ids(cli, serve):
    version = {"subject": "s", "version": 1, "id": 4, "schema": '"int"'}
    server = serve({
        "GET /config": [(200, {"compatibilityLevel": "BACKWARD"})],
        "GET /subjects/s/versions": [(200, [1])],
        "GET /subjects/s/versions/1?deleted=true": [(200, version)],
        "POST /subjects/s": [NOT_FOUND, NOT_FOUND, (200, {"version": 2, "id": 9})],
        "POST /subjects/s/versions": [(200, {"id": 9})],
    })  # fmt: skip
    cli.write("s.avsc", '"string"')
    assert "TYPE_MISMATCH" in cli.error(f"schema register s s.avsc --registry {server.url}", 4)
    cli.write("s.avsc", '\ufeff// wider\r\n"long"\r\n')
    rows = cli.ask(f"schema register s s.avsc --registry {server.url}")
    assert columns(rows, "version", "id", "result") == [(2, 9, "registered")]
    assert json.loads(server.bodies[-1])["schema"] == '"long"'


def test_a_delete_whose_response_was_lost_succeeds(cli, serve):
    server = serve({
        "GET /subjects/s/versions": [(200, [1])],
        "DELETE /subjects/s": [(500, {"error_code": 50002, "message": "Timed out."}), NOT_FOUND],
    })  # fmt: skip
    rows = cli.ask(f"schema delete s --yes --registry {server.url}")
    assert [(row["subject"], row["deleted"]) for row in rows] == [("s", True)]


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("a.json", '{\n"type": "int",\n}', "a.json: Invalid JSON at line 3"),
        ("a.json", {"type": "string"}, "Specify the type"),
        ("a.json", {"schema": '"int"'}, "Specify the type"),
        ("a.txt", "message {", "neither JSON nor a .proto file"),
        ("a.avsc", "\n", "empty"),
        ("a.proto", 'import "a.proto";', "cycle"),
    ],
)
def test_an_unusable_file_is_rejected_before_any_connection(cli, name, content, message):
    cli.write(name, content)
    assert message in cli.error(f"schema register s {name}", 2)
    assert "Cannot read absent: No such file" in cli.error("schema register s absent", 2)
