#include "tools/commands/dev/dev_secure.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/mem.h"
#include "base/tls/tls_generate.h"
#include "tools/client/properties.h"
#include "tools/server/config_load.h"

#define USER "admin"
#define PASSWORD_BYTES 16
#define DAYS 3650
#define LOGIN \
    "org.apache.kafka.common.security.plain.PlainLoginModule required "

static void path_of(const char *dir, const char *file, char out[LIMIT_PATH])
{
    snprintf(out, LIMIT_PATH, "%s/%s", dir, file);
}

static bool file_exists(const char *dir, const char *file)
{
    char path[LIMIT_PATH];
    path_of(dir, file, path);
    return access(path, F_OK) == 0;
}

/* Creates a temporary file that only the owner can read. file_end renames it
 * into place. */
static FILE *file_begin(const char *dir, const char *file)
{
    char path[LIMIT_PATH + 4];
    path_of(dir, file, path);
    strcat(path, ".new");
    (void)unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    return fd < 0 ? NULL : fdopen(fd, "w");
}

static bool file_end(FILE *f, const char *dir, const char *file)
{
    char path[LIMIT_PATH], fresh[LIMIT_PATH + 4];
    path_of(dir, file, path);
    snprintf(fresh, sizeof fresh, "%s.new", path);
    bool ok = ferror(f) == 0;
    return fclose(f) == 0 && ok && rename(fresh, path) == 0;
}

/* ---- certificates -------------------------------------------------------- */
static bool write_whole(const char *dir, const char *file, const void *text,
                        size_t size)
{
    FILE *f = file_begin(dir, file);
    if (f == NULL) {
        return false;
    }
    bool ok = fwrite(text, 1, size, f) == size;
    return file_end(f, dir, file) && ok;
}

/* All brokers share one certificate, because they run on one machine. */
static bool make_certificates(const char *dir)
{
    struct buffer authority = {0}, own = {0};
    bool ok = tls_generate("flotilla dev", "DNS:localhost,IP:127.0.0.1,IP:::1",
                           (int64_t)time(NULL) * 1000, DAYS, &authority,
                           &own) == ERR_OK &&
              write_whole(dir, "ca.pem", authority.data, authority.size) &&
              write_whole(dir, "broker.pem", own.data, own.size);
    buffer_free(&authority);
    buffer_free(&own);
    return ok;
}

/* ---- the password -------------------------------------------------------- */
static bool make_password(const char *dir)
{
    unsigned char bytes[PASSWORD_BYTES];
    FILE *f = getrandom(bytes, sizeof bytes, 0) == (ssize_t)sizeof bytes
                  ? file_begin(dir, "password")
                  : NULL;
    for (size_t i = 0; f != NULL && i < sizeof bytes; i++) {
        fprintf(f, "%02x", bytes[i]);
    }
    return f != NULL && file_end(f, dir, "password");
}

/* Reads the password from its file, which the user may have edited. */
static bool read_password(const char *dir, char *out, size_t size)
{
    char path[LIMIT_PATH];
    path_of(dir, "password", path);
    FILE *f = fopen(path, "r");
    bool ok = f != NULL && fgets(out, (int)size, f) != NULL;
    if (f != NULL) {
        fclose(f);
    }
    if (ok) {
        out[strcspn(out, "\r\n")] = '\0';
    }
    return ok && out[0] != '\0' && strpbrk(out, "\"\\") == NULL;
}

/* ---- configuration files ------------------------------------------------- */
void dev_put_path(FILE *f, const char *key, const char *dir, const char *file)
{
    char path[LIMIT_PATH];
    path_of(dir, file, path);
    fprintf(f, "%s=", key);
    for (const char *p = path; *p != '\0'; p++) {
        fprintf(f, *p == '\\' ? "\\%c" : "%c", *p);
    }
    fputc('\n', f);
}

void dev_secure_put(FILE *f, const struct cli *cli, const char *dir)
{
    dev_put_path(f, "ssl.keystore.location", dir, "broker.pem");
    dev_put_path(f, "ssl.truststore.location", dir, "ca.pem");
    fprintf(f,
            "peer.tls=required\n"
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n"
            "plain.sasl.jaas.config=" LOGIN "user_" USER
            "=\"%s\";\n"
            "authorizer.class.name=org.apache.kafka.metadata.authorizer."
            "StandardAuthorizer\n"
            "super.users=User:" USER "\n",
            client_property(cli, "sasl.password", ""));
}

static bool write_client(const char *dir, const char *file, bool java,
                         const char *bootstrap, const char *password)
{
    char *text = NULL, path[LIMIT_PATH];
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);
    if (f == NULL) {
        return false;
    }
    fprintf(f,
            "bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\n"
            "sasl.mechanism=PLAIN\n",
            bootstrap);
    if (java) {
        fprintf(f,
                "sasl.jaas.config=" LOGIN "username=\"" USER
                "\" password=\"%s\";\nssl.truststore.type=PEM\n",
                password);
        dev_put_path(f, "ssl.truststore.location", dir, "ca.pem");
    } else {
        fprintf(f,
                "sasl.username=" USER
                "\nsasl.password=%s\nssl.ca.location=%s/ca.pem\n",
                password, dir);
    }
    path_of(dir, file, path);
    /* on a full disk, an identical existing file is enough */
    bool ok = fclose(f) == 0 &&
              (write_whole(dir, file, text, size) || file_has(path, text));
    free(text);
    return ok;
}

static void set_client_property(struct cli *cli, const char *key,
                                const char *value)
{
    size_t size = strlen(key) + strlen(value) + 2;
    char *text = mem_alloc(size);
    snprintf(text, size, "%s=%s", key, value);
    cli_insert(cli, 0, "property", text);
    mem_free(text);
}

bool dev_secure_prepare(struct cli *cli, const char *dir, const char *bootstrap)
{
    char password[256], ca[LIMIT_PATH];
    bool ok = (file_exists(dir, "broker.pem") && file_exists(dir, "ca.pem")) ||
              make_certificates(dir);
    ok = ok && (file_exists(dir, "password") || make_password(dir));
    if (ok && !read_password(dir, password, sizeof password)) {
        cli_fail(cli, EXIT_FAILED,
                 "The first line of %s/password must be a password without "
                 "quotes or backslashes. Correct the file, or delete it to "
                 "generate a new password.",
                 dir);
        return false;
    }
    ok = ok &&
         write_client(dir, "client.properties", true, bootstrap, password) &&
         write_client(dir, "kcat.conf", false, bootstrap, password);
    if (!ok) {
        cli_fail(cli, EXIT_FAILED, "Cannot write to the directory %s: %s.", dir,
                 strerror(errno));
        return false;
    }
    path_of(dir, "ca.pem", ca);
    set_client_property(cli, "security.protocol", "sasl_ssl");
    set_client_property(cli, "sasl.mechanism", "PLAIN");
    set_client_property(cli, "sasl.username", USER);
    set_client_property(cli, "sasl.password", password);
    set_client_property(cli, "ssl.ca.location", ca);
    return true;
}
