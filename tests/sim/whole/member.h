/* State shared by consumer group members of both protocols. */
#ifndef TESTS_SIM_WHOLE_MEMBER_H
#define TESTS_SIM_WHOLE_MEMBER_H

#include "tests/sim/whole/impl.h"

#define ID_MAX 120

enum member_state {
    MEMBER_JOINS,
    MEMBER_SYNCS,
    MEMBER_ASKS, /* fetching the group's offsets */
    MEMBER_READS,
    MEMBER_AWAY, /* gone or silent until member.back_ns */
};

struct member {
    struct consumer *consumer;
    struct client *client; /* the consumer's client */
    struct client coord;   /* connections to coordinators */
    int at, group;
    bool is_static;
    enum group_protocol protocol;
    char group_id[16], instance[16], id[ID_MAX];
    int64_t incarnations; /* member ids requested so far */
    enum member_state state;
    bool asking;        /* a request is in flight */
    bool late;          /* send a commit with the previous generation */
    int coordinator;    /* broker; -1: not known */
    int32_t generation; /* the generation, or the member epoch */
    uint32_t session_ms, rebalance_ms;
    uint64_t back_ns, beat_ns, commit_ns, mood_ns;
    /* as leader: the number of the assignment to send; 0: none */
    uint64_t plan;
    struct group_plan planned;
    int64_t keys[GROUPS_MAX * GROUP_CONSUMERS_MAX * 8];
    char ids[GROUPS_MAX * GROUP_CONSUMERS_MAX * 8][ID_MAX];
    int n_ids;
    bool mine[PARTS_MAX];
    int64_t committed[PARTS_MAX];
    struct env_timer timer;
    struct {                         /* state for PROTOCOL_CONSUMER */
        bool assigned[PARTS_MAX];    /* as the coordinator last reported */
        bool tells_all, tells_owned; /* what the next heartbeat includes */
        /* a heartbeat of this id got no response, and may arrive late */
        bool lost;
        int told_by; /* the broker of the last successful response; -1: none */
        /* The epoch since which each partition is certainly assigned; 0: not
         * assigned. */
        int32_t since[PARTS_MAX];
    } beat;
};

/* ---- member.c ------------------------------------------------------------ */
struct wire_str member_instance(const struct member *m);
int64_t member_key(const struct member *m);
void member_rejoin(struct member *m, bool forget_id);
bool member_take_error(struct member *m, enum kafka_error e);
bool member_responded(struct member *m, const struct answer *a);
void member_request(struct member *m, int16_t api, const void *q, answer_cb cb);
/* Commits the member's offsets. Returns false if there is nothing to commit. */
bool member_commit(struct member *m);
/* Called when the member's leave request completes. */
void member_left(void *arg, const struct answer *a);

/* ---- member_classic.c ---------------------------------------------------- */
void classic_member_join(struct member *m);
void classic_member_sync(struct member *m);
void classic_member_beat(struct member *m);
void classic_member_leave(struct member *m);

/* ---- member_consumer.c --------------------------------------------------- */
void consumer_member_join(struct member *m);
void consumer_member_beat(struct member *m);
void consumer_member_leave(struct member *m);
/* Whether the coordinator knows that the member has owned the partition since
 * `epoch`. */
bool consumer_member_had(const struct member *m, int part, int32_t epoch);

#endif
