#include "tools/server/java_options.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/env/env_uv.h"
#include "base/limits.h"
#include "base/mem.h"
#include "auth/kerberos/kerberos.h"
#include "auth/oauth/jwks.h"
#include "auth/settings/jaas_file.h"
#include "auth/settings/security.h"
#include "config/limits.h"

#define LOGIN_OPTION "-Djava.security.auth.login.config="

/* Sets `path` to the file that LOGIN_OPTION names, or to "". If the option is
 * repeated, its last value wins, as in the JVM. */
static void find_jaas_file(char path[LIMIT_PATH])
{
    static const char *const variables[] = {"JAVA_TOOL_OPTIONS", "KAFKA_OPTS",
                                            "EXTRA_ARGS"};
    path[0] = '\0';
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        const char *at = getenv(variables[i]);
        while (at != NULL && (at = strstr(at, LOGIN_OPTION)) != NULL) {
            at += strlen(LOGIN_OPTION);
            at += strspn(at, "=\"'");
            at = config_url_file(at) != NULL ? config_url_file(at) : at;
            snprintf(path, LIMIT_PATH, "%.*s", (int)strcspn(at, " \t\r\n\"'"),
                     at);
        }
    }
}

static enum err probe_truststore(const struct config_tokens *tokens, char *why,
                                 size_t why_size)
{
    if (tokens->keys_url == NULL ||
        strncmp(tokens->keys_url, "https://", 8) != 0) {
        return ERR_OK;
    }
    struct env *env = env_uv_new(NULL);
    enum err e = jwks_truststore_check(env, tokens->jaas, why, why_size);
    env_uv_free(env);
    return e;
}

static enum err probe(const struct broker_config *c, const char *listener,
                      const char *key, char *why, size_t why_size)
{
    struct config_sasl sasl;
    config_sasl_read(c, listener, &sasl);
    if (strcmp(key, "gssapi.sasl.jaas.config") == 0 &&
        config_sasl_enables(&sasl, "GSSAPI")) {
        return kerberos_keytab_check(c, listener, why, why_size);
    }
    if (strcmp(key, "oauthbearer.sasl.jaas.config") == 0 &&
        config_sasl_enables(&sasl, "OAUTHBEARER")) {
        struct config_tokens tokens;
        config_tokens_read(c, listener, &tokens);
        return probe_truststore(&tokens, why, why_size);
    }
    return ERR_OK;
}

/* Returns why the file cannot be read, or NULL. */
static const char *read_text(const char *path, char text[LIMIT_CONFIG_FILE])
{
    struct stat st;
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        return "it is not a regular file"; /* opening a pipe could block */
    }
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return strerror(errno);
    }
    size_t size = fread(text, 1, LIMIT_CONFIG_FILE, f);
    int error = ferror(f) ? errno : size == LIMIT_CONFIG_FILE ? EFBIG : 0;
    fclose(f);
    return error != 0 ? strerror(error) : NULL;
}

void java_options_apply(struct broker_config *c,
                        const struct config_problem_fn *problems)
{
    char path[LIMIT_PATH], why[512];
    find_jaas_file(path);
    if (path[0] == '\0') {
        return;
    }
    char *text = mem_zalloc(LIMIT_CONFIG_FILE);
    const char *problem = read_text(path, text);
    if (problem != NULL) {
        snprintf(
            why, sizeof why,
            "The JAAS file %.300s is ignored, because it cannot be read: %s.",
            path, problem);
        problems->warn(problems->arg, why);
    } else {
        jaas_file_apply(c, text, path, probe, problems);
    }
    mem_free(text);
}
