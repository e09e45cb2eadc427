#include "net/usage/topic_clients.h"

#include <sys/param.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/hash.h"

/* A client's key is its four names, each preceded by its length. */
#define KEY_MAX (4 * (1 + LIMIT_USAGE_NAME))
/* A rate is the mean over the current window and the one before. */
#define RATE_WINDOW_MS 10000
/* The order of rows by age has this precision. */
#define AGE_STEP_MS 1000
/* A row this recent is not folded to make space for another of its user. More
 * active rows than fit would otherwise replace each other on every request. */
#define ACTIVE_MS 60000
#define EVICTIONS_PER_SEARCH 64
#define CANDIDATES_MAX 256
#define N_RECENT 64

struct topic {
    struct topic_use use; /* must be first */
    bool gone;
    UT_hash_handle hh;
};

struct user {
    struct row *named, *folded; /* the least recently active first */
    unsigned n_rows, n_clients;
    UT_hash_handle hh;
    char name[];
};

/* The groups in a token, which clients share. The key is a name list. */
struct groups {
    unsigned refs;
    UT_hash_handle hh;
    char names[];
};

struct client {
    struct user *user;
    struct groups *groups; /* NULL: it has none, or they are not recorded */
    unsigned refs;         /* its rows, and the table's pointers to it */
    bool folded, has_groups;
    UT_hash_handle hh;
    uint8_t key[];
};

struct row_key {
    struct uuid topic;
    struct client *client;
    uint64_t role;
};

struct row {
    struct row_key key;
    struct topic *topic;
    struct client_use total;
    int64_t seen_ms, queued_ms;
    int64_t window_ms, window_bytes, earlier_bytes;
    int64_t flags_since_ms;
    int recent_flags; /* those of total.flags that were seen since then */
    struct row *prev, *next;
    UT_hash_handle hh;
};

struct topic_clients {
    struct topic *topics;
    struct user *users;
    struct client *clients;
    struct groups *groups;
    struct row *rows;
    size_t bytes;                    /* of users, clients and rows */
    size_t group_bytes;              /* of `bytes` */
    struct client *recent[N_RECENT]; /* by connection */
    struct client *selected;         /* one of `recent` */
    struct client *selected_folded;  /* of the same user; NULL until needed */
    /* Clients name their topics in the same order each time, so the row that
     * was added after the last one used is tried first. May be NULL. */
    struct row *expected;
    int64_t now_ms, dropped_ms;
    struct user *largest; /* NULL: it must be searched for */
    unsigned evictions_left;
    void (*on_due)(void *arg, const struct uuid *topic); /* may be NULL */
    void *on_due_arg;
};

const char *client_role_name(enum client_role role)
{
    static const char *const names[] = {
        [ROLE_WRITES] = "writes", [ROLE_READS] = "reads",
        [ROLE_DENIED] = "denied", [ROLE_BACKUP] = "backup",
        [ROLE_LINK] = "link",     [ROLE_CONSOLE] = "console"};
    return names[role];
}

/* ---- topics -------------------------------------------------------------- */
const struct topic_use *topic_clients_find(const struct topic_clients *table,
                                           const struct uuid *id)
{
    struct topic *topic = NULL;
    HASH_FIND(hh, table->topics, id, sizeof *id, topic);
    return topic != NULL ? &topic->use : NULL;
}

struct topic_use *topic_clients_topic(struct topic_clients *table,
                                      const struct uuid *id)
{
    struct topic *topic = NULL;
    HASH_FIND(hh, table->topics, id, sizeof *id, topic);
    if (topic == NULL) {
        topic = mem_zalloc(sizeof *topic);
        topic->use = (struct topic_use){*id, USAGE_NEVER, -1, USAGE_NEVER};
        HASH_ADD(hh, table->topics, use.id, sizeof *id, topic);
    }
    return &topic->use;
}

void topic_clients_each_topic(const struct topic_clients *table,
                              void (*each)(void *arg,
                                           const struct topic_use *topic),
                              void *arg)
{
    for (const struct topic *t = table->topics; t != NULL; t = t->hh.next) {
        each(arg, &t->use);
    }
}

