#include "base/env/store/s3_credentials.h"

#include <errno.h>
#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/env/store/s3_errors.h"
#include "base/env/store/s3_parse.h"
#include "base/env/store/sigv4.h"
#include "base/mem.h"

#define FILE_BYTES_MAX ((size_t)256 << 10)
#define FIELD_BYTES_MAX 16384
#define FETCH_TIMEOUT_MS 10000
#define RETRY_MS 1000   /* the shortest time between calls to a server */
#define REREAD_MS 60000 /* a key without an expiry is read again this often */
#define NEVER INT64_MAX
#define UTF8_BOM "\xEF\xBB\xBF"

/* One attempt to get a key from the source. */
struct renewal {
    struct arena *arena;
    struct http_client *http;
    struct store_backend *backend;
    struct s3_key key;
    int64_t expires_ms;
    const char *failure; /* a phrase, or NULL */
    bool transient;
};

/* The settings of a source. Each source uses some of them. */
struct source {
    void (*fetch)(const struct source *source, struct renewal *r);
    const char *name;
    struct s3_key key;
    const char *url, *file, *profile, *role, *session, *authorization;
    /* Amazon extends an instance's key while its service cannot renew it. */
    bool outlasts_expiry;
};

struct s3_credentials {
    struct source source;
    struct arena source_arena;
    struct store_backend *backend;

    pthread_mutex_t mutex; /* guards the rest, and is not held during I/O */
    pthread_cond_t renewed;
    bool renewing;
    struct s3_key key;
    struct arena key_arena;
    int64_t expires_ms, renew_ms, attempted_ms;
    char failure[OBJECT_MESSAGE_MAX];
    bool transient;
};

/* ---- the sources --------------------------------------------------------- */
static char *trim(char *text)
{
    size_t n = strlen(text);
    while (n > 0 && strchr(" \t\r\n", text[n - 1]) != NULL) {
        text[--n] = '\0';
    }
    return text + strspn(text, " \t\r\n");
}

/* Whether `text` is safe as the value of an HTTP header. */
static bool is_field(const char *text)
{
    size_t n = 0;
    while (text[n] >= ' ' && text[n] <= '~') {
        n++;
    }
    return n <= FIELD_BYTES_MAX && text[n] == '\0';
}

/* Returns "" on failure. */
static char *read_file(struct renewal *r, const char *path)
{
    char *text = arena_alloc(r->arena, FILE_BYTES_MAX + 1), reason[128];
    FILE *file = fopen(path, "re");
    size_t n = file == NULL ? 0 : fread(text, 1, FILE_BYTES_MAX, file);
    if (file == NULL || ferror(file) || n == FILE_BYTES_MAX) {
        r->failure =
            arena_printf(r->arena, "cannot read %s (%s)", path,
                         strerror_r(n == FILE_BYTES_MAX ? EFBIG : errno, reason,
                                    sizeof reason));
        n = 0;
    }
    if (file != NULL) {
        fclose(file);
    }
    text[n] = '\0';
    size_t bom = strlen(UTF8_BOM);
    return trim(strncmp(text, UTF8_BOM, bom) == 0 ? text + bom : text);
}

static bool is_open(void *backend)
{
    return !((struct store_backend *)backend)->closing;
}

/* Returns the body of the response. Does nothing after an earlier failure. */
static char *call(struct renewal *r, struct http_exchange x, const char *header)
{
    const char *headers[] = {header, NULL};
    if (r->failure == NULL && header != NULL && !is_field(header)) {
        r->failure = "the token contains invalid characters";
    }
    if (r->failure != NULL) {
        return arena_strdup(r->arena, "");
    }
    x.headers = headers;
    x.timeout_ms = FETCH_TIMEOUT_MS;
    x.arg = r->backend;
    x.is_wanted = is_open;
    if (!http_client_send(r->http, &x)) {
        r->failure = arena_printf(r->arena, "the request failed (%s)", x.error);
        r->transient = !x.untrusted;
    } else if (x.status != 200) {
        const char *code = s3_parse_error_code(r->arena, &x.body);
        struct s3_error error = s3_error_find(x.status, code);
        r->failure = arena_printf(r->arena, "the server returned HTTP %ld%s%s",
                                  x.status, code[0] == '\0' ? "" : " ", code);
        if (error.advice != NULL) {
            r->failure =
                arena_printf(r->arena, "%s: %s", r->failure, error.advice);
        }
        r->transient = error.status == OBJECT_UNAVAILABLE;
    }
    char *body = arena_strdup(r->arena, (const char *)x.body.data);
    buffer_free(&x.body);
    return trim(body);
}

/* Calls the credential service of this machine or container. */
static char *call_local(struct renewal *r, const char *method, const char *url,
                        const char *header)
{
    return call(
        r,
        (struct http_exchange){.method = method, .url = url, .no_proxy = true},
        header);
}

