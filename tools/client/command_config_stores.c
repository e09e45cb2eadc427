#include "tools/client/command_config_stores.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "auth/limits.h"
#include "base/digest.h"
#include "base/mem.h"
#include "base/tls/tls_export.h"
#include "tools/client/command_config.h"

static size_t read_store(const char *path, uint8_t *bytes)
{
    FILE *f = fopen(path, "rb");
    if (f == NULL) {
        return 0;
    }
    size_t size = fread(bytes, 1, LIMIT_TLS_STORE, f);
    fclose(f);
    return size;
}

static const char *memory_file(const struct cli *cli, const char *certificates,
                               const char *key)
{
    static char path[32];
    int fd = memfd_create("store", MFD_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%s%s", certificates, key) < 0) {
        cli_usage(cli,
                  "--%s: cannot convert the keystore or truststore "
                  "to PEM: %s.",
                  command_config_option(cli), strerror(errno));
    }
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return path;
}

const char *command_config_store_as_pem(const struct cli *cli,
                                        struct tls_store store)
{
    uint8_t *bytes = mem_alloc(LIMIT_TLS_STORE);
    store.data = bytes;
    store.size = read_store(store.name, bytes);
    const char *path = NULL;
    if (tls_store_is_jks(&store) ||
        (store.truststore && tls_store_is_pkcs12(&store))) {
        struct buffer certificates = {0}, key = {0};
        char why[768];
        if (tls_store_export(&store, &certificates, &key, why, sizeof why) !=
            ERR_OK) {
            cli_usage(cli, "--%s: %s", command_config_option(cli), why);
        }
        path = memory_file(cli, (const char *)certificates.data,
                           key.size > 0 ? (const char *)key.data : "");
        if (key.size > 0) {
            digest_wipe(key.data, key.size);
        }
        buffer_free(&certificates);
        buffer_free(&key);
    }
    mem_free(bytes);
    return path;
}
