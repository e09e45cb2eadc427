#include "tools/client/bearer.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/digest.h"
#include "base/mem.h"
#include "auth/settings/security.h"
#include "auth/oauth/http_response.h"
#include "auth/oauth/https_get.h"
#include "tools/client/address.h"
#include "tools/client/channel.h"
#include "tools/client/client.h"
#include "tools/client/wire_call.h"

#define TOKEN_MAX ((size_t)64 << 10)
#define LASTS_MS 3600000 /* the lifetime of a token that states none */
#define EARLY_MS 10000   /* renew this long before expiry */

#define URL "sasl.oauthbearer.token.endpoint.url"

static int64_t wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

bool bearer_is_asked_for(const struct cli *cli)
{
    const char *mechanism = channel_property(
        cli, "sasl.mechanism", channel_property(cli, "sasl.mechanisms", ""));
    return channel_logs_in(cli) && strcasecmp(mechanism, "OAUTHBEARER") == 0;
}

/* ---- obtaining a token --------------------------------------------------- */
static bool read_file(const char *path, struct buffer *out, char *why,
                      size_t why_size)
{
    char piece[4096];
    size_t n;
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        snprintf(why, why_size, "cannot read the token file %s: %s", path,
                 strerror(errno));
        return false;
    }
    while ((n = fread(piece, 1, sizeof piece, f)) > 0 &&
           out->size < TOKEN_MAX) {
        buffer_append(out, piece, n);
    }
    fclose(f);
    while (out->size > 0 && out->data[out->size - 1] <= ' ') {
        out->size--;
    }
    if (out->size == 0) {
        snprintf(why, why_size, "the token file %s is empty", path);
    }
    return out->size > 0;
}