static const char *member(struct renewal *r, const json_t *json,
                          const char *name)
{
    const char *value = json_string_value(json_object_get(json, name));
    return value == NULL ? NULL : arena_strdup(r->arena, value);
}

static void parse_json(struct renewal *r, const char *text)
{
    json_t *json = json_loads(text, 0, NULL);
    const char *expiry = member(r, json, "Expiration");
    r->key = (struct s3_key){member(r, json, "AccessKeyId"),
                             member(r, json, "SecretAccessKey"),
                             member(r, json, "Token")};
    r->expires_ms = expiry == NULL ? NEVER : s3_parse_time(expiry);
    json_decref(json);
}

static void fetch_static(const struct source *source, struct renewal *r)
{
    r->key = source->key;
}

static void fetch_file(const struct source *source, struct renewal *r)
{
    bool selected = false;
    for (char *rest = read_file(r, source->file); rest != NULL;) {
        char *value = strsep(&rest, "\n"), *name = trim(strsep(&value, "="));
        if (name[0] == '[') {
            name[strcspn(name, "]")] = '\0';
            selected = strcmp(trim(name + 1), source->profile) == 0;
        } else if (!selected || value == NULL) {
            continue;
        } else if (strcasecmp(name, "aws_access_key_id") == 0) {
            r->key.id = trim(value);
        } else if (strcasecmp(name, "aws_secret_access_key") == 0) {
            r->key.secret = trim(value);
        } else if (strcasecmp(name, "aws_session_token") == 0) {
            r->key.token = trim(value);
        }
    }
    if (r->failure == NULL && r->key.id == NULL) {
        r->failure = arena_printf(r->arena, "%s has no key for the profile %s",
                                  source->file, source->profile);
    }
}

static void fetch_web_identity(const struct source *source, struct renewal *r)
{
    struct arena *arena = r->arena;
    const char *form =
        arena_printf(arena,
                     "Action=AssumeRoleWithWebIdentity&Version=2011-06-15"
                     "&RoleArn=%s&RoleSessionName=%s&WebIdentityToken=%s",
                     sigv4_encode(arena, source->role, false),
                     sigv4_encode(arena, source->session, false),
                     sigv4_encode(arena, read_file(r, source->file), false));
    char *text = call(r,
                      (struct http_exchange){
                          .method = "POST", .url = source->url, .form = form},
                      NULL);
    const struct buffer xml = {.data = (uint8_t *)text, .size = strlen(text)};
    r->key = (struct s3_key){s3_parse_element(arena, &xml, "AccessKeyId"),
                             s3_parse_element(arena, &xml, "SecretAccessKey"),
                             s3_parse_element(arena, &xml, "SessionToken")};
    r->expires_ms = s3_parse_time(s3_parse_element(arena, &xml, "Expiration"));
}

static void fetch_container(const struct source *source, struct renewal *r)
{
    const char *token = source->file != NULL ? read_file(r, source->file)
                                             : source->authorization;
    const char *header =
        token == NULL ? NULL
                      : arena_printf(r->arena, "Authorization: %s", token);
    parse_json(r, call_local(r, "GET", source->url, header));
}

/* Uses version 2 of the instance metadata service. */
static void fetch_instance(const struct source *source, struct renewal *r)
{
    struct arena *arena = r->arena;
    size_t n = strlen(source->url);
    const char *base = arena_printf(arena, "%s%slatest", source->url,
                                    source->url[n - 1] == '/' ? "" : "/");
    const char *token =
        call_local(r, "PUT", arena_printf(arena, "%s/api/token", base),
                   "X-aws-ec2-metadata-token-ttl-seconds: 300");
    const char *header =
        arena_printf(arena, "X-aws-ec2-metadata-token: %s", token);
    const char *roles =
        arena_printf(arena, "%s/meta-data/iam/security-credentials/", base);
    const char *role = call_local(r, "GET", roles, header);
    parse_json(r, call_local(r, "GET", arena_printf(arena, "%s%s", roles, role),
                             header));
}

/* ---- settings ------------------------------------------------------------ */
/* Each configure function returns the settings that are missing, or NULL. */
static const char *variable(struct arena *arena, const char *name,
                            const char *fallback)
{
    const char *value = store_setting(NULL, NULL, name, fallback);
    return value == NULL ? NULL : arena_strdup(arena, value);
}

/* A variable that was filled from a file often ends in a line break. */
static struct s3_key copy_key(struct arena *arena, struct s3_key key)
{
    return (struct s3_key){trim(arena_strdup(arena, key.id)),
                           trim(arena_strdup(arena, key.secret)),
                           trim(arena_strdup(arena, key.token))};
}

