#include "tools/commands/cluster/broker_self.h"

#include <stdio.h>
#include <string.h>

#include "metadata/limits.h"
#include "schema/describe_broker.h"
#include "tools/cli/row.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/commands/partition/move_state.h"

#define SKEW_MAX_MS 5000
#define REQUEST_MS 2000

struct self {
    int32_t node;
    struct broker_damage damage;
    /* Bounds on the offset of the broker's clock from cli_now_ms. The broker
     * read its clock at an unknown time during the request. */
    int64_t least_offset_ms, most_offset_ms;
    char not_ready[512]; /* the reason, or "" if the broker is ready */
    char rejecting_limits[512];
    bool checks_itself;
    int n_empty;
    int32_t empty[LIMIT_BROKERS];
    struct {
        int64_t age_ms, deadline_ms;
        char reason[256];
        bool needs_finalization;
    } erasure;
};

enum outcome {
    SELF_DESCRIBED,
    /* The broker runs an older release, or the user may not describe the
     * cluster. */
    SELF_DECLINED,
    SELF_NO_RESPONSE,
};

static enum outcome send_request(const struct cli *cli, const char *address,
                                 int timeout_ms, struct self *self)
{
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_BROKER};
    struct describe_broker_response out;
    int64_t begun = cli_now_ms();
    if (!client_request(&call, &(struct describe_broker_request){0}, NULL,
                        &out)) {
        return SELF_NO_RESPONSE;
    }
    if (out.error_code != KAFKA_NONE) {
        return SELF_DECLINED;
    }
    *self = (struct self){.node = out.node_id,
                          .damage = {.corrupt = out.corrupt_replicas > 0,
                                     .diverged = out.has_diverged_files},
                          .least_offset_ms = out.wall_clock_ms - cli_now_ms(),
                          .most_offset_ms = out.wall_clock_ms - begun};
    if (out.not_ready_reason.n > 0) {
        snprintf(self->not_ready, sizeof self->not_ready, "%.*s",
                 (int)out.not_ready_reason.n, out.not_ready_reason.p);
    }
    if (out.rejecting_limits.n > 0) {
        snprintf(self->rejecting_limits, sizeof self->rejecting_limits, "%.*s",
                 (int)out.rejecting_limits.n, out.rejecting_limits.p);
    }
    self->checks_itself = out.checks_itself;
    for (int i = 0; i < out.n_empty_brokers && i < LIMIT_BROKERS; i++) {
        self->empty[self->n_empty++] = out.empty_brokers[i];
    }
    self->erasure.age_ms = out.erasure_age_ms;
    self->erasure.deadline_ms = out.erasure_deadline_ms;
    self->erasure.needs_finalization = out.erasure_needs_finalization;
    if (out.erasure_delay_reason.n > 0) {
        snprintf(self->erasure.reason, sizeof self->erasure.reason, "%.*s",
                 (int)out.erasure_delay_reason.n, out.erasure_delay_reason.p);
    }
    return SELF_DESCRIBED;
}

/* Returns the id of another broker with the same address and state, or -1. */
static int namesake(const json_t *brokers, const json_t *broker)
{
    for (size_t i = 0; i < json_array_size(brokers); i++) {
        const json_t *other = json_array_get(brokers, i);
        if (other != broker &&
            row_integer(other, "port") == row_integer(broker, "port") &&
            json_equal(json_object_get(other, "host"),
                       json_object_get(broker, "host")) &&
            json_equal(json_object_get(other, "state"),
                       json_object_get(broker, "state"))) {
            return (int)row_integer(other, "node");
        }
    }
    return -1;
}

bool broker_self_is_misdirected(const struct cli *cli, const json_t *brokers,
                                const json_t *broker, int timeout_ms, char *why,
                                size_t why_size)
{
    char address[ADDRESS_TEXT_SIZE];
    struct self self;
    address_write(json_string_value(json_object_get(broker, "host")),
                  (int)row_integer(broker, "port"), address);
    if (send_request(cli, address, timeout_ms, &self) == SELF_DESCRIBED) {
        snprintf(why, why_size,
                 "advertises %s, but broker %d responds at that address",
                 address, (int)self.node);
        return self.node != (int)row_integer(broker, "node");
    }
    int other = namesake(brokers, broker);
    snprintf(why, why_size, "advertises %s, and so does broker %d", address,
             other);
    return other >= 0;
}

static int timeout_ms_of(const struct health_check *check)
{
    return check->timeout_ms < REQUEST_MS ? check->timeout_ms : REQUEST_MS;
}

static void check_erasure(const struct health_check *check,
                          const struct self *self)
{
    if (self->erasure.age_ms > self->erasure.deadline_ms) {
        health_warn(check,
                    "Erasure is late on broker %d: deleted data has been kept "
                    "for %lld s, and the deadline is %lld s, because %s. The "
                    "broker's log names the partitions.",
                    (int)self->node, (long long)self->erasure.age_ms / 1000,
                    (long long)self->erasure.deadline_ms / 1000,
                    self->erasure.reason);
    }
    if (self->erasure.needs_finalization) {
        health_warn(check,
                    "Broker %d cannot erase or compact the records of idle "
                    "partitions until the upgrade is finalized, and may miss "
                    "the erasure deadline. Run `flotilla cluster finalize`.",
                    (int)self->node);
    }
}

