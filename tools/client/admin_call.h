/* Sends one admin request that librdkafka does not support
 * (tools/client/wire_call.h), and prints the error if it fails or is
 * rejected. */
#ifndef TOOLS_CLIENT_ADMIN_CALL_H
#define TOOLS_CLIENT_ADMIN_CALL_H

#include "base/arena.h"
#include "base/codec/wire.h"
#include "base/feature_level.h"
#include "tools/cli/cli.h"

struct admin_answer {
    struct arena arena;
    void *frame;
};
/* On failure, prints an error that begins with `failed` ("The ACLs could not be
 * listed"), sets *status to the exit status and returns false. Always call
 * admin_answer_free. */
bool admin_call(const struct cli *cli, int16_t api, int version,
                const char *failed, const void *request,
                struct admin_answer *answer, void *response, int *status);
void admin_answer_free(struct admin_answer *answer);
/* Whether a broker responds that does not know this feature level, and so would
 * close the connection at that level's requests. Prints nothing. */
bool admin_broker_predates(const struct cli *cli, enum level level);
/* The broker's error message without its final period, or a default for the
 * code. */
struct wire_str admin_reason(int16_t code, struct wire_str message);
/* Prints the broker's error, and returns EXIT_FAILED. */
int admin_rejected(const struct cli *cli, const char *failed, int16_t code,
                   struct wire_str message);

#endif
