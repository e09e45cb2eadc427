/* GSSAPI logins with a fake Kerberos library. Its tokens are known words, and a
 * signed message has the prefix S. */
#include <string.h>

#include "base/mem.h"
#include "auth/kerberos/gssapi.h"
#include "tests/unit/support/runner/test.h"

struct gss_talk {
    bool calls, mutual;
    int n;
};

static void put(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

enum gss_result gss_step(struct gss_talk *t, const void *in, size_t size,
                         struct buffer *out)
{
    const char *wanted = t->calls ? (t->n == 0 ? "" : "reply") : "ticket";
    if (size != strlen(wanted) || (size > 0 && memcmp(in, wanted, size) != 0)) {
        return GSS_FAILED;
    }
    t->n++;
    if (t->calls) {
        put(out, t->n == 1 ? "ticket" : "");
        return t->n == 1 && t->mutual ? GSS_GOES_ON : GSS_DONE;
    }
    put(out, t->mutual ? "reply" : "");
    return GSS_DONE;
}

bool gss_wrap(struct gss_talk *t, const void *in, size_t size,
              struct buffer *out)
{
    (void)t;
    put(out, "S");
    buffer_append(out, in, size);
    return true;
}

bool gss_unwrap(struct gss_talk *t, const void *in, size_t size,
                struct buffer *out)
{
    (void)t;
    if (size == 0 || *(const char *)in != 'S') {
        return false;
    }
    buffer_append(out, (const char *)in + 1, size - 1);
    return true;
}

#define AGREED "S\x01\x00\x00\x00"

TEST(test_login__both_sides)
{
    for (int mutual = 0; mutual < 2; mutual++) {
        struct gss_talk a = {.calls = true, .mutual = mutual == 1};
        struct gss_talk b = {.mutual = mutual == 1};
        struct gssapi client = {.talk = &a}, server = {.talk = &b};
        struct buffer said = {0}, heard = {0};
        enum gss_result c = GSS_GOES_ON, s = GSS_GOES_ON;
        int n = 0;
        for (; s == GSS_GOES_ON && n < 9; n++) {
            said.size = 0;
            c = gssapi_client_step(&client, heard.data, heard.size, &said);
            ck_assert_int_ne(c, GSS_FAILED);
            heard.size = 0;
            s = gssapi_step(&server, said.data, said.size, &heard);
        }
        ck_assert_int_eq(c, GSS_DONE);
        ck_assert_int_eq(s, GSS_DONE);
        ck_assert_int_eq(n, 2 + mutual);
        buffer_free(&said);
        buffer_free(&heard);
    }
}

/* Variations of the client's second and last messages, and their results. */
TEST(test_login__messages)
{
    static const struct {
        const char *said[3];
        size_t size[3];
        enum gss_result result;
    } cases[] = {
        {{"ticket", "", AGREED}, {6, 0, 5}, GSS_DONE},
        {{"ticket", "", AGREED "bob"}, {6, 0, 8}, GSS_DONE},
        {{"ticket", "", "S\x02\x00\x00\x00"}, {6, 0, 5}, GSS_FAILED},
        {{"ticket", "", "S\x01\x00\x00"}, {6, 0, 4}, GSS_FAILED},
        {{"ticket", "", "\x01\x00\x00\x00"}, {6, 0, 4}, GSS_FAILED},
        {{"ticket", "", ""}, {6, 0, 0}, GSS_FAILED},
        {{"ticket", "more", NULL}, {6, 4, 0}, GSS_FAILED},
        {{"other", NULL, NULL}, {5, 0, 0}, GSS_FAILED},
        {{"", NULL, NULL}, {0, 0, 0}, GSS_FAILED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gss_talk t = {.mutual = true};
        struct gssapi g = {.talk = &t};
        struct buffer out = {0};
        enum gss_result r = GSS_GOES_ON;
        for (int k = 0; k < 3 && cases[i].said[k] != NULL; k++) {
            ck_assert_int_eq(r, GSS_GOES_ON);
            r = gssapi_step(&g, cases[i].said[k], cases[i].size[k], &out);
        }
        ck_assert_msg(r == cases[i].result, "case %zu", i);
        buffer_free(&out);
    }
}

/* The client rejects a service that requires a security layer. */
TEST(test_login__no_layer_alone)
{
    struct gss_talk t = {.calls = true};
    struct gssapi g = {.talk = &t};
    struct buffer out = {0};
    ck_assert_int_eq(gssapi_client_step(&g, "", 0, &out), GSS_GOES_ON);
    ck_assert_int_eq(gssapi_client_step(&g, "S\x06\x00\x10\x00", 5, &out),
                     GSS_FAILED);
    buffer_free(&out);
}
