#include "tools/client/wire_call.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/mem.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/header.h"
#include "tools/client/address.h"
#include "tools/cli/cli.h"
#include "tools/client/wire_login.h"
#include "tools/client/gateway/gateway.h"

#define AGAIN_MS 200
#define GREETING_MS \
    1000 /* who is silent for so long is asked after the others */

/* ---- names --------------------------------------------------------------- */
/* A look-up that goes on in a thread of the C library. */
struct look_up {
    char host[LIMIT_ADDRESS], port[8];
    struct addrinfo hints;
    struct gaicb request;
};

/* gai_strerror's numbers. What takes too long is left to the thread. */
static int look_up(const struct address *address, int timeout_ms,
                   struct addrinfo **out)
{
    struct look_up *l = mem_zalloc(sizeof *l);
    struct gaicb *list[] = {&l->request};
    struct timespec limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    snprintf(l->host, sizeof l->host, "%s", address->host);
    snprintf(l->port, sizeof l->port, "%d", (int)address->port);
    l->hints = (struct addrinfo){.ai_flags = AI_NUMERICHOST,
                                 .ai_socktype = SOCK_STREAM};
    int e = getaddrinfo(l->host, l->port, &l->hints, out);
    if (e == EAI_NONAME) { /* no number, but a name */
        l->hints.ai_flags = 0;
        l->request = (struct gaicb){
            .ar_name = l->host, .ar_service = l->port, .ar_request = &l->hints};
        e = getaddrinfo_a(GAI_NOWAIT, list, 1, NULL);
        if (e == 0) {
            (void)gai_suspend((const struct gaicb *const *)list, 1, &limit);
            e = gai_error(&l->request);
        }
        *out = e == 0 ? l->request.ar_result : NULL;
    }
    if (e != EAI_INPROGRESS) {
        mem_free(l);
    }
    return e;
}

/* ---- the connection ------------------------------------------------------ */
static int left_ms(int64_t end_ms)
{
    int64_t left = end_ms - cli_now_ms();
    return left > 0 ? (int)left : 1; /* 0 would be for ever */
}

static void limit(int fd, int64_t end_ms)
{
    int ms = left_ms(end_ms);
    struct timeval tv = {ms / 1000, ms % 1000 * 1000};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof tv);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof tv);
}

static int connect_one(const struct addrinfo *a, int64_t end_ms)
{
    int fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    limit(fd, end_ms);
    if (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
        /* what a connect that took too long is called here */
        int e = errno == EINPROGRESS ? ETIMEDOUT : errno;
        close(fd);
        errno = e;
        return -1;
    }
    return fd;
}

int wire_connect(const struct address *address, int64_t end_ms, char *why,
                 size_t why_size)
{
    struct addrinfo *list = NULL;
    int e = look_up(address, left_ms(end_ms), &list);
    if (e != 0) {
        snprintf(why, why_size, "%s: %s", address->text,
                 e == EAI_INPROGRESS ? "the DNS lookup timed out"
                 : e == EAI_SYSTEM   ? strerror(errno)
                                     : gai_strerror(e));
        return -1;
    }
    int fd = -1;
    for (struct addrinfo *a = list; a != NULL && fd < 0; a = a->ai_next) {
        fd = connect_one(a, end_ms);
    }
    if (fd < 0) {
        snprintf(why, why_size, "%s: %s", address->text, strerror(errno));
    }
    freeaddrinfo(list);
    if (fd >= 0) {
        limit(fd, end_ms);
    }
    return fd;
}

static bool send_request(struct channel *channel, const struct codec_api *api,
                         int version, const void *request)
{
    struct wire_writer w;
    struct request_header header = {.request_api_key = api->key,
                                    .request_api_version = (int16_t)version,
                                    .correlation_id = 1,
                                    .client_id = WIRE_STR("flotilla")};
    wire_writer_init(&w, 256);
    wire_write_i32(&w, 0);
    request_header_encode(&w, &header, codec_request_header(api, version));
    codec_encode(api->request, &w, request, version);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    uint8_t *bytes = mem_alloc(w.size);
    wire_writer_copy(&w, bytes);
    bool ok = channel_send(channel, bytes, w.size);
    mem_free(bytes);
    wire_writer_free(&w);
    return ok;
}

