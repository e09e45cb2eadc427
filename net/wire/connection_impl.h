/* Private to net/connection*.c. */
#ifndef NET_WIRE_CONNECTION_IMPL_H
#define NET_WIRE_CONNECTION_IMPL_H

#include "broker/broker.h"
#include "metadata/security/roles.h"
#include "net/limits.h"
#include "net/quota/throttle.h"
#include "net/wire/connection.h"
#include "net/wire/inner.h"
#include "net/wire/input_age.h"
#include "net/wire/produce_window.h"
#include "net/wire/stats.h"

enum slot_state {
    SLOT_WAITING,  /* read, not begun */
    SLOT_BEGUN,    /* with its handler */
    SLOT_ANSWERED, /* `out` is to be written */
    SLOT_SILENT,   /* nothing is to be written */
    SLOT_CLOSING,  /* when it is its turn the connection is closed: `why` */
};

/* What a connection waits for. */
enum want {
    WANT_READ,      /* memory to read to */
    WANT_ANSWER,    /* memory of answers */
    WANT_READ_TURN, /* the next iteration, to read more */
    WANT_TURN,      /* the iteration's work budget is spent */
};

/* One request from its frame to the end of its answer's writing. */
struct slot {
    struct request rq;
    struct connection *c;
    struct slot *prev, *next; /* in order of arrival */
    enum slot_state state;
    const char *why;
    bool hurried;         /* a Fetch that must not wait */
    uint64_t task_shards; /* a bit for each shard that it has sent a task to */
    uint8_t *frame;
    size_t charged;    /* bytes counted for it, */
    size_t decoded;    /* of them, what its handler took until now */
    size_t parked;     /* and what counts among connections.parked, */
    size_t building;   /* connections.building */
    size_t answer;     /* and connections.answers */
    uint64_t read_ns;  /* when it was there */
    uint64_t position; /* the connection's `position` by then */
    uint64_t begun_ms, answered_ms;
    uint64_t pipelined_bytes, pipelined_ns; /* its part of c->pipeline */
    struct produce_ticket produce;          /* of a Produce that has begun */
    struct wire_writer out;
    struct iovec *iov; /* pieces of `out`, when they need several writes */
    int n_iov, n_sent;
    /* response_memory.c */
    size_t gathered;                        /* its part of gathering.gathered */
    size_t gather_more;                     /* it is about to add this */
    struct slot *paused_prev, *paused_next; /* NULL unless it is paused */
    uint64_t paused_ms;
    void (*resume)(void *arg);
    void *resume_arg;
    struct env_timer resume_timer;
};

struct connection {
    struct connections *all;
    struct connection *prev, *next;
    struct connection *starved_prev, *starved_next;
    struct env_stream *stream; /* NULL: an inner connection */
    struct {
        const struct inner_ops *ops; /* NULL once its owner has let go */
        void *arg;
        char *listener;
        const char *why; /* a request has closed it */
    } inner;
    struct admission_place *place;
    struct request_client client;
    char *principal; /* its bytes; NULL: it is nobody */
    char *groups;    /* the bytes of client.groups */
    struct role_cache roles;
    uint64_t active_ms; /* last byte in or out */
    struct {            /* the silence since active_ms, for is_stuck */
        uint64_t since_ms;
        uint32_t resent; /* by TCP, when the silence was noticed */
        bool checked, resends;
    } silence;

    /* the frame being read */
    uint8_t head[4];
    size_t n_head;
    uint8_t *frame; /* NULL: between frames */
    size_t frame_size, frame_have, frame_room;
    bool direct;          /* bytes are being read straight into it */
    uint64_t progress_ms; /* when LIMIT_FRAME_PROGRESS of it had come again */
    size_t progress_have;

    struct slot *slots;   /* in order, answers not yet handed to a write */
    struct slot *waiting; /* first of them not begun */
    struct slot *sent;    /* their answers are being written */
    unsigned n_slots;     /* in `slots` and `sent` */
    unsigned n_begun;     /* of these, with a handler */
    size_t out_bytes;     /* of answers not yet written */
    uint64_t taken_bytes; /* of answers, up to now */
    struct env_write write;
    bool writing;
    /* when LIMIT_FRAME_PROGRESS of the answers had been taken again, and how
     * much was left then */
    uint64_t output_ms;
    size_t unsent;
    struct env_deferred turn;
    bool turn_pending;

    bool paused; /* at a bound of its own: not read */
    bool muted;  /* its client has to wait: nothing of it is read or begun */
    uint64_t muted_until_ms;
    struct env_timer unmute;
    struct pipeline_quotas pipeline;
    struct produce_window produce_window;
    bool starved;    /* waits for memory: not read */
    uint64_t ticket; /* its number among those that waited */
    enum want want;  /* what it waits for */
    size_t want_bytes;
    uint64_t position;           /* bytes parsed so far */
    struct input_age *input_age; /* NULL unless a producer is held back */
    bool doomed;                 /* nothing more is read */
    bool no_more;                /* nothing more is begun */
    bool ended;                  /* the stream is being closed */
    bool ending;                 /* ... right now */
    bool stream_gone;
    bool has_share_fetch; /* it may own share sessions */
};