static const char *configure_static(struct source *s, struct arena *arena,
                                    const struct store_settings *settings)
{
    /* A session token belongs only to the key that is in the environment. */
    const char *id =
        store_setting(settings, "tier.s3.access.key.id", NULL, NULL);
    s->fetch = fetch_static;
    s->key = copy_key(
        arena, (struct s3_key){
                   id != NULL ? id : variable(arena, "AWS_ACCESS_KEY_ID", ""),
                   store_setting(settings, "tier.s3.secret.access.key",
                                 "AWS_SECRET_ACCESS_KEY", ""),
                   id != NULL ? "" : variable(arena, "AWS_SESSION_TOKEN", "")});
    return s->key.id[0] != '\0' && s->key.secret[0] != '\0'
               ? NULL
               : "tier.s3.access.key.id and tier.s3.secret.access.key, or "
                 "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
}

static const char *configure_file(struct source *s, struct arena *arena)
{
    const char *home = variable(arena, "HOME", NULL);
    s->fetch = fetch_file;
    s->profile = variable(arena, "AWS_PROFILE", "default");
    s->file = variable(
        arena, "AWS_SHARED_CREDENTIALS_FILE",
        home == NULL ? NULL : arena_printf(arena, "%s/.aws/credentials", home));
    return s->file != NULL ? NULL : "AWS_SHARED_CREDENTIALS_FILE";
}

static const char *configure_web_identity(struct source *s, struct arena *arena,
                                          const char *sts_url)
{
    s->fetch = fetch_web_identity;
    s->url = variable(arena, "AWS_ENDPOINT_URL_STS",
                      variable(arena, "AWS_ENDPOINT_URL", sts_url));
    s->file = variable(arena, "AWS_WEB_IDENTITY_TOKEN_FILE", NULL);
    s->role = variable(arena, "AWS_ROLE_ARN", NULL);
    s->session = variable(arena, "AWS_ROLE_SESSION_NAME", "flotilla");
    return s->file != NULL && s->role != NULL
               ? NULL
               : "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN";
}