static bool receive_frame(struct channel *channel, void **frame, size_t *size,
                          const char **why)
{
    uint32_t size_be;
    if (!channel_receive(channel, &size_be, sizeof size_be)) {
        return false;
    }
    *size = ntohl(size_be);
    if (*size > WIRE_CALL_ANSWER_MAX) {
        *why =
            "the response is too large; check that the port is a Kafka "
            "listener";
        return false;
    }
    *frame = mem_alloc(*size + 1);
    return channel_receive(channel, *frame, *size);
}

static bool decode(const struct codec_api *api, int version, const void *frame,
                   size_t size, struct arena *arena, void *response)
{
    struct wire_reader r;
    struct response_header header;
    wire_reader_init(&r, frame, size);
    response_header_decode(&r, codec_response_header(api, version), arena,
                           &header);
    codec_decode(api->response, &r, version, arena, response);
    return r.err == ERR_OK && header.correlation_id == 1;
}

bool wire_ask(struct channel *channel, int16_t key, int version,
              const void *request, struct arena *arena, void *response,
              void **frame, const char **why)
{
    const struct codec_api *api = codec_api_find(key);
    size_t size = 0;
    *frame = NULL;
    *why = "the connection was closed, or the request timed out";
    bool ok = send_request(channel, api, version, request) &&
              receive_frame(channel, frame, &size, why);
    if (ok && !decode(api, version, *frame, size, arena, response)) {
        *why =
            "the response cannot be parsed; check that the port is a Kafka "
            "listener";
        ok = false;
    }
    if (!ok) {
        mem_free(*frame);
        *frame = NULL;
    }
    return ok;
}

/* The system takes connections also for a process that stands still. */
static bool greet(struct channel *channel, const char **why)
{
    void *frame;
    struct arena arena;
    struct api_versions_request in;
    struct api_versions_response out;
    api_versions_request_init(&in);
    arena_init(&arena, 1 << 20);
    bool ok =
        wire_ask(channel, API_API_VERSIONS, 0, &in, &arena, &out, &frame, why);
    mem_free(frame);
    arena_free(&arena);
    return ok;
}

static bool is_spent(const struct wire_call *call)
{
    return call->sent != NULL && *call->sent;
}

/* A request that is sent only once gets all of the call's time, not a share. */
static bool ask_on(const struct wire_call *call, struct channel *channel,
                   int fd, const void *request, struct arena *arena,
                   void *response, void **frame, const char **why)
{
    if (call->sent != NULL) {
        if (!greet(channel, why)) {
            return false;
        }
        *call->sent = true;
        limit(fd, call->end_ms);
    }
    if (!wire_ask(channel, call->api, call->version, request, arena, response,
                  frame, why)) {
        return false;
    }
    /* The selection fails where a real broker has the gateway's id. */
    if (!gateway_is_in(call->api, response) ||
        !gateway_select(channel, -1, why)) {
        return true;
    }
    mem_free(*frame);
    return wire_ask(channel, call->api, call->version, request, arena, response,
                    frame, why);
}

/* `greeted_ms`: by then it must have shown that it answers; 0: it need not. */
static bool call_one(const struct wire_call *call,
                     const struct address *address, int64_t greeted_ms,
                     int64_t end_ms, const void *request, struct arena *arena,
                     void *response, void **frame, char *why, size_t why_size)
{
    char reason[256];
    const char *phrase = reason;
    if (is_spent(call)) {
        return false;
    }
    struct address entry = *address;
    int32_t broker = gateway_take_broker(&entry);
    int fd = wire_connect(&entry, greeted_ms != 0 ? greeted_ms : end_ms, why,
                          why_size);
    if (fd < 0) {
        return false;
    }
    struct channel *channel =
        channel_new(call->cli, fd, entry.host, reason, sizeof reason);
    bool ok = channel != NULL && (greeted_ms == 0 || greet(channel, &phrase));
    if (ok) {
        limit(fd, end_ms);
    }
    ok = ok &&
         (!channel_logs_in(call->cli) ||
          wire_login(call->cli, channel, entry.host, reason, sizeof reason)) &&
         (broker < 0 || gateway_select(channel, broker, &phrase)) &&
         ask_on(call, channel, fd, request, arena, response, frame, &phrase);
    if (ok && call->kept != NULL) {
        *call->kept = (struct wire_kept){channel, fd};
    } else if (channel != NULL) {
        channel_free(channel);
    }
    if (!ok) {
        snprintf(why, why_size, "%s: %s", address->text, phrase);
    }
    return ok;
}

