/* Mutual password authentication of a peer connection, before the hello. As in
 * SCRAM, each side proves that it knows a salted key, and the password is never
 * sent. A pure state machine; each message is the body of a PEER_LOGIN frame:
 *
 *   dialer:   1 BEGIN, nonce
 *   acceptor: 2 CHALLENGE, nonce, salt, its advertised address
 *                                          or 5 UNEXPECTED (it has no secret)
 *   dialer:   3 PROOF, HMAC
 *   acceptor: 4 CONFIRM, HMAC              or 6 REJECTED
 *
 * The key is PBKDF2-SHA-512 of the secret. Each HMAC covers its message's type,
 * both nonces and the address. The dialer signs only the address that it has
 * dialled, so whoever listens there cannot use the proof at another node. */
#ifndef RAFT_PEER_PEER_LOGIN_H
#define RAFT_PEER_PEER_LOGIN_H

#include "base/digest.h"
#include "base/limits.h"

#define PEER_SECRET_SIZE 32
#define PEER_NONCE_SIZE 32
#define PEER_SALT_SIZE 16
#define PEER_LOGIN_ADDRESS_SIZE LIMIT_ADDRESS /* padded with zeros */
#define PEER_CHALLENGE_SIZE \
    (PEER_NONCE_SIZE + PEER_SALT_SIZE + PEER_LOGIN_ADDRESS_SIZE)
#define PEER_LOGIN_MAX (1 + PEER_CHALLENGE_SIZE)

/* A hash of user name and password. */
struct peer_secret {
    bool set;
    uint8_t bytes[PEER_SECRET_SIZE];
};

/* The kinds of connection: between two brokers, or between a broker and a
 * dedicated controller. */
enum peer_class { PEER_BROKERS, PEER_CONTROLLERS, PEER_CLASSES };

/* The salted keys with which the acceptor verifies a dialer's PROOF message. */
struct peer_keys {
    uint8_t salt[PEER_SALT_SIZE];
    bool set[PEER_CLASSES];
    uint8_t keys[PEER_CLASSES][DIGEST_MAX];
};
void peer_keys_init(struct peer_keys *keys,
                    const struct peer_secret secrets[PEER_CLASSES]);

/* All zero before the first message, except for `address`. */
struct peer_login {
    uint8_t last; /* the type of the latest message that was sent */
    /* On the acceptor: which secrets the dialer has proved that it knows. */
    bool proved[PEER_CLASSES];
    uint8_t nonces[2][PEER_NONCE_SIZE];
    uint8_t key[DIGEST_MAX]; /* used only by the dialer */
    /* The acceptor's address, as the dialer dialled it or as the acceptor
     * advertises it. */
    char address[PEER_LOGIN_ADDRESS_SIZE];
    /* On the dialer: the login failed, and `address` must be dialled
     * instead. */
    bool redirected;
};

struct peer_login_step {
    enum { LOGIN_CONTINUES, LOGIN_DONE, LOGIN_FAILED } result;
    const char *why; /* why the login failed; static */
    size_t size;     /* bytes of `message` to send; 0: none */
    uint8_t message[PEER_LOGIN_MAX];
};

struct peer_login_step peer_login_begin(struct peer_login *login);
struct peer_login_step peer_login_dialer(struct peer_login *login,
                                         const struct peer_secret *secret,
                                         const uint8_t *message, size_t size);
struct peer_login_step peer_login_acceptor(struct peer_login *login,
                                           const struct peer_keys *keys,
                                           const uint8_t *message, size_t size);

#endif
