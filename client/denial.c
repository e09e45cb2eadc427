#include "client/denial.h"

#include "base/assert.h"
#include "base/kafka_error.h"
#include "schema/policies.h"

/* In the order of the texts in API_DENIALS. */
static const int16_t codes[] = {KAFKA_TOPIC_AUTHORIZATION_FAILED,
                                KAFKA_GROUP_AUTHORIZATION_FAILED,
                                KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                                KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED};
#define N_CODES (sizeof codes / sizeof *codes)

#define ROW(key, ...) {key, {__VA_ARGS__}},
static const struct {
    int16_t api;
    const char *texts[N_CODES];
} denials[] = {API_DENIALS(ROW)};

/* N_CODES if the code is no denial. */
static size_t index_of(int16_t code)
{
    size_t i = 0;
    while (i < N_CODES && codes[i] != code) {
        i++;
    }
    return i;
}

bool error_is_denial(int16_t code)
{
    return index_of(code) < N_CODES;
}

static void keep_first(void *arg, int16_t code)
{
    int16_t *first = arg;
    if (*first == KAFKA_NONE && error_is_denial(code)) {
        *first = code;
    }
}

int16_t denial_find(int16_t api, int version, const void *response)
{
    int16_t first = KAFKA_NONE;
    codec_errors(codec_api_find(api)->response, response, version, keep_first,
                 &first);
    return first;
}

const char *denial_text(int16_t api, int16_t code)
{
    size_t column = index_of(code);
    ASSERT(column < N_CODES);
    for (size_t i = 0; i < sizeof denials / sizeof *denials; i++) {
        if (denials[i].api == api) {
            return denials[i].texts[column];
        }
    }
    return "another permission"; /* an API that only Kafka serves */
}
