/* What client commands share: addresses, --wait, error messages, and the
 * librdkafka clients that read and write records. */
#ifndef TOOLS_CLIENT_CLIENT_H
#define TOOLS_CLIENT_CLIENT_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"
#include "tools/cli/output.h"

/* Of clients; what brokers have by this name means nothing here. */
#define CLIENT_KINIT \
    "sasl.kerberos." \
    "kinit.cmd"

/* A configuration with the addresses; what a command sets in it, -X changes in
 * client_new. client_set ends the process with EXIT_USAGE for a property that
 * librdkafka does not take. */
rd_kafka_conf_t *client_conf(const struct cli *cli);
void client_set(const struct cli *cli, rd_kafka_conf_t *conf,
                const char *property, const char *value);
/* For a producer: --acks, and --wait for each record; one whose records count
 * as written when all have them is idempotent. Ends the process with EXIT_USAGE
 * for another word. */
void client_set_acks(const struct cli *cli, rd_kafka_conf_t *conf);
/* Applies -X and consumes `conf`. NULL: a sentence was printed. */
rd_kafka_t *client_new(const struct cli *cli, rd_kafka_type_t type,
                       rd_kafka_conf_t *conf);
/* Ends the process with EXIT_USAGE for an invalid property. */
void client_check_properties(const struct cli *cli);
/* NULL is none. A client that was given up is left as it is: its threads may
 * wait for a name server. The process has to end by _exit then. */
void client_free(rd_kafka_t *rk);
void client_give_up(void);
bool client_is_given_up(void);
/* The addresses asked: -b, the environment, the default. */
const char *client_addresses(const struct cli *cli);
/* What is left of --wait since this was first asked, at least 1: whatever a
 * command asks one after the other, it ends in time. */
int client_timeout_ms(const struct cli *cli);
/* --wait begins anew, for a command that has got on meanwhile. */
void client_restart_timeout(void);
/* All of --wait, for what a command asks later than that. */
int client_patience_ms(const struct cli *cli);

/* What may take long, as long as it goes on: --wait counts anew with every
 * answer. Begins as {0}. */
struct client_pace {
    int64_t pending;   /* answers that are due */
    int64_t moved_ms;  /* when the last one came, or began to be due */
    int64_t looked_ms; /* private */
};
void client_due(struct client_pace *pace);
void client_came(struct client_pace *pace);
/* One is due, and none came for all of --wait. To be asked all the time: when
 * nobody did, the process was stopped, or held up by who reads its output. */
bool client_stalled(const struct cli *cli, struct client_pace *pace);

/* Whether any broker answers; false: *status, and a sentence was printed. */
bool client_reach(const struct cli *cli, rd_kafka_t *rk, int *status);
/* And knows the topic; for a producer also makes it, where the cluster does so,
 * and says that. The caller destroys it; NULL: as false above. */
rd_kafka_topic_t *client_reach_topic(const struct cli *cli, rd_kafka_t *rk,
                                     const char *name, int *status);
/* Brokers tell nothing of topics that one may not describe. Whether there are
 * such, judged by the cluster's own; false, too, when nobody says in time. */
bool client_sees_some_topics(const struct cli *cli, int timeout_ms);
/* Says so on standard error, if it is so. */
void client_tell_hidden(const struct cli *cli, int timeout_ms);
/* Whether a broker says that there is no such topic. */
bool client_topic_is_absent(const struct cli *cli, const char *name);
int client_no_topic(const struct cli *cli, const char *name);
int client_no_group(const struct cli *cli, const char *name);

/* A broker is there, but `what` ("Topic x was not deleted") in time: prints why
 * that may be; EXIT_TIMED_OUT. */
int client_no_answer(const struct cli *cli, const char *what);
/* The cluster has no quorum, which client_no_answer then says. The command
 * ends in `left_ms`, having waited `waited_ms` in all (-1: all of --wait). */
void client_note_no_quorum(const struct cli *cli, int waited_ms, int left_ms);
bool client_lacks_quorum(void);
bool client_is_timeout(rd_kafka_resp_err_t err);
/* Whether the partition's next leader may succeed. */
bool client_leader_moved(rd_kafka_resp_err_t err);
/* What ended the producer for good, where `err` only says that something did;
 * else `err` itself. */
rd_kafka_resp_err_t client_cause(rd_kafka_t *rk, rd_kafka_resp_err_t err);
/* Prints what failed, with Kafka's name and number of the error; gives the
 * exit status that fits it. */
int client_fail(const struct cli *cli, rd_kafka_resp_err_t err,
                const char *what, const char *detail);
/* The same, with the name of a topic or group appended to `what`. */
int client_fail_for(const struct cli *cli, rd_kafka_resp_err_t err,
                    const char *what, const char *name, const char *detail);

#endif
