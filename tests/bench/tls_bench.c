/* CPU time of TLS for a GB that is sent and received, without a network, beside
 * that of its cipher alone. The difference is the most that TLS in the kernel
 * could save with a cipher as fast. */
#include <openssl/evp.h>
#include <stdio.h>
#include <time.h>

#include "base/assert.h"
#include "base/tls.h"
#include "base/tls_make.h"
#include "base/tls_session.h"

#define RECORD (16 << 10)
#define RECORDS 2000 /* of a round */
#define ROUNDS 10    /* of which the fastest counts */

static uint8_t plain[RECORD], other[RECORD];
static struct tls_session *sender, *receiver;
static EVP_CIPHER_CTX *cipher;

static void shake(struct tls_session *from, struct tls_session *to)
{
    struct buffer *out = tls_session_out(from);
    tls_session_came(to, out->data, out->size);
    ASSERT(tls_session_handshake(to) != TLS_FAILED);
    tls_session_keep(to);
    buffer_clear(out);
}

static void sessions_begin(void)
{
    struct buffer authority = {0}, own = {0};
    struct tls_context *context = NULL;
    char why[512];
    int64_t now_ms = (int64_t)time(NULL) * 1000;
    ASSERT(tls_make("bench", "DNS:a", now_ms, 2, &authority, &own) == ERR_OK);
    const struct tls_options options = {
        .chain = {.name = "own", .data = own.data, .size = own.size},
        .trust = {.name = "ca", .data = authority.data, .size = authority.size},
        .client_auth = TLS_CLIENT_MUST,
        .v1_3 = true,
        .ciphers = "TLS_AES_256_GCM_SHA384"};
    ASSERT(tls_context_new(&options, &context, why, sizeof why) == ERR_OK);
    sender = tls_session_call(context, "a", now_ms + 1000);
    receiver = tls_session_new(context, now_ms + 1000);
    for (int i = 0; i < 2; i++) {
        shake(receiver, sender);
        shake(sender, receiver);
    }
    tls_context_free(context);
    buffer_free(&authority);
    buffer_free(&own);
}

static void by_sessions(void)
{
    struct buffer *out = tls_session_out(sender);
    size_t got = 0;
    ASSERT(tls_session_write(sender, plain, RECORD));
    tls_session_came(receiver, out->data, out->size);
    ASSERT(tls_session_read(receiver, other, RECORD, &got) == TLS_DONE);
    ASSERT(got == RECORD);
    tls_session_keep(receiver);
    buffer_free(out);
}

static void by_cipher(void)
{
    for (int encrypts = 0; encrypts < 2; encrypts++) {
        int n = 0;
        ASSERT(EVP_CipherInit_ex(cipher, NULL, NULL, NULL, plain, encrypts));
        ASSERT(EVP_CipherUpdate(cipher, other, &n, plain, RECORD));
    }
}

static double seconds_per_gb(void (*one_record)(void))
{
    clock_t least = 0;
    for (int round = 0; round < ROUNDS; round++) {
        clock_t begun = clock();
        for (int i = 0; i < RECORDS; i++) {
            one_record();
        }
        clock_t took = clock() - begun;
        least = round == 0 || took < least ? took : least;
    }
    return (double)least / CLOCKS_PER_SEC * 1e9 / RECORD / RECORDS;
}

int main(void)
{
    sessions_begin();
    cipher = EVP_CIPHER_CTX_new();
    ASSERT(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, plain, plain, 1));
    double whole = seconds_per_gb(by_sessions);
    double alone = seconds_per_gb(by_cipher);
    printf(
        "CPU s/GB: TLS %.2f, of which cipher %.2f, records and copies %.2f\n",
        whole, alone, whole - alone);
    EVP_CIPHER_CTX_free(cipher);
    tls_session_free(sender);
    tls_session_free(receiver);
    return 0;
}
