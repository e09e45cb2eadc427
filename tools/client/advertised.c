#include "tools/client/advertised.h"

#include <stdio.h>

#include "schema/describe_broker.h"
#include "tools/cli/interrupt.h"
#include "tools/client/metadata.h"
#include "tools/client/probe.h"

#define REQUEST_MS 700
#define TOTAL_MS 2000

struct diagnosis {
    const struct cli *cli;
    int64_t end_ms;
    struct address bootstrap; /* the address that responded */
    struct metadata_response metadata;
    struct arena arena;
    char text[2048];
};

static struct client_request call_to(const struct diagnosis *d,
                                     const char *address)
{
    return (struct client_request){
        .cli = d->cli, .address = address, .timeout_ms = REQUEST_MS};
}

static bool has_time(const struct diagnosis *d)
{
    return cli_now_ms() + REQUEST_MS <= d->end_ms;
}

static bool list_brokers(struct diagnosis *d)
{
    const char *list = client_addresses(d->cli);
    while (has_time(d) && address_next(&list, &d->bootstrap)) {
        if (client_brokers(call_to(d, d->bootstrap.text), false, &d->arena,
                           &d->metadata) != NULL) {
            return true;
        }
    }
    return false;
}

/* Without a controller, brokers that are down stay listed. */
static bool list_is_current(const struct diagnosis *d)
{
    int16_t error;
    (void)client_quorum(call_to(d, d->bootstrap.text), "__cluster_metadata",
                        NULL, &error);
    return error == KAFKA_NONE || error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

/* The id of the broker at this address, or -1 if it does not say. */
static int32_t identify(const struct diagnosis *d, const char *address)
{
    struct describe_broker_response out;
    struct client_request call = call_to(d, address);
    call.api = API_DESCRIBE_BROKER;
    return client_request(&call, &(struct describe_broker_request){0}, NULL,
                          &out)
               ? out.node_id
               : -1;
}

static bool is_misadvertised(struct diagnosis *d,
                             const struct metadata_response_broker *b)
{
    char address[ADDRESS_TEXT_SIZE];
    struct probe unused;
    address_write_wire(b->host, b->port, address);
    if (!probe_broker(d->cli, address, REQUEST_MS, &unused)) {
        snprintf(d->text, sizeof d->text,
                 "Broker %d advertises %s, but does not respond there (%s). "
                 "If it is running, set its advertised.listeners to an address "
                 "that clients can reach.",
                 (int)b->node_id, address, client_why());
        return true;
    }
    int32_t id = identify(d, address);
    snprintf(d->text, sizeof d->text,
             "Broker %d advertises %s, but broker %d responds there. Set "
             "advertised.listeners so that each broker has its own address.",
             (int)b->node_id, address, (int)id);
    return id >= 0 && id != b->node_id;
}

static bool done;

void advertised_skip(void)
{
    done = true;
}

const char *advertised_diagnose(const struct cli *cli)
{
    static struct diagnosis d;
    bool found = false;
    if (done || interrupt_came() || client_lacks_quorum()) {
        return NULL;
    }
    done = true;
    d = (struct diagnosis){.cli = cli, .end_ms = cli_now_ms() + TOTAL_MS};
    if (list_brokers(&d) && list_is_current(&d)) {
        for (int i = 0; !found && i < d.metadata.n_brokers && has_time(&d);
             i++) {
            found = is_misadvertised(&d, &d.metadata.brokers[i]);
        }
    }
    arena_free(&d.arena);
    return found ? d.text : NULL;
}

void advertised_explain_failure(const struct cli *cli)
{
    const char *text =
        client_missed_response() ? advertised_diagnose(cli) : NULL;
    if (text != NULL) {
        cli_fail(cli, EXIT_FAILED, "%s", text);
    }
}
