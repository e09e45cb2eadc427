#include "raft/membership/members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec/le.h"
#include "raft/group/group_impl.h"

#define HEAD 9         /* bytes for the version and the number of servers */
#define ADDRESS_MAX 40 /* "REPLICA@NODE" with NUL */
#define ENCODING 1     /* the version of libraft's encoding */

_Static_assert(MEMBER_LEARNER == RAFT_STANDBY && MEMBER_VOTER == RAFT_VOTER &&
                   MEMBER_SPARE == RAFT_SPARE,
               "roles are libraft's");

/* ---- encoding ------------------------------------------------------------ */

static size_t address_write(char *out, replica_id id, node_id node)
{
    unsigned long long number = id;

    return 1 + (size_t)(node < 0 ? snprintf(out, ADDRESS_MAX, "%llu", number)
                                 : snprintf(out, ADDRESS_MAX, "%llu@%d", number,
                                            (int)node));
}

/* Encodes a configuration as libraft does, but with the padding zeroed, so that
 * all replicas hold the same bytes. */
static uint8_t *encode(const struct raft_member *list, int n, uint32_t *size)
{
    uint8_t *data = mem_zalloc(HEAD + (size_t)n * (8 + ADDRESS_MAX + 1) + 8);
    size_t at = HEAD;

    ASSERT(n >= 0 && n <= GROUP_MEMBERS_MAX);
    data[0] = ENCODING;
    le_put64(data + 1, (uint64_t)n);
    for (int i = 0; i < n; i++) {
        le_put64(data + at, list[i].id);
        at += 8;
        at += address_write((char *)data + at, list[i].id, list[i].node);
        data[at++] = (uint8_t)list[i].role;
    }
    *size = (uint32_t)((at + 7) & ~(size_t)7);
    return data;
}

uint8_t *members_genesis(const struct group_creation *creation, uint32_t *size)
{
    struct raft_member list[GROUP_REPLICAS_MAX];

    for (int i = 0; i < creation->n_replicas; i++)
        list[i] =
            (struct raft_member){creation->replicas[i].id, -1, MEMBER_VOTER};
    return encode(list, creation->n_replicas, size);
}

uint8_t *members_alone(const struct raft_member *self, uint32_t *size)
{
    return encode(self, 1, size);
}

/* Parses the node id in an address into *node, which is -1 if the address has
 * no node id. Returns false unless the address is the canonical form for
 * replica `id`. */
static bool address_read(const char *address, uint64_t id, node_id *node)
{
    char same[ADDRESS_MAX];
    const char *sign = strchr(address, '@');
    long number = sign == NULL ? -1 : strtol(sign + 1, NULL, 10);

    if (number > INT32_MAX || (sign != NULL && number < 0))
        return false;
    *node = (node_id)number;
    address_write(same, id, *node);
    return strcmp(same, address) == 0;
}

static bool decode_server(const uint8_t *data, size_t size, size_t *at,
                          struct raft_configuration *out)
{
    const char *address;
    uint64_t id;
    const uint8_t *end;
    node_id node;

    if (size - *at < 8)
        return false;
    id = le_get64(data + *at);
    *at += 8;
    address = (const char *)data + *at;
    end = memchr(address, 0, size - *at);
    if (end == NULL)
        return false;
    *at = (size_t)(end - data) + 1;
    if (*at >= size || data[*at] > MEMBER_SPARE || id == 0 ||
        !address_read(address, id, &node))
        return false;
    return raft_configuration_add(out, id, address, data[(*at)++]) == 0;
}

bool members_is_nobody(const uint8_t *data, size_t size)
{
    return size >= HEAD && data[0] == ENCODING && le_get64(data + 1) == 0;
}

bool members_decode(const uint8_t *data, size_t size,
                    struct raft_configuration *out)
{
    size_t at = HEAD;
    uint64_t n;

