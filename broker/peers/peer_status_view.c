/* Peer reports, their encoding, and the view that is computed from them. Pure.
 */
#include <stdlib.h>
#include <string.h>

#include "base/codec/fields.h"
#include "base/mem.h"
#include "broker/limits.h"
#include "broker/peers/peer_status.h"
#include "raft/limits.h"

#define FORMAT 1
#define HAS_FINDINGS 1
#define LAG_BYTES_MIN 21
#define PARTITION_ID_BYTES 20

/* ---- reports ------------------------------------------------------------- */
bool peer_status_nodes_have(const struct peer_status_nodes *nodes, node_id node)
{
    for (int i = 0; i < nodes->n; i++) {
        if (nodes->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

void peer_status_nodes_add(struct peer_status_nodes *nodes, node_id node)
{
    if (peer_status_nodes_have(nodes, node)) {
        return;
    }
    nodes->nodes = mem_realloc(nodes->nodes,
                               (size_t)(nodes->n + 1) * sizeof *nodes->nodes);
    nodes->nodes[nodes->n++] = node;
}

void peer_report_free(struct peer_report *word)
{
    mem_free(word->reaches.nodes);
    mem_free(word->vague.nodes);
    mem_free(word->lags);
    mem_free(word->full_replicas);
    mem_free(word->restart_problem);
    mem_free(word->warnings);
    memset(word, 0, sizeof *word);
}

/* Appends an entry to word->lags, which grows by doubling. */
static struct peer_status_lag *lag_new(struct peer_report *word)
{
    int n = word->n_lags;
    if ((n & (n - 1)) == 0) {
        size_t size = n == 0 ? 1 : 2 * (size_t)n;
        word->lags = mem_realloc(word->lags, size * sizeof *word->lags);
    }
    word->n_lags++;
    return &word->lags[n];
}

void peer_report_add(struct peer_report *word, const struct partition_id *id,
                     const node_id *nodes, int n)
{
    ASSERT(n > 0 && n <= GROUP_REPLICAS_MAX);
    if (word->n_lags < LIMIT_PEER_STATUS_LAGS) {
        struct peer_status_lag *lag = lag_new(word);
        *lag = (struct peer_status_lag){.id = *id, .n = n};
        memcpy(lag->nodes, nodes, (size_t)n * sizeof *nodes);
        return;
    }
    for (int i = 0; i < n; i++) {
        peer_status_nodes_add(&word->vague, nodes[i]);
    }
}

void peer_report_add_full(struct peer_report *word,
                          const struct partition_id *id)
{
    int n = word->n_full_replicas;
    if (n == LIMIT_PEER_STATUS_FULL) {
        word->partly_full = false;
        return;
    }
    if ((n & (n - 1)) == 0) {
        word->full_replicas = mem_realloc(
            word->full_replicas, (n == 0 ? 1 : 2 * (size_t)n) * sizeof *id);
    }
    word->full_replicas[word->n_full_replicas++] = *id;
}

/* ---- encoding ------------------------------------------------------------ */
static void put_nodes(struct buffer *b, const struct peer_status_nodes *nodes)
{
    codec_put_u32(b, (uint32_t)nodes->n);
    for (int i = 0; i < nodes->n; i++) {
        codec_put_i32(b, nodes->nodes[i]);
    }
}

void peer_report_encode(const struct peer_report *word, struct buffer *out)
{
    codec_put_u8(out, FORMAT);
    codec_put_u64(out, word->version);
    put_nodes(out, &word->reaches);
    put_nodes(out, &word->vague);
    codec_put_u32(out, (uint32_t)word->n_lags);
    for (int i = 0; i < word->n_lags; i++) {
        const struct peer_status_lag *lag = &word->lags[i];
        codec_put_uuid(out, &lag->id.topic);
        codec_put_i32(out, lag->id.partition);
        codec_put_u8(out, (uint8_t)lag->n);
        for (int k = 0; k < lag->n; k++) {
            codec_put_i32(out, lag->nodes[k]);
        }
    }
    codec_put_bool(out, word->full);
    codec_put_bool(out, word->slow);
    codec_put_bool(out, word->busy);
    codec_put_bool(out, word->corrupt);
    codec_put_bool(out, word->tight);
    codec_put_bool(out, word->uses_store);
    codec_put_bool(out, word->lacks_store);
    codec_put_bool(out, word->diverged);
    codec_put_bool(out, word->recovering);
    codec_put_bool(out, word->partly_full);
    if (word->partly_full) {
        codec_put_u32(out, (uint32_t)word->n_full_replicas);
        for (int i = 0; i < word->n_full_replicas; i++) {
            codec_put_uuid(out, &word->full_replicas[i].topic);
            codec_put_i32(out, word->full_replicas[i].partition);
        }
    }
    if (word->restart_problem != NULL) {
        codec_put_u8(out, HAS_FINDINGS);
        codec_put_text(out, word->restart_problem);
        codec_put_text(out, word->warnings);
    }
}

static void get_nodes(struct reader *r, struct peer_status_nodes *out)
{
    uint32_t n = codec_get_count(r, sizeof(node_id), LIMIT_PEERS);
    for (uint32_t i = 0; i < n && codec_ok(r); i++) {
        peer_status_nodes_add(out, codec_get_i32(r));
    }
}

static void get_lag(struct reader *r, struct peer_report *out)
{
    node_id nodes[GROUP_REPLICAS_MAX];
    struct partition_id id;
    id.topic = codec_get_uuid(r);
    id.partition = codec_get_i32(r);
    int n = codec_get_u8(r);
    if (n < 1 || n > GROUP_REPLICAS_MAX) {
        r->bad = true;
        return;
    }
    for (int i = 0; i < n; i++) {
        nodes[i] = codec_get_i32(r);
    }
    if (codec_ok(r)) {
        peer_report_add(out, &id, nodes, n);
    }
}

static void get_full_replicas(struct reader *r, struct peer_report *out)
{
    uint32_t n = codec_get_count(r, PARTITION_ID_BYTES, LIMIT_PEER_STATUS_FULL);
    for (uint32_t i = 0; i < n && codec_ok(r); i++) {
        struct partition_id id;
        id.topic = codec_get_uuid(r);
        id.partition = codec_get_i32(r);
        peer_report_add_full(out, &id);
    }
}

enum err peer_report_decode(const uint8_t *in, size_t size,
                            struct peer_report *out)
{
    struct reader r = codec_reader(in, size);
    memset(out, 0, sizeof *out);
    r.bad = codec_get_u8(&r) != FORMAT;
    out->version = codec_get_u64(&r);
    get_nodes(&r, &out->reaches);
    get_nodes(&r, &out->vague);
    uint32_t n = codec_get_count(&r, LAG_BYTES_MIN, LIMIT_PEER_STATUS_LAGS);
    for (uint32_t i = 0; i < n && codec_ok(&r); i++) {
        get_lag(&r, out);
    }
    out->full = codec_get_bool(&r);
    out->slow = r.left > 0 && codec_get_bool(&r);
    out->busy = r.left > 0 && codec_get_bool(&r);
    out->corrupt = r.left > 0 && codec_get_bool(&r);
    out->tight = r.left > 0 && codec_get_bool(&r);
    out->uses_store = r.left > 0 && codec_get_bool(&r);
    out->lacks_store = r.left > 0 && codec_get_bool(&r);
    out->diverged = r.left > 0 && codec_get_bool(&r);
    out->recovering = r.left > 0 && codec_get_bool(&r);
    out->partly_full = r.left > 0 && codec_get_bool(&r);
    if (out->partly_full) {
        get_full_replicas(&r, out);
    }
    if (r.left > 0 && codec_get_u8(&r) == HAS_FINDINGS) {
        out->restart_problem = text_copy(codec_get_text(&r));
        out->warnings = text_copy(codec_get_text(&r));
    }
    if (!codec_ok(&r)) {
        peer_report_free(out);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* ---- the view ------------------------------------------------------------ */
struct view_broker {
    node_id node;
    bool gone, reached, silent, heard, full, corrupt, tight, diverged;
    bool uses_store, lacks_store, partly_full, votes, empty;
    char *restart_problem, *warnings;
    struct fitness fitness;
    struct peer_status_nodes vague;
};

struct full_replica {
    struct partition_id id;
    node_id node;
};

struct peer_status_view {
    atomic_int refs;
    int n_brokers, n_lags;
    bool any_full, any_slow, any_busy;
    bool any_uses_store, any_lacks_store;
    struct peer_status_nodes recovering;
    struct view_broker *brokers;
    struct peer_status_lag *lags; /* from all reports, sorted by partition */
    size_t n_full_replicas;
    struct full_replica *full_replicas; /* of partly full brokers, sorted */
};

/* Whether any reachable broker reaches `node`. A broker without a report, such
 * as an older release, is assumed to reach `node`. */
static bool anybody_reaches(const struct peer_status_broker *brokers, int n,
                            node_id node)
{
    for (int i = 0; i < n; i++) {
        const struct peer_status_broker *b = &brokers[i];
        if (b->node == node ? b->reached
                            : b->reached && (b->word == NULL ||
                                             peer_status_nodes_have(
                                                 &b->word->reaches, node))) {
            return true;
        }
    }
    return false;
}

static int compare_lags(const void *a, const void *b)
{
    const struct peer_status_lag *x = a;
    const struct peer_status_lag *y = b;
    return memcmp(&x->id, &y->id, sizeof x->id);
}

static void add_lags(struct peer_status_view *view,
                     const struct peer_status_broker *b)
{
    for (int i = 0; i < b->word->n_lags; i++) {
        struct peer_status_lag *lag = &view->lags[view->n_lags++];
        *lag = b->word->lags[i];
        lag->offline = lag->n == 1 && lag->nodes[0] == b->node;
    }
}

static int compare_full_replicas(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct full_replica));
}

static void add_full_replicas(struct peer_status_view *view,
                              const struct peer_status_broker *brokers, int n)
{
    struct buffer all = {0};
    for (int i = 0; i < n; i++) {
        const struct peer_report *word = brokers[i].word;
        for (int k = 0;
             word != NULL && word->partly_full && k < word->n_full_replicas;
             k++) {
            const struct full_replica one = {word->full_replicas[k],
                                             brokers[i].node};
            buffer_append(&all, &one, sizeof one);
        }
    }
    if (all.size > 0) {
        view->n_full_replicas = all.size / sizeof *view->full_replicas;
        view->full_replicas = memcpy(mem_alloc(all.size), all.data, all.size);
        qsort(view->full_replicas, view->n_full_replicas,
              sizeof *view->full_replicas, compare_full_replicas);
    }
    buffer_free(&all);
}

static void fill_broker(struct view_broker *out,
                        const struct peer_status_broker *brokers, int n, int i,
                        bool majority)
{
    const struct peer_status_broker *b = &brokers[i];
    out->node = b->node;
    out->reached = b->reached;
    out->silent = b->silent;
    out->votes = b->votes;
    out->empty = b->empty;
    if (b->word != NULL && b->word->restart_problem != NULL) {
        out->restart_problem = mem_strdup(b->word->restart_problem);
        out->warnings = mem_strdup(b->word->warnings);
    }
    out->fitness = b->fitness;
    out->heard = b->word != NULL;
    out->full = b->word != NULL && b->word->full;
    out->partly_full = b->word != NULL && b->word->partly_full;
    out->corrupt = b->word != NULL && b->word->corrupt;
    out->tight = b->word != NULL && b->word->tight;
    out->diverged = b->word != NULL && b->word->diverged;
    out->uses_store = b->reached && b->word != NULL && b->word->uses_store;
    out->lacks_store = b->word != NULL && b->word->lacks_store;
    out->gone = majority && !anybody_reaches(brokers, n, b->node);
    for (int k = 0; b->word != NULL && k < b->word->vague.n; k++) {
        peer_status_nodes_add(&out->vague, b->word->vague.nodes[k]);
    }
}

struct peer_status_view *peer_status_view_new(
    const struct peer_status_broker *brokers, int n)
{
    struct peer_status_view *view = mem_zalloc(sizeof *view);
    size_t n_lags = 0;
    int reached = 0;
    for (int i = 0; i < n; i++) {
        reached += brokers[i].reached;
        n_lags += brokers[i].word != NULL ? (size_t)brokers[i].word->n_lags : 0;
    }
    atomic_init(&view->refs, 1);
    view->n_brokers = n;
    view->brokers = mem_zalloc((size_t)n * sizeof *view->brokers);
    view->lags = mem_zalloc(n_lags * sizeof *view->lags);
    for (int i = 0; i < n; i++) {
        fill_broker(&view->brokers[i], brokers, n, i, reached > n / 2);
        view->any_full = view->any_full || view->brokers[i].full;
        view->any_uses_store |= view->brokers[i].uses_store;
        view->any_lacks_store |= view->brokers[i].lacks_store;
        if (brokers[i].word != NULL) {
            view->any_slow = view->any_slow || brokers[i].word->slow;
            view->any_busy = view->any_busy || brokers[i].word->busy;
            add_lags(view, &brokers[i]);
            if (brokers[i].word->recovering) {
                peer_status_nodes_add(&view->recovering, brokers[i].node);
            }
        }
    }
    if (view->n_lags > 0) {
        qsort(view->lags, (size_t)view->n_lags, sizeof *view->lags,
              compare_lags);
    }
    add_full_replicas(view, brokers, n);
    return view;
}

struct peer_status_view *peer_status_view_ref(struct peer_status_view *view)
{
    atomic_fetch_add(&view->refs, 1);
    return view;
}

void peer_status_view_unref(struct peer_status_view *view)
{
    if (view == NULL || atomic_fetch_sub(&view->refs, 1) > 1) {
        return;
    }
    for (int i = 0; i < view->n_brokers; i++) {
        mem_free(view->brokers[i].vague.nodes);
        mem_free(view->brokers[i].restart_problem);
        mem_free(view->brokers[i].warnings);
    }
    mem_free(view->brokers);
    mem_free(view->recovering.nodes);
    mem_free(view->lags);
    mem_free(view->full_replicas);
    mem_free(view);
}

static const struct view_broker *find(const struct peer_status_view *view,
                                      node_id node)
{
    for (int i = 0; view != NULL && i < view->n_brokers; i++) {
        if (view->brokers[i].node == node) {
            return &view->brokers[i];
        }
    }
    return NULL;
}

bool peer_status_is_gone(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->gone;
}

bool peer_status_is_reached(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->reached;
}

bool peer_status_votes(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->votes;
}

bool peer_status_is_empty(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->empty;
}

bool peer_status_findings(const struct peer_status_view *view, node_id node,
                          struct self_findings *out)
{
    const struct view_broker *b = find(view, node);
    if (b == NULL || !(b->heard || b->silent)) {
        return false;
    }
    *out = (struct self_findings){b->restart_problem, b->warnings};
    return true;
}

struct fitness peer_status_fitness(const struct peer_status_view *view,
                                   node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL ? b->fitness : (struct fitness){0};
}

bool peer_status_is_stale(const struct peer_status_view *view, node_id node)
{
    struct fitness f = peer_status_fitness(view, node);
    return f.demoted && (f.out_of_service || f.effect >= DEMOTION_STALE);
}

bool peer_status_serves_as_follower(const struct peer_status_view *view,
                                    node_id node)
{
    struct fitness f = peer_status_fitness(view, node);
    return !peer_status_is_stale(view, node) &&
           !(f.demoted && f.directories != 0);
}

bool peer_status_is_full(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->full;
}

bool peer_status_is_all_full(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->full && !b->partly_full;
}

bool peer_status_replica_is_full(const struct peer_status_view *view,
                                 const struct partition_id *id, node_id node)
{
    if (!peer_status_any_full(view)) {
        return false;
    }
    const struct full_replica key = {*id, node};
    return peer_status_is_all_full(view, node) ||
           (view->n_full_replicas > 0 &&
            bsearch(&key, view->full_replicas, view->n_full_replicas,
                    sizeof key, compare_full_replicas) != NULL);
}

bool peer_status_same_full_replicas(const struct peer_status_view *a,
                                    const struct peer_status_view *b)
{
    size_t n = a == NULL ? 0 : a->n_full_replicas;
    return n == b->n_full_replicas &&
           (n == 0 || memcmp(a->full_replicas, b->full_replicas,
                             n * sizeof *a->full_replicas) == 0);
}

bool peer_status_is_corrupt(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->corrupt;
}

bool peer_status_has_diverged(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->diverged;
}

bool peer_status_is_tight(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->tight;
}

bool peer_status_lacks_store(const struct peer_status_view *view, node_id node)
{
    const struct view_broker *b = find(view, node);
    return b != NULL && b->lacks_store;
}

bool peer_status_any_lacks_store(const struct peer_status_view *view)
{
    return view != NULL && view->any_lacks_store;
}

bool peer_status_any_uses_store(const struct peer_status_view *view)
{
    return view != NULL && view->any_uses_store;
}

bool peer_status_any_full(const struct peer_status_view *view)
{
    return view != NULL && view->any_full;
}

const struct peer_status_nodes *peer_status_recovering(
    const struct peer_status_view *view)
{
    return &view->recovering;
}

bool peer_status_any_slow(const struct peer_status_view *view)
{
    return view != NULL && view->any_slow;
}

bool peer_status_any_busy(const struct peer_status_view *view)
{
    return view != NULL && view->any_busy;
}

/* The index of the first entry of view->lags that does not sort before `id`. */
static int lower_bound(const struct peer_status_view *view,
                       const struct partition_id *id)
{
    int from = 0, to = view->n_lags;
    while (from < to) {
        int at = from + (to - from) / 2;
        if (memcmp(&view->lags[at].id, id, sizeof *id) < 0) {
            from = at + 1;
        } else {
            to = at;
        }
    }
    return from;
}

static bool lags(const struct peer_status_view *view,
                 const struct partition_id *id, node_id node)
{
    for (int i = lower_bound(view, id);
         i < view->n_lags && partition_id_equal(&view->lags[i].id, id); i++) {
        for (int k = 0; k < view->lags[i].n; k++) {
            if (view->lags[i].nodes[k] == node) {
                return true;
            }
        }
    }
    return false;
}

bool peer_status_is_offline(const struct peer_status_view *view,
                            const struct partition_id *id, node_id node)
{
    if (view == NULL) {
        return false;
    }
    for (int i = lower_bound(view, id);
         i < view->n_lags && partition_id_equal(&view->lags[i].id, id); i++) {
        if (view->lags[i].offline && view->lags[i].nodes[0] == node) {
            return true;
        }
    }
    return false;
}

bool peer_status_is_in_sync(const struct peer_status_view *view,
                            const struct partition_id *id, node_id leader,
                            node_id node)
{
    const struct view_broker *l = find(view, leader);
    if (peer_status_is_gone(view, node) ||
        peer_status_is_offline(view, id, node)) {
        return false;
    }
    if (l == NULL || l->silent || node == leader) {
        return true;
    }
    struct fitness fitness = peer_status_fitness(view, node);
    if (fitness.out_of_service && fitness.cause >= FITNESS_ISOLATED) {
        return false;
    }
    return l->heard && !peer_status_nodes_have(&l->vague, node) &&
           !lags(view, id, node);
}
