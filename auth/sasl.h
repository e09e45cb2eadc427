/* SASL authentication, which a client must complete before other requests.
 * SaslHandshake selects a mechanism, and then the two sides exchange messages.
 * Pure; OpenSSL does the cryptography (base/digest.h).
 *
 * An unknown user gets the same response, after the same delay, as a user with
 * a wrong password. */
#ifndef AUTH_SASL_H
#define AUTH_SASL_H

#include "config/keys.h"
#include "auth/oauth/jwt.h"
#include "auth/kerberos/kerberos.h"
#include "auth/scram.h"

/* A listener's enabled mechanisms and its PLAIN users. Immutable and
 * thread-safe. */
struct sasl_rules;
/* `config` must be validated. `keys` (for OAUTHBEARER) and `kerberos` (for
 * GSSAPI) must outlive the result; each is NULL if its mechanism is
 * disabled. */
struct sasl_rules *sasl_rules_new(const struct broker_config *config,
                                  const char *listener, struct jws_slot *keys,
                                  const struct kerberos_listener *kerberos);
void sasl_rules_free(struct sasl_rules *rules);
/* Fills in the names of the enabled mechanisms, and returns their number. */
#define SASL_MECHANISMS 5
int sasl_rules_mechanisms(const struct sasl_rules *rules,
                          const char *names[SASL_MECHANISMS]);
bool sasl_rules_accept_tokens(const struct sasl_rules *rules);
/* Whether a user may log in with a stored credential of this kind. */
bool sasl_rules_accept_password(const struct sasl_rules *rules,
                                enum scram_mechanism m);
/* Appends the hashes of the user's passwords in the configuration. */
void sasl_rules_passwords(const struct sasl_rules *rules, const char *user,
                          struct buffer *out);

/* The authentication state of one connection. */
enum sasl_state {
    SASL_BEGINS, /* no mechanism is chosen */
    SASL_CHOSEN,
    SASL_GOES_ON, /* waiting for the client's next message */
    SASL_WORKS,   /* the caller must pass the message to sasl_work */
    SASL_DONE,    /* authenticated; may reauthenticate (KIP-368) */
    SASL_REFUSED,
    /* Only a result of sasl_step, which has not consumed the message. Repeat
     * the step once sasl_key_wait_is_over. */
    SASL_AWAITS_KEY,
};
struct sasl {
    const struct sasl_rules *rules;
    enum sasl_state state;
    bool raw; /* messages have no Kafka headers (SaslHandshake v0) */
    const char *mechanism;          /* NULL: none */
    struct scram_exchange *scram;   /* set during a SCRAM exchange */
    struct sasl_kerberos *kerberos; /* set during a GSSAPI exchange */
    struct sasl_password *password; /* set during a PLAIN check */
    char user[SCRAM_USER_MAX + 1];  /* valid at SASL_DONE */
    const char *refusal;            /* the reason for a rejection, or NULL */
    bool by_token;                  /* authenticated with a delegation token */
    int64_t expires_ms;             /* token expiry, wall clock; 0: never */
    struct jws_wait key_wait;
    /* Session expiry and reauthentication. */
    uint64_t lifetime_ms; /* 0: unlimited */
    uint64_t ends_ms;     /* monotonic */
    uint64_t again_ms;    /* start of the last reauthentication; 0: none */
    bool again;           /* reauthenticating; the user must equal `before` */
    char before[SCRAM_USER_MAX + 1];
    void (*done)(void *arg, const char *user);
    /* Optional. Gets the token's groups, which it must copy, before `done` and
     * after each reauthentication. */
    void (*set_groups)(void *arg, struct name_list groups);
    struct buffer groups; /* held only until then */
    void *arg;
};
void sasl_init(struct sasl *s, const struct sasl_rules *rules,
               void (*done)(void *arg, const char *user), void *arg);
void sasl_free(struct sasl *s);
/* Whether the client is authenticated or is reauthenticating. */
static inline bool sasl_is_inside(const struct sasl *s)
{
    return s->state == SASL_DONE || s->again;
}
/* Starts reauthentication. Returns false unless the session has a limited
 * lifetime and the last reauthentication began at least a second ago. */
bool sasl_begin_reauthentication(struct sasl *s, uint64_t now_ms);
/* Selects the mechanism. False if it is not enabled, or it is too late to
 * choose. */
bool sasl_choose(struct sasl *s, const char *name, size_t size);
/* Selects password authentication for an HTTP client, which cannot run a SCRAM
 * exchange. The next message has the PLAIN format, and is checked against the
 * credentials that the listener accepts. */
void sasl_choose_password(struct sasl *s);

/* Whether the client chose OAUTHBEARER before the listener has loaded the keys
 * that verify tokens. */
bool sasl_lacks_keys(const struct sasl *s);
/* Poll this every JWS_WAIT_POLL_MS after SASL_AWAITS_KEY. */
bool sasl_key_wait_is_over(const struct sasl *s, uint64_t now_ms);

/* Whether the next message has no Kafka request header. */
static inline bool sasl_is_raw(const struct sasl *s)
{
    return s->raw && s->state != SASL_DONE;
}
/* Whether a request with this API key is allowed. Before authentication and
 * after the session expires, only ApiVersions and the SASL requests are. */
bool sasl_allows(const struct sasl *s, int16_t api_key, uint64_t now_ms);

/* Looks up a user's credential. An unknown user gets a fake one that matches no
 * password (scram_credential_fake). */
typedef void (*sasl_find)(void *arg, enum scram_mechanism m, const char *user,
                          struct scram_credential *out);
/* Looks up a delegation token's credential, owner and expiry (wall clock). An
 * unknown id gets a fake credential. */
typedef void (*sasl_find_token)(void *arg, enum scram_mechanism m,
                                const char *id, struct scram_credential *out,
                                char owner[SCRAM_USER_MAX + 1],
                                int64_t *expires_ms);
struct sasl_world {
    sasl_find find;
    /* Whether `name` is a delegation token's id and not a user. Needed because
     * few clients can mark a token login with tokenauth=true. NULL means always
     * false. */
    bool (*is_token)(void *arg, enum scram_mechanism m, const char *name);
    sasl_find_token find_token; /* NULL: no delegation tokens */
    void *arg;
    uint64_t now_ms; /* monotonic */
    int64_t wall_ms; /* wall clock, for token expiry */
};
/* Processes a client message, and appends the response to `out`. */
enum sasl_state sasl_step(struct sasl *s, const void *message, size_t size,
                          const struct sasl_world *world, struct buffer *out);
/* After SASL_WORKS, call sasl_work on a worker thread, with exclusive access to
 * `s`. Then sasl_work_done returns the new state on the connection's thread. */
void sasl_work(struct sasl *s, const void *message, size_t size,
               struct buffer *out);
enum sasl_state sasl_work_done(struct sasl *s, const struct sasl_world *world);
/* Writes the error message for a rejected client to `out`. */
void sasl_error_message(const struct sasl *s, char *out, size_t size);

#endif
