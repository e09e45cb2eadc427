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
    const char *instead; /* describes the fallback if the entry is skipped */
} modules[] = {
    {".PlainLoginModule", "plain.sasl.jaas.config", ""},
    {".ScramLoginModule", "scram-sha-256.sasl.jaas.config", ""},
    {".ScramLoginModule", "scram-sha-512.sasl.jaas.config", ""},
    {".OAuthBearerLoginModule", "oauthbearer.sasl.jaas.config",
     " The system's CA certificates verify the OAuth provider instead."},
    {".Krb5LoginModule", "gssapi.sasl.jaas.config",
     " The system's keytab is used instead."},
};

/* ---- syntax -------------------------------------------------------------- */
/* The length of the token at `at`: a whole quoted string, or else one
 * character. */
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

/* Advances *text past the next section. Returns false if no section begins at
 * *text. */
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

/* Returns a copy of the section's next entry, including the semicolon, or NULL
 * at the section's end. The caller frees the copy. */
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
struct jaas_file {
    struct broker_config *config;
    const char *text, *source;
    jaas_file_probe_fn *probe;
    const struct config_problem_fn *problems;
};

/* Sets listener.name.LISTENER.KEY. An empty value removes the key. */
static void set_key(const struct jaas_file *f, const char *listener,
                    const char *key, const char *value)
{
    char name[2 * CONFIG_NAME_MAX], why[512];
    snprintf(name, sizeof name, "listener.name.%.64s.%s", listener, key);
    /* Cannot fail: the value's only constraint is its length, which was already
     * checked. */
    (void)!broker_config_set(f->config, name, value, f->source, NULL, why,
                             sizeof why);
}

/* Returns false with a message, and sets nothing, if the entry is unusable. */
static bool try_entry(const struct jaas_file *f, const char *listener,
                      const char *key, const char *entry, char *why,
                      size_t why_size)
{
    /* Reject ${...} references. They are not expanded, so the literal text
     * would become a guessable password. */
    if (strstr(entry, "${") != NULL) {
        snprintf(why, why_size, "References (${...}) are not expanded.");
        return false;
    }
    if (!config_jaas_is_usable(key, entry)) {
        snprintf(why, why_size,
                 "It names an unsupported class or, for PLAIN, no user.");
        return false;
    }
    set_key(f, listener, key, entry);
    if (f->probe != NULL &&
        f->probe(f->config, listener, key, why, why_size) != ERR_OK) {
        set_key(f, listener, key, "");
        return false;
    }
    return true;
}

static void apply_entry(const struct jaas_file *f, const char *listener,
                        const char *entry)
{
    char class[256] = "", why[512], sentence[1024];
    (void)jaas_read(entry, class, sizeof class, NULL, NULL);
    const char *class_end = strrchr(class, '.');
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        const char *key = modules[i].key;
        if (class_end == NULL || strcmp(class_end, modules[i].class_end) != 0 ||
            broker_config_of_listener(f->config, listener, key) != NULL ||
            try_entry(f, listener, key, entry, why, sizeof why)) {
            continue;
        }
        snprintf(sentence, sizeof sentence,
                 "The %s entry in the JAAS file %.300s is ignored for listener "
                 "%.64s. %s%s",
                 modules[i].class_end + 1, f->source, listener, why,
                 modules[i].instead);
        f->problems->warn(f->problems->arg, sentence);
        return;
    }
}

static void apply_to_listener(const struct jaas_file *f, const char *listener)
{
    struct section section;
    char own[CONFIG_LISTENER_NAME_MAX + sizeof "." SERVER], *entry;
    snprintf(own, sizeof own, "%.63s." SERVER, listener);
    if ((!config_listener_speaks(f->config, listener, "SASL_PLAINTEXT") &&
         !config_listener_speaks(f->config, listener, "SASL_SSL")) ||
        (!section_find(f->text, own, &section) &&
         !section_find(f->text, SERVER, &section))) {
        return;
    }
    while ((entry = entry_next(&section.body)) != NULL) {
        apply_entry(f, listener, entry);
        mem_free(entry);
    }
}

void jaas_file_apply(struct broker_config *c, const char *text,
                     const char *source, jaas_file_probe_fn *probe,
                     const struct config_problem_fn *problems)
{
    char *bare = mem_strdup(text), name[CONFIG_LISTENER_NAME_MAX], why[512];
    const struct jaas_file f = {c, bare, source, probe, problems};
    struct config_listeners l;
    blank_out_comments(bare);
    if (!is_well_formed(bare)) {
        mem_free(bare);
        snprintf(
            why, sizeof why,
            "The JAAS file %.300s is ignored, because it has a syntax error. "
            "Expected: " SERVER " { MODULE required NAME=\"VALUE\"; };",
            source);
        problems->warn(problems->arg, why);
        return;
    }
    /* Skip invalid listeners silently; broker_config_validate reports them. */
    bool valid = config_listeners_read(c, &l, why, sizeof why) == ERR_OK;
    for (int i = 0; valid && i < l.n; i++) {
        apply_to_listener(&f, l.listen[i].name);
    }
    for (int i = 0; config_controller_name(c, i, name); i++) {
        apply_to_listener(&f, name);
    }
    mem_free(bare);
}
