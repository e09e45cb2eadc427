/* One REST request, as a route sees it: authenticated, with its body parsed.
 * Everything runs on the shard of the connection, except `run` of rest_work.
 *
 * A route is a chain of steps. Each step starts an operation that names the
 * next step, or ends the call with a response. Invariants:
 * - No step runs after the call has ended or its client has gone, so a route
 *   needs no code for either case. Use the arena, or rest_on_free.
 * - The call is freed after the current step and all its operations are over.
 * - Only the first response counts; later ones are ignored. */
#ifndef HTTP_CALL_CALL_H
#define HTTP_CALL_CALL_H

#include "base/kafka_error.h"
#include "base/json/out.h"
#include "base/name_list.h"
#include "http/server/request.h"

struct broker_shard;
struct rest_call;
typedef void (*rest_step)(struct rest_call *call);

/* ---- routes -------------------------------------------------------------- */
enum rest_route_flags {
    REST_PUBLIC = 1, /* no authentication, and so no Kafka requests */
    /* The body's size limit is http.request.max.bytes instead of
     * LIMIT_REST_BODY. The route processes the body inside rest_work. */
    REST_LARGE_BODY = 2,
    REST_STREAMED_BODY = 4, /* the route calls rest_body_more */
    /* Rejects query parameters, so that a guess such as ?dry_run does not
     * delete anything. */
    REST_NO_QUERY = 8,
};
struct rest_route {
    /* A GET route also serves HEAD, and must change nothing. */
    const char *method;
    /* "{name}" matches one segment, and a final "{name...}" all the rest. */
    const char *path;
    rest_step handle;
    unsigned flags;
};
struct rest_error {
    enum http_status status;
    enum kafka_error kafka; /* the underlying Kafka error, or KAFKA_NONE */
    const char *message;
};
/* A set of routes with common conventions. http/routes.c lists all sets. */
struct rest_api {
    const struct rest_route *routes; /* ends with an all-zero row */
    const char *content_type;        /* NULL: application/json */
    /* The Content-Type that a 415 response recommends; NULL:
     * application/json. */
    const char *request_type;
    /* A client that is no browser may leave out the Content-Type. */
    bool accepts_untyped_body;
    /* A prefix that the API's paths may have, or NULL. */
    const char *optional_prefix;
    /* Writes an error's body to call->out, and may change its status. NULL:
     * {"error": NAME, "message": ...}. */
    void (*write_error)(struct rest_call *call, struct rest_error *error);
};

struct rest_call {
    struct broker_shard *shard;
    struct arena arena;
    struct http_request request;
    /* The prefix that was removed from request.path, or "". */
    const char *path_prefix;
    /* The user name without "User:"; NULL on a public route. */
    const char *user;
    struct name_list groups; /* of its token or session; in the arena */
    bool tls;                /* the connection is encrypted */
    /* The request body, of type application/json or any "+json" type. */
    struct buffer body;
    struct json_in json; /* the parsed body; absent if empty or streamed */
    bool body_ended;     /* the whole body has arrived; see rest_body_more */
    struct json_out out; /* the response */
    const char *content_type; /* the response's type; the route may change it */
    void *state;              /* for the route's own use */
    /* If `list` is set, rest_fail's messages start with "LIST[INDEX]: ". */
    struct {
        const char *list;
        int32_t index;
    } item;
};

/* Allocates `n` zeroed elements that live as long as the call. */
#define REST_NEW(call, type, n) \
    ((type *)arena_array(&(call)->arena, (size_t)(n), sizeof(type)))
/* Registers `cleanup` to run when the call is freed. Cleanups run in reverse
 * order of registration. */
void rest_on_free(struct rest_call *call, void (*cleanup)(void *arg),
                  void *arg);

/* ---- input --------------------------------------------------------------- */
/* Return a path or query parameter, decoded and NUL-terminated, or null (n ==
 * -1) if it is absent. */
struct wire_str rest_path(struct rest_call *call, const char *name);
struct wire_str rest_query(struct rest_call *call, const char *name);
/* A key of the broker's configuration; "" if it is not set. */
const char *rest_setting(const struct rest_call *call, const char *key);
/* Whether the Accept header names this media type explicitly. */
bool rest_accepts(const struct rest_call *call, const char *type);

/* The functions below read a query parameter or a JSON field. They leave `out`
 * unchanged if an optional value is absent or null. For an invalid value, they
 * end the call with status 400 and return false. */
enum rest_need { REST_OPTIONAL, REST_REQUIRED };
bool rest_query_int(struct rest_call *call, const char *name, int64_t min,
                    int64_t max, int64_t *out);
/* Reads a query parameter that must be one of `choices`, such as "auto|base64".
 * Sets *out to the index of the choice. */
bool rest_query_choice(struct rest_call *call, const char *name,
                       const char *choices, int *out);
