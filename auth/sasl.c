#include "auth/sasl.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "auth/settings/jaas.h"
#include "auth/settings/security.h"
#include "auth/kerberos/gssapi.h"
#include "auth/oauth/oauthbearer.h"
#include "schema/apis.h"

/* Minimum interval between reauthentications of a connection, as in Kafka. */
#define AGAIN_MS 1000

/* The mechanisms, in the order in which they are advertised. */
static const struct {
    const char *name;
    enum scram_mechanism scram; /* 0: not a SCRAM mechanism */
} mechanisms[SASL_MECHANISMS] = {
    {"PLAIN", (enum scram_mechanism)0},
    {"SCRAM-SHA-256", SCRAM_SHA_256},
    {"SCRAM-SHA-512", SCRAM_SHA_512},
    {"OAUTHBEARER", (enum scram_mechanism)0},
    {"GSSAPI", (enum scram_mechanism)0},
};
#define PLAIN 0
#define OAUTHBEARER 3
#define GSSAPI 4

struct plain_user {
    char *name;
    uint8_t password[32]; /* hashed, so that all passwords have equal length */
};
struct sasl_rules {
    bool takes[SASL_MECHANISMS];
    int n_users;
    struct plain_user *users;
    uint64_t again_ms; /* maximum session lifetime; 0: unlimited */
    struct jwt_rules tokens;
    struct jws_slot *keys;
    const struct kerberos_listener *kerberos;
};

/* ---- rules --------------------------------------------------------------- */
static void add_user(void *arg, const char *option, const char *password)
{
    struct sasl_rules *r = arg;
    if (strncmp(option, "user_", 5) != 0) {
        /* Skip options such as `username` and `password`, which are the
         * broker's own login. */
        return;
    }
    r->users =
        mem_realloc(r->users, (size_t)(r->n_users + 1) * sizeof *r->users);
    struct plain_user *u = &r->users[r->n_users++];
    u->name = mem_strdup(option + 5);
    digest_hash(DIGEST_SHA256, password, strlen(password), u->password);
}

static char *copy(const char *text)
{
    return text == NULL || text[0] == '\0' ? NULL : mem_strdup(text);
}

struct sasl_rules *sasl_rules_new(const struct broker_config *config,
                                  const char *listener, struct jws_slot *keys,
                                  const struct kerberos_listener *kerberos)
{
    struct sasl_rules *r = mem_zalloc(sizeof *r);
    struct config_sasl sasl;
    struct config_tokens tokens;
    char module[256];
    config_sasl_read(config, listener, &sasl);
    config_tokens_read(config, listener, &tokens);
    r->again_ms = (uint64_t)sasl.again_ms;
    r->keys = keys;
    r->kerberos = kerberos;
    r->tokens = (struct jwt_rules){.audiences = copy(tokens.audiences),
                                   .issuer = copy(tokens.issuer),
                                   .user_claim = copy(tokens.user_claim),
                                   .scope_claim = copy(tokens.scope_claim),
                                   .groups_claim = copy(tokens.groups_claim),
                                   .skew_ms = tokens.skew_ms};
    for (int i = 0; i < SASL_MECHANISMS; i++) {
        r->takes[i] = config_sasl_enables(&sasl, mechanisms[i].name);
    }
    if (r->takes[0] && sasl.plain_jaas != NULL) {
        (void)jaas_read(sasl.plain_jaas, module, sizeof module, add_user, r);
    }
    return r;
}

void sasl_rules_free(struct sasl_rules *r)
{
    if (r == NULL) {
        return;
    }
    for (int i = 0; i < r->n_users; i++) {
        mem_free(r->users[i].name);
    }
    mem_free(r->users);
    mem_free(r->tokens.audiences);
    mem_free(r->tokens.issuer);
    mem_free(r->tokens.user_claim);
    mem_free(r->tokens.scope_claim);
    mem_free(r->tokens.groups_claim);
    mem_free(r);
}

int sasl_rules_mechanisms(const struct sasl_rules *r,
                          const char *names[SASL_MECHANISMS])
{
    int n = 0;
    for (int i = 0; i < SASL_MECHANISMS; i++) {
        if (r->takes[i]) {
            names[n++] = mechanisms[i].name;
        }
    }
    return n;
}

