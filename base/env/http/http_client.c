#include "base/env/http/http_client.h"

#include <pthread.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/env/http/libcurl.h"
#include "base/mem.h"
#include "base/tls/library/tls_library.h"

#define TRANSFER_BUFFER_BYTES (128L << 10)
#define CONNECT_TIMEOUT_MS 10000L
#define POLL_MS 100 /* how often is_wanted is called while nothing happens */
#define IDLE_CONNECTIONS_MAX 48
#define DEFAULT_LIMIT ((size_t)4 << 20)
/* A larger body waits for "100 Continue", so that a rejection is not lost. */
#define EAGER_BODY_MAX ((size_t)1 << 20)

_Static_assert(sizeof((struct http_exchange *)0)->error >= CURL_ERROR_SIZE,
               "libcurl fills the error");

const char *const system_ca_files[] = {"/etc/ssl/certs/ca-certificates.crt",
                                       "/etc/pki/tls/certs/ca-bundle.crt",
                                       "/etc/ssl/cert.pem", NULL};

struct http_client {
    const struct libcurl *curl;
    char *ca_file;
    pthread_mutex_t mutex;
    /* A stack, so that few are in use. Each keeps its connection open. */
    CURLM *idle[IDLE_CONNECTIONS_MAX];
    size_t n_idle;
};

struct transfer {
    const struct libcurl *curl;
    CURLM *connection;
    CURL *handle;
    struct http_exchange *x;
    size_t sent;
    bool satisfied; /* the response was ended at `deliver_max` */
};

struct http_client *http_client_new(const char *ca_file)
{
    const struct libcurl *curl = libcurl_load();
    if (curl == NULL) {
        return NULL;
    }
    for (size_t i = 0; ca_file == NULL && system_ca_files[i] != NULL; i++) {
        ca_file =
            access(system_ca_files[i], R_OK) == 0 ? system_ca_files[i] : NULL;
    }
    struct http_client *client = mem_alloc(sizeof *client);
    *client = (struct http_client){
        .curl = curl,
        .ca_file = ca_file == NULL ? NULL : mem_strdup(ca_file),
        .mutex = PTHREAD_MUTEX_INITIALIZER};
    return client;
}

void http_client_free(struct http_client *client)
{
    for (size_t i = 0; i < client->n_idle; i++) {
        client->curl->multi_cleanup(client->idle[i]);
    }
    pthread_mutex_destroy(&client->mutex);
    mem_free(client->ca_file);
    mem_free(client);
}

/* ---- libcurl's callbacks ------------------------------------------------- */
static size_t on_send(char *out, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    size_t left = t->x->send_size - t->sent;
    size_t n = size * count < left ? size * count : left;
    if (n > 0 && !t->x->send(t->x->arg, t->sent, out, n)) {
        return CURL_READFUNC_ABORT;
    }
    t->sent += n;
    return n;
}

/* libcurl sends a request again if a reused connection turns out closed. */
static int on_rewind(void *arg, curl_off_t offset, int origin)
{
    struct transfer *t = arg;
    t->sent = 0;
    return offset == 0 && origin == SEEK_SET ? CURL_SEEKFUNC_OK
                                             : CURL_SEEKFUNC_FAIL;
}

static void keep_header(const char *line, const char *name, char *out,
                        size_t size)
{
    if (strncasecmp(line, name, strlen(name)) == 0) {
        line += strlen(name);
        line += strspn(line, " \t");
        snprintf(out, size, "%.*s", (int)strcspn(line, "\r\n"), line);
    }
}

static size_t on_header(char *data, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    struct http_exchange *x = t->x;
    char line[128] = "";
    memcpy(line, data,
           size * count < sizeof line ? size * count : sizeof line - 1);
    keep_header(line, "content-length:", x->content_length,
                sizeof x->content_length);
    keep_header(line, "content-range:", x->content_range,
                sizeof x->content_range);
    keep_header(line, "etag:", x->etag, sizeof x->etag);
    keep_header(line, "x-amz-bucket-region:", x->bucket_region,
                sizeof x->bucket_region);
    t->curl->easy_getinfo(t->handle, CURLINFO_RESPONSE_CODE, &x->status);
    return size * count;
}

static size_t on_receive(char *data, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    struct http_exchange *x = t->x;
    size_t n = size * count;
    if (x->deliver != NULL && x->status / 100 == 2) {
        size_t left = x->deliver_max - x->delivered;
        t->satisfied = n > left;
        n = t->satisfied ? left : n;
        x->delivered += n;
        return x->deliver(x->arg, data, n) ? n : 0;
    }
    if (x->body.size + n > (x->limit > 0 ? x->limit : DEFAULT_LIMIT)) {
        return 0;
    }
    buffer_append(&x->body, data, n);
    return n;
}

static CURLcode on_tls_context(CURL *handle, void *context, void *arg)
{
    const struct http_exchange *x = arg;
    (void)handle;
    return tls_trust_apply(x->trust, context) &&
                   tls_identity_apply(x->identity, context)
               ? CURLE_OK
               : CURLE_OUT_OF_MEMORY;
}

