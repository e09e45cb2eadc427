#include "auth/kerberos/gss.h"

#include <dlfcn.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/memory_file.h"
#include "base/mem.h"

#define LIBRARY "libgssapi_krb5.so.2"

/* ---- the C bindings of RFC 2744 ------------------------------------------ */
struct oid {
    uint32_t size;
    const void *bytes;
};
struct oid_set {
    size_t n;
    const struct oid *list;
};
struct octets {
    size_t size;
    void *bytes;
};
/* MIT's credential store extension, which selects a keytab without environment
 * variables. */
struct setting {
    const char *key, *value;
};
struct settings {
    uint32_t n;
    const struct setting *list;
};
typedef struct gss_name *name_t;
typedef struct gss_credential *credential_t;
typedef struct gss_security *security_t;

#define OID(text)                \
    {                            \
        sizeof(text) - 1, (text) \
    }
static const struct oid kerberos = OID("\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
static const struct oid name_principal =
    OID("\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
static const struct oid name_service =
    OID("\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");

enum {
    FOR_CALLING = 1,
    FOR_SERVICE = 2,
    CODE_OF_MECHANISM = 2,
    CODE_OF_LIBRARY = 1,
    CONTINUE_NEEDED = 1,
    MUTUAL = 2,
    WITH_INTEGRITY = 32,
};
#define IS_ERROR(major) (((major)&0xffff0000U) != 0)

#define FUNCTIONS(X)                                                           \
    X(import_name,                                                             \
      (uint32_t *, struct octets *, const struct oid *, name_t *))             \
    X(display_name,                                                            \
      (uint32_t *, name_t, struct octets *, const struct oid **))              \
    X(canonicalize_name, (uint32_t *, name_t, const struct oid *, name_t *))   \
    X(release_name, (uint32_t *, name_t *))                                    \
    X(release_buffer, (uint32_t *, struct octets *))                           \
    X(release_cred, (uint32_t *, credential_t *))                              \
    X(acquire_cred_from,                                                       \
      (uint32_t *, name_t, uint32_t, const struct oid_set *, int,              \
       const struct settings *, credential_t *, struct oid_set **,             \
       uint32_t *))                                                            \
    X(accept_sec_context,                                                      \
      (uint32_t *, security_t *, credential_t, struct octets *, void *,        \
       name_t *, const struct oid **, struct octets *, uint32_t *, uint32_t *, \
       credential_t *))                                                        \
    X(init_sec_context,                                                        \
      (uint32_t *, credential_t, security_t *, name_t, const struct oid *,     \
       uint32_t, uint32_t, void *, struct octets *, const struct oid **,       \
       struct octets *, uint32_t *, uint32_t *))                               \
    X(delete_sec_context, (uint32_t *, security_t *, struct octets *))         \
    X(wrap, (uint32_t *, security_t, int, uint32_t, struct octets *, int *,    \
             struct octets *))                                                 \
    X(unwrap, (uint32_t *, security_t, struct octets *, struct octets *,       \
               int *, uint32_t *))                                             \
    X(display_status, (uint32_t *, uint32_t, int, const struct oid *,          \
                       uint32_t *, struct octets *))

struct gss {
    void *library;
/* NOLINTBEGIN(bugprone-macro-parentheses): it declares a name */
#define X(name, arguments) uint32_t(*name) arguments;
    FUNCTIONS(X)
#undef X
    /* NOLINTEND(bugprone-macro-parentheses) */
    credential_t credential;
    char *realm;
    char cache[48]; /* the name of a private ticket cache, or "" */
    int keytab_fd;  /* the in-memory keytab that goes with a private cache */
    int (*init_context)(void **context);
    int (*cc_resolve)(void *context, const char *name, void **cache);
    int (*cc_destroy)(void *context, void *cache);
    void (*free_context)(void *context);
};

struct gss_talk {
    const struct gss *g;
    security_t security;
    name_t to; /* the target service; NULL on the server side */
    char *caller;
    char why[256];
};

static bool load(struct gss *g)
{
    /* Never unload the library, because it has thread-local data. */
    g->library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (g->library == NULL) {
        return false;
    }
    const struct {
        const char *name;
        void *to;
    } functions[] = {{"krb5_init_context", &g->init_context},
                     {"krb5_cc_resolve", &g->cc_resolve},
                     {"krb5_cc_destroy", &g->cc_destroy},
                     {"krb5_free_context", &g->free_context},
#define X(name, arguments) {"gss_" #name, &g->name},
                     FUNCTIONS(X)
#undef X
    };
    bool all = true;
    for (size_t i = 0; all && i < sizeof functions / sizeof *functions; i++) {
        void *found = dlsym(g->library, functions[i].name);
        memcpy(functions[i].to, &found, sizeof found);
        all = found != NULL;
    }
    return all;
}

/* Formats the Kerberos (minor) status, or else the GSS-API (major) status. */
static void format_status(const struct gss *g, uint32_t major, uint32_t minor,
                          char *out, size_t size)
{
    uint32_t unused, more = 0;
    struct octets said = {0};
    out[0] = '\0';
    if (!IS_ERROR(
            g->display_status(&unused, minor != 0 ? minor : major,
                              minor != 0 ? CODE_OF_MECHANISM : CODE_OF_LIBRARY,
                              &kerberos, &more, &said))) {
        snprintf(out, size, "%.*s", (int)said.size, (const char *)said.bytes);
        (void)g->release_buffer(&unused, &said);
    }
}

/* ---- credentials --------------------------------------------------------- */
static name_t import(const struct gss *g, const char *text,
                     const struct oid *kind, uint32_t *major, uint32_t *minor)
{
    name_t name = NULL;
    struct octets of = {strlen(text), mem_strdup(text)};
    *major = g->import_name(minor, &of, kind, &name);
    mem_free(of.bytes);
    return IS_ERROR(*major) ? NULL : name;
}

static char *name_text(const struct gss *g, name_t name)
{
    uint32_t minor;
    struct octets said = {0};
    if (IS_ERROR(g->display_name(&minor, name, &said, NULL))) {
        return mem_strdup("");
    }
    char *text = mem_zalloc(said.size + 1);
    memcpy(text, said.bytes, said.size);
    (void)g->release_buffer(&minor, &said);
    return text;
}

/* Finds the default realm by canonicalizing a name that has no realm. */
static char *default_realm(const struct gss *g)
{
    uint32_t major, minor;
    name_t any = import(g, "any", &name_principal, &major, &minor);
    name_t name = NULL;
    if (any != NULL) {
        (void)g->canonicalize_name(&minor, any, &kerberos, &name);
        (void)g->release_name(&minor, &any);
    }
    char *text = name == NULL ? mem_strdup("") : name_text(g, name);
    const char *at = strchr(text, '@');
    char *realm = mem_strdup(at == NULL ? "" : at + 1);
    mem_free(text);
    if (name != NULL) {
        (void)g->release_name(&minor, &name);
    }
    return realm;
}

static enum err open_library(struct gss **out, char *why, size_t why_size)
{
    struct gss *g = mem_zalloc(sizeof *g);
    if (!load(g)) {
        snprintf(why, why_size,
                 "Kerberos requires " LIBRARY
                 ", which is not installed. On Debian, install the package "
                 "libgssapi-krb5-2.");
        gss_free(g);
        return ERR_INVALID;
    }
    g->realm = default_realm(g);
    *out = g;
    return ERR_OK;
}

/* Acquires credentials for `who` (NULL: any principal). On failure, returns
 * ERR_INVALID with the reason in `why`. */
static enum err acquire(struct gss *g, const char *who, const struct oid *kind,
                        int use, const struct settings *settings, char *why,
                        size_t why_size)
{
    uint32_t major = 0, minor = 0, unused;
    const struct oid_set only = {1, &kerberos};
    name_t name = who == NULL ? NULL : import(g, who, kind, &major, &minor);
    if (!IS_ERROR(major)) {
        major = g->acquire_cred_from(&minor, name, 0, &only, use, settings,
                                     &g->credential, NULL, NULL);
    }
    if (IS_ERROR(major)) {
        format_status(g, major, minor, why, why_size);
    }
    if (name != NULL) {
        (void)g->release_name(&unused, &name);
    }
    return IS_ERROR(major) ? ERR_INVALID : ERR_OK;
}

enum err gss_service_new(const struct gss_service *s, struct gss **out,
                         char *why, size_t why_size)
{
    struct gss *g;
    char said[256];
    struct setting list[2];
    struct settings settings = {0, list};
    if (open_library(&g, why, why_size) != ERR_OK) {
        return ERR_INVALID;
    }
    if (s->keytab != NULL) {
        list[settings.n++] = (struct setting){"keytab", s->keytab};
    }
    if (s->replays != NULL) {
        list[settings.n++] = (struct setting){"rcache", s->replays};
    }
    const char *who = s->principal != NULL ? s->principal : s->service;
    if (acquire(g, who, s->principal != NULL ? &name_principal : &name_service,
                FOR_SERVICE, &settings, said, sizeof said) != ERR_OK) {
        snprintf(why, why_size,
                 "Cannot load a Kerberos key for %.200s from %s: %s.", who,
                 s->keytab != NULL ? s->keytab : "the system keytab", said);
        gss_free(g);
        return ERR_INVALID;
    }
    *out = g;
    return ERR_OK;
}

enum err gss_client_new(const char *principal, const char *keytab,
                        struct gss **out, char *why, size_t why_size)
{
    struct gss *g;
    char said[256];
    const struct setting list[] = {{"client_keytab", keytab},
                                   {"ccache", "MEMORY:flotilla"}};
    const struct settings settings = {keytab != NULL ? 2 : 0, list};
    if (open_library(&g, why, why_size) != ERR_OK) {
        return ERR_INVALID;
    }
    if (acquire(g, principal, &name_principal, FOR_CALLING, &settings, said,
                sizeof said) != ERR_OK) {
        snprintf(why, why_size, "Cannot obtain a Kerberos ticket: %s", said);
        gss_free(g);
        return ERR_INVALID;
    }
    *out = g;
    return ERR_OK;
}

enum err gss_client_from_keytab(const char *principal, const void *keytab,
                                size_t size, struct gss **out, char *why,
                                size_t why_size)
{
    static atomic_ullong n_caches;
    struct gss *g;
    char path[48];
    if (open_library(&g, why, why_size) != ERR_OK) {
        return ERR_INVALID;
    }
    g->keytab_fd = memory_file_open(keytab, size);
    snprintf(path, sizeof path, "FILE:/proc/self/fd/%d", g->keytab_fd);
    snprintf(g->cache, sizeof g->cache, "MEMORY:flotilla-%llu",
             atomic_fetch_add(&n_caches, 1));
    const struct setting list[] = {{"client_keytab", path},
                                   {"ccache", g->cache}};
    snprintf(why, why_size, "the keytab cannot be held in memory");
    if (g->keytab_fd < 0 ||

        acquire(g, principal, &name_principal, FOR_CALLING,
                &(struct settings){2, list}, why, why_size) != ERR_OK) {
        gss_free(g);
        return ERR_INVALID;
    }
    *out = g;
    return ERR_OK;
}

static void destroy_private_cache(const struct gss *g)
{
    void *context, *cache;
    if (g->init_context(&context) == 0) {
        if (g->cc_resolve(context, g->cache, &cache) == 0) {
            (void)g->cc_destroy(context, cache);
        }
        g->free_context(context);
    }
    memory_file_close(g->keytab_fd);
}

void gss_free(struct gss *g)
{
    uint32_t minor;
    if (g == NULL) {
        return;
    }
    if (g->credential != NULL) {
        (void)g->release_cred(&minor, &g->credential);
    }
    if (g->cache[0] != '\0') {
        destroy_private_cache(g);
    }
    if (g->library != NULL) {
        (void)dlclose(g->library);
    }
    mem_free(g->realm);
    mem_free(g);
}

const char *gss_realm(const struct gss *g)
{
    return g->realm;
}

/* ---- security contexts --------------------------------------------------- */
struct gss_talk *gss_talk_new(const struct gss *g, const char *to)
{
    struct gss_talk *t = mem_zalloc(sizeof *t);
    uint32_t major, minor;
    t->g = g;
    if (to != NULL) {
        t->to = import(g, to, &name_service, &major, &minor);
        ASSERT(t->to != NULL);
    }
    return t;
}

void gss_talk_free(struct gss_talk *t)
{
    uint32_t minor;
    if (t == NULL) {
        return;
    }
    if (t->security != NULL) {
        (void)t->g->delete_sec_context(&minor, &t->security, NULL);
    }
    if (t->to != NULL) {
        (void)t->g->release_name(&minor, &t->to);
    }
    mem_free(t->caller);
    mem_free(t);
}

/* Appends the library's output to `out` and releases it. Returns false if the
 * call failed. */
static bool collect_output(struct gss_talk *t, uint32_t major, uint32_t minor,
                           struct octets *made, struct buffer *out)
{
    if (IS_ERROR(major)) {
        format_status(t->g, major, minor, t->why, sizeof t->why);
    } else if (made->size > 0) {
        buffer_append(out, made->bytes, made->size);
    }
    (void)t->g->release_buffer(&minor, made);
    return !IS_ERROR(major);
}

/* Drops const, which the library's buffer type lacks. */
static struct octets octets_of(const void *bytes, size_t size)
{
    struct octets t = {size, NULL};
    memcpy(&t.bytes, &bytes, sizeof bytes);
    return t;
}

enum gss_result gss_step(struct gss_talk *t, const void *in, size_t size,
                         struct buffer *out)
{
    uint32_t major, minor = 0, got = 0;
    name_t caller = NULL;
    struct octets came = octets_of(in, size), made = {0};
    if (t->to != NULL) {
        major = t->g->init_sec_context(
            &minor, t->g->credential, &t->security, t->to, &kerberos,
            MUTUAL | WITH_INTEGRITY, 0, NULL, &came, NULL, &made, &got, NULL);
    } else {
        major = t->g->accept_sec_context(&minor, &t->security, t->g->credential,
                                         &came, NULL, &caller, NULL, &made,
                                         &got, NULL, NULL);
    }
    if (caller != NULL) {
        uint32_t unused;
        mem_free(t->caller);
        t->caller = name_text(t->g, caller);
        (void)t->g->release_name(&unused, &caller);
    }
    return !collect_output(t, major, minor, &made, out) ? GSS_FAILED
           : (major & CONTINUE_NEEDED) != 0             ? GSS_GOES_ON
                                                        : GSS_DONE;
}

bool gss_wrap(struct gss_talk *t, const void *in, size_t size,
              struct buffer *out)
{
    uint32_t minor = 0;
    struct octets plain = octets_of(in, size), made = {0};
    uint32_t major = t->g->wrap(&minor, t->security, 0, 0, &plain, NULL, &made);
    return collect_output(t, major, minor, &made, out);
}

bool gss_unwrap(struct gss_talk *t, const void *in, size_t size,
                struct buffer *out)
{
    uint32_t minor = 0;
    struct octets came = octets_of(in, size), made = {0};
    uint32_t major =
        t->g->unwrap(&minor, t->security, &came, &made, NULL, NULL);
    return collect_output(t, major, minor, &made, out);
}

const char *gss_caller(const struct gss_talk *t)
{
    return t->caller == NULL ? "" : t->caller;
}

const char *gss_why(const struct gss_talk *t)
{
    return t->why;
}