void topic_clients_on_due(struct topic_clients *table,
                          void (*on_due)(void *arg, const struct uuid *topic),
                          void *arg)
{
    table->on_due = on_due;
    table->on_due_arg = arg;
}

static void note_use(const struct topic_clients *table, struct topic_use *use)
{
    use->used_ms = table->now_ms;
    if (use->used_ms >= use->due_ms && table->on_due != NULL) {
        use->due_ms = INT64_MAX;
        table->on_due(table->on_due_arg, &use->id);
    }
}

/* ---- clients and users --------------------------------------------------- */
static size_t put_name(uint8_t *to, struct wire_str name)
{
    size_t n = (size_t)MAX(0, MIN(name.n, LIMIT_USAGE_NAME));
    to[0] = (uint8_t)n;
    if (n > 0) {
        memcpy(to + 1, name.p, n);
    }
    return 1 + n;
}

static struct wire_str take_name(const uint8_t **at)
{
    struct wire_str name = {(const char *)*at + 1, **at};
    *at += 1 + name.n;
    return name;
}

static struct user *hold_user(struct topic_clients *table, const uint8_t *name,
                              size_t size)
{
    struct user *user = NULL;
    HASH_FIND(hh, table->users, name, size, user);
    if (user == NULL) {
        user = mem_zalloc(sizeof *user + size);
        memcpy(user->name, name, size);
        HASH_ADD_KEYPTR(hh, table->users, user->name, size, user);
        table->bytes += sizeof *user + size;
    }
    user->n_clients++;
    return user;
}

static struct client *hold_client(struct topic_clients *table,
                                  const uint8_t *key, size_t size)
{
    struct client *client = NULL;
    HASH_FIND(hh, table->clients, key, size, client);
    if (client == NULL) {
        client = mem_zalloc(sizeof *client + size);
        memcpy(client->key, key, size);
        client->user = hold_user(table, key, 1 + (size_t)key[0]);
        HASH_ADD_KEYPTR(hh, table->clients, client->key, size, client);
        table->bytes += sizeof *client + size;
    }
    client->refs++;
    return client;
}

static size_t make_key(uint8_t *key, struct usage_client client,
                       struct wire_str library)
{
    size_t size = put_name(key, client.user);
    size += put_name(key + size, client.client_id);
    size += put_name(key + size, client.host);
    return size + put_name(key + size, library);
}

static struct client *hold_folded(struct topic_clients *table,
                                  const struct client *of)
{
    uint8_t key[KEY_MAX];
    const uint8_t *at = of->key;
    const struct usage_client names = {take_name(&at), WIRE_STR(CLIENT_FOLDED),
                                       WIRE_STR(CLIENT_FOLDED)};
    struct client *client =
        hold_client(table, key, make_key(key, names, WIRE_NULL_STR));
    client->folded = true;
    client->has_groups |= of->has_groups;
    return client;
}

static void release_groups(struct topic_clients *table, struct client *client)
{
    struct groups *groups = client->groups;
    client->groups = NULL;
    if (groups != NULL && --groups->refs == 0) {
        table->bytes -= sizeof *groups + groups->hh.keylen;
        table->group_bytes -= sizeof *groups + groups->hh.keylen;
        HASH_DEL(table->groups, groups);
        mem_free(groups);
    }
}

/* Accepts NULL. */
static void release_client(struct topic_clients *table, struct client *client)
{
    if (client == NULL || --client->refs > 0) {
        return;
    }
    struct user *user = client->user;
    table->bytes -= sizeof *client + client->hh.keylen;
    release_groups(table, client);
    HASH_DEL(table->clients, client);
    mem_free(client);
    if (--user->n_clients == 0) {
        ASSERT(user->n_rows == 0);
        table->largest = table->largest == user ? NULL : table->largest;
        table->bytes -= sizeof *user + user->hh.keylen;
        HASH_DEL(table->users, user);
        mem_free(user);
    }
}

static inline bool next_name_is(const uint8_t **at, struct wire_str name)
{
    struct wire_str own = take_name(at);
    return own.n == MAX(0, MIN(name.n, LIMIT_USAGE_NAME)) &&
           (own.n == 0 || memcmp(own.p, name.p, (size_t)own.n) == 0);
}