/* Checks that every query parameter is listed in `names`, such as "a|b". */
bool rest_query_is(struct rest_call *call, const char *names);
bool rest_field(struct rest_call *call, struct json_in object, const char *name,
                enum rest_need need, enum json_in_type type,
                struct json_in *out);
bool rest_field_int(struct rest_call *call, struct json_in object,
                    const char *name, enum rest_need need, int64_t min,
                    int64_t max, int64_t *out);
/* The string must have at most 32767 bytes, as in the Kafka protocol, and no
 * NUL. */
bool rest_field_str(struct rest_call *call, struct json_in object,
                    const char *name, enum rest_need need,
                    struct wire_str *out);
bool rest_check_str(struct rest_call *call, const char *name,
                    struct wire_str value);
bool rest_field_bool(struct rest_call *call, struct json_in object,
                     const char *name, bool *out);
/* Checks that `object` is a JSON object with no members other than `names`, a
 * list such as "a|b". */
bool rest_fields_are(struct rest_call *call, struct json_in object,
                     const char *names);
/* Like rest_fields_are, and also sets values[i] to the member with the i-th
 * name. */
bool rest_fields(struct rest_call *call, struct json_in object,
                 const char *names, struct json_in *values);

/* Lists the members that are repeated or not in `names` in a Warning header.
 * For routes whose clients may send fields that have no effect here. */
void rest_warn_of_fields(struct rest_call *call, struct json_in object,
                         const char *names);

/* Counts `n` records against the shard's memory limit. If they do not fit,
 * fails the call and returns false. */
bool rest_admit_records(struct rest_call *call, int32_t n);
/* The most bytes of a chunked, streamed body that a route may keep buffered. */
size_t rest_body_max(struct rest_call *call);
/* Runs `next` when more bytes were appended to call->body, or body_ended is
 * set. The route removes the bytes it has used with buffer_consume. */
void rest_body_more(struct rest_call *call, rest_step next);
/* Appends the bytes that have already arrived to call->body, unless the body is
 * near its limit. Returns the number of bytes appended. */
size_t rest_body_poll(struct rest_call *call);
/* Fails the call and returns false if the client has closed its side of the
 * connection, and so may have stopped waiting. Call before sending a response
 * that must not be lost. */
bool rest_check_client_waits(struct rest_call *call);

/* ---- responses ----------------------------------------------------------- */
#define REST_JSON "application/json"
/* Adds a response header. Cache-Control and Content-Security-Policy replace
 * the defaults. */
void rest_header(struct rest_call *call, const char *name, const char *value);
/* Ends the call with call->out, after closing its open objects and arrays. For
 * other content, set call->content_type and append to call->out.text. */
void rest_respond(struct rest_call *call, enum http_status status);
void rest_respond_ok(struct rest_call *call);
/* Ends the call with an error, discarding call->out. An event stream gets an
 * "error" event. Any other stream keeps its unsent lines, and gets the error as
 * its last line. Inside rest_work's `run`, the failure takes effect when `run`
 * returns, so rest_field and the other input functions work there too. */
void rest_fail(struct rest_call *call, enum http_status status,
               const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Returns false for KAFKA_NONE. Otherwise ends the call with "Cannot ACTION:
 * REASON", where the reason is `detail` unless that is null or empty. */
bool rest_failed(struct rest_call *call, int16_t code, struct wire_str detail,
                 const char *action, ...) __attribute__((format(printf, 4, 5)));
enum http_status rest_status_of(int16_t code);
/* Returns a sentence that explains a Kafka error and says what to do. */
const char *rest_reason_of(int16_t code);

#define REST_EVENT_STREAM "text/event-stream"
/* Starts a response of unknown length, with status 200. */
void rest_stream_begin(struct rest_call *call, const char *content_type);
/* Sends and empties call->out.text. Runs `next` once the socket has taken it,
 * if the user's credentials are still valid. */
void rest_stream_send(struct rest_call *call, rest_step next);
/* Like rest_stream_send, but sends call->out as the data of a server-sent
 * event. `id` may be NULL. */
void rest_stream_event(struct rest_call *call, const char *event,
                       const char *id, rest_step next);
/* Sends call->out.text and ends the call. */
void rest_stream_end(struct rest_call *call);

/* ---- waiting ------------------------------------------------------------- */
/* Runs the next step after a delay. A call has only one such timer. With 0 ms,
 * it lets the event loop do other work. */
void rest_after(struct rest_call *call, uint64_t ms, rest_step next);
/* Runs `run`, then `next`. If `bytes` exceeds LIMIT_REST_INLINE, `run` is on a
 * worker thread, where it may use the call's fields except `shard`. No other
 * operation may be in flight. */
void rest_work(struct rest_call *call, size_t bytes, rest_step run,
               rest_step next);
/* Keep the call allocated during an asynchronous operation that the route
 * starts itself. If rest_release returns false, the call has ended and the
 * route must stop. */
void rest_hold(struct rest_call *call);
bool rest_release(struct rest_call *call);

#endif
