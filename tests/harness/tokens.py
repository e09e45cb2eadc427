"""Who issues tokens (JWT, RS256), by the openssl command: the set of keys that
brokers believe, and what is signed by them."""

import base64
import json
import os
import subprocess
import time


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Its private key is kept in a folder, for other processes to sign by."""

    def __init__(self, folder, name="issuer", key_id="one"):
        self.key_id = key_id
        self.key = os.path.join(folder, name + ".key")
        if not os.path.exists(self.key):
            self.openssl("genrsa", "-out", self.key, "2048")

    @staticmethod
    def openssl(*args, stdin=None):
        done = subprocess.run(["openssl", *args], input=stdin, check=True, capture_output=True)
        return done.stdout

    def publish(self, path):
        """As a JWKS, in place of the one before."""
        line = self.openssl("rsa", "-in", self.key, "-noout", "-modulus")
        modulus = bytes.fromhex(line.decode().strip().partition("=")[2])
        key = {"kty": "RSA", "use": "sig", "kid": self.key_id, "e": "AQAB",
               "n": base64url(modulus)}
        with open(path + ".new", "w") as f:
            json.dump({"keys": [key]}, f)
        os.rename(path + ".new", path)

    def token(self, user, seconds=600, **more):
        now = int(time.time())
        claims = {"sub": user, "scope": "kafka", "iat": now, "exp": now + seconds, **more}
        header = {"alg": "RS256", "typ": "JWT", "kid": self.key_id}
        text = ".".join(base64url(json.dumps(part).encode()) for part in (header, claims))
        signature = self.openssl("dgst", "-sha256", "-sign", self.key, stdin=text.encode())
        return text + "." + base64url(signature)
