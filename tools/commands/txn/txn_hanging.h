/* Hanging transactions: open in a partition, but unknown to every coordinator,
 * so that they never end. */
#ifndef TOOLS_COMMANDS_TXN_TXN_HANGING_H
#define TOOLS_COMMANDS_TXN_TXN_HANGING_H

#include <jansson.h>

#include "tools/cli/cli.h"

/* The options that select hanging transactions. */
#define TXN_HANGING_OPTIONS                                                   \
    {"hanging", 0, NULL, "hanging transactions, which no coordinator knows"}, \
    {                                                                         \
        "partition", 'p', "TOPIC[/N]",                                        \
            "only transactions in this topic or partition"                    \
    }

/* The open transactions in a topic: "topic", "partition", "first" (offset), and
 * "transaction" unless it is hanging. NULL if they cannot be determined now. */
json_t *txn_open_in(const struct cli *cli, const char *topic);
/* Whether the options select transactions by partition, not by transactional
 * id. */
bool txn_hanging_selected(const struct cli *cli);
/* Prints the transactions found, and returns the exit status. */
int txn_hanging_list(struct cli *cli);
/* Aborts the hanging transactions. Also filters by --first and --producer. */
int txn_hanging_abort(struct cli *cli);

#endif
