#include "auth/kerberos/gssapi.h"

#include <stdint.h>

/* In the four-byte security layer message, the first byte has one bit per
 * layer, and the other three are the maximum message size. */
#define NO_LAYER 1
static const uint8_t no_layer[4] = {NO_LAYER, 0, 0, 0};

static enum gss_result offer_security_layer(struct gssapi *g,
                                            struct buffer *out)
{
    g->stage = GSSAPI_AGREES;
    return gss_wrap(g->talk, no_layer, sizeof no_layer, out) ? GSS_GOES_ON
                                                             : GSS_FAILED;
}

/* Checks the client's choice of security layer. The authorization id after the
 * first four bytes is ignored: Kafka also uses the authenticated principal. */
static enum gss_result check_security_layer(struct gssapi *g,
                                            const void *message, size_t size)
{
    struct buffer plain = {0};
    bool right = gss_unwrap(g->talk, message, size, &plain) &&
                 plain.size >= sizeof no_layer && plain.data[0] == NO_LAYER;
    buffer_free(&plain);
    return right ? GSS_DONE : GSS_FAILED;
}

enum gss_result gssapi_step(struct gssapi *g, const void *message, size_t size,
                            struct buffer *out)
{
    size_t before = out->size;
    if (g->stage == GSSAPI_AGREES) {
        return check_security_layer(g, message, size);
    }
    if (g->stage == GSSAPI_OFFERS) {
        return size == 0 ? offer_security_layer(g, out) : GSS_FAILED;
    }
    enum gss_result r = gss_step(g->talk, message, size, out);
    if (r != GSS_DONE) {
        return r;
    }
    g->stage = GSSAPI_OFFERS;
    return out->size == before ? offer_security_layer(g, out) : GSS_GOES_ON;
}

enum gss_result gssapi_client_step(struct gssapi *g, const void *message,
                                   size_t size, struct buffer *out)
{
    if (g->stage == GSSAPI_TOKENS) {
        enum gss_result r = gss_step(g->talk, message, size, out);
        g->stage = r == GSS_DONE ? GSSAPI_OFFERS : g->stage;
        return r == GSS_DONE ? GSS_GOES_ON : r;
    }
    struct buffer offered = {0};
    bool right = gss_unwrap(g->talk, message, size, &offered) &&
                 offered.size == sizeof no_layer &&
                 (offered.data[0] & NO_LAYER) != 0 &&
                 gss_wrap(g->talk, no_layer, sizeof no_layer, out);
    buffer_free(&offered);
    return right ? GSS_DONE : GSS_FAILED;
}
