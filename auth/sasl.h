/* Who a client is, as it proves by SASL before it may ask for anything else:
 * SaslHandshake names a mechanism, then messages go to and fro. Pure;
 * everything that is slow or secret is OpenSSL's (base/digest.h).
 *
 * A user who does not exist is told the same, in the same time, as one whose
 * password is wrong. */
#ifndef AUTH_SASL_H
#define AUTH_SASL_H

#include "config/keys.h"
#include "auth/oauth/jwt.h"
#include "auth/kerberos/kerberos.h"
#include "auth/scram.h"

/* What a listener takes: mechanisms, and who may come by PLAIN. Never changed
 * once made, for all threads. */
struct sasl_rules;
/* As the configuration has them, which was checked. `keys`: of tokens, live as
 * long; NULL: it takes none. `kerberos`: the same of GSSAPI. */
struct sasl_rules *sasl_rules_new(const struct broker_config *config,
                                  const char *listener, struct jws_slot *keys,
                                  const struct kerberos_listener *kerberos);
void sasl_rules_free(struct sasl_rules *rules);
/* Names of the mechanisms; how many. */
#define SASL_MECHANISMS 5
int sasl_rules_mechanisms(const struct sasl_rules *rules,
                          const char *names[SASL_MECHANISMS]);
bool sasl_rules_accept_tokens(const struct sasl_rules *rules);
/* Whether a stored credential of this kind lets its user in. */
bool sasl_rules_accept_password(const struct sasl_rules *rules,
                                enum scram_mechanism m);
/* Appends the hashes of the user's passwords in the configuration. */
void sasl_rules_passwords(const struct sasl_rules *rules, const char *user,
                          struct buffer *out);

/* One connection's. */
enum sasl_state {
    SASL_BEGINS, /* no mechanism is chosen */
    SASL_CHOSEN,
    SASL_GOES_ON, /* one message was answered */
    SASL_WORKS,   /* one is for sasl_work */
    SASL_DONE,    /* it is let in, and may do it again (KIP-368) */
    SASL_REFUSED,
};
struct sasl {
    const struct sasl_rules *rules;
    enum sasl_state state;
    bool raw;                     /* no headers of Kafka's (SaslHandshake 0) */
    const char *mechanism;        /* NULL: none */
    struct scram_exchange *scram; /* while it is under way */
    struct sasl_kerberos *kerberos; /* the same */
    struct sasl_password *password; /* the same */
    char user[SCRAM_USER_MAX + 1];  /* once it is done */
    const char *refusal;            /* of a token: a phrase; NULL: none */
    bool by_token;                  /* a delegation token, not by himself */
    int64_t expires_ms;             /* of any token, wall clock; 0: never */
    /* Who is let in for a time. */
    uint64_t lifetime_ms; /* what it was given; 0: for ever */
    uint64_t ends_ms;     /* monotonic */
    uint64_t again_ms;    /* when it began once more; 0: never */
    bool again;           /* it was let in before, as this user */
    char before[SCRAM_USER_MAX + 1];
    void (*done)(void *arg, const char *user);
    void *arg;
};
void sasl_init(struct sasl *s, const struct sasl_rules *rules,
               void (*done)(void *arg, const char *user), void *arg);
void sasl_free(struct sasl *s);
/* Has this one nothing to prove at the moment, or only once more? */
static inline bool sasl_is_inside(const struct sasl *s)
{
    return s->state == SASL_DONE || s->again;
}
/* Who is let in for a time, or would be, begins once more; not more than once a
 * second. False: it may not. */
bool sasl_begin_reauthentication(struct sasl *s, uint64_t now_ms);
/* False: the listener does not take it, or it is too late. */
bool sasl_choose(struct sasl *s, const char *name, size_t size);
/* For HTTP, which has no SCRAM exchange: the next message is one of PLAIN, and
 * is checked against the credentials that the listener accepts. */
void sasl_choose_password(struct sasl *s);

/* The client chose OAUTHBEARER, and the listener has no keys yet. */
bool sasl_lacks_keys(const struct sasl *s);

/* The next message comes without header. */
static inline bool sasl_is_raw(const struct sasl *s)
{
    return s->raw && s->state != SASL_DONE;
}
/* Whether a request may be begun: until somebody is let in, and when that is
 * over, those that are for that. */
bool sasl_allows(const struct sasl *s, int16_t api_key, uint64_t now_ms);

/* The credential of a user; one that nothing opens (scram_credential_fake)
 * where there is none. */
typedef void (*sasl_find)(void *arg, enum scram_mechanism m, const char *user,
                          struct scram_credential *out);
/* The same of a delegation token's id: also whom it is of, and until when it
 * holds (wall clock); a credential that nothing opens where there is none. */
typedef void (*sasl_find_token)(void *arg, enum scram_mechanism m,
                                const char *id, struct scram_credential *out,
                                char owner[SCRAM_USER_MAX + 1],
                                int64_t *expires_ms);
struct sasl_world {
    sasl_find find;
    /* Whether a name is a token's and no user's: few clients can say that they
     * come with one. NULL: it never is. */
    bool (*is_token)(void *arg, enum scram_mechanism m, const char *name);
    sasl_find_token find_token; /* NULL: there are none */
    void *arg;
    uint64_t now_ms; /* monotonic */
    int64_t wall_ms; /* for tokens */
};
/* A message of the client; the answer is appended to `out`. */
enum sasl_state sasl_step(struct sasl *s, const void *message, size_t size,
                          const struct sasl_world *world, struct buffer *out);
/* What took SASL_WORKS: on another thread, which has `s` for itself meanwhile;
 * then, on the connection's, how it stands. */
void sasl_work(struct sasl *s, const void *message, size_t size,
               struct buffer *out);
enum sasl_state sasl_work_done(struct sasl *s, const struct sasl_world *world);
/* What is told to who is refused. */
void sasl_error_message(const struct sasl *s, char *out, size_t size);

#endif
