#include "broker/share/share_watch.h"

#include <utlist.h>

#include "base/mem.h"
#include "broker/limits.h"
#include "broker/share/share_route.h"
#include "partition/limits.h"

#define KEY_HEAD (sizeof(struct partition_id) + 1)
#define KEY_MAX (KEY_HEAD + LIMIT_SHARE_GROUP_ID)

struct share_watch {
    UT_hash_handle hh;
    struct broker_shard *shard;
    struct share_op op;
    struct share_watcher *watchers;
    bool remote;
    char key[];
};

static unsigned key_write(const struct share_watch_key *key, char *to)
{
    memcpy(to, &key->partition, sizeof key->partition);
    to[KEY_HEAD - 1] = (char)key->forward;
    memcpy(to + KEY_HEAD, key->group.p, (size_t)key->group.n);
    return (unsigned)(KEY_HEAD + (size_t)key->group.n);
}

static struct share_watch *find(const struct broker_shard *s,
                                const struct share_watch_key *key)
{
    char bytes[KEY_MAX];
    unsigned size = key_write(key, bytes);
    struct share_watch *w;
    HASH_FIND(hh, s->shares->watches, bytes, size, w);
    return w;
}

static void fired(struct share_op *op)
{
    struct share_watch *w = op->arg;
    struct shard_shares *shares = w->shard->shares;
    HASH_DEL(shares->watches, w);
    shares->n_remote_watches -= w->remote;
    while (w->watchers != NULL) {
        struct share_watcher *watcher = w->watchers;
        share_watch_leave(watcher);
        watcher->wake(watcher->arg);
    }
    mem_free(w);
}

void share_watch_start(struct broker_shard *s,
                       const struct share_watch_key *key)
{
    bool remote = key->forward && share_leader_node(s, &key->partition) !=
                                      broker_node(s->broker);
    if (find(s, key) != NULL ||
        (remote && s->shares->n_remote_watches >= LIMIT_SHARE_REMOTE_WATCHES)) {
        return;
    }
    struct share_watch *w =
        mem_zalloc(sizeof *w + KEY_HEAD + (size_t)key->group.n);
    unsigned size = key_write(key, w->key);
    w->shard = s;
    w->remote = remote;
    w->op = (struct share_op){.kind = SHARE_OP_WATCH,
                              .partition = key->partition,
                              .group = {w->key + KEY_HEAD, key->group.n},
                              .cb = fired,
                              .arg = w};
    s->shares->n_remote_watches += remote;
    HASH_ADD_KEYPTR(hh, s->shares->watches, w->key, size, w);
    share_send(s, &w->op, key->forward);
}

bool share_watch_join(struct broker_shard *s, const struct share_watch_key *key,
                      struct share_watcher *watcher)
{
    if (watcher->watch == NULL) {
        watcher->watch = find(s, key);
        if (watcher->watch == NULL) {
            return false;
        }
        DL_APPEND(watcher->watch->watchers, watcher);
    }
    return true;
}

void share_watch_leave(struct share_watcher *watcher)
{
    if (watcher->watch != NULL) {
        DL_DELETE(watcher->watch->watchers, watcher);
        watcher->watch = NULL;
    }
}