bool sasl_rules_accept_tokens(const struct sasl_rules *r)
{
    return r->takes[OAUTHBEARER];
}

bool sasl_rules_accept_password(const struct sasl_rules *r,
                                enum scram_mechanism m)
{
    bool takes = r->takes[PLAIN];
    for (int i = 0; i < SASL_MECHANISMS; i++) {
        takes |= r->takes[i] && mechanisms[i].scram == m;
    }
    return takes;
}

void sasl_rules_passwords(const struct sasl_rules *r, const char *user,
                          struct buffer *out)
{
    for (int i = 0; i < r->n_users; i++) {
        if (strcmp(r->users[i].name, user) == 0) {
            buffer_append(out, r->users[i].password,
                          sizeof r->users[i].password);
        }
    }
}

/* ---- PLAIN (RFC 4616) ---------------------------------------------------- */
/* Compares against every user, so that timing does not reveal which exist. */
static bool matches_configured_password(const struct sasl_rules *r,
                                        const char *user, const char *password,
                                        size_t size)
{
    uint8_t given[32];
    bool right = false;
    digest_hash(DIGEST_SHA256, password, size, given);
    for (int i = 0; i < r->n_users; i++) {
        bool same = digest_equal(given, r->users[i].password, sizeof given);
        right = right | (same & (strcmp(r->users[i].name, user) == 0));
    }
    return right;
}

/* A PLAIN password that matched no user in the configuration, and now needs the
 * slow check against the stored SCRAM credentials. */
struct sasl_password {
    struct scram_credential of[2]; /* SCRAM-SHA-256 and SCRAM-SHA-512 */
    bool right;
    size_t size;
    char bytes[];
};

static void password_free(struct sasl *s)
{
    if (s->password != NULL) {
        digest_wipe(s->password->bytes, s->password->size);
        mem_free(s->password);
        s->password = NULL;
    }
}

/* Checks the password against each kind of SCRAM credential that the listener
 * accepts, whether or not the user exists. */
static void check_stored_password(const struct sasl_rules *r,
                                  struct sasl_password *p)
{
    static const enum scram_mechanism kinds[] = {SCRAM_SHA_256, SCRAM_SHA_512};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const struct scram_credential *c = &p->of[i];
        struct scram_credential made;
        uint8_t salted[DIGEST_MAX];
        if (!sasl_rules_accept_password(r, kinds[i])) {
            continue;
        }
        enum digest d = scram_digest(kinds[i]);
        digest_password(d, p->bytes, p->size, c->salt, c->salt_size,
                        c->iterations, salted);
        scram_credential_make(&made, kinds[i], salted);
        p->right = p->right |
                   digest_equal(made.stored_key, c->stored_key, digest_size(d));
    }
}

/* The message is: [authorization id] NUL user NUL password */
static enum sasl_state plain_step(struct sasl *s, const char *message,
                                  size_t size, const struct sasl_world *world)
{
    const char *end = message + size;
    const char *user = memchr(message, '\0', size);
    const char *password =
        user == NULL ? NULL : memchr(user + 1, '\0', (size_t)(end - user - 1));
    if (s->state != SASL_CHOSEN || password == NULL || password - user < 2 ||
        password - user - 1 > SCRAM_USER_MAX || password + 1 == end ||
        memchr(password + 1, '\0', (size_t)(end - password - 1)) != NULL) {
        return SASL_REFUSED;
    }
    size_t n = (size_t)(end - password - 1);
    memcpy(s->user, user + 1, (size_t)(password - user));
    if (message[0] != '\0' && strcmp(message, s->user) != 0) {
        return SASL_REFUSED;
    }
    if (matches_configured_password(s->rules, s->user, password + 1, n)) {
        return SASL_DONE;
    }
    s->password = mem_zalloc(sizeof *s->password + n);
    s->password->size = n;
    memcpy(s->password->bytes, password + 1, n);
    world->find(world->arg, SCRAM_SHA_256, s->user, &s->password->of[0]);
    world->find(world->arg, SCRAM_SHA_512, s->user, &s->password->of[1]);
    return SASL_WORKS;
}

/* ---- OAUTHBEARER (RFC 7628) ---------------------------------------------- */
/* A client with an invalid token gets an error challenge, which it must
 * acknowledge before the exchange fails. */
