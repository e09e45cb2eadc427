"""An OpenID Connect provider on loopback whose tokens a test can spoil."""

import base64
import hashlib
import json
import secrets
import time
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from provider import Handler, Provider
from stores import Authority
from tokens import base64url

CLIENT_ID = "console"
CLIENT_SECRET = "open+sesame:%"
ACCESS_TOKEN = "the-access-token"


class MockHandler(Handler):
    server: "MockProvider"

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        url = self.server.url
        if self.path == "/userinfo":
            is_valid = self.headers["Authorization"] == f"Bearer {ACCESS_TOKEN}"
            self.send(*(self.server.user_info if is_valid else (401, {})))
            return
        if self.path != "/realm/.well-known/openid-configuration" or not self.server.available:
            super().do_GET()
            return
        document = {
            "issuer": f"{url}/realm",
            "authorization_endpoint": f"{url}/authorize",
            "token_endpoint": f"{url}/token",
            "userinfo_endpoint": f"{url}/userinfo",
            "jwks_uri": f"{url}/realm/keys",
            "authorization_response_iss_parameter_supported": True,
        }
        self.send(200, document)

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        basic = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
        self.server.token_requests += 1
        self.server.secrets.append(form["code_verifier"])
        request, token = self.server.codes.pop(form["code"], ({}, ""))
        challenge = base64url(hashlib.sha256(form["code_verifier"].encode()).digest())
        if [*map(unquote, basic.split(":"))] != [CLIENT_ID, CLIENT_SECRET]:
            self.send(401, {"error": "invalid_client"})
        elif request.get("code_challenge") != challenge:
            self.send(400, {"error": "invalid_grant", "error_description": form["code"]})
        elif request["redirect_uri"] != form["redirect_uri"]:
            self.send(400, {"error": form["code"]})
        else:
            self.send(200, {"access_token": ACCESS_TOKEN, "id_token": token})


class MockProvider(Provider):
    def __init__(self, folder: Path, authority: Authority, host: str = "127.0.0.1") -> None:
        super().__init__(folder, authority, host)
        self.RequestHandlerClass = MockHandler
        self.codes: dict[str, tuple[dict[str, str], str]] = {}
        self.secrets = [CLIENT_SECRET, ACCESS_TOKEN]  # that no log may contain
        self.user_info: tuple[int, object] = 404, {}
        self.token_requests = 0

    def authorize(self, url: str, alg: str = "RS256", **changes: Any) -> dict[str, str]:
        """Returns the parameters of the callback. A claim that is None is left out."""
        request, now = dict(parse_qsl(urlsplit(url).query)), int(time.time())
        issuer = f"{self.url}/realm"
        claims = {"iss": issuer, "aud": CLIENT_ID, "sub": "ann", "nonce": request["nonce"]}
        claims |= {"iat": now, "exp": now + 300} | changes
        parts = {"alg": alg, "kid": "one"}, {k: v for k, v in claims.items() if v is not None}
        text = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        sign = "dgst", "-sha256", "-sign", self.issuer.key
        signature = b"" if alg == "none" else self.issuer.openssl(*sign, stdin=text.encode())
        code = secrets.token_urlsafe()
        self.codes[code] = request, f"{text}.{base64url(signature)}"
        self.secrets += [code, text.split(".")[1][:60]]
        return {"code": code, "state": request["state"], "iss": issuer}
