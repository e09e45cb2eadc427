/* Peer reports: their encoding, and the view that combines them. */
#include <string.h>

#include "base/mem.h"
#include "broker/limits.h"
#include "broker/peers/peer_status.h"
#include "tests/unit/support/runner/test.h"

enum { A = 1, B = 2, C = 3 };

static const struct partition_id orders = {{{7}}, 4};
static const struct partition_id others = {{{7}}, 5};

static struct peer_report words[3]; /* the reports of A, B and C */
static struct peer_status_broker brokers[3];

static void setup(void)
{
    for (int i = 0; i < 3; i++) {
        for (int k = 0; k < 3; k++) {
            if (k != i) {
                peer_status_nodes_add(&words[i].reaches, A + k);
            }
        }
        brokers[i] = (struct peer_status_broker){
            .node = A + i, .reached = true, .word = &words[i]};
    }
}

static void teardown(void)
{
    for (int i = 0; i < 3; i++) {
        peer_report_free(&words[i]);
    }
}

static bool gone(node_id node)
{
    struct peer_status_view *view = peer_status_view_new(brokers, 3);
    bool is = peer_status_is_gone(view, node);
    peer_status_view_unref(view);
    return is;
}

static bool in_sync(const struct partition_id *id, node_id leader, node_id node)
{
    struct peer_status_view *view = peer_status_view_new(brokers, 3);
    bool is = peer_status_is_in_sync(view, id, leader, node);
    peer_status_view_unref(view);
    return is;
}

static void unreach(int at, node_id node)
{
    struct peer_status_nodes old = words[at].reaches;
    words[at].reaches = (struct peer_status_nodes){0};
    for (int i = 0; i < old.n; i++) {
        if (old.nodes[i] != node) {
            peer_status_nodes_add(&words[at].reaches, old.nodes[i]);
        }
    }
    mem_free(old.nodes);
}

TEST_CASE("words", .setup = setup, .teardown = teardown);

TEST(gone_when_nobody_reaches_it)
{
    ck_assert(!gone(C));
    brokers[2].reached = false;
    unreach(0, C);
    ck_assert(!gone(C)); /* A cannot reach C, but B still can */
    unreach(1, C);
    ck_assert(gone(C));
    ck_assert(!gone(A) && !gone(B));
    brokers[1].word = NULL; /* an older release, or no report yet */
    ck_assert(!gone(C));
}

TEST(a_minority_judges_nobody)
{
    brokers[1].reached = brokers[2].reached = false;
    unreach(0, B);
    unreach(0, C);
    ck_assert(!gone(B) && !gone(C));
}

TEST(in_sync_as_the_leader_says)
{
    node_id lagging = C;
    ck_assert(in_sync(&orders, B, C));
    peer_report_add(&words[1], &orders, &lagging, 1);
    ck_assert(!in_sync(&orders, B, C));
    ck_assert(in_sync(&orders, B, A) && in_sync(&orders, B, B));
    ck_assert(in_sync(&others, B, C));
}

/* The former leader's report applies until the next leader has reported. */
TEST(in_sync_only_if_nobody_objects)
{
    node_id lagging = C;
    peer_report_add(&words[0], &orders, &lagging, 1);
    ck_assert(!in_sync(&orders, B, C));
}

TEST(a_leader_that_has_not_spoken)
{
    brokers[1].word = NULL;
    ck_assert(in_sync(&orders, B, B));
    ck_assert(!in_sync(&orders, B, C));
    brokers[1].silent = true; /* an older release never sends a report */
    ck_assert(in_sync(&orders, B, C));
}