static enum sasl_state token_step(struct sasl *s, const char *message,
                                  size_t size, const struct sasl_world *world,
                                  struct buffer *out)
{
    struct oauthbearer shown;
    struct jwt token;
    bool missed = false;
    if (s->state == SASL_GOES_ON) {
        /* Clear the reason, which the previous step has already reported. */
        s->refusal = NULL;
        return SASL_REFUSED;
    }
    s->refusal = "the client's message is not a valid OAUTHBEARER message";
    if (!oauthbearer_read(message, size, &shown)) {
        return SASL_REFUSED;
    }
    struct jws_keys *keys = jws_wait_take(&s->key_wait, s->rules->keys);
    bool right = jwt_check(&s->rules->tokens, keys, shown.token, shown.n_token,
                           world->wall_ms, &token, &s->refusal, &missed);
    jws_keys_free(keys);
    if (missed &&
        jws_wait_missed(&s->key_wait, s->rules->keys, world->now_ms)) {
        return SASL_AWAITS_KEY;
    }
    s->key_wait = (struct jws_wait){0};
    if (!right) {
        buffer_append(out, OAUTHBEARER_REFUSED, strlen(OAUTHBEARER_REFUSED));
        return SASL_GOES_ON;
    }
    memcpy(s->user, token.user, sizeof s->user);
    s->expires_ms = token.expires_ms;
    ASSERT(s->groups.data == NULL);
    s->groups = token.groups;
    s->refusal = oauthbearer_is_user(&shown, token.user)
                     ? NULL
                     : "the authorization id that the client sent does not "
                       "match the token's subject";
    return s->refusal == NULL ? SASL_DONE : SASL_REFUSED;
}

bool sasl_key_wait_is_over(const struct sasl *s, uint64_t now_ms)
{
    ASSERT(s->key_wait.needed != 0);
    return jws_wait_is_over(&s->key_wait, s->rules->keys, now_ms);
}

bool sasl_lacks_keys(const struct sasl *s)
{
    if (s->mechanism != mechanisms[OAUTHBEARER].name) {
        return false;
    }
    struct jws_keys *keys = jws_slot_take(s->rules->keys);
    bool lacks = keys == NULL;
    jws_keys_free(keys);
    return lacks;
}

/* ---- GSSAPI (RFC 4752) --------------------------------------------------- */
struct sasl_kerberos {
    struct gssapi exchange;
    enum gss_result result;
    char *user; /* set at GSS_DONE; NULL: the principal maps to no user */
    char why[SCRAM_USER_MAX + 128]; /* the reason for a rejection */
};

static void kerberos_state_free(struct sasl *s)
{
    if (s->kerberos != NULL) {
        gss_talk_free(s->kerberos->exchange.talk);
        mem_free(s->kerberos->user);
        mem_free(s->kerberos);
        s->kerberos = NULL;
    }
}

void sasl_work(struct sasl *s, const void *message, size_t size,
               struct buffer *out)
{
    const struct kerberos_listener *at = s->rules->kerberos;
    struct sasl_kerberos *k = s->kerberos;
    ASSERT(s->state == SASL_WORKS);
    if (s->password != NULL) {
        check_stored_password(s->rules, s->password);
        return;
    }
    if (k == NULL) {
        k = s->kerberos = mem_zalloc(sizeof *k);
        k->exchange.talk = gss_talk_new(at->service, NULL);
    }
    k->result = gssapi_step(&k->exchange, message, size, out);
    if (k->result == GSS_DONE) {
        k->user = kerberos_names_user(at->names, gss_caller(k->exchange.talk),
                                      gss_realm(at->service));
    }
}

/* Rejects the login with the reason `why` + `name`. The client controls `name`,
 * so the reason must be logged with LOG_VALUE. */
static enum sasl_state kerberos_reject(struct sasl *s, const char *why,
                                       const char *name)
{
    char *text = s->kerberos->why;
    snprintf(text, sizeof s->kerberos->why, "%s%.*s", why, SCRAM_USER_MAX,
             name);
    s->refusal = text;
    return SASL_REFUSED;
}

