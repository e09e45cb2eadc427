#include "net/usage/client_merge.h"

#include <sys/param.h>

#include "base/hash.h"
#include "net/usage/client_notes.h"
#include "net/usage/topic_clients.h"

#define N_NAMES 6
#define KEY_MAX (N_NAMES * (1 + LIMIT_USAGE_NAME))

struct merged_client {
    struct describe_topic_usage_response_client row; /* names point to `key` */
    bool listed;
    int n_named; /* of a folded row: the rows that it could have summed */
    UT_hash_handle hh;
    uint8_t key[];
};

/* Returns NULL if the row is missing, and `adds` is false. */
static struct merged_client *find(
    struct client_merge *merge,
    const struct describe_topic_usage_response_client *like, bool adds)
{
    struct describe_topic_usage_response_client row = {
        .topic = like->topic,
        .role = like->role,
        .user = like->user,
        .client_id = like->client_id,
        .host = like->host,
        .library = like->library};
    struct wire_str *names[N_NAMES] = {&row.topic,     &row.role, &row.user,
                                       &row.client_id, &row.host, &row.library};
    uint8_t key[KEY_MAX];
    size_t size = 0;
    for (int i = 0; i < N_NAMES; i++) {
        names[i]->n = MAX(0, MIN(names[i]->n, LIMIT_USAGE_NAME));
        key[size++] = (uint8_t)names[i]->n;
        if (names[i]->n > 0) {
            memcpy(key + size, names[i]->p, (size_t)names[i]->n);
        }
        size += (size_t)names[i]->n;
    }
    struct merged_client *found = NULL;
    HASH_FIND(hh, merge->rows, key, size, found);
    if (found == NULL && adds) {
        found = arena_zalloc(merge->arena, sizeof *found + size);
        const char *at = memcpy(found->key, key, size);
        for (int i = 0; i < N_NAMES; i++) {
            names[i]->p = at + 1;
            at += 1 + names[i]->n;
        }
        found->row = row;
        HASH_ADD_KEYPTR(hh, merge->rows, found->key, size, found);
    }
    return found;
}

static struct merged_client *place_of(
    struct client_merge *merge,
    const struct describe_topic_usage_response_client *row)
{
    struct merged_client *own = find(merge, row, false);
    if (own != NULL) {
        return own;
    }
    struct describe_topic_usage_response_client like = *row;
    like.client_id = like.host = WIRE_STR(CLIENT_FOLDED);
    like.library = WIRE_STR("");
    bool has_space = merge->n_listed < LIMIT_MERGED_ROWS;
    struct merged_client *folded = find(merge, &like, has_space);
    if (!has_space || folded->n_named == LIMIT_MERGED_PER_USER) {
        return folded;
    }
    own = find(merge, row, true);
    folded->n_named += own != folded;
    return own;
}

/* The most recent part of a row has the current groups. */
static void take_groups(struct client_merge *merge,
                        struct describe_topic_usage_response_client *sum,
                        const struct describe_topic_usage_response_client *row)
{
    size_t size = (size_t)MAX(0, row->n_groups) * sizeof *row->groups;
    for (int i = 0; i < row->n_groups; i++) {
        size += (size_t)MAX(0, row->groups[i].n);
    }
    sum->n_groups = 0;
    sum->groups_are_known = row->groups_are_known &&
                            merge->group_bytes + size <= LIMIT_MERGED_GROUPS;
    if (!sum->groups_are_known || size == 0) {
        return;
    }
    merge->group_bytes += size;
    sum->groups =
        arena_array(merge->arena, (size_t)row->n_groups, sizeof *sum->groups);
    for (; sum->n_groups < row->n_groups; sum->n_groups++) {
        const struct wire_str name = row->groups[sum->n_groups];
        sum->groups[sum->n_groups] = wire_str_of(
            arena_printf(merge->arena, "%.*s", (int)MAX(0, name.n), name.p));
    }
}

void client_merge_add(struct client_merge *merge,
                      const struct describe_topic_usage_response_client *row)
{
    struct merged_client *to = place_of(merge, row);
    if (to == NULL) {
        merge->truncated = true;
        return;
    }
    struct describe_topic_usage_response_client *sum = &to->row;
    if (!to->listed || row->idle_ms < sum->idle_ms - CLIENT_FLAGS_VALID_MS) {
        sum->flags = row->flags;
    } else if (row->idle_ms - CLIENT_FLAGS_VALID_MS <= sum->idle_ms) {
        sum->flags |= row->flags;
    }
    if (!to->listed || row->idle_ms < sum->idle_ms) {
        take_groups(merge, sum, row);
    }
    sum->idle_ms = to->listed ? MIN(sum->idle_ms, row->idle_ms) : row->idle_ms;
    sum->super_user = row->super_user;
    sum->bytes += row->bytes;
    sum->records += row->records;
    sum->bytes_per_second += row->bytes_per_second;
    merge->n_listed += !to->listed;
    to->listed = true;
}

void client_merge_finish(struct client_merge *merge,
                         struct describe_topic_usage_response *out)
{
    out->clients = arena_array(merge->arena, (size_t)merge->n_listed,
                               sizeof *out->clients);
    out->n_clients = 0;
    for (struct merged_client *c = merge->rows; c != NULL; c = c->hh.next) {
        struct wire_str notes[CLIENT_NOTES_MAX];
        if (c->listed) {
            c->row.n_notes =
                client_notes(c->row.role, c->row.flags, c->row.library, notes);
            c->row.notes = arena_copy(merge->arena, notes,
                                      (size_t)c->row.n_notes * sizeof *notes);
            out->clients[out->n_clients++] = c->row;
        }
    }
    HASH_CLEAR(hh, merge->rows);
}
