#include "tools/server/key_files.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "auth/settings/jaas.h"
#include "config/listeners.h"
#include "config/properties.h"
#include "auth/settings/security.h"
#include "config/sensitive_keys.h"

struct found {
    char *out;
    size_t size;
    int n;
};

/* Detects a secret mounted read-only into a container, where mode 0444 is
 * normal and every user is trusted. A systemd service does not count:
 * ProtectSystem may make /etc read-only on a shared machine. */
static bool is_mounted_secret(const char *path)
{
    struct statvfs fs;
    return getenv("INVOCATION_ID") == NULL && statvfs(path, &fs) == 0 &&
           (fs.f_flag & ST_RDONLY) != 0;
}

/* Whether other users can traverse every parent directory. */
static bool is_reachable_by_others(const char *path)
{
    char real[PATH_MAX];
    struct stat st;
    if (realpath(path, real) == NULL) {
        return false;
    }
    for (char *end; (end = strrchr(real, '/')) != NULL && end != real;) {
        *end = '\0';
        if (stat(real, &st) != 0 || (st.st_mode & S_IXOTH) == 0) {
            return false;
        }
    }
    return true;
}

static void check_file(struct found *f, const char *path)
{
    struct stat st;
    size_t at = strlen(f->out);
    if (path == NULL || path[0] == '\0' || stat(path, &st) != 0 ||
        (st.st_mode & (S_IROTH | S_IWOTH)) == 0 ||
        strstr(f->out, path) != NULL || !is_reachable_by_others(path) ||
        is_mounted_secret(path)) {
        return;
    }
    snprintf(f->out + at, f->size - at, "%s%s", at > 0 ? ", " : "", path);
    f->n++;
}

/* In a keystore that is a directory, only the private key is secret. */
static void check_keystore(struct found *f, const char *path)
{
    char key[PATH_MAX];
    struct stat st;
    if (path != NULL && stat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
        snprintf(key, sizeof key, "%s/tls.key", path);
        path = key;
    }
    check_file(f, path);
}

/* Whether the value is not empty and has no reference such as ${file:...}. */
static bool is_literal(const char *value)
{
    return value[0] != '\0' && strstr(value, "${") == NULL;
}

static void note_password(void *arg, const char *option, const char *value)
{
    bool *any = arg;
    *any = *any || (is_literal(value) && (strncmp(option, "user_", 5) == 0 ||
                                          strcmp(option, "password") == 0));
}

static bool note_secret(void *arg, const struct properties_line *line)
{
    bool *any = arg;
    char module[256];
    if (line->problem != NULL || !config_is_secret_key(line->key)) {
        return true;
    }
    if (strstr(line->key, "jaas") != NULL) {
        (void)jaas_read(line->value, module, sizeof module, note_password, any);
    } else {
        *any = is_literal(line->value);
    }
    return !*any;
}

bool key_files_in_text(const char *text, size_t size)
{
    bool any = false;
    properties_read(text, size, "the file", note_secret, &any);
    return any;
}

int key_files_open(const struct broker_config *c, const char *own, char *out,
                   size_t size)
{
    struct found f = {out, size, 0};
    struct config_listeners l;
    struct config_tls tls;
    char why[512];
    out[0] = '\0';
    check_file(&f, own);
    check_file(&f, broker_config_get(c, "bootstrap.users.file"));
    if (config_peer_tls(c) != PEER_TLS_OFF) {
        config_peer_tls_read(c, &tls);
        check_keystore(&f, tls.keys.location);
    }
    if (config_listeners_read(c, &l, why, sizeof why) != ERR_OK) {
        return f.n; /* the configuration check reports the error */
    }
    for (int i = 0; i < l.n; i++) {
        struct config_sasl sasl;
        struct config_kerberos kerberos;
        if (l.listen[i].tls) {
            config_tls_read(c, &l.listen[i], &tls);
            check_keystore(&f, tls.keys.location);
        }
        config_sasl_read(c, l.listen[i].name, &sasl);
        if (l.listen[i].sasl && config_sasl_enables(&sasl, "GSSAPI")) {
            (void)config_kerberos_read(c, l.listen[i].name, &kerberos);
            check_file(&f, kerberos.keytab);
        }
    }
    return f.n;
}
