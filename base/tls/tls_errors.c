/* Why sessions of TLS fail, as sentences for people who run a broker: who has
 * to do what. */
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>

#include "base/tls/tls_impl.h"

/* The other side did not believe what it was shown. */
static bool is_disbelief(int reason)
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
    return text != NULL ? text : "damaged bytes";
}

static void client_text(const struct tls_failure *f, char *out, size_t size)
{
    if (f->no_tls) {
        snprintf(out, size,
                 "bytes that are no TLS; this listener is SSL "
                 "(security.protocol of the client)");
    } else if (is_disbelief(f->reason)) {
        snprintf(out, size,
                 "the client does not believe this broker's certificate "
                 "(its truststore, or the name it connected to)");
    } else if (f->reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        snprintf(out, size,
                 "the client shows no certificate, which ssl.client.auth "
                 "requires");
    } else if (f->reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        snprintf(out, size, "the client's certificate is refused: %s",
                 X509_verify_cert_error_string(f->unbelieved));
    } else {
        snprintf(out, size, "the TLS handshake failed: %s",
                 library_text(f->reason));
    }
}

static const char one_sided[] =
    "not for both sides of a connection: its extendedKeyUsage needs serverAuth "
    "and clientAuth";

static void unbelieved_text(long unbelieved, char *out, size_t size)
{
    if (unbelieved == X509_V_ERR_HOSTNAME_MISMATCH ||
        unbelieved == X509_V_ERR_IP_ADDRESS_MISMATCH) {
        snprintf(out, size,
                 "its certificate is not for the host of this address: it "
                 "needs one whose subjectAltName has it");
        return;
    }
    if (unbelieved == X509_V_ERR_INVALID_PURPOSE) {
        snprintf(out, size, "its certificate is %s", one_sided);
        return;
    }
    if (unbelieved == X509_V_ERR_CERT_HAS_EXPIRED ||
        unbelieved == X509_V_ERR_CERT_NOT_YET_VALID) {
        snprintf(out, size, "its certificate is refused (%s): renew it there",
                 X509_verify_cert_error_string(unbelieved));
        return;
    }
    snprintf(out, size,
             "its certificate is refused (%s): ssl.truststore here must have "
             "who signed it",
             X509_verify_cert_error_string(unbelieved));
}

static void broker_text(const struct tls_failure *f, char *out, size_t size)
{
    if (f->no_tls) {
        snprintf(out, size, "it answers with bytes that are no TLS");
    } else if (f->cut) {
        snprintf(out, size, "it broke off the TLS handshake: its log says why");
    } else if (f->reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED) {
        snprintf(out, size,
                 "the certificate of this broker has expired: "
                 "renew it");
    } else if (f->reason == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE) {
        snprintf(out, size, "the certificate of this broker is %s", one_sided);
    } else if (is_disbelief(f->reason)) {
        snprintf(out, size,
                 "it does not believe the certificate of this broker: "
                 "ssl.truststore there must have who signed it");
    } else if (f->reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        snprintf(out, size,
                 "it shows no certificate, and only brokers that do are let "
                 "in");
    } else if (f->reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        unbelieved_text(f->unbelieved, out, size);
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
