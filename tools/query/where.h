/* Places in a partition as people name them: "beginning" (or "start"), "end",
 * N, -N (the last N offsets), +N (all but the first N) and @TIME (the first
 * record at or after that time). */
#ifndef TOOLS_QUERY_WHERE_H
#define TOOLS_QUERY_WHERE_H

#include "schema/metadata.h"
#include "tools/cli/cli.h"
#include "tools/cli/offset_list.h"
#include "tools/client/request.h"

#define WHERE_WORDS                                                         \
    "beginning, end, offset N, -N (the last N), +N (after the first N) or " \
    "@TIME"
#define WHERE_OFFSETS                                                         \
    "-N and +N count offsets, including transaction markers and aborted or\n" \
    "compacted records.\n"
#define WHERE_TIMES                                                            \
    "TIME is Unix time in milliseconds (in seconds if it has ten digits), a\n" \
    "date such as 2026-11-21 or 2026-11-21T13:30:00.5 (UTC unless an offset\n" \
    "such as +01:00 follows), or an age such as @-90m (units s, m, h and "     \
    "d).\n"

struct where {
    enum {
        WHERE_BEGINNING,
        WHERE_END,
        WHERE_AT,
        WHERE_LAST,
        WHERE_BEHIND,
        WHERE_TIME
    } kind;
    int64_t n; /* offset, count or milliseconds */
};

/* The value of an option; ends the process with EXIT_USAGE for another word. */
struct where where_option(const struct cli *cli, const char *option,
                          const char *otherwise);
/* The value of an option, TIME as in @TIME; ends the process with EXIT_USAGE
 * for another word. */
int64_t where_time(const struct cli *cli, const char *option,
                   int64_t otherwise);
/* The same, also an age without its minus: "1h". */
int64_t where_since(const struct cli *cli, const char *option,
                    int64_t otherwise);

/* The timestamps with which ListOffsets asks for the ends of a partition. */
#define WHERE_LATEST (-1)
#define WHERE_EARLIEST (-2)
/* Whether a partition ends at its oldest open transaction. -X isolation.level
 * overrides it. */
enum where_isolation { WHERE_UNCOMMITTED, WHERE_COMMITTED };

/* Partitions that have one leader. */
#define WHERE_BATCH_MAX 2000
struct where_batch {
    struct client_request to; /* lacks the API */
    struct partition_offset *of[WHERE_BATCH_MAX];
    int n, cursor;
    struct arena arena; /* for the request and the response */
};
/* Calls `send` for the listed partitions that have an error and a leader. */
void where_each_leader(const struct cli *cli, struct offset_list *list,
                       void (*send)(struct where_batch *batch, void *arg),
                       void *arg);
/* The partition that a response names, or NULL. */
struct partition_offset *where_batch_find(struct where_batch *batch,
                                          struct wire_str topic,
                                          int32_t partition);
/* One ListOffsets request, as in where_ask. */
void where_list_offsets(struct where_batch *batch, int64_t place,
                        bool committed);
/* Asks for the same place in every partition of the list, all at once: the
 * first offset at or after a time in milliseconds, WHERE_EARLIEST or
 * WHERE_LATEST. Sets the offsets, or `error` where no answer came; gives how
 * many these are. `patient`: asks again as long as --wait lets it, for leaders
 * that are being elected. */
int where_ask(const struct cli *cli, enum where_isolation isolation,
              int64_t place, struct offset_list *list, bool patient);
/* Sets the offset of every partition in the list to the place, between the
 * partition's ends; the rest as where_ask. Ends the process with EXIT_USAGE for
 * an offset far beyond all ends that looks like a time. */
int where_place(const struct cli *cli, enum where_isolation isolation,
                struct where where, struct offset_list *list, bool patient);
/* The same, patiently: gives an exit status; a sentence was printed then. */
int where_resolve(const struct cli *cli, enum where_isolation isolation,
                  struct where where, struct offset_list *list);
/* Whether it is among those of the repeated option --partition ("3", "0,1");
 * without that all are. */
bool where_has_partition(const struct cli *cli, int32_t partition);
/* Adds the partitions of a topic to the list, all or those that are named.
 * Gives the number of one that it does not have, else -1. */
int64_t where_add_partitions(const struct cli *cli,
                             const struct metadata_response_topic *topic,
                             struct offset_list *list);
/* The same in a list of its own. NULL: *status, a sentence was printed. */
struct offset_list *where_partitions(const struct cli *cli, const char *topic,
                                     int *status);
/* Parses TOPIC or TOPIC/N. Returns N or -1, and sets *topic_size to the length
 * of TOPIC. Ends the process with EXIT_USAGE if N is invalid. */
int32_t where_split_partition(const struct cli *cli, const char *text,
                              size_t *topic_size);

#endif
