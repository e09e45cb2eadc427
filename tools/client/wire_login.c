#include "tools/client/wire_login.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "auth/kerberos/gssapi.h"
#include "schema/apis.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"
#include "tools/client/bearer.h"
#include "auth/scram_client.h"
#include "tools/client/wire_call.h"

#define ARENA_MAX ((size_t)1 << 20)

struct login {
    struct channel *channel;
    struct buffer message; /* the request, and then the response */
    char *why;
    size_t why_size;
};

static bool send_handshake(struct login *l, const char *mechanism)
{
    struct sasl_handshake_request request = {wire_str_of(mechanism)};
    struct sasl_handshake_response response;
    struct arena arena;
    void *frame = NULL;
    const char *why = NULL;
    arena_init(&arena, ARENA_MAX);
    bool ok = wire_ask(l->channel, API_SASL_HANDSHAKE, 1, &request, &arena,
                       &response, &frame, &why);
    if (!ok) {
        snprintf(l->why, l->why_size, "%s", why);
    } else if (response.error_code != KAFKA_NONE) {
        snprintf(l->why, l->why_size,
                 "the broker rejected the SASL mechanism %s (%s); check "
                 "sasl.mechanism",
                 mechanism, kafka_error_name(response.error_code));
        ok = false;
    }
    mem_free(frame);
    arena_free(&arena);
    return ok;
}

static bool send_authenticate(struct login *l)
{
    struct sasl_authenticate_request request = {
        {l->message.data, (int32_t)l->message.size}};
    struct sasl_authenticate_response response;
    struct arena arena;
    void *frame = NULL;
    const char *why = NULL;
    arena_init(&arena, ARENA_MAX);
    bool ok = wire_ask(l->channel, API_SASL_AUTHENTICATE, 1, &request, &arena,
                       &response, &frame, &why);
    buffer_clear(&l->message);
    if (!ok) {
        snprintf(l->why, l->why_size, "%s", why);
    } else if (response.error_code != KAFKA_NONE) {
        snprintf(l->why, l->why_size, "%.*s",
                 response.error_message.n > 0 ? response.error_message.n : 0,
                 response.error_message.p);
        ok = false;
    } else if (response.auth_bytes.n > 0) {
        buffer_append(&l->message, response.auth_bytes.p,
                      (size_t)response.auth_bytes.n);
    }
    mem_free(frame);
    arena_free(&arena);
    return ok;
}

static bool login_plain(struct login *l, const char *user, const char *password)
{
    buffer_append(&l->message, "", 1);
    buffer_append(&l->message, user, strlen(user) + 1);
    buffer_append(&l->message, password, strlen(password));
    return send_authenticate(l);
}

static bool login_scram(struct login *l, enum scram_mechanism m,
                        const char *user, const char *password)
{
    struct scram_client c = {
        .mechanism = m, .user = user, .password = password};
    struct buffer answer = {0};
    scram_client_first(&c, &l->message);
    bool ok = send_authenticate(l);
    if (ok) {
        buffer_append(&answer, l->message.data, l->message.size);
        buffer_clear(&l->message);
        ok = scram_client_final(&c, (const char *)answer.data, answer.size,
                                &l->message);
        snprintf(l->why, l->why_size,
                 "the broker sent an invalid SCRAM challenge");
    }
    ok = ok && send_authenticate(l);
    if (ok &&
        !scram_client_end(&c, (const char *)l->message.data, l->message.size)) {
        snprintf(l->why, l->why_size,
                 "the broker's SCRAM signature is invalid, so it could not "
                 "prove that it has this user's credentials");
        ok = false;
    }
    buffer_free(&answer);
    scram_client_free(&c);
    return ok;
}

static bool login_oauthbearer(struct login *l, const struct cli *cli)
{
    const struct bearer *b = bearer_take(cli, l->why, l->why_size);
    static const char begin[] =
        "n,,\x01"
        "auth=Bearer ",
                      end[] = "\x01\x01";
    if (b == NULL || !send_handshake(l, "OAUTHBEARER")) {
        return false;
    }
    buffer_append(&l->message, begin, sizeof begin - 1);
    buffer_append(&l->message, b->token, strlen(b->token));
    buffer_append(&l->message, end, sizeof end - 1);
    bool ok = send_authenticate(l);
    if (ok && l->message.size > 0) { /* the token was rejected */
        buffer_clear(&l->message);
        buffer_append(&l->message, end, 1);
        ok = send_authenticate(l);
    }
    return ok;
}

static bool login_gssapi(struct login *l, const struct cli *cli,
                         const char *host)
{
    struct gss *g;
    char service[512];
    struct buffer heard = {0};
    struct gssapi exchange = {0};
    enum gss_result r = GSS_GOES_ON;
    if (gss_client_new(channel_property(cli, "sasl.kerberos.principal", NULL),
                       channel_property(cli, "sasl.kerberos.keytab", NULL), &g,
                       l->why, l->why_size) != ERR_OK) {
        return false;
    }
    snprintf(service, sizeof service, "%.200s@%s",
             channel_property(cli, "sasl.kerberos.service.name", "kafka"),
             host);
    exchange.talk = gss_talk_new(g, service);
    bool ok = send_handshake(l, "GSSAPI");
    while (ok && r == GSS_GOES_ON) {
        r = gssapi_client_step(&exchange, heard.data, heard.size, &l->message);
        if (r == GSS_FAILED) {
            snprintf(l->why, l->why_size, "Kerberos: %s",
                     gss_why(exchange.talk));
        }
        ok = r != GSS_FAILED && send_authenticate(l);
        buffer_clear(&heard);
        buffer_append(&heard, l->message.data, l->message.size);
        buffer_clear(&l->message);
    }
    buffer_free(&heard);
    gss_talk_free(exchange.talk);
    gss_free(g);
    return ok;
}

bool wire_login(const struct cli *cli, struct channel *channel,
                const char *host, char *why, size_t why_size)
{
    struct login l = {.channel = channel, .why = why, .why_size = why_size};
    const char *mechanism =
        channel_property(cli, "sasl.mechanism",
                         channel_property(cli, "sasl.mechanisms", "GSSAPI"));
    const char *user = channel_property(cli, "sasl.username", "");
    const char *password = channel_property(cli, "sasl.password", "");
    bool ok;
    if (strcasecmp(mechanism, "PLAIN") == 0) {
        ok = send_handshake(&l, "PLAIN") && login_plain(&l, user, password);
    } else if (strcasecmp(mechanism, "SCRAM-SHA-256") == 0) {
        ok = send_handshake(&l, "SCRAM-SHA-256") &&
             login_scram(&l, SCRAM_SHA_256, user, password);
    } else if (strcasecmp(mechanism, "SCRAM-SHA-512") == 0) {
        ok = send_handshake(&l, "SCRAM-SHA-512") &&
             login_scram(&l, SCRAM_SHA_512, user, password);
    } else if (strcasecmp(mechanism, "OAUTHBEARER") == 0) {
        ok = login_oauthbearer(&l, cli);
    } else if (strcasecmp(mechanism, "GSSAPI") == 0) {
        ok = login_gssapi(&l, cli, host);
    } else {
        snprintf(why, why_size,
                 "unsupported sasl.mechanism=%.100s: expected PLAIN, "
                 "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI",
                 mechanism);
        ok = false;
    }
    buffer_free(&l.message);
    return ok;
}