void wire_kept_close(struct wire_kept *kept)
{
    if (kept->channel != NULL) {
        channel_free(kept->channel);
        kept->channel = NULL;
    }
}

/* False: there is none, or none any more. */
static bool call_kept(const struct wire_call *call, int64_t end_ms,
                      const void *request, struct arena *arena, void *response,
                      void **frame)
{
    const char *phrase;
    if (call->kept == NULL || call->kept->channel == NULL) {
        return false;
    }
    limit(call->kept->fd, end_ms);
    if (ask_on(call, call->kept->channel, call->kept->fd, request, arena,
               response, frame, &phrase)) {
        return true;
    }
    wire_kept_close(call->kept);
    return false;
}

static int count_addresses(const struct wire_call *call)
{
    struct address address;
    int n = 0;
    for (const char *at = call->addresses; address_next(&at, &address);) {
        n++;
    }
    return n;
}

/* Of several addresses the one that answered last: it is asked first. */
static _Thread_local char favourite[ADDRESS_TEXT_SIZE];

void wire_prefer(const char *address)
{
    snprintf(favourite, sizeof favourite, "%s", address);
}

/* In the order in which they are asked; mem_free is the caller's. */
static struct address *in_turn(const struct wire_call *call, int n)
{
    struct address *list = mem_zalloc(((size_t)n + 1) * sizeof *list);
    const char *at = call->addresses;
    for (int i = 0; i < n && address_next(&at, &list[i]); i++) {
        if (strcmp(list[i].text, favourite) == 0) {
            struct address first = list[i];
            memmove(list + 1, list, (size_t)i * sizeof *list);
            list[0] = first;
        }
    }
    return list;
}

/* Each has its share of the time. One that does not greet soon has the rest of
 * its share when the others have failed. */
static bool call_each(const struct wire_call *call, int timeout_ms,
                      const void *request, struct arena *arena, void *response,
                      void **frame, char *why, size_t why_size)
{
    int n = count_addresses(call), n_late = 0;
    int share_ms = n > 0 ? timeout_ms / n : 0;
    if (n > 0 && call_kept(call, cli_now_ms() + share_ms, request, arena,
                           response, frame)) {
        return true;
    }
    struct address *list = in_turn(call, n);
    const struct address *answered = NULL;
    bool greets = n > 1 && share_ms > 2 * GREETING_MS;
    for (int i = 0; i < n && answered == NULL; i++) {
        int64_t now = cli_now_ms();
        if (call_one(call, &list[i], greets ? now + GREETING_MS : 0,
                     now + share_ms, request, arena, response, frame, why,
                     why_size)) {
            answered = &list[i];
        } else if (greets && cli_now_ms() - now > GREETING_MS / 2 &&
                   cli_now_ms() - now < 2 * GREETING_MS) {
            list[n_late++] = list[i];
        }
    }
    for (int i = 0; i < n_late && answered == NULL; i++) {
        if (call_one(call, &list[i], 0, cli_now_ms() + share_ms - GREETING_MS,
                     request, arena, response, frame, why, why_size)) {
            answered = &list[i];
        }
    }
    if (answered != NULL && n > 1) {
        memcpy(favourite, answered->text, sizeof favourite);
    }
    mem_free(list);
    return answered != NULL;
}

bool wire_call(const struct wire_call *call, const void *request,
               struct arena *arena, void *response, void **frame, char *why,
               size_t why_size)
{
    const struct timespec pause = {0, AGAIN_MS * 1000000L};
    int64_t end_ms = cli_now_ms() + call->timeout_ms;
    int left = call->timeout_ms;
    struct wire_call timed = *call;
    timed.end_ms = end_ms;
    *frame = NULL;
    snprintf(why, why_size, "no broker address is known");
    while (!call_each(&timed, left, request, arena, response, frame, why,
                      why_size)) {
        left = left_ms(end_ms - AGAIN_MS);
        if (!call->patient || left == 1 || is_spent(call)) {
            return false;
        }
        nanosleep(&pause, NULL);
    }
    return true;
}