/* ---- a request ----------------------------------------------------------- */
#define SET(option, value) \
    t->curl->easy_setopt(t->handle, CURLOPT_##option, value)

static CURLcode set_connection_options(const struct transfer *t,
                                       const char *ca_file)
{
    SET(NOSIGNAL, 1L);
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    SET(CONNECTTIMEOUT_MS, t->x->connect_timeout_ms > 0
                               ? t->x->connect_timeout_ms
                               : CONNECT_TIMEOUT_MS);
    SET(TIMEOUT_MS, t->x->timeout_ms);
    SET(BUFFERSIZE, TRANSFER_BUFFER_BYTES);
    SET(UPLOAD_BUFFERSIZE, TRANSFER_BUFFER_BYTES);
    SET(SUPPRESS_CONNECT_HEADERS, 1L);
    if (t->x->no_proxy) {
        SET(PROXY, "");
    }
    SET(CAPATH, (char *)NULL);
    if (t->x->trust == NULL) {
        return SET(CAINFO, ca_file);
    }
    SET(CAINFO, (char *)NULL);
    SET(SSL_VERIFYPEER, t->x->any_certificate ? 0L : 1L);
    SET(SSL_VERIFYHOST, t->x->any_certificate || t->x->any_host ? 0L : 2L);
    SET(SSL_CTX_DATA, t->x);
    return SET(SSL_CTX_FUNCTION, on_tls_context);
}

/* Like curl_easy_perform, which would notice a cancellation only after a
 * second. */
static CURLcode run_transfer(const struct transfer *t)
{
    const struct libcurl *curl = t->curl;
    int running = 1, n_messages;
    bool ok = curl->multi_add_handle(t->connection, t->handle) == CURLM_OK;
    while (ok && running > 0) {
        ok = curl->multi_poll(t->connection, NULL, 0, POLL_MS, NULL) ==
                 CURLM_OK &&
             (t->x->is_wanted == NULL || t->x->is_wanted(t->x->arg)) &&
             curl->multi_perform(t->connection, &running) == CURLM_OK;
    }
    const CURLMsg *done = curl->multi_info_read(t->connection, &n_messages);
    CURLcode code =
        done != NULL ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
    char *location = NULL;
    curl->easy_getinfo(t->handle, CURLINFO_REDIRECT_URL, &location);
    if (location != NULL && strlen(location) < sizeof t->x->location) {
        memcpy(t->x->location, location, strlen(location) + 1);
    }
    curl->multi_remove_handle(t->connection, t->handle);
    return code;
}

static CURLcode perform(struct transfer *t)
{
    struct http_exchange *x = t->x;
    struct curl_slist *headers = t->curl->slist_append(
        NULL,
        x->send_size > EAGER_BODY_MAX ? "Expect: 100-continue" : "Expect:");
    bool complete = headers != NULL;
    for (size_t i = 0; complete && x->headers != NULL && x->headers[i] != NULL;
         i++) {
        complete = t->curl->slist_append(headers, x->headers[i]) != NULL;
    }
    SET(URL, x->url);
    SET(CUSTOMREQUEST, x->method);
    SET(HTTPHEADER, headers);
    SET(USERAGENT, "flotilla");
    SET(ERRORBUFFER, x->error);
    SET(HEADERFUNCTION, on_header);
    SET(HEADERDATA, t);
    SET(WRITEFUNCTION, on_receive);
    SET(WRITEDATA, t);
    if (x->form != NULL) {
        SET(POSTFIELDS, x->form);
    } else if (strcmp(x->method, "PUT") == 0) {
        SET(UPLOAD, 1L);
        SET(INFILESIZE_LARGE, (curl_off_t)x->send_size);
        SET(READFUNCTION, on_send);
        SET(READDATA, t);
        SET(SEEKFUNCTION, on_rewind);
        SET(SEEKDATA, t);
    }
    CURLcode code = complete ? run_transfer(t) : CURLE_OUT_OF_MEMORY;
    t->curl->slist_free_all(headers);
    return t->satisfied ? CURLE_OK : code;
}

static CURLM *take_connection(struct http_client *client)
{
    pthread_mutex_lock(&client->mutex);
    CURLM *connection =
        client->n_idle > 0 ? client->idle[--client->n_idle] : NULL;
    pthread_mutex_unlock(&client->mutex);
    return connection != NULL ? connection : client->curl->multi_init();
}

static void return_connection(struct http_client *client, CURLM *connection)
{
    pthread_mutex_lock(&client->mutex);
    bool kept = client->n_idle < IDLE_CONNECTIONS_MAX;
    if (kept) {
        client->idle[client->n_idle++] = connection;
    }
    pthread_mutex_unlock(&client->mutex);
    if (!kept) {
        client->curl->multi_cleanup(connection);
    }
}

bool http_client_send(struct http_client *client, struct http_exchange *x)
{
    struct transfer t = {.curl = client->curl,
                         .connection = take_connection(client),
                         .handle = client->curl->easy_init(),
                         .x = x};
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (t.connection != NULL && t.handle != NULL) {
        code = set_connection_options(&t, client->ca_file);
    }
    if (code == CURLE_OK) {
        code = perform(&t);
    }
    t.curl->easy_cleanup(t.handle);
    if (t.connection != NULL) {
        return_connection(client, t.connection);
    }
    *buffer_reserve(&x->body, 1) = '\0';
    /* Other details may quote a proxy's password, or differ at each attempt. */
    x->untrusted = code == CURLE_PEER_FAILED_VERIFICATION ||
                   code == CURLE_SSL_CACERT_BADFILE;
    if (!x->untrusted) {
        snprintf(x->error, sizeof x->error, "%s",
                 code == CURLE_WRITE_ERROR ? "the response is too large"
                                           : t.curl->easy_strerror(code));
    }
    return code == CURLE_OK;
}
