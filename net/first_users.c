#include "net/first_users.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/properties.h"
#include "metadata/record.h"
#include "net/scram.h"

#define KEY "bootstrap.users.file"

struct reading {
    struct buffer *records;
    int n_users;
    char problem[512]; /* "": none so far */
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
    digest_forget(salted, sizeof salted);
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
    /* a colon ends a key: User:admin=x would be the user User */
    if (strcmp(line->key, "User") == 0 && strchr(line->value, '=') != NULL) {
        return "write the name without User:.";
    }
    return strlen(line->key) > SCRAM_USER_MAX ? "the name is too long." : NULL;
}

static bool take_line(void *arg, const struct properties_line *line)
{
    struct reading *r = arg;
    const char *problem = problem_of(line);
    if (problem != NULL) {
        snprintf(r->problem, sizeof r->problem, "%s: %s", line->where, problem);
        return false;
    }
    if (++r->n_users > LIMIT_FIRST_USERS) {
        snprintf(r->problem, sizeof r->problem,
                 "%s: more than %d users; make the others by `flotilla user "
                 "create`.",
                 line->where, LIMIT_FIRST_USERS);
        return false;
    }
    if (line->doubt != NULL) {
        log_warn("net", "%s: %s", line->where, line->doubt);
    }
    put_credential(r->records, SCRAM_SHA_256, line->key, line->value);
    put_credential(r->records, SCRAM_SHA_512, line->key, line->value);
    return true;
}

static void read_file(struct reading *r, struct env *env, const char *path)
{
    void *text = NULL;
    size_t size = 0;
    enum err e =
        env_file_read_whole(env, path, LIMIT_FIRST_USERS_FILE, &text, &size);
    if (e != ERR_OK) {
        snprintf(r->problem, sizeof r->problem, "%.200s cannot be read: %s.",
                 path, err_text(e));
        return;
    }
    properties_read(text, size, path, take_line, r);
    digest_forget(text, size);
    mem_free(text);
    if (r->problem[0] == '\0' && r->n_users == 0) {
        snprintf(r->problem, sizeof r->problem,
                 "%.200s names nobody: expected lines of NAME=PASSWORD.", path);
    }
}

enum err first_users_read(const struct broker_config *config, struct env *env,
                          struct buffer *records, char *why, size_t why_size)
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
        snprintf(why, why_size, "The first users (" KEY "): %s", r.problem);
        return ERR_INVALID;
    }
    scram_secret_new(secret);
    record_put_config(records, CONFIG_USER, "", CONFIG_SECRET, secret);
    return ERR_OK;
}