/* The large responses of a shard; private to response_memory.c, except
 * `paused`. */
struct gathering {
    size_t gathered;       /* of the budget; the gatherer uses none of it */
    struct slot *gatherer; /* has response.memory.bytes */
    struct slot *paused;   /* wait to build their responses, oldest first */
    struct gathering_queue *queue, own_queue;
    bool has_ticket;
    unsigned ticket;
    struct env_timer poll; /* runs while it has a ticket and no gatherer */
};

struct connections {
    struct connections_options options;
    struct env *env;
    struct connection *list;
    unsigned n;
    struct net_stats *numbers;
    uint64_t n_adopted; /* ever */
    size_t memory;
    size_t answers;             /* of it, answers not yet written */
    size_t building;            /* handlers whose responses may be long */
    size_t parked;              /* and requests that wait for their group */
    uint64_t parked_tell_ms;    /* not before: that there are too many */
    struct connection *starved; /* in order of waiting */
    unsigned n_short;           /* of them, for memory */
    uint64_t tickets;           /* given out */
    uint64_t woken_before;      /* tickets before it are being woken */
    bool may_begin_one;         /* the waiting requests have had their turn */
    struct connection *holder;  /* may read its frame to the end beyond the
                                 * limit, so that somebody gets on */
    unsigned n_producing;       /* Produce requests with their handler */
    size_t producing;  /* their decoded bytes, which `memory` includes */
    size_t read_bytes; /* since next_turn last fired */
    struct gathering gathering;
    /* By index, the shards that its requests have sent tasks to. */
    const struct env *task_envs[BROKER_SHARDS_MAX];
    struct env_deferred wake;
    struct env_timer next_turn;
    struct env_timer tick;
    struct env_timer stop_timer;
    struct env_deferred finish;
    void (*closed)(void *arg);
    void *closed_arg;
    bool stopping;
    uint64_t log_from_ms;
    unsigned log_lines, log_left_out;
    uint8_t piece[LIMIT_READ_PIECE];
};

/* inner.c */
/* Reports the end to the owner of an inner connection, if it has one. */
void inner_report_end(struct connection *c);

/* connection.c */
/* One without a stream yet. NULL: the shard is stopping or has too many. */
struct connection *connection_new(struct connections *all,
                                  const char *listener);
/* Closes now; requests with handlers are abandoned. Twice is fine. */
void connection_end(struct connection *c);
/* Lets go of the memory when nothing refers to it any more. */
void connection_maybe_free(struct connection *c);
/* Whether the first request of `c` that waits may be begun, as far as answers
 * go that others have to take, or that were made in this turn of the loop;
 * else `c` waits. */
bool connection_may_answer(struct connection *c);
/* So many bytes of an answer were made. */
void connections_answered(struct connections *all, size_t size);
void connections_produce_ended(struct connections *all, size_t decoded);
void connections_return_answer(struct connections *all, size_t size);
void connections_return_building(struct connections *all, size_t size);
/* Whether its response is about as long as the request. */
bool request_is_answered_shortly(const struct request *rq);
/* Reads again when a bound of the connection's own held it up. */
void connection_maybe_resume(struct connection *c);
/* Reads and begins nothing for so long, but for the rest of the frame that it
 * is in the middle of, whose memory others may need. */
void connection_mute(struct connection *c, uint32_t ms);
/* One line about a client's mistake, with the request if it has to do with
 * one (else NULL); bounded in rate. */
void connection_complain(struct connection *c, const struct request *rq,
                         const char *why);

/* response_memory.c */
void gathering_init(struct connections *all);
void gathering_close(struct connections *all);
/* Enforces the deadlines; about once a second. */
void gathering_tick(struct connections *all);
/* Whether the slot uses response.memory.bytes instead of the shard's memory. */
bool gathering_is_exempt(const struct slot *s);
/* Implements request_may_gather. */
bool gathering_may_continue(struct request *rq, size_t more,
                            void (*resume)(void *arg), void *arg);
/* Resumes the paused requests that may continue, or whose connection ended. */
void gathering_resume(struct connections *all);
/* The response is encoded, and the slot holds only so many bytes. */
void gathering_keep(struct slot *s, size_t bytes);
/* The slot is in no list any more, and about to be freed. */
void gathering_end(struct slot *s);

/* connection_invariants.c */
void connection_check(const struct connection *c);

/* connection_out.c */
/* A whole frame of `size` bytes (owned from here on, `charged` for). */
void connection_add_request(struct connection *c, uint8_t *frame, size_t size,
                            size_t charged);
/* Closes when everything before it is answered. */
void connection_add_close(struct connection *c, const char *why);
void connection_begin_requests(struct connection *c);
/* Counts what the handler has allocated, and `more` bytes in advance. */
void slot_charge(struct slot *s, size_t more);
void connection_turn_soon(struct connection *c);
void connection_turn(struct env_deferred *d);
/* Drops what nobody waits for any more; the stream is closed. */
void connection_drop_requests(struct connection *c);

#endif