    raft_configuration_init(out);
    if (size < HEAD || data[0] != ENCODING)
        return false;
    n = le_get64(data + 1);
    if (n > GROUP_MEMBERS_MAX)
        return false;
    for (uint64_t i = 0; i < n; i++) {
        if (!decode_server(data, size, &at, out)) {
            raft_configuration_close(out);
            raft_configuration_init(out);
            return false;
        }
    }
    return true;
}

/* ---- the list ------------------------------------------------------------ */

const struct raft_member *members_find(const struct group *g, replica_id id)
{
    int rank = members_rank(g, id);

    return rank < g->members.n ? &g->members.list[rank] : NULL;
}

int members_rank(const struct group *g, replica_id id)
{
    int i = 0;

    while (i < g->members.n && g->members.list[i].id != id)
        i++;
    return i;
}

node_id group_node_of(const struct group *g, replica_id id)
{
    const struct raft_member *m = members_find(g, id);

    if (m != NULL && m->node >= 0)
        return m->node;
    for (int i = 0; i < GROUP_GUESTS_MAX; i++)
        if (g->members.guests[i].id == id && id != 0)
            return g->members.guests[i].node;
    return -1;
}

bool members_only_self_votes(const struct group *g)
{
    int voters = 0;
    const struct raft_member *self = members_find(g, g->creation.self);

    for (int i = 0; i < g->members.n; i++)
        voters += g->members.list[i].role == MEMBER_VOTER;
    return self != NULL && self->role == MEMBER_VOTER && voters == 1;
}

bool members_is_alone(const struct group *g)
{
    return members_only_self_votes(g) || (g->n_peers == 0 && g->members.n > 0);
}

/* Returns the replica's broker from the creation record, or -1. Used for
 * addresses that have no node id. */
static node_id created_on(const struct group *g, replica_id id)
{
    for (int i = 0; i < g->creation.n_replicas; i++)
        if (g->creation.replicas[i].id == id)
            return g->creation.replicas[i].node;
    return -1;
}

static struct raft_member *list_read(const struct group *g, const uint8_t *data,
                                     size_t size, int *n)
{
    struct raft_configuration c;
    struct raft_member *list;

    if (!members_decode(data, size, &c))
        UNREACHABLE("a configuration is validated before it enters the log");
    list = mem_zalloc((c.n + 1) * sizeof *list);
    *n = (int)c.n;
    for (unsigned i = 0; i < c.n; i++) {
        list[i].id = c.servers[i].id;
        list[i].role = (enum member_role)c.servers[i].role;
        if (!address_read(c.servers[i].address, list[i].id, &list[i].node))
            UNREACHABLE("the address was validated when it was decoded");
        if (list[i].node < 0)
            list[i].node = created_on(g, list[i].id);
    }
    raft_configuration_close(&c);
    return list;
}

int members_read(const struct group *g, const struct group_config *config,
                 struct raft_member out[GROUP_MEMBERS_MAX])
{
    int n;
    struct raft_member *list = list_read(g, config->data, config->size, &n);

    memcpy(out, list, (size_t)n * sizeof *out);
    mem_free(list);
    return n;
}

uint8_t *members_for_core(const struct group *g, const uint8_t *data,
                          uint32_t *size)
{
    int n;
    struct raft_member *list = list_read(g, data, *size, &n);
    uint8_t *out = encode(list, n, size);

    mem_free(list);
    return out;
}

void members_configuration(const struct raft_member *list, int n,
                           struct raft_configuration *out)
{
    char address[ADDRESS_MAX];

    raft_configuration_init(out);
    for (int i = 0; i < n; i++) {
        address_write(address, list[i].id, list[i].node);
        if (raft_configuration_add(out, list[i].id, address,
                                   (int)list[i].role) != 0)
            UNREACHABLE("a configuration has no duplicate members");
    }
}

