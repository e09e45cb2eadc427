/* What the files of the transport share. The declarations at the end are
 * grouped by the file that defines them. */
#ifndef RAFT_PEER_TRANSPORT_IMPL_H
#define RAFT_PEER_TRANSPORT_IMPL_H

#include "raft/peer/peer_conn.h"

#include "base/hash.h"
#include "base/limits.h"
#include "base/mem.h"
#include "raft/peer/round_trip.h"
#include <utlist.h>
#include <stdatomic.h>

#define STALE_MS 5000 /* a connection on which nothing comes */

/* Dialling: idle -> waiting (backoff) -> dialling (connect and hello) -> up. */
enum link_state { LINK_IDLE, LINK_WAITING, LINK_DIALLING, LINK_UP };

struct rpc_waiting;

/* Our own connection to a peer, one for each lane. */
struct link {
    struct peer *peer;
    enum peer_lane lane;
    enum link_state state;
    struct peer_conn *conn; /* when dialling or up */
    struct env_timer timer; /* backoff; limit of dialling */
    uint32_t backoff_ms;    /* of the next attempt; 0: at once */
    uint32_t extension_ms;  /* more time for an attempt that has connected */
    bool extended;          /* this attempt has been given that time */
    bool ping_sent;         /* and not answered */
    uint64_t pinged_ms;     /* when */
    uint64_t up_ms;         /* when it was last up */
    uint64_t sent, sent_ms; /* bytes sent, when that last grew */
    uint64_t incarnation;   /* of the newest accepted hello; 0: none */
    uint64_t alive_ns;      /* when the newest answered ping was sent */
    uint64_t contested_ns;  /* a held hello waits for this ping; 0: none */
    bool tls;               /* what it is, or was, dialled with */
    bool plain_next;        /* TLS has just failed, and need not be */
    bool metadata_only;     /* dialled as a dedicated controller */
    bool logging_in;
    uint32_t resent; /* by TCP, when a ping was last slow */
    struct peer_login login;
    struct rpc_waiting *calls;
};

/* A connection that was dialled by a peer. */
struct incoming {
    UT_hash_handle hh; /* in transport.incoming, by serial */
    struct transport *t;
    uint64_t serial;
    struct peer_conn *conn;
    struct peer *peer; /* NULL before its hello */
    char host[48];     /* its address, as a number */
    enum peer_lane lane;
    uint32_t shard; /* of the peer */
    uint64_t since_ms;
    uint32_t pending;        /* requests not yet answered */
    uint32_t forwarded;      /* of these, RPC_CLIENT_REQUEST */
    uint64_t incarnation;    /* of the peer */
    struct peer_hello *held; /* not answered yet (transport_duplicate.c) */
    uint64_t held_ns;
    struct { /* link_sample.c */
        uint64_t heard_ms;
        uint32_t n_silent;
    } sample;
    bool metadata_only; /* it has only the controllers' protection */
    struct peer_login login;
};

struct peer {
    UT_hash_handle hh;        /* in transport.known, by node */
    struct peer *prev, *next; /* in transport.peers */
    struct transport *t;
    node_id node;                /* -1: a seed not known yet */
    char address[LIMIT_ADDRESS]; /* dialled */
    char spare[LIMIT_ADDRESS];   /* dialled when that fails, and the other way
                                  * round; "": no other is known */
    bool spare_first; /* it is newer than the connection that there is */
    char told_address[LIMIT_ADDRESS];
    bool told;     /* by transport_set_peer */
    bool unwanted; /* by transport_forget_peer, though it may be a seed */
    struct link links[LANE_COUNT];
    unsigned n_incoming;   /* connections it dialled, main lane */
    uint32_t n_shards;     /* of the peer; 0: not known */
    struct uuid directory; /* of who answered us last */
    struct levels levels;  /* that it supports, by its newest hello */
    uint64_t heard_ms;     /* newest sign of life */
    uint64_t incoming_ms;  /* main lane: when it was last there */
    struct {               /* by its Raft messages */
        uint64_t incarnation, progress;
        bool untold; /* to the owner */
    } seen;
    bool up;
    bool probe;  /* transport_probe */
    bool absent; /* the last dial was refused, by its host or by the broker */
    bool is_controller; /* a guess, until its hello arrives */
    bool foreign;       /* its newest answer named another cluster */
    bool refused;       /* `why` is its own: it answered no */
    char why[PEER_WHY_SIZE + LIMIT_ADDRESS];
    uint64_t logged_ms; /* when `why` was last logged; 0: never */
    struct round_trip round_trip;
    struct transport_peer_stats stats;
    struct { /* checksum_failures.c */
        uint64_t count, log_after_ms;
    } corrupt;
    struct { /* link_sample.c */
        uint64_t bytes, sent;
        uint32_t loss_ms;
    } sample;
};

