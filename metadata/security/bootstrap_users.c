#include "metadata/security/bootstrap_users.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "config/properties.h"
#include "metadata/image/record.h"
#include "auth/scram.h"
#include "metadata/limits.h"

#define KEY "bootstrap.users.file"

struct reading {
    struct buffer *records;
    int n_users;
    char names[LIMIT_BOOTSTRAP_USERS][SCRAM_USER_MAX + 1];
    char problem[512]; /* empty while there is no error */
};

static void put_credential(struct buffer *records, enum scram_mechanism m,
                           const char *user, const char *password)
{
    struct scram_credential c = {.iterations = SCRAM_ITERATIONS_OURS};
    uint8_t salted[DIGEST_MAX];
    char text[SCRAM_TEXT_MAX];
    c.salt_size = scram_salt_new(c.salt);
    digest_password(scram_digest(m), password, strlen(password), c.salt,
                    c.salt_size, c.iterations, salted);
    scram_credential_make(&c, m, salted);
    digest_wipe(salted, sizeof salted);
    scram_credential_write(&c, m, text);
    record_put_config(records, CONFIG_USER, user, scram_name(m), text);
}

static const char *problem_of(const struct properties_line *line)
{
    if (line->problem != NULL) {
        return line->problem;
    }
    if (line->key[0] == '\0' || line->value[0] == '\0') {
        return "expected NAME=PASSWORD.";
    }
    /* A colon also ends a key, so "User:admin=x" would create a user named
     * "User". */
    if (strcmp(line->key, "User") == 0 && strchr(line->value, '=') != NULL) {
        return "write the user name without the prefix User:.";
    }
    return strlen(line->key) > SCRAM_USER_MAX
               ? "the user name is too long: the limit is 1024 bytes."
               : NULL;
}

/* Whether the line has a backslash that escapes no special character. The
 * parser drops such a backslash, or turns the next letter into a control
 * character. */
static bool has_stray_backslash(const struct properties_line *line)
{
    for (size_t i = 0; i + 1 < line->raw_size; i++) {
        if (line->raw[i] == '\\' &&
            strchr("\\=: #!u", line->raw[++i]) == NULL) {
            return true;
        }
    }
    return false;
}

/* Whether the user name ends before the "=". For example, "Anna Smith=pw" is
 * the user "Anna" with the password "Smith=pw". */
static bool name_ends_early(const struct properties_line *line)
{
    size_t at = line->raw_key_size;
    while (at < line->raw_size && isspace((unsigned char)line->raw[at])) {
        at++;
    }
    return at < line->raw_size && line->raw[at] != '=' &&
           memchr(line->raw + at, '=', line->raw_size - at) != NULL;
}

static bool is_repeated(const struct reading *r, const char *name)
{
    for (int i = 0; i + 1 < r->n_users; i++) {
        if (strcmp(r->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* Warns about lines that are valid, but probably lock their user out. The
 * warnings quote nothing, since any part of a misread line may be a
 * password. */
static void warn_if_misread(const struct reading *r,
                            const struct properties_line *line)
{
    const struct {
        bool applies;
        const char *text;
    } doubts[] = {
        {line->doubt != NULL, line->doubt},
        {isspace((unsigned char)line->value[strlen(line->value) - 1]) != 0,
         "the password ends with whitespace, which is part of it; remove the "
         "whitespace if it is unintended."},
        {has_stray_backslash(line),
         "a backslash starts an escape and is not part of the name or "
         "password; write two backslashes for a literal one."},
        {line->continued,
         "the trailing backslash joins this line with the next; write two "
         "backslashes if the password ends with one."},
        {name_ends_early(line),
         "the user name ends at the first space or colon, and the rest is the "
         "password; put a backslash before a space or colon in a name."},
        {is_repeated(r, line->key),
         "an earlier line has the same user name; only the last password is "
         "used."},
    };
    for (size_t i = 0; i < sizeof doubts / sizeof *doubts; i++) {
        if (doubts[i].applies) {
            log_warn("net", "%s: %s", line->where, doubts[i].text);
        }
    }
}

static bool take_line(void *arg, const struct properties_line *line)
{
    struct reading *r = arg;
    const char *problem = problem_of(line);
    if (problem != NULL) {
        snprintf(r->problem, sizeof r->problem, "%s: %s", line->where, problem);
        return false;
    }
    if (++r->n_users > LIMIT_BOOTSTRAP_USERS) {
        snprintf(r->problem, sizeof r->problem,
                 "%s: more than %d users; create the others with `flotilla "
                 "user create`.",
                 line->where, LIMIT_BOOTSTRAP_USERS);
        return false;
    }
    snprintf(r->names[r->n_users - 1], sizeof r->names[0], "%s", line->key);
    warn_if_misread(r, line);
    put_credential(r->records, SCRAM_SHA_256, line->key, line->value);
    put_credential(r->records, SCRAM_SHA_512, line->key, line->value);
    return true;
}

static void read_file(struct reading *r, struct env *env, const char *path)
{
    void *text = NULL;
    size_t size = 0;
    enum err e = env_file_read_whole(env, path, LIMIT_BOOTSTRAP_USERS_FILE,
                                     &text, &size);
    if (e != ERR_OK) {
        snprintf(r->problem, sizeof r->problem, "%.200s cannot be read: %s.",
                 path, err_text(e));
        return;
    }
    properties_read(text, size, path, take_line, r);
    digest_wipe(text, size);
    mem_free(text);
    if (r->problem[0] == '\0' && r->n_users == 0) {
        snprintf(r->problem, sizeof r->problem,
                 "%.200s contains no users: expected lines of NAME=PASSWORD.",
                 path);
    }
}

enum err bootstrap_users_read(const struct broker_config *config,
                              struct env *env, struct buffer *records,
                              char *why, size_t why_size)
{
    struct reading r = {.records = records};
    char secret[SCRAM_SECRET_TEXT];
    const char *path = broker_config_get(config, KEY);
    ASSERT(records->size == 0);
    if (path == NULL || path[0] == '\0') {
        return ERR_OK;
    }
    record_batch_begin(records);
    read_file(&r, env, path);
    if (r.problem[0] != '\0') {
        buffer_free(records);
        snprintf(why, why_size, "Cannot load the initial users (" KEY "): %s",
                 r.problem);
        return ERR_INVALID;
    }
    scram_secret_new(secret);
    record_put_config(records, CONFIG_USER, "", CONFIG_SECRET, secret);
    return ERR_OK;
}
