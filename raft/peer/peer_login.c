#include "raft/peer/peer_login.h"

#include <string.h>

#define ITERATIONS 4096 /* as Kafka's default for SCRAM */

enum type { BEGIN = 1, CHALLENGE, PROOF, CONFIRM, UNEXPECTED, REJECTED };

static const char malformed[] =
    "received a malformed SASL authentication message";
static const char mismatch[] =
    "SASL authentication failed: all nodes need the same username and password";
static const char unexpected[] =
    "one node uses SASL between brokers, and the other is configured without "
    "it";
static const char other_address[] =
    "SASL authentication requires the node's advertised peer address, but the "
    "connection used a different address";

static void derive(const struct peer_secret *secret, const uint8_t *salt,
                   uint8_t *key)
{
    digest_password(DIGEST_SHA512, (const char *)secret->bytes,
                    sizeof secret->bytes, salt, PEER_SALT_SIZE, ITERATIONS,
                    key);
}

void peer_keys_init(struct peer_keys *keys,
                    const struct peer_secret secrets[PEER_CLASSES])
{
    memset(keys, 0, sizeof *keys);
    if (secrets[PEER_BROKERS].set || secrets[PEER_CONTROLLERS].set) {
        digest_random(keys->salt, sizeof keys->salt);
    }
    for (int i = 0; i < PEER_CLASSES; i++) {
        keys->set[i] = secrets[i].set;
        if (keys->set[i]) {
            derive(&secrets[i], keys->salt, keys->keys[i]);
        }
    }
}

static void sign(const struct peer_login *login, const uint8_t *key,
                 enum type type, uint8_t *out)
{
    uint8_t text[1 + sizeof login->nonces + sizeof login->address] = {
        (uint8_t)type};
    memcpy(text + 1, login->nonces, sizeof login->nonces);
    memcpy(text + 1 + sizeof login->nonces, login->address,
           sizeof login->address);
    digest_hmac(DIGEST_SHA512, key, DIGEST_MAX, text, sizeof text, out);
}

static bool is_signed(const struct peer_login *login, const uint8_t *key,
                      const uint8_t *message)
{
    uint8_t expected[DIGEST_MAX];
    sign(login, key, (enum type)message[0], expected);
    return digest_equal(expected, message + 1, sizeof expected);
}

static bool is(const uint8_t *message, size_t size, enum type type,
               size_t payload)
{
    return size == 1 + payload && message[0] == type;
}

/* A message of this type, whose payload the caller fills in. */
static struct peer_login_step reply(struct peer_login *login, enum type type,
                                    size_t payload)
{
    login->last = (uint8_t)type;
    return (struct peer_login_step){.size = 1 + payload,
                                    .message = {(uint8_t)type}};
}

static struct peer_login_step fail(struct peer_login *login, enum type type,
                                   const char *why)
{
    struct peer_login_step step = reply(login, type, 0);
    step.result = LOGIN_FAILED;
    step.why = why;
    return step;
}

struct peer_login_step peer_login_begin(struct peer_login *login)
{
    struct peer_login_step step = reply(login, BEGIN, PEER_NONCE_SIZE);
    digest_random(login->nonces[0], PEER_NONCE_SIZE);
    memcpy(step.message + 1, login->nonces[0], PEER_NONCE_SIZE);
    return step;
}

static struct peer_login_step redirect(struct peer_login *login,
                                       const uint8_t *address)
{
    size_t n = 0;
    while (n < sizeof login->address && address[n] > ' ' && address[n] <= '~') {
        n++;
    }
    if (n == 0 || n == sizeof login->address || address[n] != 0) {
        return fail(login, REJECTED, malformed);
    }
    memcpy(login->address, address, sizeof login->address);
    login->redirected = true;
    return fail(login, REJECTED, other_address);
}

struct peer_login_step peer_login_dialer(struct peer_login *login,
                                         const struct peer_secret *secret,
                                         const uint8_t *message, size_t size)
{
    if (login->last == BEGIN &&
        is(message, size, CHALLENGE, PEER_CHALLENGE_SIZE)) {
        const uint8_t *address = message + 1 + PEER_NONCE_SIZE + PEER_SALT_SIZE;
        if (memcmp(address, login->address, sizeof login->address) != 0) {
            return redirect(login, address);
        }
        struct peer_login_step step = reply(login, PROOF, DIGEST_MAX);
        memcpy(login->nonces[1], message + 1, PEER_NONCE_SIZE);
        derive(secret, message + 1 + PEER_NONCE_SIZE, login->key);
        sign(login, login->key, PROOF, step.message + 1);
        return step;
    }
    bool confirms =
        login->last == PROOF && is(message, size, CONFIRM, DIGEST_MAX);
    if (confirms && is_signed(login, login->key, message)) {
        return (struct peer_login_step){.result = LOGIN_DONE};
    }
    return fail(login, REJECTED,
                confirms || is(message, size, REJECTED, 0) ? mismatch
                : is(message, size, UNEXPECTED, 0)         ? unexpected
                                                           : malformed);
}

static struct peer_login_step check_proof(struct peer_login *login,
                                          const struct peer_keys *keys,
                                          const uint8_t *message)
{
    const uint8_t *key = NULL;
    for (int i = 0; i < PEER_CLASSES; i++) {
        login->proved[i] =
            keys->set[i] && is_signed(login, keys->keys[i], message);
        key = login->proved[i] ? keys->keys[i] : key;
    }
    if (key == NULL) {
        return fail(login, REJECTED, mismatch);
    }
    struct peer_login_step step = reply(login, CONFIRM, DIGEST_MAX);
    sign(login, key, CONFIRM, step.message + 1);
    step.result = LOGIN_DONE;
    return step;
}

struct peer_login_step peer_login_acceptor(struct peer_login *login,
                                           const struct peer_keys *keys,
                                           const uint8_t *message, size_t size)
{
    if (!keys->set[PEER_BROKERS] && !keys->set[PEER_CONTROLLERS]) {
        return fail(login, UNEXPECTED, unexpected);
    }
    if (login->last == 0 && is(message, size, BEGIN, PEER_NONCE_SIZE)) {
        struct peer_login_step step =
            reply(login, CHALLENGE, PEER_CHALLENGE_SIZE);
        memcpy(login->nonces[0], message + 1, PEER_NONCE_SIZE);
        digest_random(login->nonces[1], PEER_NONCE_SIZE);
        memcpy(step.message + 1, login->nonces[1], PEER_NONCE_SIZE);
        memcpy(step.message + 1 + PEER_NONCE_SIZE, keys->salt, PEER_SALT_SIZE);
        memcpy(step.message + 1 + PEER_NONCE_SIZE + PEER_SALT_SIZE,
               login->address, sizeof login->address);
        return step;
    }
    if (login->last == CHALLENGE && is(message, size, PROOF, DIGEST_MAX)) {
        return check_proof(login, keys, message);
    }
    return fail(login, REJECTED, malformed);
}