static void put(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

/* Appends the text, percent-encoded for a form. */
static void put_escaped(struct buffer *out, const char *text)
{
    static const char plain[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";
    for (; *text != '\0'; text++) {
        char code[4];
        snprintf(code, sizeof code, "%%%02X", (unsigned char)*text);
        buffer_append(out, strchr(plain, *text) != NULL ? text : code,
                      strchr(plain, *text) != NULL ? 1 : 3);
    }
}

static void write_request(const struct cli *cli, const char *host,
                          const char *path, struct buffer *out)
{
    const char *scope = channel_property(cli, "sasl.oauthbearer.scope", "");
    struct buffer who = {0}, form = {0};
    char size[32];
    put(&who, channel_property(cli, "sasl.oauthbearer.client.id", ""));
    put(&who, ":");
    put(&who, channel_property(cli, "sasl.oauthbearer.client.secret", ""));
    char *code = mem_alloc(BASE64_SIZE(who.size));
    base64_write(who.data, who.size, code);
    put(&form, "grant_type=client_credentials");
    put(&form, scope[0] == '\0' ? "" : "&scope=");
    put_escaped(&form, scope);
    snprintf(size, sizeof size, "%zu", form.size);
    put(out, path[0] == '/' ? "POST " : "POST /");
    put(out, path);
    put(out, " HTTP/1.1\r\nHost: ");
    put(out, host);
    put(out, "\r\nAuthorization: Basic ");
    put(out, code);
    put(out,
        "\r\nAccept: application/json\r\nConnection: close\r\n"
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: ");
    put(out, size);
    put(out, "\r\n\r\n");
    buffer_append(out, form.data, form.size);
    mem_free(code);
    buffer_free(&who);
    buffer_free(&form);
}

/* Reads until the response is complete. The server may keep the connection
 * open, so parsing is also tried after each brace and newline. */
static bool receive(struct channel *channel, struct http_response *answer)
{
    struct buffer bytes = {0};
    enum http_progress p = HTTP_MORE;
    while (p == HTTP_MORE && bytes.size < TOKEN_MAX) {
        char byte;
        bool ended = !channel_receive(channel, &byte, 1);
        if (!ended) {
            buffer_append(&bytes, &byte, 1);
        }
        if (ended || byte == '}' || byte == '\n') {
            p = http_response_read((const char *)bytes.data, bytes.size, ended,
                                   answer);
            p = ended && p == HTTP_MORE ? HTTP_WRONG : p;
        }
    }
    buffer_free(&bytes);
    return p == HTTP_WHOLE;
}

/* {"access_token": "...", "expires_in": 3600} */
static bool read_token_response(const struct http_response *answer,
                                struct buffer *out, int64_t *lasts_ms,
                                char *why, size_t why_size)
{
    json_t *json =
        json_loadb((const char *)answer->body.data, answer->body.size, 0, NULL);
    const char *token =
        json_string_value(json_object_get(json, "access_token"));
    const char *error = json_string_value(json_object_get(json, "error"));
    const json_t *lasts = json_object_get(json, "expires_in");
    if (answer->status != 200 || token == NULL || token[0] == '\0') {
        snprintf(why, why_size,
                 "the token endpoint returned no token: %s (HTTP %d); check "
                 "sasl.oauthbearer.client.id and the client secret",
                 error != NULL ? error : "the response has no access_token",
                 answer->status);
        token = NULL;
    } else {
        put(out, token);
        *lasts_ms = json_is_integer(lasts)
                        ? (int64_t)json_integer_value(lasts) * 1000
                        : *lasts_ms;
    }
    json_decref(json);
    return token != NULL;
}

static bool request_token(const struct cli *cli, const char *url,
                          struct buffer *out, int64_t *lasts_ms, char *why,
                          size_t why_size)
{
    char text[512];
    const char *path, *list = text;
    struct address address;
    struct buffer request = {0};
    struct http_response answer = {0};
    if (!https_url_read(url, text, sizeof text, &path) ||
        !address_next(&list, &address)) {
        snprintf(why, why_size,
                 URL " must begin with https://, http:// or file:///");
        return false;
    }
    int fd = wire_connect(&address, cli_now_ms() + client_timeout_ms(cli), why,
                          why_size);
    bool plain = https_url_is_plain(url);
    if (plain) {
        fprintf(stderr,
                "warning: " URL
                " uses http://, so the client secret is sent unencrypted.\n");
    }
    struct channel *channel =
        fd < 0  ? NULL
        : plain ? channel_new(NULL, fd, address.host, why, why_size)
                : channel_https_new(cli, fd, address.host, why, why_size);
    if (channel == NULL) {
        return false;
    }
    write_request(cli, address.text, path, &request);
    snprintf(why, why_size, "the token endpoint %s sent no valid HTTP response",
             address.text);
    bool ok = channel_send(channel, request.data, request.size) &&
              receive(channel, &answer) &&
              read_token_response(&answer, out, lasts_ms, why, why_size);
    channel_free(channel);
    buffer_free(&request);
    buffer_free(&answer.body);
    return ok;
}

/* ---- claims -------------------------------------------------------------- */
/* Reads the subject and expiry without verifying them. The broker does that. */
static void read_claims(struct bearer *b)
{
    const char *begin = strchr(b->token, '.');
    const char *end = begin == NULL ? NULL : strchr(begin + 1, '.');
    size_t room = strlen(b->token), n = 0;
    char *text = mem_alloc(room + 1);
    json_t *claims = NULL;
    if (end != NULL &&
        base64url_read(begin + 1, (size_t)(end - begin) - 1, text, room, &n)) {
        claims = json_loadb(text, n, 0, NULL);
    }
    const char *user = json_string_value(json_object_get(claims, "sub"));
    const json_t *ends = json_object_get(claims, "exp");
    snprintf(b->user, sizeof b->user, "%s", user == NULL ? "unknown" : user);
    if (json_is_number(ends)) {
        b->expires_ms = (int64_t)(json_number_value(ends) * 1000);
    }
    json_decref(claims);
    mem_free(text);
}

const struct bearer *bearer_take(const struct cli *cli, char *why,
                                 size_t why_size)
{
    static struct bearer newest;
    static struct buffer bytes;
    const char *url = channel_property(cli, URL, NULL);
    int64_t now = wall_ms(), lasts_ms = LASTS_MS;
    if (newest.token != NULL && now + EARLY_MS < newest.expires_ms) {
        return &newest;
    }
    newest.token = NULL;
    buffer_clear(&bytes);
    if (url == NULL) {
        snprintf(why, why_size,
                 "OAUTHBEARER requires a token source: set -X " URL
                 "=https://... or file:///...");
        return NULL;
    }
    const char *path = config_url_file(url);
    if (path != NULL
            ? !read_file(path, &bytes, why, why_size)
            : !request_token(cli, url, &bytes, &lasts_ms, why, why_size)) {
        return NULL;
    }
    buffer_append(&bytes, "", 1);
    newest.token = (const char *)bytes.data;
    newest.expires_ms = now + lasts_ms;
    read_claims(&newest);
    return &newest;
}
