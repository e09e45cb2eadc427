#include "net/api/rest/instance_copies.h"

#include <utlist.h>

#include "base/env/env.h"
#include "base/hash.h"
#include "base/kafka_error.h"

#define EXPIRED_AT_ONCE 1000
#define CHECK_MS 60000

/* An instance's hash key: the group id's length, the group id, and the instance
 * name. */
struct key {
    uint8_t bytes[1 + 2 * LIMIT_INSTANCE_NAME];
    size_t size;
};

struct copy {
    struct owner *owner;
    int64_t version, receipt;
    uint8_t *state;
    size_t state_size;
    size_t charged;
    uint64_t used_ms;
    struct copy *prev, *next;
    UT_hash_handle hh;
    uint8_t key[];
};

/* The consumer instance copies of one user. The struct is freed with the last
 * copy. */
struct owner {
    struct copy *by_key;
    size_t bytes;
    UT_hash_handle hh;
    char name[];
};

struct instance_copies {
    struct owner *owners;
    struct copy *by_age; /* the least recently used first */
    size_t bytes;
    struct env *env; /* NULL: the timer is not running */
    struct env_timer timer;
};

struct instance_copies *instance_copies_new(void)
{
    return mem_zalloc(sizeof(struct instance_copies));
}

static void charge(struct instance_copies *all, struct copy *c, size_t bytes)
{
    all->bytes = all->bytes - c->charged + bytes;
    c->owner->bytes = c->owner->bytes - c->charged + bytes;
    c->charged = bytes;
}

static void drop(struct instance_copies *all, struct copy *c)
{
    struct owner *owner = c->owner;
    charge(all, c, 0);
    HASH_DEL(owner->by_key, c);
    DL_DELETE(all->by_age, c);
    mem_free(c->state);
    mem_free(c);
    if (owner->by_key == NULL) {
        HASH_DEL(all->owners, owner);
        mem_free(owner);
    }
}

void instance_copies_free(struct instance_copies *copies)
{
    instance_copies_stop_expiry(copies);
    while (copies->by_age != NULL) {
        drop(copies, copies->by_age);
    }
    mem_free(copies);
}

static bool is_expired(const struct copy *c, uint64_t now_ms)
{
    return c != NULL && now_ms - c->used_ms >= LIMIT_INSTANCE_IDLE_MS;
}

static void drop_expired(struct instance_copies *all, uint64_t now_ms)
{
    for (int i = 0; i < EXPIRED_AT_ONCE && is_expired(all->by_age, now_ms);
         i++) {
        drop(all, all->by_age);
    }
}

static void on_timer(struct env_timer *timer)
{
    struct instance_copies *all = timer->arg;
    uint64_t now_ms = env_now_ms(all->env);
    drop_expired(all, now_ms);
    env_timer_start(timer, is_expired(all->by_age, now_ms) ? 0 : CHECK_MS);
}

void instance_copies_start_expiry(struct instance_copies *copies,
                                  struct env *env)
{
    copies->env = env;
    env_timer_init(env, &copies->timer, on_timer, copies);
    env_timer_start(&copies->timer, CHECK_MS);
}

void instance_copies_stop_expiry(struct instance_copies *copies)
{
    if (copies->env != NULL) {
        env_timer_stop(&copies->timer);
        copies->env = NULL;
    }
}

static struct owner *find_owner(struct instance_copies *all,
                                struct wire_str user)
{
    struct owner *owner = NULL;
    HASH_FIND(hh, all->owners, user.p, (size_t)user.n, owner);
    return owner;
}

/* Finds a copy that has not expired, and postpones its expiry. */
static struct copy *use(struct instance_copies *all, struct wire_str user,
                        const struct key *key, uint64_t now_ms)
{
    struct owner *owner = find_owner(all, user);
    struct copy *c = NULL;
    if (owner != NULL) {
        HASH_FIND(hh, owner->by_key, key->bytes, key->size, c);
    }
    if (is_expired(c, now_ms)) {
        drop(all, c);
        return NULL;
    }
    if (c != NULL) {
        c->used_ms = now_ms;
        DL_DELETE(all->by_age, c);
        DL_APPEND(all->by_age, c);
    }
    return c;
}

