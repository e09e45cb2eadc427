/* The body of RPC_CLIENT_REQUEST, which is sent only to brokers that support
 * LEVEL_ROUTING. Pure. The types are those of the Kafka protocol:
 *
 *   i8 kind, i64 incarnation, i64 connection, i64 generation
 *   with ENVELOPE_REQUEST: i64 sequence, i8 flags (1: hurried), i8 view,
 *   bytes principal, string host, string listener, string library if the view
 *   has the bit 0x80, bytes groups (a name_list) if the flags have the bit 2,
 *   and then the Kafka request without its size
 *
 * The status of the response to an ENVELOPE_REQUEST is:
 *   ERR_OK            the body is the Kafka response with its size, or empty
 *   ERR_BUSY          not executed: there is no memory for it now
 *   ERR_OUT_OF_ORDER  not executed: its sequence is not the next one
 *   ERR_NOT_READY     not executed: the broker is starting or stopping
 *   ERR_CLOSED        its handler has closed the connection
 *   any other         the outcome is unknown */
#ifndef NET_ROUTE_ENVELOPE_H
#define NET_ROUTE_ENVELOPE_H

#include "base/feature_level.h"
#include "config/listeners.h"
#include "net/wire/request.h"

/* From this feature level on, all brokers can read the library. */
#define ENVELOPE_LIBRARY_LEVEL LEVEL_TXN_ADDITIONS

enum envelope_kind {
    ENVELOPE_REQUEST,
    ENVELOPE_HURRY, /* makes waiting fetches respond now */
    ENVELOPE_CLOSE, /* abandons the client's pending requests */
    ENVELOPE_KINDS
};

struct envelope {
    enum envelope_kind kind;
    /* These identify the forwarding broker's process and its client
     * connection. */
    uint64_t incarnation, connection;
    uint64_t generation; /* rises when a channel starts again */
    uint64_t sequence;   /* from 0 in each generation */
    bool hurried;
    /* client.groups replaces the groups that the channel has sent before. Only
     * for brokers that support LEVEL_ACL_ROLES. */
    bool has_groups;
    struct request_client client; /* its names and its view */
    /* Storage for the client's listener name after envelope_read. */
    char listener[CONFIG_LISTENER_NAME_MAX];
};

void envelope_write(struct wire_writer *w, const struct envelope *e);
/* Parses the envelope, and leaves the reader at the Kafka request. Returns
 * false if the envelope is malformed. */
bool envelope_read(struct wire_reader *r, struct envelope *e);

/* Writes the header of a Kafka request. */
void envelope_begin_request(struct wire_writer *w, const struct codec_api *api,
                            int16_t version, struct wire_str client_id);
/* Decodes a Kafka response that begins with its size. The result points into
 * the frame and the arena. Returns NULL if the response is malformed or too
 * large. */
void *envelope_read_response(const struct codec_api *api, int16_t version,
                             const uint8_t *frame, size_t size,
                             struct arena *arena);

#endif
