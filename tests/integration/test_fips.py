"""Brokers and commands with OpenSSL's FIPS provider, which is taken from Debian 13."""

import hmac
import os
from pathlib import Path

import pytest
from containers import PEER
from fetch import once
from harness import ROOT, run
from stores import STORE_PASSWORD, Authority, openssl

pytestmark = pytest.mark.slow

DOWNLOAD = r"""
cd "$0" && mkdir -p lists/partial
apt-get indextargets --format 'deb $(REPO_URI) trixie main' 'Created-By: Packages' \
    'Label: Debian' | head -1 >sources.list
apt="apt-get -qq -o Dir::Etc::sourcelist=$PWD/sources.list -o Dir::Etc::sourceparts=/dev/null
    -o Dir::State::lists=$PWD/lists -o Dir::Cache=$PWD -o APT::Sandbox::User=root"
$apt update && $apt download openssl-provider-fips && dpkg-deb -x ./*.deb . && rm -r lists
"""
CONFIGURATION = """
openssl_conf = main
[main]
providers = providers
alg_section = algorithms
[algorithms]
default_properties = fips=yes
[providers]
base = base
fips = fips_sect
[base]
activate = 1
"""
SHORT, LONG = "thirteen-byte", "fourteen-bytes"


@pytest.fixture(scope="module")
def fips(tmp_path_factory):
    """The variables that turn FIPS mode on, with the check of HMAC keys."""
    folder = once("openssl-fips", lambda folder: run(["sh", "-ec", DOWNLOAD, folder], timeout=600))
    (module,) = Path(folder).rglob("fips.so")
    path = tmp_path_factory.mktemp("fips") / "openssl.cnf"
    openssl("fipsinstall", "-module", module, "-out", path)
    path.write_text(CONFIGURATION + path.read_text() + "hmac-key-check = 1\n")
    return {"OPENSSL_CONF": str(path), "OPENSSL_MODULES": str(module.parent)}


@pytest.fixture
def enter_fips_mode(fips, monkeypatch):
    def enter():
        for name, value in fips.items():
            monkeypatch.setenv(name, value)

    return enter


def start(containers, fips, protocol, **variables):
    containers.start(
        1,
        KAFKA_LISTENERS=f"{protocol}://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        **fips,
        **variables,
    )


def test_pkcs12_errors_give_a_conversion_that_works(containers, tmp_path, fips, enter_fips_mode):
    ca = Authority(tmp_path)
    ca.issue("broker")
    store, pem = tmp_path / "broker.p12", tmp_path / "broker.pem"
    openssl(
        "pkcs12", "-export", "-in", tmp_path / "broker.crt", "-inkey", tmp_path / "broker.key",
        "-passout", f"pass:{STORE_PASSWORD}", "-out", store,
    )  # fmt: skip
    enter_fips_mode()
    password = {"KAFKA_SSL_KEYSTORE_PASSWORD": STORE_PASSWORD}
    start(containers, fips, "SSL", KAFKA_SSL_KEYSTORE_LOCATION=store, **password)
    error = containers.failure(1)
    assert "in FIPS mode" in error
    assert "no longer secure" not in error

    advice = error.partition("instead: openssl ")[2].partition(".pem")[0]
    words = [{"OLD": store, "NEW": pem}.get(word, word) for word in advice.split()]
    openssl(*words, "-passin", f"pass:{STORE_PASSWORD}")
    start(containers, fips, "SSL", KAFKA_SSL_KEYSTORE_LOCATION=pem)
    containers.wait_ready(1)
    tls = f"-X security.protocol=SSL -X ssl.ca.location={ca.pem}"
    containers.call(1, f"topic create t {tls}")

    own = f"-X ssl.keystore.location={store} -X ssl.keystore.password={STORE_PASSWORD}"
    for command in ("topic list", "produce t"):
        assert "in FIPS mode" in containers.run(1, f"{command} {tls} {own}", stdin="a\n").stderr


def test_a_key_in_the_traditional_format_is_explained(containers, tmp_path, fips):
    Authority(tmp_path).issue("broker")
    key = openssl("ec", "-in", tmp_path / "broker.key", "-aes256", "-passout", "pass:secret")
    pem = tmp_path / "broker.pem"
    pem.write_bytes(key + (tmp_path / "broker.crt").read_bytes())
    start(containers, fips, "SSL", KAFKA_SSL_KEYSTORE_LOCATION=pem, KAFKA_SSL_KEY_PASSWORD="secret")
    assert "In FIPS mode, the key must also be in PKCS #8" in containers.failure(1)


def login(user, password, mechanism="SCRAM-SHA-512"):
    return (
        f"-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism={mechanism}"
        f" -X sasl.username={user} -X sasl.password={password} --wait 10"
    )


def test_short_scram_passwords_are_explained(containers, tmp_path, fips, enter_fips_mode):
    (tmp_path / "users").write_text(f"short={SHORT}\nlong={LONG}\n")
    start(
        containers, fips, "SASL_PLAINTEXT",
        KAFKA_SASL_ENABLED_MECHANISMS="SCRAM-SHA-512,PLAIN",
        FLOTILLA_BOOTSTRAP_USERS_FILE=tmp_path / "users",
    )  # fmt: skip
    containers.wait_ready(1)
    enter_fips_mode()
    containers.call(1, f"topic create t -p 1 {login('short', SHORT)}")
    for command in ("produce t", "consume t -e"):
        done = containers.run(1, f"{command} {login('short', SHORT)}", stdin="lost\n")
        assert done.returncode == 1
        assert "a password of at least 14 bytes" in done.stderr
    containers.call(1, f"produce t {login('long', LONG)}", stdin="a\n")
    assert containers.call(1, f"consume t -e {login('short', SHORT, 'PLAIN')}") == "a\n"


def test_a_short_hmac_key_has_the_usual_result(build, fips, tmp_path):
    """Such as a delegation.token.secret.key, which made the broker abort."""
    (tmp_path / "main.c").write_text(
        '#include <stdio.h>\n#include "base/digest.h"\n'
        'int main(void) { uint8_t out[32]; digest_hmac(DIGEST_SHA256, "key", 3, "text", 4, out);'
        " fwrite(out, 1, sizeof out, stdout); }"
    )
    program = tmp_path / "main"
    run(["gcc", "-iquote", ROOT, "-o", program, tmp_path / "main.c", f"{build}/libflotilla.a",
         "-lcrypto", "-luv"])  # fmt: skip
    assert run([program], env={**os.environ, **fips}) == hmac.digest(b"key", b"text", "sha256")