static const char *configure_container(struct source *s, struct arena *arena)
{
    const char *path =
        variable(arena, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "");
    s->fetch = fetch_container;
    s->url = path[0] == '/'
                 ? arena_printf(arena, "http://169.254.170.2%s", path)
                 : variable(arena, "AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
    s->file = variable(arena, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
    s->authorization =
        variable(arena, "AWS_CONTAINER_AUTHORIZATION_TOKEN", NULL);
    return s->url != NULL ? NULL
                          : "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or "
                            "AWS_CONTAINER_CREDENTIALS_FULL_URI";
}

static const char *source_name(const struct store_settings *settings)
{
    return store_setting(settings, "tier.s3.credentials", NULL, "static");
}

bool s3_credentials_may_be_amazons(const struct store_settings *settings)
{
    struct arena arena = {0};
    struct source s = {0};
    bool may = strcmp(source_name(settings), "static") != 0;
    if (!may && configure_static(&s, &arena, settings) == NULL) {
        /* The prefixes of Amazon's permanent and temporary keys. */
        may = strncmp(s.key.id, "AKIA", 4) == 0 ||
              strncmp(s.key.id, "ASIA", 4) == 0;
    }
    arena_free(&arena);
    return may;
}

struct s3_credentials *s3_credentials_new(const struct store_settings *settings,
                                          const char *sts_url,
                                          struct store_backend *backend,
                                          char *why, size_t why_size)
{
    struct s3_credentials *c = mem_alloc(sizeof *c);
    *c = (struct s3_credentials){.backend = backend,
                                 .mutex = PTHREAD_MUTEX_INITIALIZER,
                                 .renewed = PTHREAD_COND_INITIALIZER};
    struct source *s = &c->source;
    struct arena *arena = &c->source_arena;
    const char *missing = NULL;
    s->name = arena_strdup(arena, source_name(settings));
    if (strcmp(s->name, "static") == 0) {
        missing = configure_static(s, arena, settings);
    } else if (strcmp(s->name, "file") == 0) {
        missing = configure_file(s, arena);
    } else if (strcmp(s->name, "web-identity") == 0) {
        missing = configure_web_identity(s, arena, sts_url);
    } else if (strcmp(s->name, "container") == 0) {
        missing = configure_container(s, arena);
    } else if (strcmp(s->name, "instance") == 0) {
        s->fetch = fetch_instance;
        s->outlasts_expiry = true;
        s->url = variable(arena, "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                          "http://169.254.169.254");
    }
    if (s->fetch == NULL) {
        snprintf(why, why_size,
                 "tier.s3.credentials must be static, file, web-identity, "
                 "container or instance.");
    } else if (missing != NULL) {
        snprintf(
            why, why_size,
            "The S3 credentials are missing: tier.s3.credentials=%s needs %s.",
            s->name, missing);
    } else {
        return c;
    }
    s3_credentials_free(c);
    return NULL;
}

void s3_credentials_free(struct s3_credentials *credentials)
{
    pthread_cond_destroy(&credentials->renewed);
    pthread_mutex_destroy(&credentials->mutex);
    arena_free(&credentials->source_arena);
    arena_free(&credentials->key_arena);
    mem_free(credentials);
}

/* ---- the cache ----------------------------------------------------------- */
static int64_t wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void fetch(const struct source *source, struct renewal *r)
{
    source->fetch(source, r);
    r->key.token = r->key.token == NULL ? "" : r->key.token;
    if (r->failure != NULL) {
        return;
    }
    if (r->key.id == NULL || r->key.secret == NULL || r->expires_ms < 0 ||
        !is_field(r->key.id) || !is_field(r->key.token)) {
        r->failure = "the key is incomplete or has invalid characters";
    } else if (!source->outlasts_expiry && r->expires_ms <= wall_ms()) {
        r->failure = "the key has expired, or this machine's clock is wrong";
    }
}

static bool has_usable_key(const struct s3_credentials *c)
{
    return c->key.id != NULL &&
           (c->source.outlasts_expiry || wall_ms() < c->expires_ms);
}

/* Called with the mutex held. After a failure, the previous key stays. */
static void renew(struct s3_credentials *c, struct http_client *http,
                  struct arena *arena)
{
    struct renewal r = {.arena = arena,
                        .http = http,
                        .backend = c->backend,
                        .expires_ms = NEVER};
    c->renewing = true;
    pthread_mutex_unlock(&c->mutex);
    fetch(&c->source, &r);
    pthread_mutex_lock(&c->mutex);
    int64_t now = wall_ms();
    if (r.failure == NULL) {
        arena_free(&c->key_arena);
        c->key = copy_key(&c->key_arena, r.key);
        c->expires_ms = r.expires_ms;
    }
    c->attempted_ms = now;
    bool no_deadline =
        c->expires_ms == NEVER || (c->expires_ms <= now && has_usable_key(c));
    c->renew_ms = now + (no_deadline ? REREAD_MS : (c->expires_ms - now) / 2);
    c->transient = r.transient || r.failure == NULL;
    snprintf(c->failure, sizeof c->failure, "%s",
             r.failure != NULL ? r.failure : "the key has expired");
    c->renewing = false;
    pthread_cond_broadcast(&c->renewed);
}

/* Called with the mutex held. */
static void renew_if_due(struct s3_credentials *c, struct http_client *http,
                         struct arena *arena)
{
    int64_t now = wall_ms(), pause_ms = c->source.url != NULL ? RETRY_MS : 0;
    bool due = now >= c->renew_ms && now >= c->attempted_ms + pause_ms;
    bool clock_went_back = now < c->attempted_ms;
    if (!c->renewing && (due || clock_went_back)) {
        renew(c, http, arena);
    }
}

bool s3_credentials_get(struct s3_credentials *credentials,
                        struct http_client *http, struct store_job *job,
                        struct arena *arena, struct s3_key *key)
{
    struct s3_credentials *c = credentials;
    pthread_mutex_lock(&c->mutex);
    while (c->renewing && !has_usable_key(c)) {
        pthread_cond_wait(&c->renewed, &c->mutex);
    }
    renew_if_due(c, http, arena);
    bool valid = has_usable_key(c);
    if (valid) {
        *key = copy_key(arena, c->key);
    } else {
        store_job_fail(
            job, c->transient ? OBJECT_UNAVAILABLE : OBJECT_REJECTED,
            "Cannot get S3 credentials (tier.s3.credentials=%s): %s.",
            c->source.name, c->failure);
    }
    pthread_mutex_unlock(&c->mutex);
    return valid;
}

static bool is_same(const struct s3_key *a, const struct s3_key *b)
{
    return strcmp(a->id, b->id) == 0 && strcmp(a->secret, b->secret) == 0 &&
           strcmp(a->token, b->token) == 0;
}

bool s3_credentials_replace(struct s3_credentials *credentials,
                            struct http_client *http, struct arena *arena,
                            struct s3_key *key)
{
    struct s3_credentials *c = credentials;
    pthread_mutex_lock(&c->mutex);
    while (c->renewing) {
        pthread_cond_wait(&c->renewed, &c->mutex);
    }
    if (is_same(key, &c->key)) {
        c->renew_ms = 0;
        renew_if_due(c, http, arena);
    }
    bool changed = !is_same(key, &c->key);
    *key = copy_key(arena, c->key);
    pthread_mutex_unlock(&c->mutex);
    return changed;
}
