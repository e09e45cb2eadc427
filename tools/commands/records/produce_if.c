#include "tools/commands/records/produce_if.h"

#include "http/records/record_json.h"
#include "partition/record/condition.h"
#include "tools/query/configs.h"

struct produce_if produce_if_read(const struct cli *cli)
{
    bool on_key = cli_has(cli, "if-unchanged");
    const char *acks = cli_value(cli, "acks", "all");
    if (!on_key && !cli_has(cli, "if-end")) {
        return (struct produce_if){0};
    }
    if (on_key && cli_has(cli, "if-end")) {
        cli_usage(cli, "--if-end and --if-unchanged cannot be used together.");
    }
    const char *option = on_key ? "if-unchanged" : "if-end";
    if (strcmp(acks, "all") != 0 && strcmp(acks, "-1") != 0) {
        cli_usage(cli, "--%s requires --acks all.", option);
    }
    cli_once(cli, option);
    return (struct produce_if){
        .cli = cli,
        .option = option,
        .header = on_key ? CONDITION_IF_UNCHANGED : CONDITION_IF_END,
        .offset = cli_number(cli, option, 0, 0, INT64_MAX)};
}

static _Noreturn void reject_input(const struct produce_if *c, const char *has)
{
    cli_usage(c->cli,
              "--%s takes exactly one record, but the input has %s. Nothing "
              "was written.",
              c->option, has);
}

void produce_if_hold(struct produce_if *c, const struct line_record *r,
                     int64_t timestamp)
{
    if (c->has_record) {
        reject_input(c, "more");
    }
    if (r->key == NULL && cli_has(c->cli, "if-unchanged")) {
        cli_usage(c->cli, "--if-unchanged requires a key (-k, -K).");
    }
    c->has_record = true;
    c->record = direct_record(r, timestamp, &c->arena);
    record_set_condition(&c->record, c->header, c->offset, &c->arena);
}

/* A topic without the setting, or another kind of broker, would write the
 * record unconditionally. */
static int check_topic(const struct produce_if *c, const char *topic)
{
    struct wire_str value;
    if (client_topic_is_absent(c->cli, topic)) {
        return client_no_topic(c->cli, topic);
    }
    int status = configs_read_key(
        c->cli, RESOURCE_TOPIC, topic, "append.conditions",
        "Nothing was written, because the topic's append.conditions could not "
        "be read",
        &value);
    if (status != EXIT_DONE || wire_str_is(value, "optional") ||
        wire_str_is(value, "required")) {
        return status;
    }
    if (value.n < 0) {
        return cli_fail(c->cli, EXIT_FAILED,
                        "Nothing was written: --%s needs brokers of Flotilla "
                        "0.7.0 or later.",
                        c->option);
    }
    return cli_fail(c->cli, EXIT_FAILED,
                    "Nothing was written: topic %s does not check conditions. "
                    "Run `flotilla topic alter %s -c "
                    "append.conditions=optional`.",
                    topic, topic);
}

int produce_if_send(struct produce_if *c, struct direct_producer *producer)
{
    const char *topic = cli_argument(c->cli, 0);
    struct rest_record *r = &c->record;
    int status = EXIT_DONE;
    if (!c->has_record) {
        reject_input(c, "none");
    }
    client_restart_timeout();
    if (!client_meet(c->cli, &status) ||
        (status = check_topic(c, topic)) != EXIT_DONE) {
        return status;
    }
    direct_producer_send(producer, r);
    if (r->error == KAFKA_NONE) {
        if (cli_has(c->cli, "verbose")) {
            printf("%d %lld\n", (int)r->partition, (long long)r->offset);
        }
        return EXIT_DONE;
    }
    if (r->error == KAFKA_REQUEST_TIMED_OUT) {
        return change_timed_out(c->cli, "the record");
    }
    if (r->partition < 0 && r->error == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION) {
        cli_usage(c->cli,
                  "--if-end requires --partition or a key, because topic %s "
                  "has several partitions.",
                  topic);
    }
    if (rest_record_conflicts(r)) {
        return cli_fail(c->cli, EXIT_CONFLICT,
                        "The record was not written to partition %d of %s "
                        "(INVALID_RECORD). %s.",
                        (int)r->partition, topic, r->message);
    }
    return client_fail_for(c->cli, r->error, "The record was not written to",
                           topic, r->message);
}