static enum sasl_state kerberos_result(struct sasl *s)
{
    const struct sasl_kerberos *k = s->kerberos;
    const char *why = gss_why(k->exchange.talk);
    if (k->result == GSS_GOES_ON) {
        return SASL_GOES_ON;
    }
    if (k->result == GSS_FAILED) {
        return kerberos_reject(
            s,
            why[0] == '\0'
                ? "the client's message is not a valid GSSAPI message"
                : why,
            "");
    }
    size_t size = k->user == NULL ? 0 : strlen(k->user);
    if (size == 0 || size > SCRAM_USER_MAX) {
        return kerberos_reject(
            s,
            "no rule of sasl.kerberos.principal.to.local.rules matches the "
            "principal ",
            gss_caller(k->exchange.talk));
    }
    memcpy(s->user, k->user, size + 1);
    return SASL_DONE;
}

/* ---- all mechanisms ------------------------------------------------------ */
void sasl_init(struct sasl *s, const struct sasl_rules *rules,
               void (*done)(void *arg, const char *user), void *arg)
{
    *s = (struct sasl){.rules = rules, .done = done, .arg = arg};
}

void sasl_free(struct sasl *s)
{
    buffer_free(&s->groups);
    if (s->scram != NULL) {
        scram_free(s->scram);
        mem_free(s->scram);
        s->scram = NULL;
    }
    kerberos_state_free(s);
    password_free(s);
}

bool sasl_allows(const struct sasl *s, int16_t api_key, uint64_t now_ms)
{
    bool lasts = s->lifetime_ms == 0 || now_ms < s->ends_ms;
    return (s->state == SASL_DONE && lasts) || api_key == API_API_VERSIONS ||
           (s->state != SASL_REFUSED && (api_key == API_SASL_HANDSHAKE ||
                                         api_key == API_SASL_AUTHENTICATE));
}

bool sasl_begin_reauthentication(struct sasl *s, uint64_t now_ms)
{
    if (s->state != SASL_DONE || s->lifetime_ms == 0 ||
        (s->again_ms != 0 && now_ms - s->again_ms < AGAIN_MS)) {
        return false;
    }
    s->again_ms = now_ms;
    s->again = true;
    s->state = SASL_BEGINS;
    memcpy(s->before, s->user, sizeof s->before);
    s->expires_ms = 0;
    return true;
}

static int mechanism_at(const char *name, size_t size)
{
    int i = 0;
    while (i < SASL_MECHANISMS &&
           (strlen(mechanisms[i].name) != size ||
            memcmp(mechanisms[i].name, name, size) != 0)) {
        i++;
    }
    return i;
}

bool sasl_choose(struct sasl *s, const char *name, size_t size)
{
    int i = mechanism_at(name, size);
    if (s->state != SASL_BEGINS || i == SASL_MECHANISMS ||
        !s->rules->takes[i] ||
        (s->again && strcmp(s->mechanism, mechanisms[i].name) != 0)) {
        s->state = SASL_REFUSED;
        return false;
    }
    s->mechanism = mechanisms[i].name;
    s->state = SASL_CHOSEN;
    return true;
}

void sasl_choose_password(struct sasl *s)
{
    ASSERT(s->state == SASL_BEGINS);
    s->mechanism = mechanisms[PLAIN].name;
    s->state = SASL_CHOSEN;
}

/* Looks up the credential. Returns false for a delegation token if tokens are
 * not accepted here. */
static bool find_credential(struct sasl *s, enum scram_mechanism m,
                            const struct sasl_world *world)
{
    if (!s->by_token) {
        world->find(world->arg, m, s->scram->user, &s->scram->credential);
    } else if (world->find_token != NULL) {
        world->find_token(world->arg, m, s->scram->user, &s->scram->credential,
                          s->user, &s->expires_ms);
    }
    return !s->by_token || world->find_token != NULL;
}

