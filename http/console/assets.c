/* Serves the embedded files. They contain nothing about the cluster, so they
 * need no login. */
#include "http/console/assets.h"

#include "http/console/console_impl.h"

#define INDEX WIRE_STR("index.html")
/* The Content-Security-Policy: no inline code, no other origin, no framing, and
 * no string parsed as HTML. */
#define POLICY                                                  \
    "default-src 'none'; script-src 'self'; style-src 'self'; " \
    "img-src 'self'; connect-src 'self'; base-uri 'none'; "     \
    "form-action 'none'; frame-ancestors 'none'; "              \
    "require-trusted-types-for 'script'; trusted-types 'none'"

static const struct console_asset *find(struct wire_str name)
{
    for (const struct console_asset *a = console_assets; a->name != NULL; a++) {
        if (wire_str_is(name, a->name)) {
            return a;
        }
    }
    return NULL;
}

static bool field_has(const struct rest_call *call, const char *name,
                      const char *word)
{
    return http_list_has(http_request_field(&call->request, name), word);
}

static void serve(struct rest_call *call, struct wire_str name)
{
    const struct console_asset *asset = find(name);
    if (asset == NULL) {
        rest_fail(call, HTTP_NOT_FOUND, "%s",
                  find(INDEX) != NULL
                      ? "The console has no such file. Reload the page."
                      : "This binary was built without the web console. "
                        "Install npm and build it with `make CONSOLE=1`.");
        return;
    }
    call->content_type = asset->content_type;
    rest_header(call, "Content-Security-Policy", POLICY);
    rest_header(call, "Cross-Origin-Opener-Policy", "same-origin");
    /* The browser revalidates, so it gets the new files after an upgrade. */
    rest_header(call, "Cache-Control", "no-cache");
    rest_header(call, "ETag", asset->etag);
    rest_header(call, "Vary", "Accept-Encoding");
    if (field_has(call, "If-None-Match", asset->etag)) {
        rest_respond(call, HTTP_NOT_MODIFIED);
        return;
    }
    if (field_has(call, "Accept-Encoding", "gzip")) {
        rest_header(call, "Content-Encoding", "gzip");
        buffer_append(&call->out.text, asset->gzip, asset->gzip_size);
    } else {
        buffer_append(&call->out.text, asset->plain, asset->plain_size);
    }
    rest_respond(call, HTTP_OK);
}

void console_get_index(struct rest_call *call)
{
    serve(call, INDEX);
}

void console_get_asset(struct rest_call *call)
{
    serve(call, rest_path(call, "name"));
}

void console_get_openapi(struct rest_call *call)
{
    serve(call, WIRE_STR("openapi.json"));
}