static struct copy *insert(struct instance_copies *all, struct wire_str user,
                           const struct key *key, uint64_t now_ms)
{
    struct owner *owner = find_owner(all, user);
    if (owner == NULL) {
        owner = mem_zalloc(sizeof *owner + (size_t)user.n);
        memcpy(owner->name, user.p, (size_t)user.n);
        HASH_ADD_KEYPTR(hh, all->owners, owner->name, (size_t)user.n, owner);
    }
    struct copy *c = mem_zalloc(sizeof *c + key->size);
    c->owner = owner;
    c->used_ms = now_ms;
    memcpy(c->key, key->bytes, key->size);
    HASH_ADD_KEYPTR(hh, owner->by_key, c->key, key->size, c);
    DL_APPEND(all->by_age, c);
    return c;
}

/* Whether `c` may take `bytes` within the broker's and the user's limit. A new
 * instance may fill only half of each limit, which leaves space for existing
 * instances to grow and to record deliveries. */
static bool fits(const struct instance_copies *all, const struct copy *c,
                 size_t bytes, bool is_new)
{
    size_t divisor = is_new ? 2 : 1;
    return all->bytes - c->charged + bytes <= LIMIT_INSTANCE_BYTES / divisor &&
           c->owner->bytes - c->charged + bytes <=
               LIMIT_INSTANCE_USER_BYTES / divisor;
}

static enum kafka_error change(struct instance_copies *all, struct copy *c,
                               const struct rest_instance_request *request)
{
    bool writes = request->action == INSTANCE_WRITE;
    size_t size = writes ? (size_t)request->state.n : c->state_size;
    size_t bytes = sizeof *c + c->hh.keylen + c->owner->hh.keylen + size;
    if (writes && c->version > request->based_on) {
        return KAFKA_INVALID_UPDATE_VERSION;
    }
    if (!fits(all, c, bytes, writes && request->based_on == 0)) {
        return KAFKA_POLICY_VIOLATION;
    }
    charge(all, c, bytes);
    if (!writes) {
        c->receipt = request->version;
        return KAFKA_NONE;
    }
    mem_free(c->state);
    c->state =
        size == 0 ? NULL : memcpy(mem_alloc(size), request->state.p, size);
    c->state_size = size;
    c->version = request->version;
    return KAFKA_NONE;
}

static bool is_valid(const struct rest_instance_request *r)
{
    return r->group_id.n > 0 && r->group_id.n <= LIMIT_INSTANCE_NAME &&
           r->name.n > 0 && r->name.n <= LIMIT_INSTANCE_NAME &&
           r->state.n <= LIMIT_INSTANCE_STATE && r->version < INT64_MAX &&
           (r->action == INSTANCE_READ || r->action == INSTANCE_RECEIPT ||
            (r->action == INSTANCE_WRITE && r->version > r->based_on));
}

static void make_key(const struct rest_instance_request *r, struct key *key)
{
    key->bytes[0] = (uint8_t)r->group_id.n;
    memcpy(key->bytes + 1, r->group_id.p, (size_t)r->group_id.n);
    memcpy(key->bytes + 1 + r->group_id.n, r->name.p, (size_t)r->name.n);
    key->size = 1 + (size_t)r->group_id.n + (size_t)r->name.n;
}

struct rest_instance_response instance_copies_apply(
    struct instance_copies *copies, struct wire_str user,
    const struct rest_instance_request *request, uint64_t now_ms)
{
    struct rest_instance_response out = {0};
    struct key key;
    if (!is_valid(request)) {
        out.error_code = KAFKA_INVALID_REQUEST;
        return out;
    }
    drop_expired(copies, now_ms);
    make_key(request, &key);
    struct copy *c = use(copies, user, &key, now_ms);
    if (request->action != INSTANCE_READ) {
        c = c != NULL ? c : insert(copies, user, &key, now_ms);
        out.error_code = (int16_t)change(copies, c, request);
        if (c->charged == 0) {
            drop(copies, c);
        }
    } else if (c != NULL) {
        out.version = c->version;
        out.receipt = c->receipt;
        out.state = (struct wire_bytes){c->state, (int32_t)c->state_size};
    }
    return out;
}
