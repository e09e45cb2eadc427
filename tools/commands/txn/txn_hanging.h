/* Transactions that hang: open in a partition, but no coordinator knows of them
 * there, so nobody will end them. */
#ifndef TOOLS_COMMANDS_TXN_TXN_HANGING_H
#define TOOLS_COMMANDS_TXN_TXN_HANGING_H

#include <jansson.h>

#include "tools/cli/cli.h"

/* Options that say where. */
#define TXN_HANGING_OPTIONS                                                   \
    {"hanging", 0, NULL, "hanging transactions, which no coordinator knows"}, \
    {                                                                         \
        "partition", 'p', "TOPIC[/N]",                                        \
            "only transactions in this topic or partition"                    \
    }

/* All transactions that are open in a topic's partitions: "topic", "partition",
 * "first" (offset), and "transaction" unless it hangs. NULL: that cannot be
 * told now. */
json_t *txn_open_in(const struct cli *cli, const char *topic);
/* Whether these are meant, not transactional ids. */
bool txn_hanging_selected(const struct cli *cli);
/* The exit status; what is found is printed. */
int txn_hanging_list(struct cli *cli);
/* Of --first and --producer, too. */
int txn_hanging_abort(struct cli *cli);

#endif
