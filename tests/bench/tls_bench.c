/* Measures the CPU time of TLS per GB sent and received. Without a network: our
 * TLS, and its cipher alone. Over loopback: plaintext, our TLS, and kTLS if the
 * kernel has it. The variants alternate in each round. */
#include <errno.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/tls/tls.h"
#include "base/tls/tls_generate.h"
#include "base/tls/tls_session.h"

#define RECORD (16 << 10)
#define RECORDS 2000 /* per variant and round */
#define ROUNDS 11

static uint8_t plain[RECORD], other[RECORD], came[2 * RECORD];
static struct tls_session *sender, *receiver;
static EVP_CIPHER_CTX *cipher;
static int sockets[2], kernel_sockets[2]; /* sender, receiver */

/* ---- in memory ----------------------------------------------------------- */
static void shake(struct tls_session *from, struct tls_session *to)
{
    struct buffer *out = tls_session_out(from);
    tls_session_feed(to, out->data, out->size);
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
    ASSERT(tls_generate("bench", "DNS:a", now_ms, 2, &authority, &own) ==
           ERR_OK);
    const struct tls_options options = {
        .chain = {.name = "own", .data = own.data, .size = own.size},
        .trust = {.name = "ca", .data = authority.data, .size = authority.size},
        .client_auth = TLS_CLIENT_MUST,
        .v1_3 = true,
        .ciphers = "TLS_AES_128_GCM_SHA256"};
    ASSERT(tls_context_new(&options, &context, why, sizeof why) == ERR_OK);
    sender = tls_session_connect(context, "a", now_ms + 1000);
    receiver = tls_session_new(context, now_ms + 1000);
    for (int i = 0; i < 2; i++) {
        shake(receiver, sender);
        shake(sender, receiver);
    }
    tls_context_free(context);
    buffer_free(&authority);
    buffer_free(&own);
}

static void decrypt(const uint8_t *record, size_t size)
{
    size_t got = 0;
    tls_session_feed(receiver, record, size);
    ASSERT(tls_session_read(receiver, other, RECORD, &got) == TLS_DONE);
    ASSERT(got == RECORD);
    tls_session_keep(receiver);
}

static void by_sessions(void)
{
    struct buffer *out = tls_session_out(sender);
    ASSERT(tls_session_write(sender, plain, RECORD));
    decrypt(out->data, out->size);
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

/* ---- over loopback ------------------------------------------------------- */
static void connect_pair(int pair[2])
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    ASSERT(listener >= 0 && bind(listener, (struct sockaddr *)&at, size) == 0);
    ASSERT(listen(listener, 1) == 0);
    ASSERT(getsockname(listener, (struct sockaddr *)&at, &size) == 0);
    pair[0] = socket(AF_INET, SOCK_STREAM, 0);
    ASSERT(pair[0] >= 0 && connect(pair[0], (struct sockaddr *)&at, size) == 0);
    ASSERT(setsockopt(pair[0], SOL_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    pair[1] = accept(listener, NULL, NULL);
    ASSERT(pair[1] >= 0);
    close(listener);
}

/* Enables kTLS with an all-zero key, which is as fast as any. False with errno
 * on failure. */
static bool give_to_kernel(int fd, int direction)
{
    struct tls12_crypto_info_aes_gcm_128 key = {
        .info = {TLS_1_3_VERSION, TLS_CIPHER_AES_GCM_128}};
    return setsockopt(fd, SOL_TCP, TCP_ULP, "tls", sizeof "tls") == 0 &&
           setsockopt(fd, SOL_TLS, direction, &key, sizeof key) == 0;
}

static void pass(const int pair[2], const uint8_t *from, uint8_t *to,
                 size_t size)
{
    ASSERT(send(pair[0], from, size, 0) == (ssize_t)size);
    ASSERT(recv(pair[1], to, size, MSG_WAITALL) == (ssize_t)size);
}

static void by_sockets(void)
{
    pass(sockets, plain, other, RECORD);
}

static void by_sessions_and_sockets(void)
{
    struct buffer *out = tls_session_out(sender);
    ASSERT(tls_session_write(sender, plain, RECORD));
    ASSERT(out->size <= sizeof came);
    pass(sockets, out->data, came, out->size);
    decrypt(came, out->size);
    buffer_free(out);
}

static void by_kernel(void)
{
    pass(kernel_sockets, plain, other, RECORD);
}

/* ---- measuring ----------------------------------------------------------- */
static struct way {
    const char *name;
    void (*one_record)(void);
    double seconds_per_gb[ROUNDS];
} ways[] = {
    {"the cipher alone", by_cipher, {0}},
    {"our TLS", by_sessions, {0}},
    {"loopback, plain text", by_sockets, {0}},
    {"loopback, our TLS", by_sessions_and_sockets, {0}},
    {"loopback, the kernel's TLS", by_kernel, {0}}, /* must be last */
};

static double turn(const struct way *way)
{
    clock_t begun = clock();
    for (int i = 0; i < RECORDS; i++) {
        way->one_record();
    }
    return (double)(clock() - begun) / CLOCKS_PER_SEC * 1e9 / RECORD / RECORDS;
}

static int compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

int main(void)
{
    size_t n = sizeof ways / sizeof ways[0];
    sessions_begin();
    cipher = EVP_CIPHER_CTX_new();
    ASSERT(EVP_CipherInit_ex(cipher, EVP_aes_128_gcm(), NULL, plain, plain, 1));
    connect_pair(sockets);
    connect_pair(kernel_sockets);
    if (!give_to_kernel(kernel_sockets[0], TLS_TX) ||
        !give_to_kernel(kernel_sockets[1], TLS_RX)) {
        printf("This kernel has no TLS (%s); try `modprobe tls`.\n",
               strerror(errno));
        n--;
    }
    for (int round = 0; round < ROUNDS; round++) {
        for (size_t i = 0; i < n; i++) {
            ways[i].seconds_per_gb[round] = turn(&ways[i]);
        }
    }
    printf("CPU s/GB, medians of %d rounds:\n", ROUNDS);
    for (size_t i = 0; i < n; i++) {
        qsort(ways[i].seconds_per_gb, ROUNDS, sizeof(double), compare);
        printf("%7.2f  %s\n", ways[i].seconds_per_gb[ROUNDS / 2], ways[i].name);
    }
    EVP_CIPHER_CTX_free(cipher);
    tls_session_free(sender);
    tls_session_free(receiver);
    return 0;
}