void topic_clients_select(struct topic_clients *table, uint64_t connection,
                          struct usage_client client, struct wire_str library,
                          int64_t now_ms)
{
    struct client **recent = &table->recent[connection % N_RECENT];
    const uint8_t *at = *recent != NULL ? (*recent)->key : NULL;
    if (at == NULL || !next_name_is(&at, client.user) ||
        !next_name_is(&at, client.client_id) ||
        !next_name_is(&at, client.host) || !next_name_is(&at, library)) {
        uint8_t key[KEY_MAX];
        struct client *previous = *recent;
        *recent = hold_client(table, key, make_key(key, client, library));
        release_client(table, previous);
    }
    if (table->selected_folded != NULL) {
        release_client(table, table->selected_folded);
        table->selected_folded = NULL;
    }
    table->selected = *recent;
    table->now_ms = now_ms;
}

static struct name_list groups_of(const struct client *client)
{
    const struct groups *groups = client->groups;
    return groups != NULL ? (struct name_list){groups->names, groups->hh.keylen}
                          : (struct name_list){0};
}

/* Returns NULL if there is no space for them. */
static struct groups *hold_groups(struct topic_clients *table,
                                  struct name_list names)
{
    struct groups *groups = NULL;
    const size_t size = sizeof *groups + names.size;
    HASH_FIND(hh, table->groups, names.p, names.size, groups);
    if (groups == NULL && table->group_bytes + size <= LIMIT_GROUPS_BYTES) {
        groups = mem_zalloc(size);
        memcpy(groups->names, names.p, names.size);
        HASH_ADD_KEYPTR(hh, table->groups, groups->names, names.size, groups);
        table->group_bytes += size;
        table->bytes += size;
    }
    if (groups != NULL) {
        groups->refs++;
    }
    return groups;
}

void topic_clients_set_groups(struct topic_clients *table,
                              struct name_list groups)
{
    struct client *client = table->selected;
    client->has_groups = groups.size > 0;
    if (name_list_equal(groups, groups_of(client))) {
        return;
    }
    release_groups(table, client);
    if (groups.size > 0 && groups.size <= LIMIT_TOKEN_GROUPS_BYTES) {
        client->groups = hold_groups(table, groups);
    }
}