static void put_through(struct peer_report *word)
{
    struct buffer b = {0};
    struct peer_report out;
    word->busy = word->corrupt = word->lacks_store = true;
    peer_report_encode(word, &b);
    /* An older release omits the fields about producers. */
    size_t older = b.size - 9;
    for (size_t size = 0; size < older; size++) {
        ck_assert_int_eq(peer_report_decode(b.data, size, &out), ERR_INVALID);
        ck_assert(out.n_lags == 0 && out.lags == NULL);
    }
    ck_assert_int_eq(peer_report_decode(b.data, older, &out), ERR_OK);
    ck_assert(!out.slow && !out.busy && !out.corrupt && !out.tight);
    peer_report_free(&out);
    buffer_append(&b, "later", 5); /* a newer release adds fields */
    ck_assert_int_eq(peer_report_decode(b.data, b.size, &out), ERR_OK);
    ck_assert_uint_eq(out.version, word->version);
    ck_assert(out.busy && out.corrupt && !out.uses_store && out.lacks_store);
    ck_assert_int_eq(out.reaches.n, word->reaches.n);
    ck_assert_int_eq(out.n_lags, word->n_lags);
    ck_assert_int_eq(
        memcmp(out.lags, word->lags, (size_t)out.n_lags * sizeof *out.lags), 0);
    peer_report_free(word);
    *word = out;
    buffer_free(&b);
}

TEST(bytes)
{
    const node_id lagging[] = {C, A};
    words[1].version = 0x123456789abcdef0;
    peer_report_add(&words[1], &orders, lagging, 2);
    peer_report_add(&words[1], &others, lagging, 1);
    put_through(&words[1]);
    ck_assert(!in_sync(&orders, B, A) && in_sync(&others, B, A));
    ck_assert(!in_sync(&others, B, C));
}

TEST(findings_of_an_older_release_are_unknown)
{
    struct buffer b = {0};
    struct peer_report out,
        in = {.restart_problem = mem_strdup(""), .warnings = mem_strdup("w")};
    peer_report_encode(&in, &b);
    ck_assert_int_eq(peer_report_decode(b.data, b.size, &out), ERR_OK);
    ck_assert_str_eq(out.restart_problem, "");
    ck_assert_str_eq(out.warnings, "w");
    peer_report_free(&out);
    size_t older = b.size - 6;
    for (size_t size = older + 1; size < b.size; size++) {
        ck_assert_int_eq(peer_report_decode(b.data, size, &out), ERR_INVALID);
    }
    ck_assert_int_eq(peer_report_decode(b.data, older, &out), ERR_OK);
    ck_assert(out.restart_problem == NULL && out.warnings == NULL);
    peer_report_free(&in);
    buffer_free(&b);
}

static bool replica_is_full(const struct partition_id *id, node_id node)
{
    struct peer_status_view *view = peer_status_view_new(brokers, 3);
    bool is = peer_status_replica_is_full(view, id, node);
    peer_status_view_unref(view);
    return is;
}

TEST(a_full_directory_affects_only_its_replicas)
{
    words[1].full = true; /* all that an older release reports */
    ck_assert(replica_is_full(&others, B));
    words[1].partly_full = true;
    peer_report_add_full(&words[1], &orders);
    peer_report_add(&words[1], &orders, &(node_id){C}, 1);
    struct buffer b = {0};
    peer_report_encode(&words[1], &b);
    peer_report_free(&words[1]);
    ck_assert_int_eq(peer_report_decode(b.data, b.size - 1, &words[1]),
                     ERR_INVALID);
    ck_assert_int_eq(peer_report_decode(b.data, b.size, &words[1]), ERR_OK);
    buffer_free(&b);
    ck_assert(replica_is_full(&orders, B));
    ck_assert(!replica_is_full(&others, B) && !replica_is_full(&orders, A));
    for (int i = 0; i < LIMIT_PEER_STATUS_FULL; i++) {
        peer_report_add_full(&words[1], &(struct partition_id){{{9}}, i});
    }
    ck_assert(replica_is_full(&others, B));
}

/* Beyond the limit of named partitions, the lagging brokers are still
 * reported. */
TEST(too_many_to_be_named)
{
    node_id lagging = C;
    for (int i = 0; i < LIMIT_PEER_STATUS_LAGS + 10; i++) {
        struct partition_id id = {{{9}}, i};
        peer_report_add(&words[1], &id, &lagging, 1);
    }
    ck_assert_int_eq(words[1].n_lags, LIMIT_PEER_STATUS_LAGS);
    ck_assert(!in_sync(&orders, B, C) && in_sync(&orders, B, A));
    ck_assert(in_sync(&orders, A, C));
}
