#include "tests/unit/support/fixed_random.h"

/* The replacement for the deprecated API would need a whole OpenSSL
 * provider. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

static uint64_t seed;
static atomic_uint_fast64_t drawn;

static int draw(unsigned char *out, int size)
{
    for (int at = 0; at < size; at += SHA256_DIGEST_LENGTH) {
        uint64_t in[] = {seed, atomic_fetch_add(&drawn, 1)};
        unsigned char block[SHA256_DIGEST_LENGTH];
        int left = size - at;
        SHA256((const unsigned char *)in, sizeof in, block);
        memcpy(out + at, block,
               left < SHA256_DIGEST_LENGTH ? (size_t)left : sizeof block);
    }
    return 1;
}

static int is_seeded(void)
{
    return 1;
}

void fixed_random_use(void)
{
    static const RAND_METHOD fixed = {
        .bytes = draw, .pseudorand = draw, .status = is_seeded};
    const char *given = getenv("RANDOM_SEED");
    if (RAND_get_rand_method() != &fixed) {
        seed = given == NULL ? 0 : strtoull(given, NULL, 10);
        ASSERT(RAND_set_rand_method(&fixed) == 1);
    }
}