/* ---- rows ---------------------------------------------------------------- */
/* Topic ids are random, so mixing a few words is enough. */
static unsigned hash_of(const struct row_key *key)
{
    uint64_t words[2];
    memcpy(words, &key->topic, sizeof words);
    uint64_t sum = words[0] ^ words[1] ^ key->client->hh.hashv ^ key->role;
    return (unsigned)((sum ^ sum >> 32) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
}

static inline struct row *find_row(const struct topic_clients *table,
                                   const struct row_key *key)
{
    struct row *row = NULL;
    unsigned hash = hash_of(key);
    HASH_FIND_BYHASHVALUE(hh, table->rows, key, sizeof *key, hash, row);
    return row;
}

static struct row **queue_of(const struct client *client)
{
    return client->folded ? &client->user->folded : &client->user->named;
}

static struct row *insert_row(struct topic_clients *table,
                              const struct row_key *key)
{
    struct row *row = mem_zalloc(sizeof *row);
    struct user *user = key->client->user;
    unsigned hash = hash_of(key);
    row->key = *key;
    row->topic = (struct topic *)topic_clients_topic(table, &key->topic);
    row->seen_ms = USAGE_NEVER;
    row->queued_ms = row->window_ms = row->flags_since_ms = table->now_ms;
    HASH_ADD_BYHASHVALUE(hh, table->rows, key, sizeof *key, hash, row);
    DL_APPEND(*queue_of(key->client), row);
    key->client->refs++;
    user->n_rows++;
    table->bytes += sizeof *row;
    if (table->largest != NULL && user->n_rows > table->largest->n_rows) {
        table->largest = user;
    }
    return row;
}

static void remove_row(struct topic_clients *table, struct row *row)
{
    struct client *client = row->key.client;
    table->expected = NULL;
    HASH_DEL(table->rows, row);
    DL_DELETE(*queue_of(client), row);
    mem_free(row);
    table->bytes -= sizeof *row;
    client->user->n_rows--;
    release_client(table, client);
}

static void fold_row(struct topic_clients *table, struct row *row)
{
    struct row_key key = row->key;
    key.client = hold_folded(table, row->key.client);
    struct row *sum = find_row(table, &key);
    sum = sum != NULL ? sum : insert_row(table, &key);
    sum->total.bytes += row->total.bytes;
    sum->total.records += row->total.records;
    sum->total.flags |= row->total.flags;
    sum->seen_ms = MAX(sum->seen_ms, row->seen_ms);
    remove_row(table, row);
    release_client(table, key.client);
}

/* A search visits every user, so its result serves several evictions. */
static struct user *largest_user(struct topic_clients *table)
{
    if (table->largest == NULL || table->evictions_left == 0 ||
        table->largest->n_rows == 0) {
        table->largest = table->users;
        for (struct user *u = table->users; u != NULL; u = u->hh.next) {
            if (u->n_rows > table->largest->n_rows) {
                table->largest = u;
            }
        }
        table->evictions_left =
            MIN(EVICTIONS_PER_SEARCH, 1 + table->largest->n_rows / 2);
    }
    return table->largest;
}

static bool is_full(const struct topic_clients *table)
{
    return table->bytes >= LIMIT_TOPIC_CLIENTS_BYTES;
}

/* Prefers an old row with the newcomer's topic and role. Without logins all
 * clients are one user, and a flood should not displace those of other topics.
 */
static struct row *row_to_fold(const struct user *user,
                               const struct row_key *newcomer)
{
    struct row *row = user->named;
    for (int i = 0; row != NULL && i < CANDIDATES_MAX; i++, row = row->next) {
        if (row->key.role == newcomer->role &&
            uuid_equal(&row->key.topic, &newcomer->topic)) {
            return row;
        }
    }
    return user->named;
}

static void make_space(struct topic_clients *table,
                       const struct row_key *newcomer)
{
    while (is_full(table)) {
        struct user *user = largest_user(table);
        ASSERT(user->n_rows > 0);
        table->evictions_left--;
        if (user->named != NULL) {
            fold_row(table, row_to_fold(user, newcomer));
        } else {
            table->dropped_ms = MAX(table->dropped_ms, user->folded->seen_ms);
            remove_row(table, user->folded);
        }
    }
}

/* The row that counts a client which has none for this topic and role. */
static struct row *admit(struct topic_clients *table, struct row_key key)
{
    const struct user *user = key.client->user;
    if (is_full(table) && user == largest_user(table) &&
        (user->named == NULL ||
         table->now_ms - user->named->seen_ms < ACTIVE_MS)) {
        if (table->selected_folded == NULL) {
            table->selected_folded = hold_folded(table, key.client);
        }
        key.client = table->selected_folded;
        struct row *row = find_row(table, &key);
        if (row != NULL) {
            return row;
        }
    }
    make_space(table, &key);
    /* Making space may have added this very row, if it is a folded one. */
    struct row *row = find_row(table, &key);
    return row != NULL ? row : insert_row(table, &key);
}

static void advance_window(struct row *row, int64_t now_ms)
{
    int64_t n = (now_ms - row->window_ms) / RATE_WINDOW_MS;
    if (n > 0) {
        row->earlier_bytes = n == 1 ? row->window_bytes : 0;
        row->window_bytes = 0;
        row->window_ms += n * RATE_WINDOW_MS;
    }
}

/* Processes with the same client id and host share a row, so one request must
 * not clear the flags of another. */
static void add_flags(struct row *row, int flags, int64_t now_ms)
{
    int64_t n = (now_ms - row->flags_since_ms) / CLIENT_FLAGS_VALID_MS;
    if (n > 0) {
        row->total.flags = n == 1 ? row->recent_flags : 0;
        row->recent_flags = 0;
        row->flags_since_ms += n * CLIENT_FLAGS_VALID_MS;
    }
    row->recent_flags |= flags;
    row->total.flags |= flags;
}

void topic_clients_begin_use(struct topic_clients *table,
                             const struct uuid *topic, int64_t now_ms)
{
    table->now_ms = now_ms;
    note_use(table, topic_clients_topic(table, topic));
}

void topic_clients_add(struct topic_clients *table, const struct uuid *topic,
                       enum client_role role, struct client_use use)
{
    const struct row_key key = {*topic, table->selected, role};
    struct row *row = table->expected;
    if (row == NULL || memcmp(&row->key, &key, sizeof key) != 0) {
        row = find_row(table, &key);
        row = row != NULL ? row : admit(table, key);
    }
    table->expected = row->hh.next;
    __builtin_prefetch(table->expected);
    if (table->now_ms - row->queued_ms >= AGE_STEP_MS) {
        row->queued_ms = table->now_ms;
        DL_DELETE(*queue_of(row->key.client), row);
        DL_APPEND(*queue_of(row->key.client), row);
        advance_window(row, table->now_ms);
    }
    row->seen_ms = table->now_ms;
    row->window_bytes += use.bytes;
    row->total.bytes += use.bytes;
    row->total.records += use.records;
    if (use.flags != CLIENT_SAME_FLAGS) {
        add_flags(row, use.flags, table->now_ms);
    }
    if (role <= ROLE_READS) {
        note_use(table, &row->topic->use);
    }
}

void topic_clients_each_row(const struct topic_clients *table, int64_t now_ms,
                            void (*each)(void *arg,
                                         const struct client_row *row),
                            void *arg)
{
    for (const struct row *r = table->rows; r != NULL; r = r->hh.next) {
        struct row now = *r;
        advance_window(&now, now_ms);
        const uint8_t *at = r->key.client->key;
        struct client_row out = {
            .topic = &r->key.topic,
            .role = (enum client_role)r->key.role,
            .total = r->total,
            .bytes_per_second = (now.earlier_bytes + now.window_bytes) * 1000 /
                                (RATE_WINDOW_MS + now_ms - now.window_ms),
            .idle_ms = now_ms - r->seen_ms};
        out.client.user = take_name(&at);
        out.client.client_id = take_name(&at);
        out.client.host = take_name(&at);
        out.library = take_name(&at);
        out.groups = groups_of(r->key.client);
        out.groups_are_known =
            !r->key.client->has_groups || out.groups.size > 0;
        each(arg, &out);
    }
}

/* ---- the table ----------------------------------------------------------- */
void topic_clients_prune(struct topic_clients *table,
                         bool (*exists)(const void *arg, const struct uuid *id),
                         const void *arg)
{
    struct topic *topic, *next_topic;
    struct row *row, *next_row;
    bool any = false;
    for (topic = table->topics; topic != NULL; topic = topic->hh.next) {
        topic->gone = !exists(arg, &topic->use.id);
        any = any || topic->gone;
    }
    if (!any) {
        return;
    }
    HASH_ITER(hh, table->rows, row, next_row)
    {
        if (row->topic->gone) {
            remove_row(table, row);
        }
    }
    HASH_ITER(hh, table->topics, topic, next_topic)
    {
        if (topic->gone) {
            HASH_DEL(table->topics, topic);
            mem_free(topic);
        }
    }
}

struct topic_clients *topic_clients_new(void)
{
    struct topic_clients *table = mem_zalloc(sizeof *table);
    table->dropped_ms = USAGE_NEVER;
    return table;
}

static bool never(const void *arg, const struct uuid *id)
{
    (void)arg;
    (void)id;
    return false;
}

void topic_clients_free(struct topic_clients *table)
{
    topic_clients_prune(table, never, NULL);
    for (int i = 0; i < N_RECENT; i++) {
        release_client(table, table->recent[i]);
    }
    release_client(table, table->selected_folded);
    ASSERT(table->bytes == 0 && table->users == NULL);
    mem_free(table);
}

int64_t topic_clients_dropped_ms(const struct topic_clients *table)
{
    return table->dropped_ms;
}

size_t topic_clients_bytes(const struct topic_clients *table)
{
    return table->bytes;
}
