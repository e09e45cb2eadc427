"""Certificates and Java stores for tests, made without a JVM."""

import hashlib
import os
import struct
import subprocess
from pathlib import Path

STORE_PASSWORD = "store-secret"
KEY_PASSWORD = "key-secret"
KEY_PROTECTOR = bytes.fromhex("300e060a2b060104012a021101010500")  # its AlgorithmIdentifier


def openssl(*words: object) -> bytes:
    return subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True).stdout


def blob(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


def text(value: str) -> bytes:
    return struct.pack(">H", len(value)) + value.encode()


def der(tag: int, data: bytes) -> bytes:
    length = len(data).to_bytes((len(data).bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 + len(length)]) + length + data


def sha1(password: str, data: bytes) -> bytes:
    return hashlib.sha1(password.encode("utf-16-be") + data).digest()


def protect(key: bytes) -> bytes:
    pad = salt = os.urandom(20)
    stream = b""
    while len(stream) < len(key):
        pad = sha1(KEY_PASSWORD, pad)
        stream += pad
    encrypted = bytes(a ^ b for a, b in zip(key, stream, strict=False))
    return der(0x30, KEY_PROTECTOR + der(4, salt + encrypted + sha1(KEY_PASSWORD, key)))


class Authority:
    """A certificate authority that keeps its files in a folder."""

    def __init__(self, folder: Path, name: str = "ca") -> None:
        self.folder, self.name = folder, name
        self.pem = self.create(name, "-addext", "basicConstraints=CA:true")

    def create(self, name: str, *more: object) -> Path:
        openssl(
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-days", 90, "-subj", f"/CN={name}", "-keyout", self.folder / f"{name}.key",
            "-out", self.folder / f"{name}.crt", *more,
        )  # fmt: skip
        return self.folder / f"{name}.crt"

    def issue(
        self, name: str, hosts: str = "IP:127.0.0.1", usage: str = "", days: int = 90
    ) -> Path:
        """Writes NAME.crt, NAME.key and the keystore NAME.jks, whose path is returned."""
        more = ["-addext", f"extendedKeyUsage={usage}"] if usage else []
        self.create(
            name, "-CA", self.pem, "-CAkey", self.folder / f"{self.name}.key",
            "-addext", f"subjectAltName={hosts}", "-days", days, *more,
        )  # fmt: skip
        key = openssl(
            "pkcs8", "-topk8", "-nocrypt", "-outform", "DER", "-in", self.folder / f"{name}.key"
        )
        chain = struct.pack(">I", 2) + self.encoded(name) + self.encoded(self.name)
        return self.jks(f"{name}.jks", 1, blob(protect(key)) + chain)

    def truststore(self, kind: str = "JKS") -> Path:
        if kind == "JKS":
            return self.jks(f"{self.name}-trust.jks", 2, self.encoded(self.name))
        path = self.folder / f"{self.name}-trust.p12"
        openssl(
            "pkcs12", "-export", "-nokeys", "-in", self.pem, "-out", path,
            "-passout", f"pass:{STORE_PASSWORD}",
        )  # fmt: skip
        return path

    def encoded(self, name: str) -> bytes:
        path = self.folder / f"{name}.crt"
        return text("X.509") + blob(openssl("x509", "-outform", "DER", "-in", path))

    def jks(self, name: str, tag: int, entry: bytes) -> Path:
        data = struct.pack(">IIII", 0xFEEDFEED, 2, 1, tag) + text("entry") + bytes(8) + entry
        path = self.folder / name
        path.write_bytes(data + sha1(STORE_PASSWORD, b"Mighty Aphrodite" + data))
        return path


def store_variables(keystore: Path, truststore: Path) -> dict[str, object]:
    """The image's variables for a node with these stores."""
    return {
        "KAFKA_SSL_KEYSTORE_LOCATION": keystore,
        "KAFKA_SSL_KEYSTORE_PASSWORD": STORE_PASSWORD,
        "KAFKA_SSL_KEY_PASSWORD": KEY_PASSWORD,
        "KAFKA_SSL_TRUSTSTORE_LOCATION": truststore,
        "KAFKA_SSL_TRUSTSTORE_PASSWORD": STORE_PASSWORD,
    }


def client_file(keystore: Path, truststore: Path, *lines: str) -> list[object]:
    """The options of a command that uses these stores, by Java's property names."""
    path = keystore.with_suffix(".properties")
    settings = [
        "security.protocol=SSL",
        f"ssl.truststore.location={truststore}",
        f"ssl.truststore.password={STORE_PASSWORD}",
        f"ssl.keystore.location={keystore}",
        f"ssl.keystore.password={STORE_PASSWORD}",
        f"ssl.key.password={KEY_PASSWORD}",
        *lines,
    ]
    path.write_text("\n".join(settings))
    return ["--command-config", path]