static enum sasl_state scram_step(struct sasl *s, enum scram_mechanism m,
                                  const char *message, size_t size,
                                  const struct sasl_world *world,
                                  struct buffer *out)
{
    if (s->state == SASL_GOES_ON) {
        if (!s->by_token) {
            /* A token login has already set s->user to the token's owner. */
            memcpy(s->user, s->scram->user, sizeof s->user);
        }
        /* Look up the credential again, in case it was deleted after the first
         * message. */
        return find_credential(s, m, world) &&
                       scram_final(s->scram, message, size, out)
                   ? SASL_DONE
                   : SASL_REFUSED;
    }
    ASSERT(s->scram == NULL);
    s->scram = mem_alloc(sizeof *s->scram);
    uint8_t random[18];
    char nonce[BASE64_SIZE(sizeof random)];
    if (!scram_first(s->scram, m, message, size)) {
        return SASL_REFUSED;
    }
    s->by_token =
        s->scram->by_token || (world->is_token != NULL &&
                               world->is_token(world->arg, m, s->scram->user));
    if (!find_credential(s, m, world)) {
        return SASL_REFUSED;
    }
    digest_random(random, sizeof random);
    base64_write(random, sizeof random, nonce);
    scram_first_response(s->scram, nonce, out);
    return SASL_GOES_ON;
}

/* Starts the session. It lasts until the token expires or the maximum lifetime
 * ends, and at least 1 ms, because 0 means unlimited. */
static void start_session(struct sasl *s, const struct sasl_world *world)
{
    uint64_t most = s->rules->again_ms;
    if (s->expires_ms > 0) {
        int64_t left = s->expires_ms - world->wall_ms;
        uint64_t lasts = left > 0 ? (uint64_t)left : 1;
        most = most == 0 || lasts < most ? lasts : most;
    }
    s->lifetime_ms = most;
    s->ends_ms = world->now_ms + most;
    if (s->set_groups != NULL) {
        s->set_groups(s->arg, name_list_of(&s->groups));
    }
    if (!s->again) {
        s->done(s->arg, s->user);
    }
    s->again = false;
}

/* Applies the result of one step of the exchange. */
static enum sasl_state finish_step(struct sasl *s, enum sasl_state state,
                                   const struct sasl_world *world)
{
    if (state == SASL_AWAITS_KEY) {
        return state;
    }
    s->state = state;
    if (s->state == SASL_DONE && s->again && strcmp(s->user, s->before) != 0) {
        s->state = SASL_REFUSED;
        s->refusal = "the client reauthenticated as a different user";
    }
    if (s->state == SASL_DONE) {
        start_session(s, world);
    }
    /* Keep the state after a Kerberos failure, because s->refusal points into
     * s->kerberos. */
    if (s->state == SASL_DONE ||
        (s->state == SASL_REFUSED && s->kerberos == NULL)) {
        sasl_free(s);
    }
    return s->state;
}

enum sasl_state sasl_work_done(struct sasl *s, const struct sasl_world *world)
{
    ASSERT(s->state == SASL_WORKS);
    return finish_step(s,
                       s->password == NULL  ? kerberos_result(s)
                       : s->password->right ? SASL_DONE
                                            : SASL_REFUSED,
                       world);
}

enum sasl_state sasl_step(struct sasl *s, const void *message, size_t size,
                          const struct sasl_world *world, struct buffer *out)
{
    if (s->state != SASL_CHOSEN && s->state != SASL_GOES_ON) {
        s->state = SASL_REFUSED;
        return s->state;
    }
    int i = mechanism_at(s->mechanism, strlen(s->mechanism));
    if (i == GSSAPI) {
        s->state = SASL_WORKS;
        return s->state;
    }
    return finish_step(
        s,
        i == OAUTHBEARER ? token_step(s, message, size, world, out)
        : i != PLAIN
            ? scram_step(s, mechanisms[i].scram, message, size, world, out)
            : plain_step(s, message, size, world),
        world);
}

void sasl_error_message(const struct sasl *s, char *out, size_t size)
{
    if (s->mechanism != NULL && strcmp(s->mechanism, "OAUTHBEARER") == 0) {
        snprintf(out, size, "%s", OAUTHBEARER_REFUSED);
    } else if (s->mechanism != NULL && strcmp(s->mechanism, "PLAIN") == 0) {
        snprintf(out, size,
                 "Authentication failed: Invalid username or password");
    } else if (s->mechanism != NULL) {
        snprintf(out, size,
                 "Authentication failed during authentication due to invalid "
                 "credentials with SASL mechanism %s",
                 s->mechanism);
    } else {
        snprintf(out, size,
                 "SaslAuthenticate request received before SaslHandshake");
    }
}
