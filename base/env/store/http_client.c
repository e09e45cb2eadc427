#include "base/env/store/http_client.h"

#include <pthread.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/env/store/libcurl.h"
#include "base/mem.h"

#define TRANSFER_BUFFER_BYTES (128L << 10)
#define CONNECT_TIMEOUT_MS 10000L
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
    CURL *
        idle[STORE_THREADS_MAX]; /* a stack, so that few connections are used */
    size_t n_idle;
};

struct transfer {
    const struct libcurl *curl;
    CURL *handle;
    struct http_exchange *x;
    size_t sent;
    bool satisfied; /* the response was ended because the job has its range */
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
        client->curl->easy_cleanup(client->idle[i]);
    }
    pthread_mutex_destroy(&client->mutex);
    mem_free(client->ca_file);
    mem_free(client);
}

/* ---- libcurl's callbacks ------------------------------------------------- */
static size_t body_size(const struct http_exchange *x)
{
    return x->job != NULL && x->job->op == OBJECT_PUT ? x->job->length : 0;
}

static size_t on_send(char *out, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    size_t left = body_size(t->x) - t->sent;
    size_t n = size * count < left ? size * count : left;
    if (n > 0 && !store_job_read_body(t->x->job, t->sent, out, n)) {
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
    if (x->job != NULL && x->job->op == OBJECT_GET && x->status / 100 == 2) {
        size_t left = x->job->length - x->delivered;
        t->satisfied = n > left;
        n = t->satisfied ? left : n;
        x->delivered += n;
        return store_job_deliver(x->job, data, n) ? n : 0;
    }
    if (x->body.size + n > HTTP_CLIENT_RESPONSE_MAX) {
        return 0;
    }
    buffer_append(&x->body, data, n);
    return n;
}

static int on_progress(void *job, curl_off_t to_receive, curl_off_t received,
                       curl_off_t to_send, curl_off_t sent)
{
    (void)to_receive, (void)received, (void)to_send, (void)sent;
    return job != NULL && !store_job_is_wanted(job);
}

/* ---- a request ----------------------------------------------------------- */
#define SET(option, value) \
    t->curl->easy_setopt(t->handle, CURLOPT_##option, value)

static void set_connection_options(const struct transfer *t,
                                   const char *ca_file)
{
    SET(NOSIGNAL, 1L);
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    SET(CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS);
    SET(TIMEOUT_MS, t->x->timeout_ms);
    SET(MAXCONNECTS, 1L);
    SET(BUFFERSIZE, TRANSFER_BUFFER_BYTES);
    SET(UPLOAD_BUFFERSIZE, TRANSFER_BUFFER_BYTES);
    SET(SUPPRESS_CONNECT_HEADERS, 1L);
    if (ca_file != NULL) {
        SET(CAINFO, ca_file);
        SET(CAPATH, (char *)NULL);
    }
    if (t->x->no_proxy) {
        SET(PROXY, "");
    }
}

static CURLcode perform(struct transfer *t)
{
    struct http_exchange *x = t->x;
    struct curl_slist *headers = t->curl->slist_append(
        NULL,
        body_size(x) > EAGER_BODY_MAX ? "Expect: 100-continue" : "Expect:");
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
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, x->job);
    SET(NOPROGRESS, 0L);
    if (x->form != NULL) {
        SET(POSTFIELDS, x->form);
    } else if (strcmp(x->method, "PUT") == 0) {
        SET(UPLOAD, 1L);
        SET(INFILESIZE_LARGE, (curl_off_t)body_size(x));
        SET(READFUNCTION, on_send);
        SET(READDATA, t);
        SET(SEEKFUNCTION, on_rewind);
        SET(SEEKDATA, t);
    }
    CURLcode code =
        complete ? t->curl->easy_perform(t->handle) : CURLE_OUT_OF_MEMORY;
    t->curl->easy_reset(t->handle);
    t->curl->slist_free_all(headers);
    return t->satisfied ? CURLE_OK : code;
}

bool http_client_send(struct http_client *client, struct http_exchange *x)
{
    struct transfer t = {.curl = client->curl, .x = x};
    CURLcode code = CURLE_OUT_OF_MEMORY;
    pthread_mutex_lock(&client->mutex);
    t.handle = client->n_idle > 0 ? client->idle[--client->n_idle]
                                  : t.curl->easy_init();
    pthread_mutex_unlock(&client->mutex);
    if (t.handle != NULL) {
        set_connection_options(&t, client->ca_file);
        code = perform(&t);
        pthread_mutex_lock(&client->mutex);
        ASSERT(client->n_idle < STORE_THREADS_MAX);
        client->idle[client->n_idle++] = t.handle;
        pthread_mutex_unlock(&client->mutex);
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
