/* The requests of commands. client/request.h routes and retries them;
 * these functions wait for the result and report errors. Main thread only. */
#ifndef TOOLS_CLIENT_REQUEST_H
#define TOOLS_CLIENT_REQUEST_H

#include "base/feature_level.h"
#include "base/kafka_error.h"
#include "client/request.h"
#include "schema/apis.h"
#include "tools/client/client.h"

struct client_request {
    const struct cli *cli;
    const char *address;          /* NULL or client_addresses: any broker */
    const struct wire_str *group; /* if set, to this group's coordinator */
    int timeout_ms;               /* 0: what is left of --wait */
    int16_t api;
    int version;
    bool or_older; /* allows an older version if the broker lacks `version` */
    bool patient;  /* retries until the timeout */
    bool session;  /* keeps a connection of its own to the broker */
};
/* The response's memory is added to `arena`. If `arena` is NULL, the response
 * is valid only until the next request. False: there is no response.
 * A broker that lacks a named API gets its old form (legacy/legacy.h). */
bool client_request(const struct client_request *call, const void *request,
                    struct arena *arena, void *response);
/* The two halves of client_request, so that several requests can be in flight.
 * The request must live until the second, which needs an arena. */
struct client_pending *client_request_begin(const struct client_request *call,
                                            const void *request);
bool client_request_end(struct client_pending *pending, struct arena *arena,
                        void *response);
/* For the latest request: client_why says why it failed, and
 * client_lost_response whether an attempt without a response may have taken
 * effect. */
const char *client_why(void);
bool client_lost_response(void);
/* Whether a broker has responded to the command, but another request got no
 * response. */
bool client_missed_response(void);
/* The Kafka error for the latest request, if that request got no response. */
int16_t client_error(void);
/* The timeout of one attempt: a third of --wait, because a hung broker may use
 * up two attempts before its successor gets the request. */
int client_attempt_ms(const struct cli *cli);
/* The timeout of a request that only serves a warning. It leaves most of --wait
 * to the command's own work. */
int client_lookup_ms(const struct cli *cli);
/* A string of a response as a C string; null becomes "". */
char *client_text(struct arena *arena, struct wire_str text);
/* Pauses before a retry or the next poll. Returns false once --wait has
 * expired. */
bool client_pause(const struct cli *cli);

/* The functions below print an error and set *status if they return false. */
/* Whether any broker responds. It checks once per command. */
bool client_meet(const struct cli *cli, int *status);
/* Sends a metadata change. Checks for a quorum first, and reports an error if
 * the outcome is unknown. */
bool client_change(const struct client_request *call, const void *request,
                   struct arena *arena, void *response, int *status);
/* Sends a read or a change to any broker. `failed` begins the error ("The ACLs
 * could not be listed"). Initializes `arena`, which the caller always frees.
 * `arena` may be NULL, as in client_request. */
bool admin_call(const struct cli *cli, int16_t api, int version,
                const char *failed, const void *request, struct arena *arena,
                void *response, int *status);

struct coordinator_call {
    enum kafka_key_type kind;
    const char *name;
    int16_t api;
    int version;
    bool or_older;
    const void *request;
    void *response;
    struct arena *arena;                       /* as in client_request */
    int16_t (*error_of)(const void *response); /* optional */
    /* The results of the call. */
    int16_t error;
    int32_t node; /* the coordinator */
};
/* Sends the request to the coordinator, retrying until --wait expires. On
 * failure, returns false with call->error set. */
bool coordinator_send(const struct cli *cli, struct coordinator_call *call);
/* Makes one attempt, and leaves part of --wait for a fallback or a retry. */
bool coordinator_try(const struct cli *cli, struct coordinator_call *call);

/* Whether the responding broker predates this feature level, and so would close
 * the connection on that level's requests. Prints nothing. */
bool admin_broker_predates(const struct cli *cli, enum level level);
/* The broker's error message without its final period, or a default for the
 * code. */
struct wire_str admin_reason(int16_t code, struct wire_str message);
/* The reason for a denial, with the permission that `api` needs. -1 stands for
 * the latest request that was denied. Valid until the next call. */
struct wire_str admin_denial(int16_t api, int16_t code,
                             struct wire_str message);
/* Prints the broker's error, and returns EXIT_FAILED. */
int admin_rejected(const struct cli *cli, const char *failed, int16_t code,
                   struct wire_str message);
/* The exit status for the response to an operation on the cluster, such as a
 * drain. Prints a rejection as admin_rejected does, but returns EXIT_REFUSED.
 */
int operation_status(const struct cli *cli, const char *failed, int16_t code,
                     struct wire_str message);
/* Reports that a change timed out after it was sent. `subject` names the object
 * of the change ("topic orders"), or is NULL. Returns EXIT_TIMED_OUT. */
int change_timed_out(const struct cli *cli, const char *subject);
/* Reports a failed change with client_fail, or with change_timed_out after a
 * timeout. */
int change_fail(const struct cli *cli, int16_t error, const char *subject,
                const char *what, struct wire_str message);

#endif