static void check_limits(const struct health_check *check,
                         const struct self *self)
{
    if (self->rejecting_limits[0] != '\0') {
        health_warn(check,
                    "Broker %d rejected or closed client connections in the "
                    "last five minutes, at these limits: %s. The broker's log "
                    "has the details.",
                    (int)self->node, self->rejecting_limits);
    }
}

static void check_brokers(const struct health_check *check, bool with_state)
{
    for (int i = 0; i < check->metadata->n_brokers; i++) {
        const struct metadata_response_broker *b = &check->metadata->brokers[i];
        char address[ADDRESS_TEXT_SIZE];
        struct self self;
        address_write_wire(b->host, b->port, address);
        enum outcome outcome =
            send_request(check->cli, address, timeout_ms_of(check), &self);
        if (outcome == SELF_NO_RESPONSE &&
            cli_has(check->cli, "until-healthy")) {
            health_warn(check,
                        "Broker %d did not respond to the readiness check.",
                        (int)b->node_id);
        } else if (outcome == SELF_DESCRIBED && self.not_ready[0] != '\0') {
            health_warn(check,
                        "Broker %d is not ready, so do not restart another "
                        "broker yet (%s).",
                        (int)self.node, self.not_ready);
        }
        if (outcome == SELF_DESCRIBED && with_state) {
            check_erasure(check, &self);
            check_limits(check, &self);
        }
    }
}

void broker_self_check_ready(const struct health_check *check)
{
    check_brokers(check, false);
}

void broker_self_check_state(const struct health_check *check)
{
    check_brokers(check, true);
}

void broker_self_check_clocks(const struct health_check *check)
{
    struct self behind = {.node = -1}, ahead = {.node = -1};
    int timeout_ms = timeout_ms_of(check);
    for (int i = 0; i < check->metadata->n_brokers; i++) {
        const struct metadata_response_broker *b = &check->metadata->brokers[i];
        char address[ADDRESS_TEXT_SIZE];
        struct self self;
        address_write_wire(b->host, b->port, address);
        if (send_request(check->cli, address, timeout_ms, &self) !=
            SELF_DESCRIBED) {
            continue;
        }
        if (behind.node < 0 || self.most_offset_ms < behind.most_offset_ms) {
            behind = self;
        }
        if (ahead.node < 0 || self.least_offset_ms > ahead.least_offset_ms) {
            ahead = self;
        }
    }
    /* Use the smallest possible skew, so that a slow response is never mistaken
     * for skew. */
    int64_t skew_ms = ahead.least_offset_ms - behind.most_offset_ms;
    if (skew_ms > SKEW_MAX_MS) {
        health_warn(check,
                    "The clock of broker %d is %lld s ahead of the clock of "
                    "broker %d. The brokers ignore a wrong clock only while "
                    "most clocks are right. Synchronize the clocks (NTP).",
                    (int)ahead.node, (long long)(skew_ms + 500) / 1000,
                    (int)behind.node);
    }
}

static bool describe(const struct health_check *check, int i,
                     char address[ADDRESS_TEXT_SIZE], struct self *self)
{
    const struct metadata_response_broker *b = &check->metadata->brokers[i];
    address_write_wire(b->host, b->port, address);
    return send_request(check->cli, address, timeout_ms_of(check), self) ==
           SELF_DESCRIBED;
}

bool broker_self_is_empty(const struct health_check *check,
                          const json_t *silent, int32_t node)
{
    for (int i = 0; i < check->metadata->n_brokers; i++) {
        int32_t id = check->metadata->brokers[i].node_id;
        char address[ADDRESS_TEXT_SIZE];
        struct self self;
        if (id == node || move_state_has(silent, id) ||
            !describe(check, i, address, &self)) {
            continue;
        }
        for (int k = 0; k < self.n_empty; k++) {
            if (self.empty[k] == node) {
                return true;
            }
        }
    }
    return false;
}

bool broker_self_find_checker(const struct health_check *check,
                              char address[ADDRESS_TEXT_SIZE])
{
    struct self self;
    bool is_old = send_request(check->cli, NULL, timeout_ms_of(check), &self) ==
                      SELF_DESCRIBED &&
                  !self.checks_itself;
    for (int i = 0; is_old && i < check->metadata->n_brokers; i++) {
        if (describe(check, i, address, &self) && self.checks_itself) {
            return true;
        }
    }
    address[0] = '\0';
    return !is_old;
}

struct broker_damage broker_self_damage(const struct cli *cli,
                                        const char *address, int timeout_ms)
{
    struct self self;
    return send_request(cli, address, timeout_ms, &self) == SELF_DESCRIBED
               ? self.damage
               : (struct broker_damage){0};
}
