/* Explains a failed TLS session to the operator: the cause, and which side must
 * change what. */
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>

#include "base/tls/tls_impl.h"

/* Whether the other side rejected our certificate. */
static bool is_certificate_alert(int reason)
{
    return reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA ||
           reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE ||
           reason == SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN ||
           reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED;
}

static const char *library_text(int reason)
{
    const char *text =
        ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, (unsigned)reason));
    return text != NULL ? text : "malformed data";
}

static void client_text(const struct tls_failure *f, char *out, size_t size)
{
    if (f->no_tls) {
        snprintf(out, size,
                 "the client sent data that is not TLS, but this listener is "
                 "SSL: check the client's security.protocol");
    } else if (is_certificate_alert(f->reason)) {
        snprintf(out, size,
                 "the client rejected this broker's certificate: check the "
                 "client's truststore, and the host name that it connects to");
    } else if (f->reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        snprintf(out, size,
                 "the client presented no certificate, but ssl.client.auth "
                 "requires one");
    } else if (f->reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        snprintf(out, size, "the client's certificate failed verification: %s",
                 X509_verify_cert_error_string(f->unbelieved));
    } else {
        snprintf(out, size, "the TLS handshake failed: %s",
                 library_text(f->reason));
    }
}

static const char one_sided[] =
    "not valid for both ends of a connection: its extendedKeyUsage needs "
    "serverAuth and clientAuth";

static void verify_error_text(long unbelieved, char *out, size_t size)
{
    if (unbelieved == X509_V_ERR_HOSTNAME_MISMATCH ||
        unbelieved == X509_V_ERR_IP_ADDRESS_MISMATCH) {
        snprintf(out, size,
                 "the peer's certificate does not match the host of this "
                 "address: its subjectAltName must include that host");
        return;
    }
    if (unbelieved == X509_V_ERR_INVALID_PURPOSE) {
        snprintf(out, size, "the peer's certificate is %s", one_sided);
        return;
    }
    if (unbelieved == X509_V_ERR_CERT_HAS_EXPIRED ||
        unbelieved == X509_V_ERR_CERT_NOT_YET_VALID) {
        snprintf(out, size,
                 "the peer's certificate failed verification (%s): renew it",
                 X509_verify_cert_error_string(unbelieved));
        return;
    }
    snprintf(out, size,
             "the peer's certificate failed verification (%s): add its CA to "
             "this broker's truststore",
             X509_verify_cert_error_string(unbelieved));
}

static void broker_text(const struct tls_failure *f, char *out, size_t size)
{
    if (f->no_tls) {
        snprintf(out, size, "the peer responded with data that is not TLS");
    } else if (f->cut) {
        snprintf(
            out, size,
            "the peer aborted the TLS handshake: see its log for the reason");
    } else if (f->reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED) {
        snprintf(out, size,
                 "the certificate of this broker has expired: "
                 "renew it");
    } else if (f->reason == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE) {
        snprintf(out, size, "the certificate of this broker is %s", one_sided);
    } else if (f->reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA) {
        snprintf(out, size,
                 "the peer rejected the certificate of this broker: add its CA "
                 "to the peer's truststore");
    } else if (is_certificate_alert(f->reason)) {
        snprintf(out, size,
                 "the peer rejected the certificate of this broker: check its "
                 "subjectAltName, and see the peer's log for the reason");
    } else if (f->reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        snprintf(out, size,
                 "the peer presented no certificate, but brokers must "
                 "authenticate with one");
    } else if (f->reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        verify_error_text(f->unbelieved, out, size);
    } else {
        snprintf(out, size, "the TLS handshake failed: %s",
                 library_text(f->reason));
    }
}

void tls_failure_text(const struct tls_failure *f, char *out, size_t size)
{
    out[0] = '\0';
    if (f->any && f->broker) {
        broker_text(f, out, size);
    } else if (f->any) {
        client_text(f, out, size);
    }
}