struct seed {
    struct seed *prev, *next;
    char address[LIMIT_ADDRESS];
    node_id node;      /* -1: not known */
    struct peer *peer; /* while not known */
};

/* peer_up or peer_down, to be told at the end of the turn. */
struct peer_event {
    struct peer_event *prev, *next;
    node_id node;
    bool up;
};

struct rpc_server {
    rpc_handler handler;
    void *arg;
};

/* A line about TLS that was logged. */
#define TRANSPORT_COMPLAINTS 8
struct complaint {
    uint32_t crc;
    uint64_t ms; /* 0: none */
};

struct transport {
    struct env *env;
    struct transport_options options;
    const struct transport_ops *ops;
    void *arg;
    char address[LIMIT_ADDRESS];
    struct uuid cluster;
    struct levels levels; /* that this broker supports */
    unsigned level;       /* the cluster's */
    uint64_t incarnation; /* the same on all shards */
    char duplicate_witness[LIMIT_ADDRESS];
    struct transport *const *shards;
    unsigned n_shards; /* of `shards` */
    struct env_listener *listener;
    struct env_tls *tls;   /* NULL: everything is in plain text */
    struct peer_keys keys; /* shard 0 */
    struct complaint complaints[TRANSPORT_COMPLAINTS];

    struct peer *known; /* hash by node */
    struct peer *peers; /* all, in the order they were made */
    unsigned n_peers;
    struct seed *seeds;
    struct incoming *incoming;   /* hash by serial */
    struct accepting *accepting; /* transport_tls.c: handshakes under way */
    uint64_t next_serial;

    struct env_timer tick;
    uint64_t ticked_ms; /* when the timer last fired */
    uint64_t awake_ms;  /* since when this process has run without a stall */
    struct peer_event *events;

    transport_raft_handler raft_handler;
    void *raft_arg;
    atomic_size_t posted_bytes; /* Raft messages on their way to other shards */

    struct rpc_server servers[RPC_KIND_COUNT];
    struct rpc_waiting *waiting;  /* hash by id */
    struct rpc_waiting *done;     /* to be called back */
    struct rpc_request *requests; /* being served here */
    struct rpc_request *local;    /* of ourselves, to be served */
    uint64_t next_call;
    struct env_deferred deferred;
    bool deferring, freed;
};

/* transport_peer.c */
struct peer *peer_find(const struct transport *t, node_id node);
struct peer *peer_new(struct transport *t, node_id node, const char *address);
/* It is said to be there: dialled at once when it is not connected, else when
 * the connection is lost. */
void peer_learn_address(struct peer *peer, const char *address);
/* The same on every shard of this broker. */
void peer_tell_address(struct peer *peer, const char *address);
void peer_free(struct peer *peer);
struct seed *seed_find(const struct transport *t, const char *address);
void peers_tick(struct transport *t);
void peers_tell(struct transport *t);
void peers_free(struct transport *t);
void peer_lose(struct peer *peer, const char *why);
void peer_check_up(struct peer *peer);

/* transport_hello.c */
void hello_of_self(const struct transport *t, enum peer_lane lane,
                   struct peer_hello *out);
void hello_for_peer(const struct peer *peer, enum peer_lane lane,
                    struct peer_hello *out);
void hello_send(struct peer_conn *conn, enum peer_kind kind,
                const struct peer_hello *hello);
bool hello_is_self(const struct transport *t, const struct peer_hello *hello);
bool clusters_differ(const struct transport *t, const struct peer_hello *hello);
void level_rejection(const struct transport *t, node_id node,
                     struct levels theirs, char *why, size_t why_size);
/* Whether we talk to who says this; `expected`: who it should be, or -1. */
enum err hello_judge(const struct transport *t, const struct peer_hello *hello,
                     node_id expected, char *why, size_t why_size);

/* transport_dial.c */
void link_close(struct link *link, const char *why);
/* It lives: no need to wait for the end of a long backoff. */
void peer_hurry(struct peer *peer);
/* Another process claims to be this peer. It gives up after DIAL_MS, which may
 * be before the next regular ping. */
void link_contest(struct link *link);
void link_dial_later(struct link *link);
void link_timer(struct env_timer *timer);
/* Dials there from now on. */
void peer_move(struct peer *peer, const char *address);
void link_tick(struct link *link, uint64_t now);
/* The cluster rose while it was connected. */
void links_reject(struct peer *peer, const char *why);

