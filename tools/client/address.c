#include "tools/client/address.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/limits.h"
#include "base/mem.h"
#include "config/listeners.h"

#define DEFAULT_PORT 9092
#define BETWEEN ",; \t\r\n"

/* Skips a prefix such as "SSL://". Returns NULL if the prefix is not a Kafka
 * security protocol. */
static const char *after_protocol(const char *text)
{
    static const char *const known[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT",
                                        "SASL_SSL"};
    const char *end = strstr(text, "://");
    if (end == NULL) {
        return text;
    }
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strlen(known[i]) == (size_t)(end - text) &&
            strncasecmp(text, known[i], strlen(known[i])) == 0) {
            return end + 3;
        }
    }
    return NULL;
}

/* Whether the text is only a host. An IPv6 address has several colons, or
 * brackets. */
static bool lacks_port(const char *text)
{
    const char *colon = strchr(text, ':');
    size_t n = strlen(text);
    return colon == NULL || (text[0] == '[' && text[n - 1] == ']') ||
           (text[0] != '[' && strchr(colon + 1, ':') != NULL);
}

/* Whether the host is only digits, and so is a stray port, as in "host
 * 9092". */
static bool is_number(const char *host)
{
    return host[strspn(host, "0123456789")] == '\0';
}

void address_write(const char *host, int port, char out[ADDRESS_TEXT_SIZE])
{
    bool v6 = strchr(host, ':') != NULL;
    snprintf(out, ADDRESS_TEXT_SIZE, "%s%.*s%s:%d", v6 ? "[" : "",
             LIMIT_ADDRESS - 1, host, v6 ? "]" : "", port);
}

void address_write_wire(struct wire_str host, int port,
                        char out[ADDRESS_TEXT_SIZE])
{
    char text[LIMIT_ADDRESS];
    snprintf(text, sizeof text, "%.*s", (int)host.n, host.p);
    address_write(text, port, out);
}

bool address_next(const char **list, struct address *out)
{
    *list += strspn(*list, BETWEEN);
    size_t n = strcspn(*list, BETWEEN);
    char whole[sizeof out->text + 8];
    snprintf(out->text, sizeof out->text, "%.*s", (int)n, *list);
    *list += n;
    const char *text = after_protocol(out->text);
    if (text == NULL) {
        out->port = -1;
        return true;
    }
    if (lacks_port(text)) {
        bool bare = text[0] != '[' && strchr(text, ':') != NULL;
        snprintf(whole, sizeof whole, "%s%s%s:%d", bare ? "[" : "", text,
                 bare ? "]" : "", DEFAULT_PORT);
    } else {
        snprintf(whole, sizeof whole, "%s", text);
    }
    if (!config_address_split(whole, out->host, sizeof out->host, &out->port) ||
        out->host[0] == '\0' || out->port == 0 || is_number(out->host)) {
        out->port = -1;
    }
    return n > 0;
}

char *address_list(const char *list)
{
    struct address address;
    char *out = mem_zalloc(strlen(list) + 1);
    while (address_next(&list, &address)) {
        strcat(out, out[0] != '\0' ? "," : "");
        strcat(out, address.text);
    }
    return out;
}
