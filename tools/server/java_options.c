#include "tools/server/java_options.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "auth/settings/jaas_file.h"
#include "auth/settings/security.h"
#include "config/limits.h"

#define LOGIN_OPTION "-Djava.security.auth.login.config="

/* As for the JVM, the last one counts. "": none is named. */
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

void java_options_apply(struct broker_config *c,
                        const struct config_problem_fn *problems)
{
    char path[LIMIT_PATH], why[512];
    find_jaas_file(path);
    if (path[0] == '\0') {
        return;
    }
    char *text = mem_zalloc(LIMIT_CONFIG_FILE + 1);
    FILE *f = fopen(path, "r");
    size_t size = f == NULL ? 0 : fread(text, 1, LIMIT_CONFIG_FILE, f);
    if (f == NULL || ferror(f) || size == LIMIT_CONFIG_FILE) {
        snprintf(
            why, sizeof why,
            "The JAAS file %.300s is ignored, because it cannot be read: %s.",
            path, strerror(size == LIMIT_CONFIG_FILE ? EFBIG : errno));
        problems->warn(problems->arg, why);
    } else if (jaas_file_apply(c, text, path, why, sizeof why) != ERR_OK) {
        problems->warn(problems->arg, why);
    }
    if (f != NULL) {
        fclose(f);
    }
    mem_free(text);
}