/* transport_accept.c */
void incoming_accept(void *arg, struct env_stream *stream);
void incoming_close(struct incoming *in, bool flush);
/* Adopting a connection can close others, so each search starts again. */
void incoming_resume_held(struct transport *t);
void incoming_tick(struct transport *t, uint64_t now);

/* link_sample.c */
void link_sample_pong(struct link *link, uint32_t round_trip_ms);

/* transport_duplicate.c */
enum claim {
    CLAIM_FREE,      /* no other process is connected as that broker */
    CLAIM_CONTESTED, /* one is, but it may have died */
    CLAIM_DUPLICATE, /* one has answered a ping sent after the hello arrived */
};
/* Judges a hello that arrived at `arrived_ns`. */
enum claim claim_judge(const struct transport *t,
                       const struct peer_hello *hello, uint64_t arrived_ns);
/* The refusal that a duplicate of `node` receives, and the test for it. */
void duplicate_rejection(node_id node, char *why, size_t why_size);
bool is_duplicate_rejection(const char *why);

/* transport_progress.c */
uint64_t progress_own(const struct transport *t);
/* A Raft message on this connection reported it. */
void progress_note(struct incoming *in, uint64_t progress);
void progress_send(struct peer *peer);
/* As transport_check_seen, for a hello or the response to one. */
void progress_check_hello(const struct transport *t,
                          const struct peer_hello *hello, bool metadata_only);

/* transport_security.c */
/* Chooses the protection of a link that is about to be dialled. */
void security_dial(struct link *link);
/* The peer answered, but not with an accepted hello: it may be of the other
 * class. */
void security_dial_failed(struct link *link);
/* Checks the certificate and begins the login, if there is one. */
bool security_link_opened(struct link *link, char *why, size_t why_size);
/* A frame while link->logging_in. NULL, or why the login has failed. */
const char *security_link_login(struct link *link,
                                const struct peer_frame *frame,
                                const uint8_t *body);
/* False: the login has failed, and the response says so. */
bool security_incoming_login(struct incoming *in,
                             const struct peer_frame *frame,
                             const uint8_t *body);
/* Whether the connection is protected well enough for the sender of this hello.
 * Sets hello->metadata_only. */
bool security_judge(const struct incoming *in, struct peer_hello *hello,
                    char *why, size_t why_size);
/* Whether anybody could be at the other end of such a connection, although
 * brokers must authenticate. */
bool security_is_anonymous(const struct transport *t, bool metadata_only);
/* Whether this node has a connection with the brokers' protection. */
bool security_is_connected_broker(const struct transport *t, node_id node);
/* Whether a `metadata_only` connection must drop this Raft message. Logs it. */
bool security_drops_raft(struct peer *peer, const uint8_t *body, size_t size);
/* Whether a `metadata_only` connection may carry this request. */
bool security_is_metadata(unsigned code, const uint8_t *body, size_t size);

/* transport_tls.c */
void tls_begin(struct transport *t);
void tls_end(struct transport *t);
/* An accepted stream shakes hands, then `shaken` gets it; or it is closed, and
 * why is logged. */
void tls_accept(struct transport *t, struct env_stream *stream,
                void (*shaken)(struct transport *t, struct env_stream *stream));
/* Whether who sends this hello may be that broker. False with a sentence. */
bool tls_judge(struct transport *t, const struct env_stream *stream,
               const struct peer_hello *hello, char *why, size_t why_size);
/* Logs that who is there is refused. */
/* The address of the other side, without the port, which is another each time.
 */
void transport_host_of(const char *address, char host[LIMIT_ADDRESS]);
void tls_complain_of(struct transport *t, const struct env_stream *stream,
                     const char *why);
/* Logs it, but not the same again and again, nor many. `who`: an address. */
void tls_complain(struct transport *t, const char *what, const char *who,
                  const char *why);

/* transport.c */
void peer_stats(const struct peer *peer, struct transport_peer_stats *out);
/* A Raft frame arrived on this shard. */
void raft_received(struct transport *t, node_id from, const uint8_t *body,
                   size_t size);

/* transport_rpc.c */
void rpc_request_received(struct incoming *in, const struct peer_frame *frame,
                          const uint8_t *body);
void rpc_response_received(struct link *link, const struct peer_frame *frame,
                           const uint8_t *body);
/* The connection of the link is gone: its calls fail with ERR_UNREACHABLE. */
void rpc_link_lost(struct link *link);
/* At the end of a turn: local requests, callbacks. */
void rpc_deferred(struct transport *t);
void rpc_free(struct transport *t);
/* The calls' part of transport_check_invariants. */
void rpc_check(const struct transport *t);
void transport_defer(struct transport *t);

/* transport_invariants.c */
/* What is true of a transport at the end of a turn. */
void transport_check_invariants(const struct transport *t);

#endif
