#include "auth/settings/jaas_file.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "auth/settings/jaas.h"
#include "config/listeners.h"
#include "auth/settings/security.h"

#define BLANKS " \t\r\n\f"
#define SERVER "KafkaServer"

static const struct {
    const char *class_end, *key;
} modules[] = {
    {".PlainLoginModule", "plain.sasl.jaas.config"},
    {".ScramLoginModule", "scram-sha-256.sasl.jaas.config"},
    {".ScramLoginModule", "scram-sha-512.sasl.jaas.config"},
    {".OAuthBearerLoginModule", "oauthbearer.sasl.jaas.config"},
    {".Krb5LoginModule", "gssapi.sasl.jaas.config"},
};

/* ---- syntax -------------------------------------------------------------- */
/* The length of the quoted text, or else of the one character, at `at`. */
static size_t token_size(const char *at)
{
    size_t n = 1;
    if (*at != '"' && *at != '\'') {
        return n;
    }
    while (at[n] != '\0' && at[n] != *at) {
        n += at[n] == '\\' && at[n + 1] != '\0' ? 2 : 1;
    }
    return n + (at[n] != '\0');
}

static void blank_out_comments(char *at)
{
    while (*at != '\0') {
        size_t n = 0;
        if (strncmp(at, "//", 2) == 0) {
            n = strcspn(at, "\n");
        } else if (strncmp(at, "/*", 2) == 0) {
            const char *end = strstr(at + 2, "*/");
            n = end == NULL ? strlen(at) : (size_t)(end + 2 - at);
        }
        memset(at, ' ', n);
        at += n > 0 ? n : token_size(at);
    }
}

struct section {
    const char *name, *body; /* the body ends at its '}' */
    size_t name_size;
};

/* The first `c` outside quotes, or the end of the text. */
static const char *find_unquoted(const char *at, char c)
{
    while (*at != '\0' && *at != c) {
        at += token_size(at);
    }
    return at;
}

/* Moves *text behind the next section. False: none begins there. */
static bool section_next(const char **text, struct section *out)
{
    *text += strspn(*text, BLANKS ";");
    out->name = *text;
    out->name_size = strcspn(out->name, BLANKS "{");
    const char *open = out->name + out->name_size;
    open += strspn(open, BLANKS);
    const char *close = find_unquoted(open, '}');
    if (out->name_size == 0 || *open != '{' || *close != '}') {
        return false;
    }
    out->body = open + 1;
    *text = close + 1;
    return true;
}

/* The next entry of a section with its semicolon; the caller frees it. NULL:
 * the section has no more. */
static char *entry_next(const char **body)
{
    const char *begin = *body + strspn(*body, BLANKS), *end = begin;
    while (*end != '\0' && *end != ';' && *end != '}') {
        end += token_size(end);
    }
    if (end == begin && *end != ';') {
        return NULL;
    }
    *body = end + (*end == ';');
    char *entry = mem_zalloc((size_t)(*body - begin) + 1);
    memcpy(entry, begin, (size_t)(*body - begin));
    return entry;
}

static bool section_find(const char *text, const char *name,
                         struct section *out)
{
    while (section_next(&text, out)) {
        if (out->name_size == strlen(name) &&
            strncasecmp(out->name, name, out->name_size) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_well_formed(const char *text)
{
    struct section section;
    char class[256], *entry;
    bool good = true;
    while (good && section_next(&text, &section)) {
        while (good && (entry = entry_next(&section.body)) != NULL) {
            good = strlen(entry) < CONFIG_VALUE_MAX &&
                   jaas_read(entry, class, sizeof class, NULL, NULL);
            mem_free(entry);
        }
    }
    return good && *text == '\0';
}

/* ---- settings ------------------------------------------------------------ */
/* Returns the last part of the module's name if the entry is unusable, and NULL
 * otherwise. */
static const char *apply_entry(struct broker_config *c, const char *listener,
                               const char *entry, const char *source)
{
    char class[256] = "", key[2 * CONFIG_NAME_MAX], why[512];
    (void)jaas_read(entry, class, sizeof class, NULL, NULL);
    const char *class_end = strrchr(class, '.');
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        if (class_end != NULL && strcmp(class_end, modules[i].class_end) == 0 &&
            broker_config_of_listener(c, listener, modules[i].key) == NULL) {
            if (!config_jaas_is_usable(modules[i].key, entry)) {
                return modules[i].class_end + 1;
            }
            snprintf(key, sizeof key, "listener.name.%.64s.%s", listener,
                     modules[i].key);
            /* its length, the only rule for this key, was checked */
            (void)!broker_config_set(c, key, entry, source, NULL, why,
                                     sizeof why);
        }
    }
    return NULL;
}

static void apply_to_listener(struct broker_config *c, const char *listener,
                              const char *text, const char *source,
                              const char **skipped)
{
    struct section section;
    char own[CONFIG_LISTENER_NAME_MAX + sizeof "." SERVER], *entry;
    snprintf(own, sizeof own, "%.63s." SERVER, listener);
    if ((!config_listener_speaks(c, listener, "SASL_PLAINTEXT") &&
         !config_listener_speaks(c, listener, "SASL_SSL")) ||
        (!section_find(text, own, &section) &&
         !section_find(text, SERVER, &section))) {
        return;
    }
    while ((entry = entry_next(&section.body)) != NULL) {
        const char *module = apply_entry(c, listener, entry, source);
        *skipped = module != NULL ? module : *skipped;
        mem_free(entry);
    }
}

enum err jaas_file_apply(struct broker_config *c, const char *text,
                         const char *source, char *why, size_t why_size)
{
    char *bare = mem_strdup(text), name[CONFIG_LISTENER_NAME_MAX];
    struct config_listeners l;
    const char *skipped = NULL;
    blank_out_comments(bare);
    if (!is_well_formed(bare)) {
        mem_free(bare);
        snprintf(
            why, why_size,
            "The JAAS file %.300s is ignored, because it has a syntax error. "
            "Expected: " SERVER " { MODULE required NAME=\"VALUE\"; };",
            source);
        return ERR_INVALID;
    }
    /* broker_config_validate reports invalid listeners */
    bool valid = config_listeners_read(c, &l, why, why_size) == ERR_OK;
    for (int i = 0; valid && i < l.n; i++) {
        apply_to_listener(c, l.listen[i].name, bare, source, &skipped);
    }
    for (int i = 0; config_controller_name(c, i, name); i++) {
        apply_to_listener(c, name, bare, source, &skipped);
    }
    mem_free(bare);
    if (skipped != NULL) {
        snprintf(why, why_size,
                 "A %s entry in the JAAS file %.300s is ignored, because it "
                 "names an unsupported class or, for PLAIN, no user.",
                 skipped, source);
        return ERR_INVALID;
    }
    return ERR_OK;
}
