/* A simulated broker mirrors a source whose responses are damaged. Input: u8
 * flags (1: Kafka 2.1, 2: PLAIN, 4: SCRAM, 8: the controller syncs too), then
 * for each response a u8 action: 0 nothing 1 overwrite its frame: u16 position,
 * u8 size, bytes 2 the same in its first records, whose CRCs are then corrected
 *   3..7 the source appends, trims, elects, truncates or leaves a gap
 * The broker must still fail over and stop afterwards. */
#include <stdio.h>

#include "tests/fuzz/fuzz.h"
#include "tests/unit/support/link/linked_broker.h"

static struct linked_broker w;
static struct fuzz_in in;
static uint64_t action;

static void overwrite(uint8_t *data, size_t size)
{
    size_t at = fuzz_uint(&in, 2) % size, n;
    const uint8_t *bytes = fuzz_bytes(&in, fuzz_uint(&in, 1), &n);
    memcpy(data + at, bytes, n < size - at ? n : size - at);
}

static void change_log(struct script_log *log)
{
    if (action == 3 && log->n_batches < SCRIPT_BATCHES) {
        script_append(log, 2);
    } else if (action == 4) {
        log->start = log->end;
    } else if (action == 5) {
        log->leader = 3 - log->leader;
        log->epoch++;
    } else if (action == 6) {
        script_truncate(log, log->start);
    } else if (action == 7) {
        log->end += 1000;
    }
}

static void edit(int16_t api, void *response)
{
    const struct fetch_response *r = response;
    uint64_t byte = fuzz_uint(&in, 1);
    action = byte % 8;
    change_log(&w.source.logs[byte / 8 % SCRIPT_PARTITIONS]);
    if (action == 2 && api == API_FETCH && r->n_responses > 0 &&
        r->responses->partitions->records.n > 0) {
        const struct wire_records *records = &r->responses->partitions->records;
        uint8_t *data = (uint8_t *)(uintptr_t)records->p;
        overwrite(data, (size_t)records->n);
        fuzz_repair_batches(data, (size_t)records->n, false);
    }
}

static void tamper(int16_t api, struct buffer *frame)
{
    (void)api;
    if (action == 1) {
        overwrite(frame->data, frame->size);
    }
}

static bool is_consumed(void *arg)
{
    (void)arg;
    return in.left == 0;
}

static bool is_writable(void *arg)
{
    return linked_status(arg, 0).state == FETCHER_WRITABLE &&
           linked_status(arg, 1).state == FETCHER_WRITABLE;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char settings[256];
    in = (struct fuzz_in){data, size};
    uint64_t flags = fuzz_uint(&in, 1);
    snprintf(settings, sizeof settings,
             "topics=t request.timeout.ms=100 fetch.max.wait.ms=50 "
             "max.partition.fetch.bytes=200 %s%s",
             flags & 6 ? "security.protocol=SASL_PLAINTEXT sasl.username=link "
                         "sasl.password=" SCRIPT_PASSWORD " sasl.mechanism="
                       : "",
             flags & 2   ? "PLAIN"
             : flags & 4 ? "SCRAM-SHA-256"
                         : "");
    linked_start(&w, 1);
    w.source.old = flags & 1;
    for (int i = 0; i < 40; i++) {
        script_append(&w.source.logs[i % SCRIPT_PARTITIONS], 1);
    }
    linked_mirror(&w, settings, "");
    w.source.lists_topics = flags & 8;
    w.source.edit = edit;
    w.source.tamper = tamper;
    (void)sim_run_while_not(w.sim, is_consumed, NULL, 5 * SIM_S);
    sim_run_for(w.sim, 200 * SIM_MS);
    linked_change(&w, LINK_FAILOVER, "");
    FUZZ_CHECK(sim_run_while_not(w.sim, is_writable, &w, 60 * SIM_S));
    linked_finish(&w);
    return 0;
}

void fuzz_seeds(void)
{
    static const uint8_t flags[] = {0, 1, 2, 4, 8, 9};
    uint8_t sample[] = {0,  0, 0, 0,  0, 0, 0, 0, 0, 0,  0, 0, 2,
                        22, 0, 1, 16, 3, 5, 0, 0, 0, 0,  7, 3, 4,
                        0,  0, 1, 30, 0, 1, 9, 0, 0, 14, 0};
    for (size_t i = 0; i < sizeof flags; i++) {
        char name[16];
        sample[0] = flags[i];
        snprintf(name, sizeof name, "flags-%u", flags[i]);
        fuzz_seed(name, sample, sizeof sample);
    }
}
