/* Older versions of an API get only the error codes that their clients handle.
 */
#include "net/api/compatible_error.h"
#include "schema/apis.h"
#include "tests/unit/support/runner/test.h"

static int sent(int16_t api_key, int16_t version, enum kafka_error error)
{
    const struct request rq = {.api_key = api_key, .api_version = version};
    return api_compatible_error(&rq, error);
}

TEST_CASE("all");

TEST(test_storage_error__is_a_leader_change_to_older_clients)
{
    const enum kafka_error e = KAFKA_KAFKA_STORAGE_ERROR;
    ck_assert_int_eq(sent(API_PRODUCE, 3, e), KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(sent(API_PRODUCE, 4, e), e);
    ck_assert_int_eq(sent(API_FETCH, 5, e), KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(sent(API_FETCH, 6, e), e);
    ck_assert_int_eq(sent(API_LIST_OFFSETS, 1, e), e);
}

TEST(test_txn_offset_commit__is_retried_by_older_clients)
{
    const enum kafka_error loading = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    const enum kafka_error busy = KAFKA_CONCURRENT_TRANSACTIONS;
    const enum kafka_error retried = KAFKA_COORDINATOR_NOT_AVAILABLE;
    ck_assert_int_eq(sent(API_TXN_OFFSET_COMMIT, 1, loading), retried);
    ck_assert_int_eq(sent(API_TXN_OFFSET_COMMIT, 2, loading), loading);
    ck_assert_int_eq(sent(API_TXN_OFFSET_COMMIT, 4, busy), retried);
    ck_assert_int_eq(sent(API_TXN_OFFSET_COMMIT, 5, busy), busy);
    ck_assert_int_eq(sent(API_TXN_OFFSET_COMMIT, 0, KAFKA_NONE), KAFKA_NONE);
}