bool members_are_in_core(const struct group *g, replica_id any_role)
{
    const struct raft_configuration *c = &g->raft.configuration;

    if (c->n != (unsigned)g->members.n)
        return false;
    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].id != g->members.list[i].id ||
            (c->servers[i].role != (int)g->members.list[i].role &&
             c->servers[i].id != any_role))
            return false;
    return true;
}

void members_to_core(struct group *g)
{
    struct raft *r = &g->raft;

    ASSERT(r->state == RAFT_FOLLOWER && !guard_role_is_flipped(&g->guard));
    if (members_are_in_core(g, 0))
        return;
    raft_configuration_close(&r->configuration);
    members_configuration(g->members.list, g->members.n, &r->configuration);
}

void members_peer_init(const struct group *g, struct group_peer *peer)
{
    *peer = (struct group_peer){
        .id = peer->id,
        .node = peer->node,
        .unvoted = peer->unvoted,
        .in_sync = in_sync_new_peer(group_last(g), group_now(g)),
        .catchup = catchup_new_peer(group_now(g)),
    };
}

/* Marks the peers that the newest configuration demotes. */
static void peers_unvoted(struct group *g)
{
    struct group_config before;
    struct raft_member list[GROUP_MEMBERS_MAX];
    int n;

    for (int i = 0; i < g->n_peers; i++)
        g->peers[i].unvoted = 0;
    /* Mark no peer if the newest configuration entry is already flushed to
     * segments. */
    if (g->members.index <= g->config.index)
        return;
    group_config_at(g, g->members.index - 1, &before);
    n = members_read(g, &before, list);
    for (int i = 0; i < n; i++) {
        struct group_peer *peer = group_peer(g, list[i].id);

        if (peer != NULL && list[i].role == MEMBER_VOTER &&
            members_find(g, peer->id)->role != MEMBER_VOTER)
            peer->unvoted = g->members.index;
    }
}

static void peers_follow(struct group *g)
{
    struct group_peer *peers =
        mem_zalloc((size_t)(g->members.n + 1) * sizeof *peers);
    uint64_t lagging = 0;
    int n = 0;

    for (int i = 0; i < g->members.n; i++) {
        const struct raft_member *m = &g->members.list[i];
        const struct group_peer *known = group_peer(g, m->id);

        if (m->id == g->creation.self)
            continue;
        peers[n].id = m->id;
        if (known == NULL)
            members_peer_init(g, &peers[n]);
        else
            peers[n] = *known;
        if (known != NULL &&
            (in_sync_lagging(&g->in_sync) >> (known - g->peers) & 1) != 0)
            lagging |= (uint64_t)1 << n;
        peers[n++].node = m->node;
    }
    in_sync_renumber(g, lagging);
    mem_free(g->peers);
    g->peers = peers;
    g->n_peers = n;
    peers_unvoted(g);
}

void members_follow(struct group *g)
{
    struct raft_members *m = &g->members;
    struct raft_member *had = m->list;
    struct group_config newest;
    int n_had = m->n;

    group_config_at(g, UINT64_MAX, &newest);
    if (had != NULL && newest.index == m->index && newest.term == m->term)
        return;
    m->list = list_read(g, newest.data, newest.size, &m->n);
    m->index = newest.index;
    m->term = newest.term;
    peers_follow(g);
    member_change_follow(g, had, had != NULL ? n_had : 0);
    mem_free(had);
}

void members_learn(struct group *g, replica_id id, node_id node)
{
    int rank = members_rank(g, id);
    struct group_peer *peer = group_peer(g, id);

    ASSERT(node >= 0 && id != g->creation.self);
    if (rank == g->members.n) {
        g->members.guests[g->members.next_guest++ % GROUP_GUESTS_MAX] =
            (struct group_replica){id, node};
        return;
    }
    ASSERT(g->members.list[rank].node < 0 && peer != NULL);
    g->members.list[rank].node = peer->node = node;
}

void members_free(struct group *g)
{
    mem_free(g->members.list);
    mem_free(g->peers);
}
