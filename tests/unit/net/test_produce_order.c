/* Which batches may be sent while a partition's leader changes. */
#include "net/route/produce_order.h"
#include "partition/limits.h"
#include "tests/unit/support/runner/test.h"

static struct produce_order order;
static uint64_t now;

static struct order_batch numbered(int32_t sequence)
{
    return (struct order_batch){
        .producer_id = 7, .sequence = sequence, .n_records = 1};
}

static bool admit(struct order_batch *batch, node_id node)
{
    const struct partition_id id = {.partition = 0};
    return produce_order_admit(&order, &id, node, batch, now);
}

static void finish(const struct order_batch *batch, enum kafka_error error)
{
    produce_order_result(&order, batch, error, now);
    produce_order_release(&order, batch);
}

/* If the batch is admitted, it completes with the given result. */
static bool passes(struct order_batch batch, enum kafka_error error)
{
    bool admitted = admit(&batch, 2);
    if (admitted) {
        finish(&batch, error);
    }
    return admitted;
}

static void teardown(void)
{
    produce_order_free(&order);
    ck_assert_uint_eq(order.n_blocked, 0);
}

TEST_CASE("all", .teardown = teardown);

TEST(test_new_leader__waits_for_batches_at_the_old_one)
{
    struct order_batch first = numbered(0);
    ck_assert(admit(&first, 1));
    ck_assert(!passes(numbered(1), KAFKA_NONE));
    finish(&first, KAFKA_NONE);
    ck_assert(!passes(numbered(2), KAFKA_NONE));
    ck_assert(passes(numbered(1), KAFKA_NONE));
    ck_assert_ptr_null(order.partitions);
}

TEST(test_failure__blocks_until_the_retry_also_across_the_wrap)
{
    ck_assert(passes(numbered(INT32_MAX), KAFKA_REQUEST_TIMED_OUT));
    ck_assert(!passes(numbered(0), KAFKA_NONE));
    ck_assert(passes(numbered(INT32_MAX), KAFKA_NONE));
    ck_assert(passes(numbered(0), KAFKA_NONE));
}

TEST(test_failure__does_not_block_a_client_that_gave_up)
{
    struct order_batch bumped = numbered(9);
    bumped.producer_epoch = 1;
    ck_assert(passes(numbered(0), KAFKA_MESSAGE_TOO_LARGE));
    ck_assert(passes(numbered(1), KAFKA_NOT_LEADER_OR_FOLLOWER));
    now += LIMIT_PRODUCE_GAP_MS;
    ck_assert(passes(numbered(2), KAFKA_NOT_LEADER_OR_FOLLOWER));
    ck_assert(passes(bumped, KAFKA_NONE));
}

TEST(test_later_success__replaces_the_retry)
{
    struct order_batch first = numbered(0), second = numbered(1);
    ck_assert(admit(&first, 2) && admit(&second, 2));
    finish(&first, KAFKA_REQUEST_TIMED_OUT);
    finish(&second, KAFKA_NONE);
    ck_assert(!passes(numbered(3), KAFKA_NONE));
    ck_assert(passes(numbered(2), KAFKA_NONE));
}

TEST(test_plain_failure__blocks_until_its_response_is_complete)
{
    struct order_batch plain = {.producer_id = -1}, first = plain;
    ck_assert(admit(&first, 2));
    produce_order_result(&order, &first, KAFKA_REQUEST_TIMED_OUT, now);
    ck_assert(!passes(plain, KAFKA_NONE));
    produce_order_release(&order, &first);
    ck_assert(passes(plain, KAFKA_NONE));
}
